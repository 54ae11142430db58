package datanode

import (
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
)

// recipient returns the node's identity on its HTTP and gRPC ports.
func (n *Node) recipient() direct.Recipient {
	return direct.Recipient{
		Cluster: n.opts.ClusterID, Node: uint64(n.id), Doubt: n.doubt,
		Others: func(address string) bool { return metacache.IsOthers(n.known.View(), &n.self, address) },
	}
}

// doubt is direct.Recipient.Doubt.
func (n *Node) doubt(namespace string) string {
	doubt := n.front.Contact().Doubt(namespace)
	if doubt == "" && (n.known.View().Saved || n.knownFeeds != nil && n.knownFeeds.View().Frozen) {
		return direct.WithoutEtcd
	}
	return doubt
}

// dialOptions returns the options for gRPC connections within the cluster.
func (o *Options) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{o.Dial.Option(), direct.PinTo(o.ClusterID)}
}
