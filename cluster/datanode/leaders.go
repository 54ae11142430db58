package datanode

import (
	"context"
	"fmt"
	"maps"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
)

// AwaitLeaders returns nil when each partition of a namespace and of its databases has a leader that accepts
// commands, and all nodes know it. It is for a cluster in one process: nodes must be all that run.
func AwaitLeaders(ctx context.Context, namespace string, nodes ...*Node) error {
	return wait.Until(ctx, func(context.Context) error {
		var agreed map[meta.PartitionID]meta.NodeID
		running := map[meta.NodeID]bool{}
		for _, n := range nodes {
			leaders, err := n.table.SettledLeaders(n.known.View(), n.id, namespace)
			if err != nil {
				return fmt.Errorf("node %d: %w", n.id, err)
			}
			if agreed != nil && !maps.Equal(leaders, agreed) {
				return fmt.Errorf("nodes %d and %d name different leaders", nodes[0].id, n.id)
			}
			agreed, running[n.id] = leaders, true
		}
		for id, leader := range agreed {
			if !running[leader] {
				return fmt.Errorf("node %d, the last leader of partition %s, doesn't run", leader, id)
			}
		}
		return nil
	})
}
