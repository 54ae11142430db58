package tail

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// sameOutage is the longest time between two failures of a node that count as one outage. It is
// longer than a reader's pauses and timeouts.
const sameOutage = 30 * time.Second

// OncePerNode returns a handler that passes on one warning for each outage of a node. Otherwise the
// reader of each partition would report each attempt. A warning's first attribute names its node.
func OncePerNode(h slog.Handler) slog.Handler {
	return &oncePerNode{Handler: h, last: map[string]time.Time{}}
}

type oncePerNode struct {
	slog.Handler
	mu   sync.Mutex
	last map[string]time.Time
}

// Handle implements slog.Handler.
func (o *oncePerNode) Handle(ctx context.Context, r slog.Record) error {
	node := r.Message
	r.Attrs(func(a slog.Attr) bool {
		node = a.Value.String()
		return false
	})
	o.mu.Lock()
	last, seen := o.last[node]
	o.last[node] = r.Time
	o.mu.Unlock()
	if seen && r.Time.Sub(last) < sameOutage {
		return nil
	}
	return o.Handler.Handle(ctx, r)
}
