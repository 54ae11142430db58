package feeds

import (
	"context"
	"fmt"
	"slices"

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

// Drained returns an error unless the sinks of all changefeeds have a partition's last event. Links don't count: their
// full sync brings what is missing.
func (g Growth) Drained(namespace string, partition uint32, last event.Position) error {
	for id, f := range g.feeds() {
		p := f.Progress[partition]
		if f.Spec.Namespace == namespace && !f.Spec.IsLink() && (p.Position.Compare(last) < 0 || p.InSnapshot) {
			return fmt.Errorf("changefeed %s hasn't delivered the last changes: it is at %s, not at %s", id, p.Position, last)
		}
	}
	return nil
}

// Describe adds a namespace's changefeeds to a description. With check it asks their sinks.
func (g Growth) Describe(ctx context.Context, to *nodeapi.Growth, ns *meta.Namespace, partitions uint32, check bool) {
	for id, f := range g.feeds() {
		if f.Spec.Namespace != ns.Name {
			continue
		}
		to.Readers = append(to.Readers, nodeapi.Reader{Name: "changefeed " + id, Sees: sees(&f.Spec)})
		if f.Spec.IsLink() {
			continue
		}
		reason, remedy := unready(f, uint32(ns.Partitions))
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
		return "its target gets a full sync, and must be of this release"
	case spec.KeepsPartitions():
		return "a record for each key, in the partition of the topic that it had; " +
			"no other cluster can take the topic over afterwards"
	case spec.Records == changefeed.States:
		return "a record for each key, and then the later changes"
	}
	return "all earlier changes, then a snapshot in each partition with a new history, and then all later changes"
}

// unready returns why a changefeed can't deliver its last changes while clients wait, or "".
func unready(f *changefeed.Feed, partitions uint32) (reason, remedy string) {
	id := f.Spec.ID
	switch {
	case f.Spec.To != "":
		return "it has an end, which the new partitions don't have", "when it has finished: zankv-cdc changefeed remove -c " + id
	case f.Spec.Paused:
		return "it is paused, and would lose its position", "zankv-cdc changefeed resume -c " + id
	}
	for n := range partitions {
		if p, begun := f.Progress[n]; !begun || p.State != changefeed.Normal || p.InSnapshot || p.Forced {
			return "it has trouble, or is still starting", "zankv-cdc changefeed query -c " + id
		}
	}
	return "", ""
}

var _ changefeed.GrowingSource = (*Source)(nil)

// Lineage implements changefeed.GrowingSource.
func (s *Source) Lineage(spec *changefeed.Spec, partition uint32) *changefeed.Lineage {
	ns := s.feeds.o.Table.Lookup(spec.Namespace)
	if ns == nil {
		return nil
	}
	m := &ns.Meta
	i := slices.IndexFunc(m.Growths, func(g meta.Growth) bool { return spec.Created <= g.Time })
	if i < 0 {
		return nil
	}
	cut := store.Partitioning{Hash: m.PartitionHash, Partitions: uint32(m.Partitions)}
	first := store.Partitioning{Hash: m.PartitionHash, Partitions: m.Growths[i].From}
	return &changefeed.Lineage{
		Growth: m.LastGrowth().Growth, First: cut.Sharing(partition, first).First, FirstOf: first.Partitions,
		Has: func(key []byte) bool { return cut.PartitionOf(key) == partition },
	}
}
