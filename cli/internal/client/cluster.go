// Package client reaches a cluster through the gRPC addresses of some of its nodes. From them it
// finds the other nodes, the partitions' leaders, and the HTTP and Redis addresses.
//
// A call retries until its context ends or the time limit in its comment has passed, so a node may
// get a request twice. A Cluster may be used by any number of goroutines. Connections aren't
// encrypted.
package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/peer/problem"
	"github.com/zankv/zankv/cluster/peer/replaypb"
)

const (
	// askWithin bounds a node's answer about the topology.
	askWithin = 3 * time.Second
	// leaderWithin bounds the search for a partition's leader. It leaves time for an election.
	leaderWithin = 15 * time.Second
	// leaderKnown is how long a leader that answered isn't looked up again.
	leaderKnown = 5 * time.Second
	// pause is the time between two attempts to find a leader.
	pause = 100 * time.Millisecond
	// maxAnswer bounds the size of an answer: the topology of a namespace with a thousand
	// partitions, or a page of the conflict log.
	maxAnswer = 64 << 20
)

// Cluster is a client of a cluster.
type Cluster struct {
	nodes []string
	pool  direct.Pool
	// leaders has the address of each partition's leader that answered last: ledPartition → answered.
	leaders sync.Map
}

// Dial returns a Cluster, given the gRPC addresses (host:port) of some nodes. It connects at the
// first call. The caller must close it.
func Dial(nodes []string) *Cluster {
	return &Cluster{nodes: slices.Clone(nodes), pool: direct.Pool{Options: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer))}}}
}

// Nodes returns the addresses given to Dial.
func (c *Cluster) Nodes() []string { return c.nodes }

// String returns the addresses given to Dial, separated by commas.
func (c *Cluster) String() string { return strings.Join(c.nodes, ",") }

// Close closes the connections.
func (c *Cluster) Close() error { return c.pool.Close() }

// Topology asks the nodes one after the other for a namespace's partitions and the cluster's nodes.
// Without a namespace, it returns the nodes and the names of the namespaces. It fails with
// failure.NotFound if the namespace doesn't exist, and with failure.Unavailable if no node answers.
func (c *Cluster) Topology(ctx context.Context, namespace string) (*replaypb.TopologyResponse, error) {
	var silent []string
	for _, node := range c.nodes {
		top, err := c.askTopology(ctx, node, namespace)
		if err == nil {
			return top, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if p, ok := problem.Of(err); ok && p.Kind == problem.Unknown {
			return nil, failure.New(failure.NotFound, "check --namespace", "cluster %s: %s", c, p.What)
		}
		silent = append(silent, node+": "+status.Convert(err).Message())
	}
	return nil, failure.New(failure.Unavailable, "check that the gRPC addresses (port 12382 by default) are those of running nodes of this version",
		"none of the nodes %s answered: %s", c, strings.Join(silent, "; "))
}

func (c *Cluster) askTopology(ctx context.Context, node, namespace string) (*replaypb.TopologyResponse, error) {
	conn, err := c.pool.Conn(node)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	return replaypb.NewReplayClient(conn).Topology(ctx, &replaypb.TopologyRequest{Namespace: namespace})
}

// AtLeader calls do with a connection to a partition's leader. If do's error says that the node
// isn't the leader, or doesn't answer, it looks for the leader again, for at most 15 seconds. So do
// may be called more than once.
func (c *Cluster) AtLeader(ctx context.Context, namespace string, number uint32, do func(*grpc.ClientConn) error) error {
	deadline := time.Now().Add(leaderWithin)
	of, leader := ledPartition{namespace, number}, ""
	if known, ok := c.leaders.Load(of); ok && time.Since(known.(answered).at) < leaderKnown {
		leader = known.(answered).leader
	}
	for {
		err := c.atLeader(ctx, namespace, number, &leader, do)
		if err == nil {
			c.leaders.Store(of, answered{leader, time.Now()})
		}
		if err == nil || !again(err) {
			return err
		}
		if ctx.Err() != nil || time.Now().After(deadline) {
			return failure.New(failure.Unavailable, "see that a majority of the partition's nodes runs (/raft/stats?leader_only=false of any node)",
				"the leader of %s-%d in cluster %s: %s", namespace, number, c, status.Convert(err).Message())
		}
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
}

type ledPartition struct {
	namespace string
	number    uint32
}

type answered struct {
	leader string
	at     time.Time
}

// atLeader makes one attempt. leader is the presumed leader's address, or "" if it must ask for it.
// It updates leader from do's error.
func (c *Cluster) atLeader(ctx context.Context, namespace string, number uint32, leader *string, do func(*grpc.ClientConn) error) error {
	if *leader == "" {
		top, err := c.Topology(ctx, namespace)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(top.Partitions, func(p *replaypb.Partition) bool { return p.Number == number })
		if i < 0 {
			return failure.New(failure.NotFound, fmt.Sprintf("it has %d", len(top.Partitions)), "namespace %s of cluster %s has no partition %d", namespace, top.Cluster, number)
		}
		if *leader = top.Partitions[i].Leader; *leader == "" {
			return status.Error(codes.Unavailable, "it has none at the moment")
		}
	}
	conn, err := c.pool.Conn(*leader)
	if err != nil {
		return err
	}
	if err = do(conn); err != nil {
		*leader = ""
		if p, ok := problem.Of(err); ok && p.Kind == problem.Elsewhere {
			*leader = p.Leader
		}
	}
	return err
}

// again reports whether a retry may help.
func again(err error) bool {
	if _, ok := errors.AsType[*failure.Failure](err); ok {
		return false
	}
	if p, ok := problem.Of(err); ok {
		return p.Kind == problem.Elsewhere || p.Kind == problem.Overload
	}
	return status.Code(err) == codes.Unavailable
}

// Wrong turns the error of a call into the error that a command fails with. A refusal keeps the
// server's message.
func Wrong(what string, err error) error {
	if err == nil {
		return nil
	}
	if _, ok := errors.AsType[*failure.Failure](err); ok || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s: %w", what, err)
	}
	code := failure.Error
	if p, ok := problem.Of(err); ok {
		switch p.Kind {
		case problem.Unknown:
			code = failure.NotFound
		case problem.Elsewhere, problem.Overload:
			code = failure.Unavailable
		case problem.Invalid:
			code = failure.Invalid
		}
		return failure.New(code, "", "%s: %s", what, p.What)
	}
	switch status.Code(err) {
	case codes.Unavailable:
		code = failure.Unavailable
	case codes.Unimplemented:
		code = failure.NotSupported
	}
	return failure.New(code, "", "%s: %s", what, status.Convert(err).Message())
}
