package placedriver

import (
	"hash/crc32"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/meta"
)

// ZanKV's SDK sends a table scan to every leader, and would get each key from all of them. So
// unless the namespace is set up for the SDK, /query shows it one partition. Its leader, the
// gateway, forwards commands and answers scans for the whole namespace. The hash of the namespace
// doesn't matter then.

// gatewayFor returns the gateway for a request, or nil if it gets the true partitions. The SDK has
// no header of its own, so it is recognized as Go's HTTP client that sends an epoch.
func gatewayFor(r *http.Request, v *meta.View, ns *meta.NamespaceView) (gateway *meta.NodeView) {
	if ns.SDKKnowsLeaders() || !r.URL.Query().Has("epoch") || !strings.HasPrefix(r.UserAgent(), "Go-http-client/") {
		return nil
	}
	// The gateway is the leader of a partition, because raft replaces a dead one within seconds.
	// The client's address chooses the partition, which spreads the clients over the nodes.
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	first := int(crc32.ChecksumIEEE([]byte(host)) % uint32(len(ns.Partitions)))
	for i := range ns.Partitions {
		n := v.Nodes[leaderForClients(ns, (first+i)%len(ns.Partitions))]
		if n != nil && n.Live {
			return n
		}
		if gateway == nil { // a node that has lost etcd isn't live, but it serves
			gateway = n
		}
	}
	return gateway
}

// behindGateway returns the partition that stands for a whole namespace. Its replicas are the live
// nodes of all partitions. The SDK sends reads there if its caller doesn't ask for the leader.
func behindGateway(v *meta.View, ns *meta.NamespaceView, gateway *meta.NodeView) partitionNodes {
	ids := map[meta.NodeID]bool{gateway.ID: true}
	for i := range ns.Partitions {
		for _, id := range ns.Partitions[i].Placement.Nodes {
			if n := v.Nodes[id]; n != nil && n.Live {
				ids[id] = true
			}
		}
	}
	whole := partitionNodes{Leader: describe(gateway)}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		whole.Replicas = append(whole.Replicas, describe(v.Nodes[id]))
	}
	return whole
}
