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
)

// Drain lets load balancers stop sending new connections before the node closes its ports. Their retries cover only
// a refused connection, and not one that the node has just accepted. The zero Drain is ready for use, by any goroutine.
type Drain struct {
	checked  atomic.Pointer[time.Time] // nil until a load balancer asks for a drain
	stopping atomic.Bool
}

// check notes a load balancer's check, and reports whether the node is stopping.
func (d *Drain) check() bool {
	d.checked.Store(new(time.Now()))
	return d.stopping.Load()
}

// Begin announces the node's stop. The result returns when load balancers have had their time, or when ctx ends.
// Without a load balancer it returns at once.
func (d *Drain) Begin(ctx context.Context) (awaitDrained func()) {
	d.stopping.Store(true)
	if last := d.checked.Load(); last == nil || time.Since(*last) > checkedWithin {
		return func() {}
	}
	draining, cancel := context.WithTimeout(ctx, drainFor)
	return func() {
		defer cancel()
		<-draining.Done()
	}
}
