package placedriver

import (
	"maps"

	"github.com/zankv/zankv/cluster/meta"
)

// The metadata store may have been restored from a backup. The data nodes then correct it, and the
// driver has two duties. It changes no partition whose leader knows newer metadata than the store has.
// And it drops what was decided on the old metadata, when a placement shows a correction.

// knowsBetter reports whether the group or its leader knows of changes that the store lacks. g must
// have been read before p. v may be older than g, which only delays a step.
func (g *group) knowsBetter(v *meta.View, p *meta.Placement) bool {
	if g.newer(p) {
		return true
	}
	ns := v.Namespaces[p.Partition.Namespace]
	if g.known == nil || ns == nil || g.known.Placement.Validate() != nil { // an earlier release doesn't say
		return false
	}
	_, newer := meta.Newest(p, &g.known.Placement)
	return newer || g.known.Settings > ns.Version
}

// corrected returns the last correction of a partition in the survey that plans are made from.
func (l *leader) corrected(id meta.PartitionID) int64 {
	if part := l.survey.last.Load().view.Partition(id); part != nil {
		return part.Placement.Corrected
	}
	return 0
}

// overruled returns what a step does instead of its next action, if it must not go on: it waits while
// the store is behind, and ends if it was planned before a correction.
func (l *leader) overruled(r *running, p *meta.Placement, g *group) (action, bool) {
	if p.Corrected != r.Corrected {
		l.log(r).Warn("placement: a step ends, because it was planned on metadata from a backup")
		return action{kind: finish}, true
	}
	return action{kind: outdated}, g.knowsBetter(l.opts.Meta.View(), p)
}

// forgetRestored drops the settings that may come from a backup, once for each correction. A node that
// was away then may have been back since, and a drain may have been called off. Drains that were
// ordered in this office stay.
func (l *leader) forgetRestored(s *settings, v *meta.View) {
	before := s.Corrected
	for _, ns := range v.Namespaces {
		for i := range ns.Partitions {
			s.Corrected = max(s.Corrected, ns.Partitions[i].Placement.Corrected)
		}
	}
	if s.Corrected == before {
		return
	}
	clear(s.Away)
	maps.DeleteFunc(s.Draining, func(id, _ meta.NodeID) bool {
		_, inherited := l.inherited[id]
		if inherited {
			l.opts.Logger.Warn("etcd was restored from a backup that has an order to drain a node. "+
				"The order is dropped: give it again if it still holds", "node", uint64(id))
		}
		return inherited
	})
}
