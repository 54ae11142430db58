package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Lookup returns the gRPC addresses of a cluster's data nodes. lookup is a list of addresses,
// separated by commas: gRPC addresses of data nodes, or HTTP addresses of placement drivers.
func Lookup(ctx context.Context, lookup string) ([]string, error) {
	all := client.Split(lookup)
	if len(all) == 0 {
		return nil, failure.Misuse(errors.New(
			"--nodes is missing: want a data node's gRPC address, as 127.0.0.1:12382"))
	}
	for i := range all {
		all[i], _ = direct.HostPort(all[i])
		if _, _, err := net.SplitHostPort(all[i]); err != nil {
			return nil, failure.Misuse(fmt.Errorf("--nodes: want HOST:PORT[,…]: %w", err))
		}
	}
	// Data nodes first, because net/http logs a complaint about the greeting of a gRPC port.
	cluster := Dial(all)
	defer cluster.Close()
	top, silent := cluster.Topology(ctx, "")
	if silent == nil {
		if !slices.ContainsFunc(top.Nodes, (*replaypb.Node).GetAlive) { // a starting node answers before it has registered
			return nil, failure.New(failure.Unavailable, "wait until the nodes have started, and check that they reach etcd",
				"no node of cluster %s is alive", top.Cluster)
		}
		var found []string
		for _, n := range client.Serving(top) {
			found = append(found, n.Grpc)
		}
		canvass.Belong(ctx, found, top.Cluster)
		return found, nil
	}
	if found, err := canvass.DataNodes(ctx, all, nil); err == nil {
		return found, nil
	}
	return nil, cmp.Or(ctx.Err(), silent)
}

// LookupNamespace returns a cluster's description of a namespace, and its nodes as Lookup does.
func LookupNamespace(ctx context.Context, lookup, namespace string) ([]string, *replaypb.TopologyResponse, error) {
	if namespace == "" {
		return nil, nil, failure.Misuse(errors.New("--namespace is missing: name the namespace"))
	}
	found, err := Lookup(ctx, lookup)
	if err != nil {
		return nil, nil, err
	}
	cluster := Dial(found)
	defer cluster.Close()
	top, err := cluster.Topology(ctx, namespace)
	if f, ok := errors.AsType[*failure.Failure](err); ok && f.Code == failure.NotFound {
		f.Action = "check --namespace"
	}
	return found, top, err
}
