// Package client asks a cluster the questions that several commands have. It turns the failures of
// cdc/client into the commands' messages and exit codes.
//
// A call retries until its context ends or the time limit in its comment has passed, so a node may
// get a request twice. A Cluster may be used by any number of goroutines.
package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
)

const (
	// askWithin bounds a node's answer about the topology.
	askWithin = 3 * time.Second
	// leaderWithin bounds the search for a partition's leader. It leaves time for an election.
	leaderWithin = 15 * time.Second
	// maxAnswer bounds the size of an answer: the topology of a namespace with a thousand
	// partitions, or a page of the conflict log.
	maxAnswer = 64 << 20
)

// Cluster is a client of a cluster.
type Cluster struct {
	nodes *client.Client
	// answered is the HTTP address of the node that last gave a complete answer about roles.
	answered atomic.Pointer[string]
}

// Dial returns a Cluster, given the gRPC addresses (host:port) of some nodes. It connects at the
// first call. The caller must close it.
func Dial(nodes []string) *Cluster { return DialThrough(nil, nodes) }

// DialLinked is Dial for addresses that a cluster has stored, and the user hasn't typed. It sends no secrets unless
// direct.Entrusted allows it. That doesn't extend to Redis, or to other clients that are made from Nodes.
func DialLinked(ctx context.Context, nodes []string) *Cluster {
	if direct.Entrusted(ctx, nodes) {
		return Dial(nodes)
	}
	return DialThrough(direct.TLSOnly(ctx), nodes, direct.WithoutSecrets())
}

// DialThrough is Dial for another network than TCP.
func DialThrough(dial direct.Dial, nodes []string, options ...grpc.DialOption) *Cluster {
	return &Cluster{nodes: client.New(client.Options{
		Dial: dial, Nodes: nodes, AskWithin: askWithin, Patience: leaderWithin,
		GRPC: append(options, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer))),
	})}
}

// Nodes returns the addresses given to Dial.
func (c *Cluster) Nodes() []string { return c.nodes.Nodes() }

// Addresses returns the addresses given to Dial, separated by commas.
func (c *Cluster) Addresses() string { return strings.Join(c.Nodes(), ",") }

// String returns the addresses as one word of a printed command. They may come from a link's definition.
func (c *Cluster) String() string { return shell.Word(c.Addresses()) }

// Close closes the connections.
func (c *Cluster) Close() error { return c.nodes.Close() }

// Topology asks for a namespace's partitions and the cluster's nodes.
// Without a namespace, it returns the nodes and the names of the namespaces. It fails with
// failure.NotFound if the namespace doesn't exist, and with failure.Unavailable if no node answers.
func (c *Cluster) Topology(ctx context.Context, namespace string) (*replaypb.TopologyResponse, error) {
	top, err := c.nodes.Topology(ctx, namespace)
	return top, c.unanswered(ctx, err)
}

// unanswered returns the failure for nodes that didn't name the topology. Other errors stay.
func (c *Cluster) unanswered(ctx context.Context, err error) error {
	silent, ok := errors.AsType[client.Unanswered](err)
	if !ok {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if p, ok := problem.Of(silent[0].Err); ok && p.Kind == problem.Unknown {
		return failure.New(failure.NotFound, "check --namespace", "cluster %s: %s", c, p.What)
	}
	return failure.New(failure.Unavailable, "check that the gRPC addresses (port 12382 by default) are those of running nodes of this version",
		"none of the nodes %s answered: %s", c, messages(silent, "; "))
}

// messages joins the addresses of nodes and their messages, without gRPC's codes.
func messages(silent client.Unanswered, separator string) string {
	var all []string
	for _, e := range silent {
		all = append(all, e.Address+": "+status.Convert(e.Err).Message())
	}
	return strings.Join(all, separator)
}

// AtLeader calls do with a connection to a partition's leader. If do's error says that the node
// isn't the leader, or doesn't answer, it looks for the leader again, for at most 15 seconds. So do
// may be called more than once.
func (c *Cluster) AtLeader(ctx context.Context, namespace string, number uint32, do func(*grpc.ClientConn) error) error {
	call := client.Call{Namespace: namespace, Partition: number}
	err := c.nodes.AtLeader(ctx, call, func(_ context.Context, n client.Node) error { return do(n.Conn) })
	if e, ok := errors.AsType[*client.NoPartition](err); ok {
		return failure.New(failure.NotFound, fmt.Sprintf("it has %d", e.Partitions),
			"namespace %s of cluster %s has no partition %d", namespace, e.Cluster, number)
	}
	if !c.nodes.Repeats(err) {
		return c.unanswered(ctx, err)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	why := status.Convert(err).Message()
	if errors.Is(err, client.ErrNoLeader) {
		why = "it has none at the moment"
	}
	return failure.New(failure.Unavailable, "check that a majority of the partition's nodes runs "+
		"(/raft/stats?leader_only=false of any node)",
		"the leader of %s-%d in cluster %s: %s", namespace, number, c, why)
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
