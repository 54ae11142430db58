package primary

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// drainFor covers a load balancer's next check, and the requests that it has passed on until then.
	drainFor = 2 * time.Second
	// checkedWithin is how recent a check must be for its load balancer to count as present.
	checkedWithin = 10 * time.Second
	// renameFor covers the probes until all Sentinels name another master.
	renameFor = 4 * calmPause
)

// drain lets load balancers and Sentinels send new connections elsewhere before the node closes its ports. A balancer's
// retries cover only a refused connection, and many Sentinel clients don't retry at all. The zero drain is ready for
// use, by any goroutine.
type drain struct {
	checked  atomic.Pointer[time.Time] // nil until a load balancer asks for a drain
	stopping atomic.Bool
}

// check notes a load balancer's check, and reports whether the node is stopping.
func (d *drain) check() bool {
	d.checked.Store(new(time.Now()))
	return d.stopping.Load()
}

// BeginStop announces the node's stop. The result returns when load balancers and Sentinels have had their time, or
// when ctx ends. If none of them sends clients here, it returns at once.
func (f *Finder) BeginStop(ctx context.Context) (awaitDrained func()) {
	var needed time.Duration
	if last := f.drain.checked.Load(); last != nil && time.Since(*last) <= checkedWithin {
		needed = drainFor
	} else if f.isNamed() {
		needed = renameFor
	}
	f.drain.stopping.Store(true)
	draining, cancel := context.WithTimeout(ctx, needed)
	return func() {
		defer cancel()
		<-draining.Done()
	}
}

// isNamed reports whether this node is a Sentinel's master, and other Sentinels run.
func (f *Finder) isNamed() bool {
	self := f.Meta.View().Nodes[f.ID]
	for name := range f.Ports {
		if w := f.watch(name); w != nil && self != nil {
			if v := w.verdict.Load(); v.Master == portOf(self, self.NamespacePorts[name]) && len(v.others) > 0 {
				return true
			}
		}
	}
	return false
}
