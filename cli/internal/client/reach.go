package client

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/changefeed/standing"
)

// PartitionLogs is the state of one partition as the nodes report it.
type PartitionLogs struct {
	// Leader is "" if the partition has none.
	Leader string
	Logs   []Log
}

// logsAtOnce bounds the number of partitions that are asked at the same time.
const logsAtOnce = 256

// NamespaceLogs asks the nodes for a namespace's partitions, and all replicas for the state of their logs.
func (c *Cluster) NamespaceLogs(ctx context.Context, namespace string) (map[uint32]PartitionLogs, error) {
	partitions, err := c.Partitions(ctx, namespace)
	if err != nil {
		return nil, err
	}
	logs := make([][]Log, len(partitions))
	var group errgroup.Group
	group.SetLimit(logsAtOnce)
	for i, p := range partitions {
		group.Go(func() error {
			logs[i] = c.Logs(ctx, namespace, p)
			return nil
		})
	}
	err = group.Wait()
	all := make(map[uint32]PartitionLogs, len(partitions))
	for i, p := range partitions {
		all[p.Number] = PartitionLogs{Leader: p.Leader, Logs: logs[i]}
	}
	return all, err
}

// Answers returns the reports of the replicas that have answered.
func (p PartitionLogs) Answers() (all []standing.ReplicaLog) {
	for _, l := range p.Logs {
		if l.Err == nil {
			all = append(all, standing.ReplicaLog{
				Whole: l.Oldest.IsZero(), Oldest: l.OldestTime, Consumers: slices.Collect(maps.Values(l.Consumers)),
			})
		}
	}
	return all
}

// ReachOf sums up a result of NamespaceLogs.
func ReachOf(namespace string, logs map[uint32]PartitionLogs, now time.Time) standing.Reach {
	var partitions [][]standing.ReplicaLog
	for _, p := range logs {
		partitions = append(partitions, p.Answers())
	}
	return standing.ReachOf(namespace, partitions, now)
}
