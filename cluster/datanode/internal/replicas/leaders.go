package replicas

import (
	"fmt"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
)

// SettledLeaders returns the leaders of a namespace and its databases, as node self sees them. It fails unless each
// leader is live, the view and the local replica agree on it, and the partitions that self leads accept commands.
//
// The view alone proves little. A leader is announced when it is elected, but serves only after it has applied an
// entry of its term. After a restart, the view still names the leaders of the previous run.
func (t *Table) SettledLeaders(view *meta.View, self meta.NodeID, home string,
) (map[meta.PartitionID]meta.NodeID, error) {
	if view == nil || view.Namespaces[home] == nil {
		return nil, fmt.Errorf("namespace %s: %w", home, meta.ErrNotFound)
	}
	leaders := map[meta.PartitionID]meta.NodeID{}
	for name, ns := range view.Namespaces {
		if database.Home(name, ns.Database) != home {
			continue
		}
		for i := range ns.Partitions {
			p := &ns.Partitions[i]
			id := p.Placement.Partition
			if leader := view.LeaderNode(id); leader == nil || !leader.Live || !t.confirmsLeader(p, self) {
				return nil, fmt.Errorf("partition %s has no leader that serves", id)
			}
			leaders[id] = p.Leader.Node
		}
	}
	return leaders, nil
}

// confirmsLeader reports whether this node routes a partition's commands to the announced leader, or serves them
// if it is that leader.
func (t *Table) confirmsLeader(p *meta.PartitionView, self meta.NodeID) bool {
	id := p.Placement.Partition
	if t.Opening() || t.Lookup(id.Namespace) == nil || t.LeaderOf(id.Namespace, id.Number, p) != p.Leader.Node {
		return false
	}
	r := t.Replica(id.Namespace, uint32(id.Number))
	return p.Leader.Node != self || r != nil && r.Leading()
}
