package client

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
)

// PartitionLogs is the state of one partition as the nodes report it.
type PartitionLogs struct {
	// Leader is "" if the partition has none.
	Leader string
	Logs   []Log
	// former is the last event of the partition that had this number before the last growth, and start is where this
	// one begins. Both are zero if there was none.
	former, start event.Position
}

// Resumes returns the position after which a changefeed with a checkpoint reads this partition's log.
func (p PartitionLogs) Resumes(checkpoint event.Position) event.Position {
	if p.former.Compare(checkpoint) <= 0 && checkpoint.Compare(p.start) < 0 {
		return p.start
	}
	return checkpoint
}

func (p *PartitionLogs) descend(growths []*replaypb.Growth, number uint32) {
	if len(growths) == 0 {
		return
	}
	if g := growths[len(growths)-1]; int(number) < len(g.Ends) {
		last := g.Ends[number].GetLast()
		p.former = event.Position{Term: last.GetTerm(), Index: last.GetIndex()}
		p.start = event.Position{Term: g.Start.GetTerm(), Index: g.Start.GetIndex()}
	}
}

// logsAtOnce bounds the number of partitions that are asked at the same time.
const logsAtOnce = 256

// NamespaceLogs asks the nodes for a namespace's partitions, and all replicas for the state of their logs.
func (c *Cluster) NamespaceLogs(ctx context.Context, namespace string) (map[uint32]PartitionLogs, error) {
	partitions, err := c.Partitions(ctx, namespace)
	if err != nil {
		return nil, err
	}
	top, _ := c.nodes.Topology(ctx, namespace) // the logs are of use without the growths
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
		seen := PartitionLogs{Leader: p.Leader, Logs: logs[i]}
		seen.descend(top.GetGrowths(), p.Number)
		all[p.Number] = seen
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
