package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedpb"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Partitions asks the feed service of any node for a namespace's partitions, and returns them by
// number. It returns a *feed.Error if the namespace doesn't exist. If no node answered, the error is
// failure.Unanswered and has each node's error.
func (c *Cluster) Partitions(ctx context.Context, namespace string) (all []feed.Partition, err error) {
	found, err := c.nodes.Partitions(ctx, namespace)
	for _, p := range found {
		all = append(all, feed.Partition{Number: p.Number, Leader: p.Leader, Replicas: p.Replicas})
	}
	silent, ok := errors.AsType[client.Unanswered](err)
	if !ok {
		slices.SortFunc(all, func(a, b feed.Partition) int { return int(a.Number) - int(b.Number) })
		return all, err
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for _, e := range silent {
		if status.Code(e.Err) == codes.NotFound {
			return nil, &feed.Error{Kind: feed.Unknown, What: status.Convert(e.Err).Message()}
		}
	}
	return nil, failure.Unanswered(fmt.Errorf("none of the nodes %s answered: %s",
		strings.Join(c.Nodes(), ", "), messages(silent, "\n")))
}

// Ping returns nil if the node answers.
func (c *Cluster) Ping(ctx context.Context, node string) error {
	err := c.nodes.At(ctx, node, askWithin, func(ctx context.Context, n client.Node) error {
		_, err := feedpb.NewFeedClient(n.Conn).Partitions(ctx, &feedpb.PartitionsRequest{})
		return err
	})
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unimplemented:
		return errors.New(status.Convert(err).Message())
	}
	return nil // any answer about the unnamed namespace will do
}

// Log is the range of a replica's log.
type Log struct {
	Address string
	Leader  bool
	// Oldest is the position before the oldest event retained, Last that of the last event.
	Oldest, Last event.Position
	// OldestTime is the time of the oldest event retained; zero if there is none.
	OldestTime time.Time
	// Applied is the index of the last entry applied.
	Applied uint64
	// Consumers are the consumers that the log is retained for, by name.
	Consumers map[string]event.Consumer
	// Err is set if the replica didn't answer.
	Err error
}

// Logs asks all replicas of a partition in parallel. The answers are in the order of p.Replicas.
func (c *Cluster) Logs(ctx context.Context, namespace string, p feed.Partition) []Log {
	logs := make([]Log, len(p.Replicas))
	var group sync.WaitGroup
	for i, address := range p.Replicas {
		group.Go(func() {
			logs[i] = c.askLog(ctx, address, namespace, p.Number)
			logs[i].Leader = address == p.Leader
		})
	}
	group.Wait()
	return logs
}

func (c *Cluster) askLog(ctx context.Context, address, namespace string, partition uint32) Log {
	l := Log{Address: address}
	req := &feedpb.StatusRequest{Namespace: namespace, Partition: partition}
	l.Err = c.nodes.At(ctx, address, askWithin, func(ctx context.Context, n client.Node) error {
		resp, err := feedpb.NewFeedClient(n.Conn).Status(ctx, req)
		l.Oldest, l.Last, l.Applied = resp.GetOldest().Event(), resp.GetLast().Event(), resp.GetApplied()
		if at := resp.GetOldestTime(); at != 0 {
			l.OldestTime = time.Unix(0, at)
		}
		l.Consumers = make(map[string]event.Consumer, len(resp.GetConsumers()))
		for _, one := range resp.GetConsumers() {
			l.Consumers[one.Id] = one.Event()
		}
		return err
	})
	return l
}
