package growth

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
)

// rehearseWithin allows for a busy changefeed, which saves its progress only every few seconds.
const rehearseWithin = 20 * time.Second

// rehearse returns nil when the changefeeds have delivered what this node's leaders had at its start. No client waits.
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
		for ns := &h.Namespace.Meta; ; {
			err := o.Feeds.Growth().KeepsUp(ns, o.Meta.View().Growing(ns), h.Partition(), last)
			if err == nil {
				break
			}
			if wait.For(ctx, 10*hurriedEvery) != nil {
				return err
			}
		}
	}
	return nil
}
