package datanode

import (
	"path/filepath"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
)

func (n *Node) replicaDir(id meta.PartitionID) string {
	return filepath.Join(n.opts.DataDir, id.String())
}

// refuseReplica logs once why a partition or namespace that is placed here isn't opened. The node
// serves its other partitions.
func (n *Node) refuseReplica(what string, err error) {
	if _, said := n.refused.LoadOrStore(what, true); !said {
		n.opts.Logger.Error("not opened, though metadata places it here", "partition", what, "err", err)
	}
}

// logOnly returns a function that reports which replicas of a partition keep only the log.
func (n *Node) logOnly(id meta.PartitionID) func(replica uint64) bool {
	return func(replica uint64) bool {
		p := n.opts.Meta.View().Partition(id)
		if p == nil {
			return n.opts.SyncRole != nil
		}
		node := p.Placement.NodeOf(replica)
		if node == n.id {
			return n.opts.SyncRole != nil
		}
		for role, nodes := range p.Placement.Learners {
			if role != meta.RoleJoining && slices.Contains(nodes, node) {
				return true
			}
		}
		return false
	}
}
