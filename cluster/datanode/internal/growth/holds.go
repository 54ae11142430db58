package growth

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// heldLongest is how much longer than an attempt's patience clients wait. They get errors after that, which happens
// if etcd is away while the partitions are sealed.
const heldLongest = 7 * time.Second

// holds makes the clients wait during attempts, and withdraws those that take too long.
type holds struct {
	o *Options
	// Only tend changes byName.
	mu     sync.Mutex
	byName map[string]*hold
}

// hold is the latest attempt of a namespace that has held its clients.
type hold struct {
	attempt     uint64
	began       time.Time
	patience    time.Duration
	released    atomic.Bool
	withdrawing atomic.Bool
}

// of returns the hold of an attempt, or nil if its clients don't wait.
func (hs *holds) of(name string, attempt uint64) *hold {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if h := hs.byName[name]; h != nil && h.attempt == attempt && !h.released.Load() {
		return h
	}
	return nil
}

func (hs *holds) tend(ctx context.Context, view *meta.View, group *sync.WaitGroup) (again time.Duration) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for name, ns := range view.Namespaces {
		order, h := ns.Growing, hs.byName[name]
		if order.Sealing && (h == nil || h.attempt != order.Attempt) {
			hs.o.Front.Holds().Hold(name)
			patience := order.Patience(len(view.Family(name)))
			hs.byName[name] = &hold{attempt: order.Attempt, began: time.Now(), patience: patience}
		}
	}
	for name, h := range hs.byName {
		ns := view.Namespaces[name]
		sealing, waited := ns != nil && ns.Growing.Sealing, time.Since(h.began)
		if sealing && waited > h.patience && !h.withdrawing.Swap(true) {
			group.Go(func() { hs.withdraw(ctx, name, h) })
		}
		if ns != nil && ns.LastGrowth() != nil && ns.LastGrowth().Attempt == h.attempt {
			hs.o.Front.Rounds(name).CutOffReads()
		}
		over := waited > h.patience+heldLongest || !sealing && hs.serves(view, name)
		if over && !h.released.Swap(true) {
			hs.o.Front.Holds().Release(name)
			hs.o.Logger.Info("clients have waited for a growth", "namespace", name, "for", waited.Round(time.Millisecond))
		}
		switch {
		case !h.released.Load():
			again = hurriedEvery
		case !sealing:
			delete(hs.byName, name)
		case again == 0:
			again = lookEvery
		}
	}
	return again
}

// withdraw ends an attempt whose driver may be dead.
func (hs *holds) withdraw(ctx context.Context, name string, h *hold) {
	defer h.withdrawing.Store(false)
	ctx, cancel := context.WithTimeout(ctx, h.patience)
	defer cancel()
	if _, err := hs.o.Meta.Update(ctx, name, meta.Withdraw(h.attempt)); err != nil {
		<-ctx.Done() // the pause before the next try
	}
}

// serves reports whether every partition of a namespace and its databases has a leader that isn't sealed, as far as
// this node can tell.
func (hs *holds) serves(view *meta.View, name string) bool {
	for _, ns := range view.Family(name) {
		served := hs.o.Table.Lookup(ns.Name)
		if served == nil || served.Meta.MagicCode != ns.MagicCode {
			return false
		}
		for i := range ns.Partitions {
			leader, r := hs.o.Table.LeaderOf(ns.Name, i, &ns.Partitions[i]), served.Replica(i)
			if leader == 0 || r != nil && r.Growth().Sealed() != 0 || leader == hs.o.ID && (r == nil || !r.Leading()) {
				return false
			}
		}
	}
	return true
}
