package equal

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// Unlink undoes Adopt: the target forgets the source's positions, and the source stops waiting for the target. A link
// in the other direction stays as it is. Unlink can be repeated.
func Unlink(ctx context.Context, source, target *Cluster, namespace string) error {
	from, err := source.Topology(ctx, namespace)
	if err != nil {
		return err
	}
	places, err := target.Places(ctx, namespace)
	if err != nil {
		return err
	}
	// The positions go first, because they are valid only while the source keeps its tombstones.
	err = each(ctx, len(places), func(ctx context.Context, i int) error {
		return target.atLeader(ctx, namespace, uint32(i), callWithin, func(ctx context.Context, at client.Node) error {
			for _, s := range places[i].Senders {
				if s.Sender.GetCluster() != from.Cluster {
					continue
				}
				req := &replaypb.ForgetRequest{Namespace: namespace, Partition: uint32(i), Sender: s.Sender}
				if _, err := replaypb.NewReplayClient(at.Conn).Forget(ctx, req); err != nil {
					return err
				}
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	return each(ctx, len(from.Partitions), func(ctx context.Context, i int) error {
		req := &replaypb.ConfirmRequest{Namespace: namespace, Partition: uint32(i), Peer: places[0].Cluster, Remove: true}
		return source.atLeader(ctx, namespace, uint32(i), callWithin, func(ctx context.Context, at client.Node) error {
			_, err := replaypb.NewReplayClient(at.Conn).Confirm(ctx, req)
			return err
		})
	})
}

// SyncerLearners returns the number of learners that syncer nodes have in a namespace, whether they run or not.
func (c *Cluster) SyncerLearners(ctx context.Context, namespace string) (int, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return 0, err
	}
	nodes := client.Serving(top)
	if len(nodes) == 0 {
		return 0, fmt.Errorf("equal: no node of %s is alive", top.Cluster)
	}
	var got nodeapi.LogSync
	if err := c.get(ctx, nodes[0].Http, "/logsync/stats", &got); err != nil {
		return 0, err
	}
	learners, told := got.Learners[namespace]
	if !told {
		return 0, fmt.Errorf("equal: the release of %s doesn't tell whether it has syncer nodes", top.Cluster)
	}
	return learners, nil
}
