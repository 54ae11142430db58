package growth

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
)

// rehearseWithin allows a busy changefeed to deliver an event, and then to wait for its next save. The driver's
// flushWithin must leave time for the flush after it.
const rehearseWithin = 15*time.Second + worker.DefaultSavesEvery

// roundsWithin is the share of a pause that the commands under way may take.
const roundsWithin = time.Second

// rehearse returns nil when the changefeeds have delivered what this node's leaders had at its start, and no
// client's command is slow. No client waits.
func rehearse(ctx context.Context, o *Options, name string) error {
	ctx, cancel := context.WithTimeout(ctx, rehearseWithin)
	defer cancel()
	recent := map[replicas.Held]event.Position{}
	for _, h := range o.held(name) {
		if state, ok := h.State(); ok && h.Leading() {
			recent[h] = state.LastEvent
		}
	}
	for h, last := range recent {
		ns := &h.Namespace.Meta
		if err := poll(ctx, func() error {
			return o.Feeds.Growth().KeepsUp(ns, o.Meta.View().Growing(ns), h.Partition(), last)
		}); err != nil {
			return err
		}
	}
	ctx, cancel = context.WithTimeout(ctx, roundsWithin)
	defer cancel()
	return poll(ctx, o.Front.Rounds(name).Rehearse())
}

// poll calls check until it returns nil or ctx ends, and returns its last result.
func poll(ctx context.Context, check func() error) error {
	for {
		if err := check(); err == nil || wait.For(ctx, 10*hurriedEvery) != nil {
			return err
		}
	}
}
