package feeds

import (
	"context"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/store"
)

// Growth tells how the changefeeds stand towards a growth of their namespace.
type Growth struct{ sv *Service }

// Growth returns the changefeeds' part in a growth.
func (sv *Service) Growth() Growth { return Growth{sv} }

func (g Growth) feeds() map[string]*changefeed.Feed {
	if g.sv.o.Registry == nil {
		return nil
	}
	return g.sv.o.Registry.View().Feeds
}

// Created returns when the newest changefeed was created, in ns since 1970.
func (g Growth) Created() (latest int64) {
	for _, f := range g.feeds() {
		latest = max(latest, f.Spec.Created)
	}
	return latest
}

// Describe adds a namespace's changefeeds to a description. With check it asks their sinks.
func (g Growth) Describe(ctx context.Context, to *nodeapi.Growth, ns *meta.Namespace, partitions uint32, check bool) {
	for id, f := range g.feeds() {
		if f.Spec.Namespace != ns.Name {
			continue
		}
		to.Obstacles = append(to.Obstacles, g.unchosen(&f.Spec)...)
		to.Readers = append(to.Readers, nodeapi.Reader{Name: "changefeed " + id, Sees: sees(&f.Spec)})
		d := draining{f, uint32(ns.Partitions)}
		if f.Spec.IsLink() {
			if o := d.linkObstacle(partitions); o != nil && !f.Spec.Inbound() {
				to.Obstacles = append(to.Obstacles, *o)
			}
			continue
		}
		reason, remedy := d.unready()
		if reason == "" && check {
			reason, remedy = g.sv.admin.CheckGrowth(ctx, &f.Spec, partitions)
		}
		if reason != "" {
			to.Obstacles = append(to.Obstacles, nodeapi.Obstacle{Reason: "changefeed " + id + ": " + reason, Remedy: remedy})
		}
	}
}

func sees(spec *changefeed.Spec) string {
	switch {
	case spec.Inbound():
		return "it continues where it was; its syncer must be of this release"
	case spec.IsLink():
		return "it delivers all earlier changes and continues, if its syncers and targets are of this release"
	case spec.Keyed():
		return topicReadersSee(spec)
	case spec.Records == changefeed.States:
		return "a record for each key, and then the later changes"
	}
	return "all earlier changes, then a snapshot in each partition with a new history, and then all later changes"
}

var _ changefeed.GrowingSource = (*Source)(nil)

// Lineage implements changefeed.GrowingSource.
func (s *Source) Lineage(spec *changefeed.Spec, partition uint32) *changefeed.Lineage {
	ns := s.feeds.o.Table.Lookup(spec.Namespace)
	if ns == nil {
		return nil
	}
	m := &ns.Meta
	cut := store.Partitioning{Hash: m.PartitionHash, Partitions: uint32(m.Partitions)}
	first := store.Partitioning{Hash: m.PartitionHash, Partitions: m.FirstPartitions(spec)}
	var growth event.Growth
	if g := m.LastGrowth(); g != nil && spec.Created <= g.Time {
		growth = g.Growth
	} else if first == cut {
		return nil
	}
	return &changefeed.Lineage{
		Growth: growth, First: cut.Sharing(partition, first).First, FirstOf: first.Partitions, Hash: cut.Hash,
		Has: func(key []byte) bool { return cut.PartitionOf(key) == partition },
	}
}
