package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Drivers asks the data nodes at the addresses in --nodes for the HTTP addresses of the placement drivers.
func Drivers(ctx context.Context, nodes string) ([]string, error) {
	top, err := describe(ctx, nodes)
	if err != nil {
		return nil, err
	}
	if len(top.Drivers) == 0 {
		return nil, failure.New(failure.Unavailable, "start one. If one runs, name it with --driver",
			"the data nodes of cluster %s know no placement driver", top.Cluster)
	}
	canvass.Belong(ctx, top.Drivers, top.Cluster)
	return top.Drivers, nil
}

// Etcd asks the data nodes at the addresses in --nodes for their cluster's id and etcd's client addresses.
func Etcd(ctx context.Context, nodes string) (cluster string, endpoints []string, err error) {
	top, err := describe(ctx, nodes)
	if err != nil {
		return "", nil, err
	}
	// The loopback address of another machine would lead to this machine's etcd.
	if !slices.ContainsFunc(top.Nodes, func(n *replaypb.Node) bool { return isThisMachine(ctx, n.Grpc) }) {
		top.Etcd = slices.DeleteFunc(top.Etcd, isLoopback)
	}
	if len(top.Etcd) == 0 {
		return "", nil, failure.New(failure.Unavailable, "give --etcd and --cluster-id "+top.Cluster,
			"the data nodes of cluster %s name no address of etcd that other machines can reach", top.Cluster)
	}
	return top.Cluster, top.Etcd, nil
}

func describe(ctx context.Context, nodes string) (*replaypb.TopologyResponse, error) {
	all := client.Addresses(nodes)
	if len(all) == 0 {
		return nil, failure.Misuse(errors.New("--nodes is empty: want a data node's gRPC address, as 127.0.0.1:12382"))
	}
	cluster := Dial(all)
	defer cluster.Close()
	return cluster.Topology(ctx, "")
}

func isLoopback(address string) bool {
	address = strings.TrimPrefix(strings.TrimPrefix(address, "https://"), "http://")
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

func isThisMachine(ctx context.Context, address string) bool {
	host, _, _ := net.SplitHostPort(address)
	named, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // an unknown name is another machine's
	own, _ := net.InterfaceAddrs()
	return isLoopback(address) || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && slices.ContainsFunc(named, network.IP.Equal)
	})
}
