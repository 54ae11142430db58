package fitness

import (
	"slices"

	"github.com/zankv/zankv/cluster/meta"
)

func votersOf(p *meta.Placement) (ids []uint64) {
	for _, id := range p.Nodes {
		ids = append(ids, uint64(id))
	}
	slices.Sort(ids)
	return ids
}

// Handicap says how badly a voter is placed to lead a partition; less is better. In this order, it counts whether
// the voter is slow, the voters that it has no line to, and whether it is outside the namespace's leader_dcs.
func (m *Meter) Handicap(p *meta.Placement, id meta.NodeID) (h int) {
	all, judged := m.State().Cluster, uint64(id)
	if all[judged] == nil { // an earlier release tells nothing, and counts like this node
		judged = uint64(m.o.ID)
	} else if all[judged].Slow {
		h = 2 * len(p.Nodes)
	}
	if h += 2 * all.Unreached(judged, votersOf(p)); !m.o.Meta.View().MayLead(p.Partition.Namespace, id) {
		h++
	}
	return h
}

// Outranked reports whether another voter of a partition has a lower Handicap.
func (m *Meter) Outranked(p *meta.Placement, id meta.NodeID) bool {
	own := m.Handicap(p, id)
	return own > 0 && slices.ContainsFunc(p.Nodes, func(other meta.NodeID) bool { return m.Handicap(p, other) < own })
}
