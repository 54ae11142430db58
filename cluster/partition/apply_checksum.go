package partition

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store"
)

// fixedView is a snapshot of the state at one position. It holds the state lock shared until close,
// so the store is neither replaced nor closed meanwhile.
type fixedView struct {
	applier *applier
	store   *store.Store
	snap    *store.Snapshot
}

// fixView is called by the replica's goroutine. It never waits for the state lock, because while
// that goroutine runs, no other takes the lock exclusively.
func (a *applier) fixView() *fixedView {
	a.state.RLock()
	return &fixedView{applier: a, store: a.store, snap: a.store.Sweep()}
}

func (v *fixedView) close() {
	v.snap.Close()
	v.applier.state.RUnlock()
}

// watch is one caller's wait for a view. The caller may leave at any time, even while the replica's
// goroutine is about to deliver a view, or after that goroutine has ended.
type watch struct {
	sync.Mutex
	gone  bool
	view  *fixedView
	past  event.Position // applied position, if it is past the requested one
	ready chan struct{}
}

// show delivers the view to a caller that still waits, or the applied position if that is past
// index at.
func (w *watch) show(a *applier, at uint64) {
	w.Lock()
	defer w.Unlock()
	if w.gone {
		return
	}
	if applied := a.store.State().Applied; at != 0 && applied.Index > at {
		w.past = applied
	} else {
		w.view = a.fixView()
	}
	close(w.ready)
}

// leave ends the wait, and closes a view that was delivered.
func (w *watch) leave() {
	w.Lock()
	defer w.Unlock()
	w.gone = true
	if w.view != nil {
		w.view.close()
	}
}

// watches holds the callers that wait for the state at an exact index. The replica's goroutine owns
// it.
type watches map[uint64][]*watch

func (w *watches) add(index uint64, one *watch) {
	if *w == nil {
		*w = make(watches)
	}
	(*w)[index] = append((*w)[index], one)
}

// remove removes a watch, if it is still there.
func (w watches) remove(index uint64, one *watch) {
	if len(w[index]) == 0 {
		return // w may be nil
	}
	w[index] = slices.DeleteFunc(w[index], func(other *watch) bool { return other == one })
	if len(w[index]) == 0 {
		delete(w, index)
	}
}

// fireWatches delivers a view to every caller that waits for the applied index. Callers whose index
// a snapshot has passed get the applied position.
func (a *applier) fireWatches(applied uint64) {
	for index, waiting := range a.watches {
		if index > applied {
			continue
		}
		for _, one := range waiting {
			one.show(a, index)
		}
		delete(a.watches, index)
	}
}

// watched reports whether a caller waits for the state at an index. Rows must then be written up to
// exactly that index.
func (a *applier) watched(index uint64) bool { return len(a.watches) > 0 && len(a.watches[index]) > 0 }

// ChecksumOf selects the state that a checksum covers.
type ChecksumOf struct {
	// At is the position; zero means the state as applied at the call. ChecksumOf waits for a later
	// position for at most Wait (0: until ctx ends).
	At   event.Position
	Wait time.Duration
	// Watermark (ns) and Wall (ms) are the arguments of store.ChecksumAbove; 0 means the
	// partition's own.
	Watermark, Wall int64
}

// ChecksumOf computes the checksum of this replica's content at of.At; the zero position means
// the state as applied at the call. It waits for a later position until ctx ends, and returns
// ErrPast if more is applied already. No snapshot of another node is installed before it is done.
func (a *applier) ChecksumOf(ctx context.Context, of ChecksumOf) (sum store.Checksum, err error) {
	err = a.readAt(ctx, of.At, of.Wait, func(ctx context.Context, view *fixedView) (err error) {
		sum, err = view.store.ChecksumAbove(ctx, view.snap, of.Watermark, of.Wall)
		return err
	})
	return sum, err
}

// PartOf selects a part of the state at a position.
type PartOf struct {
	// At and Wait are as in ChecksumOf.
	At   event.Position
	Wait time.Duration
	// From, To and Limit are the arguments of store.Snapshot.ChecksumPart.
	From, To []byte
	Limit    int64
	// Audit also checks the files of the part on the disk. Damage gives engine.ErrCorrupt.
	Audit bool
}

// ChecksumPart is ChecksumOf for a part. So the time for which it holds up the installation of a
// snapshot, and keeps files, depends on Limit and not on the partition's size.
func (a *applier) ChecksumPart(ctx context.Context, of PartOf) (part store.Part, err error) {
	err = a.readAt(ctx, of.At, of.Wait, func(ctx context.Context, view *fixedView) (err error) {
		if part, err = view.snap.ChecksumPart(ctx, of.From, of.To, of.Limit); err != nil {
			return err
		}
		if files, ok := a.state.engine.(engine.Auditor); ok && of.Audit && ctx.Err() == nil {
			return files.Audit(of.From, part.End)
		}
		return ctx.Err()
	})
	return part, err
}

// readAt calls read with a view of the state at a position. Closing the replica ends read's
// context.
func (a *applier) readAt(
	ctx context.Context, at event.Position, wait time.Duration, read func(context.Context, *fixedView) error,
) error {
	if a.logOnly {
		return ErrLogOnly
	}
	ctx, cancel := a.untilClosed(ctx)
	defer cancel()
	waiting, stop := ctx, context.CancelFunc(func() {})
	if wait > 0 {
		waiting, stop = context.WithTimeout(ctx, wait)
	}
	defer stop()
	view, err := a.viewAt(waiting, at)
	if err != nil {
		return fmt.Errorf("partition %s: checksum at %s: %w", a.name, at, err)
	}
	defer view.close()
	state, err := view.snap.State()
	if err != nil {
		return err
	}
	if !at.IsZero() && state.Applied != at {
		return fmt.Errorf("partition %s: index %d was committed as %s, not as %s", a.name, at.Index, state.Applied, at)
	}
	if err = read(ctx, view); err != nil && a.ended() {
		return ErrClosed
	}
	return err
}

func (a *applier) viewAt(ctx context.Context, at event.Position) (*fixedView, error) {
	w := &watch{ready: make(chan struct{})}
	a.box.call(func() {
		if !at.IsZero() && a.store.State().Applied.Index < at.Index {
			a.watches.add(at.Index, w)
			return
		}
		w.show(a, at.Index)
	})
	select {
	case <-w.ready:
		if w.view == nil {
			return nil, fmt.Errorf("%w: %s is applied", ErrPast, w.past)
		}
		return w.view, nil
	case <-a.done:
		w.leave()
		return nil, ErrClosed
	case <-ctx.Done():
		w.leave()
		a.box.call(func() { a.watches.remove(at.Index, w) })
		if a.ended() {
			return nil, ErrClosed
		}
		return nil, fmt.Errorf("%w: %d is applied so far", ctx.Err(), a.Applied())
	}
}

// ended reports whether the replica's goroutine has ended.
func (a *applier) ended() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}
