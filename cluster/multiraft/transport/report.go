package transport

import (
	"context"
	"sync"

	"github.com/zankv/zankv/cdc/base/wakeup"
)

// reports calls Handler.Unreachable from its own goroutine. Send may be called while the handler
// holds its locks, so it must never call the handler. Several losses for one node before the call
// are reported together.
type reports struct {
	call func(NodeID)
	wake chan struct{}
	mu   struct {
		sync.Mutex
		nodes map[NodeID]struct{}
	}
}

func newReports(call func(NodeID)) *reports {
	r := &reports{call: call, wake: make(chan struct{}, 1)}
	r.mu.nodes = map[NodeID]struct{}{}
	return r
}

func (r *reports) add(n NodeID) {
	r.mu.Lock()
	r.mu.nodes[n] = struct{}{}
	r.mu.Unlock()
	wakeup.Send(r.wake)
}

func (r *reports) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		}
		r.mu.Lock()
		nodes := r.mu.nodes
		r.mu.nodes = map[NodeID]struct{}{}
		r.mu.Unlock()
		for n := range nodes {
			r.call(n)
		}
	}
}
