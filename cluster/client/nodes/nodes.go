// Package nodes asks a cluster's nodes for the partitions of a namespace, and for the range of each
// replica's log. Commands need both before their own work.
package nodes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// Timeout bounds a node's answer.
const Timeout = 3 * time.Second

// defaultPort is a node's gRPC port unless its configuration says another one.
const defaultPort = "12382"

// Addresses splits a comma-separated list of gRPC addresses. Hosts without a port get a node's default.
func Addresses(s string) []string {
	all := Split(s)
	for i := range all {
		all[i] = withPort(all[i])
	}
	return all
}

// Split splits a comma-separated list.
func Split(s string) []string {
	var all []string
	for node := range strings.SplitSeq(s, ",") {
		if node = strings.TrimSpace(node); node != "" {
			all = append(all, node)
		}
	}
	return all
}

func withPort(node string) string {
	if _, _, err := net.SplitHostPort(node); err == nil || strings.Contains(node, "/") {
		return node
	}
	host := strings.Trim(node, "[]")
	if strings.Contains(host, ":") && net.ParseIP(host) == nil {
		return node // neither a host nor an IPv6 address
	}
	return net.JoinHostPort(host, defaultPort)
}

// ErrUnavailable means that none of the nodes that could have answered did.
var ErrUnavailable = errors.New("nobody answered")

// Unavailable wraps err so that it matches ErrUnavailable. The text stays the same.
func Unavailable(err error) error { return unavailable{err} }

type unavailable struct{ error }

func (unavailable) Is(target error) bool { return target == ErrUnavailable }
func (u unavailable) Unwrap() error      { return u.error }

// Unserved wraps the error with which a feed.Reader gives up because no replica serves. These are all
// errors but a *feed.Error, io.EOF and the context's.
func Unserved(err error) error {
	if _, ok := errors.AsType[*feed.Error](err); ok || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return Unavailable(err)
}

// Partitions asks the nodes one after the other for a namespace's partitions, and returns them by
// number. It returns a *feed.Error if the namespace doesn't exist. If no node answered, the error
// matches ErrUnavailable and has each node's error.
func Partitions(ctx context.Context, nodes []string, namespace string) ([]feed.Partition, error) {
	var failures []error
	for _, node := range nodes {
		all, err := askPartitions(ctx, node, namespace)
		if err == nil {
			return all, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if status.Code(err) == codes.NotFound {
			return nil, &feed.Error{Kind: feed.Unknown, What: status.Convert(err).Message()}
		}
		failures = append(failures, fmt.Errorf("%s: %s", node, status.Convert(err).Message()))
	}
	return nil, Unavailable(fmt.Errorf("none of the nodes %s answered: %w", strings.Join(nodes, ", "), errors.Join(failures...)))
}

func askPartitions(ctx context.Context, node, namespace string) (all []feed.Partition, err error) {
	err = call(ctx, node, func(ctx context.Context, c feedpb.FeedClient) error {
		resp, err := c.Partitions(ctx, &feedpb.PartitionsRequest{Namespace: namespace})
		for _, p := range resp.GetPartitions() {
			all = append(all, feed.Partition{Number: p.Number, Leader: p.Leader, Replicas: p.Replicas})
		}
		return err
	})
	slices.SortFunc(all, func(a, b feed.Partition) int { return int(a.Number) - int(b.Number) })
	return all, err
}

// Ping returns nil if the node answers.
func Ping(ctx context.Context, node string) error {
	_, err := askPartitions(ctx, node, "")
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
	// Applied is the index of the last entry applied.
	Applied uint64
	// Consumers are the consumers that the log is retained for, by name.
	Consumers map[string]event.Consumer
	// Err is set if the replica didn't answer.
	Err error
}

// Logs asks all replicas of a partition in parallel. The answers are in the order of p.Replicas.
func Logs(ctx context.Context, namespace string, p feed.Partition) []Log {
	logs := make([]Log, len(p.Replicas))
	var group sync.WaitGroup
	for i, address := range p.Replicas {
		group.Go(func() {
			logs[i] = askLog(ctx, address, namespace, p.Number)
			logs[i].Leader = address == p.Leader
		})
	}
	group.Wait()
	return logs
}

func askLog(ctx context.Context, address, namespace string, partition uint32) Log {
	l := Log{Address: address}
	l.Err = call(ctx, address, func(ctx context.Context, c feedpb.FeedClient) error {
		resp, err := c.Status(ctx, &feedpb.StatusRequest{Namespace: namespace, Partition: partition})
		l.Oldest, l.Last, l.Applied = resp.GetOldest().Event(), resp.GetLast().Event(), resp.GetApplied()
		l.Consumers = make(map[string]event.Consumer, len(resp.GetConsumers()))
		for _, one := range resp.GetConsumers() {
			l.Consumers[one.Id] = one.Event()
		}
		return err
	})
	return l
}

func call(ctx context.Context, node string, f func(context.Context, feedpb.FeedClient) error) error {
	conn, err := direct.GRPC(node)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return f(ctx, feedpb.NewFeedClient(conn))
}
