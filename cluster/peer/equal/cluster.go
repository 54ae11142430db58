package equal

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
)

const (
	// callWithin is the deadline of one call to a node.
	callWithin = 10 * time.Second
	// findWithin is how long a leader is searched for.
	findWithin = 15 * time.Second
	// maxNodes limits the connections to a cluster.
	maxNodes = 4096
)

// Cluster is a client for a cluster.
type Cluster struct{ nodes *client.Client }

// Dial returns a client for the cluster that has these nodes, given by gRPC address. It connects on
// the first call. Package direct says when connections have TLS.
func Dial(nodes []string, opts ...grpc.DialOption) (*Cluster, error) {
	return DialWith(nil, nodes, opts...)
}

// DialWith is Dial with another way to connect than TCP, for both gRPC and HTTP.
func DialWith(dial direct.Dial, nodes []string, opts ...grpc.DialOption) (*Cluster, error) {
	if len(nodes) == 0 {
		return nil, errors.New("equal: no address of a node is given")
	}
	for _, node := range nodes {
		if _, _, err := net.SplitHostPort(node); err != nil {
			return nil, fmt.Errorf("equal: address %q: want host:port of a node's gRPC: %w", node, err)
		}
	}
	return &Cluster{client.New(client.Options{
		Nodes: nodes, AskWithin: callWithin, Patience: findWithin, Unattended: true,
		GRPC: opts, Dial: dial, MaxNodes: maxNodes,
	})}, nil
}

// Close closes the connections.
func (c *Cluster) Close() error { return c.nodes.Close() }

// Topology returns the cluster's nodes, and the namespace unless its name is empty. It asks the
// nodes one after the other.
func (c *Cluster) Topology(ctx context.Context, namespace string) (*replaypb.TopologyResponse, error) {
	top, err := c.nodes.Topology(ctx, namespace)
	return top, worded(err)
}

// Leader returns a partition's leader and its gRPC address. It waits for a while if there is none.
func (c *Cluster) Leader(ctx context.Context, namespace string, partition uint32) (leader replaypb.ReplayClient, address string, err error) {
	// No call is made that would show a known leader to be stale.
	if _, err := c.Topology(ctx, namespace); err != nil {
		return nil, "", err
	}
	err = c.atLeader(ctx, namespace, partition, 0, func(_ context.Context, n client.Node) error {
		leader, address = replaypb.NewReplayClient(n.Conn), n.Address
		return nil
	})
	return leader, address, err
}

// atLeader calls a partition's leader, so do must be safe to repeat. within bounds each attempt,
// unless it is 0.
func (c *Cluster) atLeader(ctx context.Context, namespace string, partition uint32, within time.Duration,
	do func(context.Context, client.Node) error) error {
	err := c.nodes.AtLeader(ctx, client.Call{Namespace: namespace, Partition: partition, Within: within}, do)
	if c.nodes.Repeats(err) && ctx.Err() == nil {
		return fmt.Errorf("equal: partition %s-%d: %w", namespace, partition, worded(err))
	}
	return worded(err)
}

// worded returns an error of the client in this package's words.
func worded(err error) error {
	if errors.Is(err, client.ErrNoLeader) {
		return errors.New("it has no leader at the moment")
	}
	if e, ok := errors.AsType[*client.NoPartition](err); ok {
		return problem.New(problem.Unknown, "equal: namespace %s of cluster %s has %d partitions: there is no %d",
			e.Namespace, e.Cluster, e.Partitions, e.Partition)
	}
	all, ok := errors.AsType[client.Unanswered](err)
	if !ok {
		return err
	}
	var errs []error
	for _, e := range all {
		if _, refused := problem.Of(e.Err); refused {
			return fmt.Errorf("equal: node %s: %w", e.Address, e.Err)
		}
		errs = append(errs, fmt.Errorf("node %s: %w", e.Address, e.Err))
	}
	return fmt.Errorf("equal: no node answers: %w", errors.Join(errs...))
}

// Places returns the leaders' records of senders and peers, by partition.
func (c *Cluster) Places(ctx context.Context, namespace string) ([]*replaypb.PlacesResponse, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	all := make([]*replaypb.PlacesResponse, len(top.Partitions))
	err = each(ctx, len(all), func(ctx context.Context, i int) (err error) {
		all[i], err = c.placesOf(ctx, namespace, uint32(i))
		return err
	})
	return all, err
}

func (c *Cluster) placesOf(ctx context.Context, namespace string, n uint32) (got *replaypb.PlacesResponse, err error) {
	err = c.atLeader(ctx, namespace, n, callWithin, func(ctx context.Context, at client.Node) (err error) {
		req := &replaypb.PlacesRequest{Namespace: namespace, Partition: n}
		if got, err = replaypb.NewReplayClient(at.Conn).Places(ctx, req); err == nil && !got.Leading {
			err = &problem.Error{Kind: problem.Elsewhere, What: at.Address + " doesn't lead it"}
		}
		return err
	})
	return got, err
}

// LastEvent asks a partition's leader for its last event. A follower may not have applied an acknowledged write.
func (c *Cluster) LastEvent(ctx context.Context, namespace string, n uint32) (event.Position, event.History, error) {
	p, err := c.placesOf(ctx, namespace, n)
	last := p.GetLastEvent()
	return event.Position{Term: last.GetTerm(), Index: last.GetIndex()}, event.History(p.GetHistory()), err
}
