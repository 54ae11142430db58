package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cluster/client"
	"github.com/zankv/zankv/cluster/health"
	"github.com/zankv/zankv/cluster/peer/replaypb"
)

// NodeHealth is a node's health report, which also covers the cluster as the node sees it.
type NodeHealth struct {
	Node   *replaypb.Node
	Report *health.Report
	Err    error // set if there is no report
}

// ErrNoHealth means that the nodes run a version without health reports.
var ErrNoHealth = errors.New("the nodes don't know of /health: they are of an older version")

// Health asks all live nodes of the cluster at the same time. If no node counts as alive, because
// etcd doesn't tell, it asks all configured nodes.
func (c *Cluster) Health(ctx context.Context) ([]NodeHealth, error) {
	top, err := c.nodes.Topology(ctx, "")
	if silent, ok := errors.AsType[client.Unanswered](err); ok {
		err = silent[len(silent)-1].Err
	}
	if status.Code(err) == codes.Unimplemented {
		return nil, ErrNoHealth
	}
	if err != nil {
		return nil, err
	}
	known := slices.ContainsFunc(top.Nodes, func(n *replaypb.Node) bool { return n.Alive })
	var all []NodeHealth
	for _, n := range top.Nodes {
		if (n.Alive || !known) && n.Http != "" {
			all = append(all, NodeHealth{Node: n, Report: &health.Report{}})
		}
	}
	var group sync.WaitGroup
	for i := range all {
		group.Go(func() { all[i].Err = c.askHealth(ctx, all[i].Node.Http, all[i].Report) })
	}
	group.Wait()
	return all, ctx.Err()
}

func (c *Cluster) askHealth(ctx context.Context, address string, into *health.Report) error {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	code, err := c.call(ctx, http.MethodGet, address, "/health", into)
	switch {
	case code == http.StatusNotFound:
		return ErrNoHealth
	case err == nil && code != http.StatusOK && code != http.StatusServiceUnavailable:
		return fmt.Errorf("status %d", code)
	}
	return err
}
