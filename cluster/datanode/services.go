package datanode

import (
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/peer/compare"
)

// services returns the server with the node's gRPC services.
func (n *Node) services() *grpc.Server {
	options := append(feed.ServerOptions(), grpc.MaxRecvMsgSize(limits.Message), grpc.MaxSendMsgSize(limits.Message))
	s := grpc.NewServer(append(options, n.guardGRPC()...)...)
	n.front.RegisterForward(s)
	n.feed.Register(s)
	n.clusters.server.Register(s)
	compare.NewServer(compareDirectory(n.clusters.directory)).Register(s)
	if n.cdc.admin != nil {
		n.cdc.admin.Register(s)
		n.cdc.remote.Register(s)
	}
	return s
}
