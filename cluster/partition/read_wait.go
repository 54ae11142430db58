package partition

import (
	"context"
	"sync"
)

// waiters are callers that wait until the applied index exceeds a given index.
type waiters struct {
	sync.Mutex
	waiting map[chan struct{}]uint64
}

// wake wakes all callers whose index is below applied.
func (w *waiters) wake(applied uint64) {
	w.Lock()
	defer w.Unlock()
	for ch, above := range w.waiting {
		if applied > above {
			delete(w.waiting, ch)
			close(ch)
		}
	}
}

func (w *waiters) add(above uint64) chan struct{} {
	w.Lock()
	defer w.Unlock()
	if w.waiting == nil {
		w.waiting = make(map[chan struct{}]uint64)
	}
	ch := make(chan struct{})
	w.waiting[ch] = above
	return ch
}

func (w *waiters) remove(ch chan struct{}) {
	w.Lock()
	defer w.Unlock()
	delete(w.waiting, ch)
}

// Applied returns the index of the last applied entry.
func (a *applier) Applied() uint64 { return a.applied.Load() }

// WaitApplied returns when an entry above index is applied, or with an error when ctx or the
// replica ends.
func (a *applier) WaitApplied(ctx context.Context, above uint64) error {
	if a.Applied() > above {
		return nil
	}
	a.need()
	ch := a.appliedWaiters.add(above)
	// If the entry was applied before the waiter was added, nobody wakes it.
	if a.Applied() > above {
		a.appliedWaiters.remove(ch)
		return nil
	}
	select {
	case <-ch:
		return nil
	case <-ctx.Done():
		a.appliedWaiters.remove(ch)
		return ctx.Err()
	case <-a.done:
		a.appliedWaiters.remove(ch)
		return ErrClosed
	}
}
