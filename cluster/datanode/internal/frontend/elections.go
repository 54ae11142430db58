package frontend

import (
	"context"
	"net"
	"strconv"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// WatchLeaders tells the front end which nodes the cluster has and which leaders were announced, until
// ctx ends. The leaders matter for the partitions without a replica here.
func (b *Backend) WatchLeaders(ctx context.Context, front *resp.Server) error {
	before := &meta.View{}
	for view := range b.Meta.Watch(ctx) {
		front.SetNodes(nodesOf(view))
		b.Scanner.follow(view, b.ID)
		for name, ns := range view.Namespaces {
			was := before.Namespaces[name]
			if was == ns {
				continue
			}
			for i := range ns.Partitions {
				if was == nil || i >= len(was.Partitions) || was.Partitions[i].Leader != ns.Partitions[i].Leader {
					front.LeaderChanged(name, i)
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
