package client

import (
	"context"
	"errors"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// Health asks all live nodes of the cluster for their reports, at the same time. If no node counts
// as alive, because etcd doesn't tell, it asks all configured nodes. It returns health.ErrNoReports
// if the nodes are too old to name each other.
func (c *Cluster) Health(ctx context.Context) ([]health.Answer, error) {
	top, err := c.nodes.Topology(ctx, "")
	if silent, ok := errors.AsType[client.Unanswered](err); ok {
		err = silent[len(silent)-1].Err
	}
	if status.Code(err) == codes.Unimplemented {
		return nil, health.ErrNoReports
	}
	if err != nil {
		return nil, err
	}
	known := slices.ContainsFunc(top.Nodes, func(n *replaypb.Node) bool { return n.Alive })
	var all []health.Answer
	for _, n := range top.Nodes {
		if n.Alive || !known {
			all = append(all, health.Answer{Node: health.Node{ID: n.Id, Address: n.Http}})
		}
	}
	var group sync.WaitGroup
	for i := range all {
		group.Go(func() { all[i].Report, all[i].Err = c.askHealth(ctx, all[i].Node) })
	}
	group.Wait()
	return all, ctx.Err()
}

func (c *Cluster) askHealth(ctx context.Context, n health.Node) (*health.Report, error) {
	if n.Address == "" {
		return nil, errors.New("it has registered no HTTP port")
	}
	resp, err := c.api(askWithin).Do(ctx, nodeapi.Request{Address: n.Address, Target: "/health"})
	if err != nil {
		return nil, err
	}
	return health.Read(n.ID, resp.StatusCode, resp.Body)
}
