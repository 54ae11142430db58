package fitness

import (
	"slices"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/slowness"
)

func votersOf(p *meta.Placement) (ids []uint64) {
	for _, id := range p.Nodes {
		ids = append(ids, uint64(id))
	}
	slices.Sort(ids)
	return ids
}

// groupOf returns a partition's voters as one of them sees them. If none is in the namespace's leader_dcs, the
// setting excuses no distance.
func groupOf(view *meta.View, p *meta.Placement, self meta.NodeID) slowness.Group {
	g := slowness.Group{Voters: votersOf(p)}
	chosen := slices.DeleteFunc(votersOf(p), func(id uint64) bool {
		return !view.Chosen(p.Partition.Namespace, meta.NodeID(id))
	})
	if slices.Contains(chosen, uint64(self)) {
		g.Chosen = chosen
	} else {
		g.Far = len(chosen) > 0
	}
	return g
}

// The weights in a Handicap. Each outweighs all before it, and being slow outweighs them all.
const (
	sparedWeight    = 1
	outsideWeight   = 2
	unreachedWeight = 4
)

// Handicap says how badly a voter is placed to lead a partition; less is better. In this order, it counts whether
// the voter is slow, the voters that it has no line to, and whether it is outside the namespace's leader_dcs. A spared
// voter inside them yields only to another one inside.
func (m *Meter) Handicap(p *meta.Placement, id meta.NodeID) (h int) {
	all, judged, view := m.State().Cluster, uint64(id), m.o.Meta.View()
	switch f := all[judged]; {
	case f == nil: // an earlier release tells nothing, and counts like this node
		judged = uint64(m.o.ID)
	case f.Spared && view.Chosen(p.Partition.Namespace, id):
		h = sparedWeight
	case f.Slow:
		h = unreachedWeight * len(p.Nodes)
	}
	if !view.MayLead(p.Partition.Namespace, id) {
		h += outsideWeight
	}
	return h + unreachedWeight*all.Unreached(judged, votersOf(p))
}

// Outranked reports whether another voter of a partition has a lower Handicap.
func (m *Meter) Outranked(p *meta.Placement, id meta.NodeID) bool {
	own := m.Handicap(p, id)
	return own > 0 && slices.ContainsFunc(p.Nodes, func(other meta.NodeID) bool { return m.Handicap(p, other) < own })
}

// Avoids reports whether a namespace's clients are better off at another node: this one is outside its leader_dcs, or
// is slow and leaves its leaderships to others.
func (m *Meter) Avoids(namespace string) bool {
	s, view := m.State(), m.o.Meta.View()
	if !s.Spared || !view.Chosen(namespace, m.o.ID) {
		return s.Slow || !view.MayLead(namespace, m.o.ID)
	}
	return slices.ContainsFunc(view.Namespaces[namespace].Partitions, func(p meta.PartitionView) bool {
		return p.Placement.Has(m.o.ID) && m.Outranked(&p.Placement, m.o.ID)
	})
}
