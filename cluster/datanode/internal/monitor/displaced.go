package monitor

import (
	"maps"
	"slices"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// displacements returns the namespaces of which a node leads partitions against their leader_dcs. It leaves out a
// setting that names no node's data centre, because that one is ignored.
func displacements(view *meta.View, self meta.NodeID, held []health.Replica) (all []health.Displacement) {
	nodes := slices.Collect(maps.Keys(view.Nodes))
	for i := range held {
		r := &held[i]
		if r.Leader != uint64(self) || view.MayLead(r.Namespace, self) {
			continue
		}
		chosen := func(id meta.NodeID) bool { return view.Chosen(r.Namespace, id) }
		p := view.Partition(replicas.PartitionID(r.Partition))
		if p == nil || !slices.ContainsFunc(nodes, chosen) {
			continue
		}
		at := slices.IndexFunc(all, func(d health.Displacement) bool { return d.Namespace == r.Namespace })
		if at < 0 {
			at = len(all)
			all = append(all, health.Displacement{Namespace: r.Namespace, DCs: view.LeaderDCs(r.Namespace)})
		}
		if all[at].Led++; !slices.ContainsFunc(p.Placement.Nodes, chosen) {
			all[at].Unplaced = r.Partition
		}
	}
	return all
}
