package placedriver

import (
	"context"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
)

// A new replica's log begins at its snapshot. So the replica that a step removes may be the last one with the
// changes that a consumer hasn't read. It stays until the consumer has read them, is removed, or loses its
// position to the log's limits.

// soleConsumer returns a consumer whose position only the replica on a node has, or "". A replica that is
// down or damaged serves no consumer, so it neither counts nor is waited for.
func (l *leader) soleConsumer(ctx context.Context, p *meta.Placement, g *group, node meta.NodeID) (string, error) {
	if !g.comparable(p, node) {
		return "", nil
	}
	sole, err := l.servedConsumers(ctx, p.Partition, node)
	for _, other := range p.Nodes {
		if err != nil || len(sole) == 0 {
			break
		}
		if other != node && g.comparable(p, other) {
			var served []string
			served, err = l.servedConsumers(ctx, p.Partition, other)
			sole = slices.DeleteFunc(sole, func(id string) bool { return slices.Contains(served, id) })
		}
	}
	if err != nil || len(sole) == 0 {
		return "", err
	}
	return sole[0], nil
}

// servedConsumers returns the consumers whose positions are in the log of a node's replica.
func (l *leader) servedConsumers(ctx context.Context, id meta.PartitionID, node meta.NodeID) (ids []string, err error) {
	n := l.opts.Meta.View().Nodes[node]
	if n == nil {
		return nil, nil
	}
	stats, err := l.client.stats(ctx, &n.Node, false)
	for _, p := range stats.Stats.Partitions {
		if p.Name != id.String() {
			continue
		}
		for _, c := range p.HeldFor() {
			if !c.Lost {
				ids = append(ids, c.ID)
			}
		}
	}
	return ids, err
}
