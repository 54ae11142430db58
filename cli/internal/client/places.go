package client

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// Places returns the answers of a namespace's partition leaders about senders and peers, by
// partition number.
func (c *Cluster) Places(ctx context.Context, namespace string) ([]*replaypb.PlacesResponse, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	return c.PlacesOf(ctx, namespace, len(top.Partitions))
}

// PlacesOf is Places for a caller that knows the number of partitions. It takes one round trip.
func (c *Cluster) PlacesOf(ctx context.Context, namespace string, partitions int) ([]*replaypb.PlacesResponse, error) {
	all := make([]*replaypb.PlacesResponse, partitions)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(placesAtOnce)
	for number := range uint32(partitions) {
		group.Go(func() error {
			err := c.AtLeader(ctx, namespace, number, func(conn *grpc.ClientConn) (err error) {
				all[number], err = replaypb.NewReplayClient(conn).Places(ctx,
					&replaypb.PlacesRequest{Namespace: namespace, Partition: number})
				if err == nil && !all[number].Leading {
					err = problem.New(problem.Elsewhere, "the node lost the partition's leadership")
				}
				return err
			})
			return Wrong(fmt.Sprintf("the positions of %s-%d in cluster %s", namespace, number, c), err)
		})
	}
	return all, group.Wait()
}

// stalePlaces is Places with the first replica of each partition that answers.
func (c *Cluster) stalePlaces(ctx context.Context, namespace string) ([]*replaypb.PlacesResponse, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	all := make([]*replaypb.PlacesResponse, len(top.Partitions))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(placesAtOnce)
	for i, p := range top.Partitions {
		ask := func(ctx context.Context, n client.Node) (err error) {
			all[i], err = replaypb.NewReplayClient(n.Conn).Places(ctx,
				&replaypb.PlacesRequest{Namespace: namespace, Partition: p.Number})
			return err
		}
		group.Go(func() error {
			var err error = problem.New(problem.Elsewhere, "it has no replica")
			for j := 0; j < len(p.Replicas) && err != nil; j++ {
				err = c.nodes.At(ctx, p.Replicas[j], askWithin, ask)
			}
			return Wrong(fmt.Sprintf("the positions of %s-%d in cluster %s", namespace, p.Number, c), err)
		})
	}
	return all, group.Wait()
}

// placesAtOnce is the number of partitions that are asked in parallel. Their answers are small.
const placesAtOnce = 1024
