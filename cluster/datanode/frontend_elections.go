package datanode

import (
	"context"
	"net"
	"strconv"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// noteElection is called by a replica when its leader changes. It doesn't block.
func (n *Node) noteElection(id meta.PartitionID, l multiraft.Leadership) {
	if l.Leader != 0 {
		n.front.LeaderChanged(id.Namespace, id.Number)
	}
}

// watchLeaders tells the front end which nodes the cluster has and which leaders were announced, until
// ctx ends. The leaders matter for the partitions without a replica here.
func (n *Node) watchLeaders(ctx context.Context) error {
	before := &meta.View{}
	for view := range n.opts.Meta.Watch(ctx) {
		n.front.SetNodes(nodesOf(view))
		n.scanner.follow(view, n.id)
		for name, ns := range view.Namespaces {
			was := before.Namespaces[name]
			if was == ns {
				continue
			}
			for i := range ns.Partitions {
				if was == nil || i >= len(was.Partitions) || was.Partitions[i].Leader != ns.Partitions[i].Leader {
					n.front.LeaderChanged(name, i)
				}
			}
		}
		before = view
	}
	return nil
}

// nodesOf returns where the nodes take published messages. It includes those that aren't present,
// because a node may still be reached when etcd isn't.
func nodesOf(view *meta.View) (nodes []pubsub.Node) {
	for id, n := range view.Nodes {
		if n.GRPCPort != 0 {
			nodes = append(nodes, pubsub.Node{ID: uint64(id), Addr: net.JoinHostPort(n.BroadcastAddr, strconv.Itoa(n.GRPCPort))})
		}
	}
	return nodes
}
