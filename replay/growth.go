package replay

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// GrowingConfirmer is a Confirmer whose namespaces may have grown. With it, a target that has all changes of the
// former partitions continues without a full sync.
type GrowingConfirmer interface {
	// Growth returns the growth that has given a namespace so many partitions, or nil.
	Growth(ctx context.Context, namespace string, partitions uint32) (*replaypb.Growth, error)
}

// Growth implements GrowingConfirmer.
func (c *Client) Growth(ctx context.Context, namespace string, partitions uint32) (*replaypb.Growth, error) {
	top, err := c.Topology(ctx, namespace)
	if err == nil && len(top.Partitions) != int(partitions) { // a recent answer may be from before the growth
		top, err = c.cluster.Topology(ctx, namespace)
	}
	switch {
	case err != nil:
		return nil, err
	case len(top.Partitions) < int(partitions):
		return nil, fmt.Errorf("a node knows of %d partitions, not %d", len(top.Partitions), partitions)
	}
	for _, g := range top.Growths {
		if g.To == partitions {
			return g, nil
		}
	}
	return nil, nil
}

var anyRoom = new(changefeed.Room)

// oldTarget is the room of a link whose target would answer a growth with a full sync.
var oldTarget = &changefeed.Room{Limit: "its target is of an earlier release, and would need a full sync",
	Remedy: "upgrade the target cluster, and restart the syncer"}

var _ changefeed.HurriedWriter = (*Writer)(nil)

// Hurry tells the position of the last event to the target partitions that got nothing of it.
func (w *Writer) Hurry() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.mu.sublinks {
		w.mu.sublinks[i].catchUpLocked()
	}
}
