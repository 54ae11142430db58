package replay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
)

const (
	// Deadlines of calls.
	askTimeout  = 5 * time.Second
	callTimeout = 20 * time.Second
	// patience is how long a call is retried before its error is returned.
	patience = 60 * time.Second
)

// ClientOptions configure a Client. Nodes is required.
type ClientOptions struct {
	// Nodes are the gRPC addresses (host:port) of any nodes of the cluster.
	Nodes []string
	// Dial are additional gRPC options. Package direct says when connections have TLS.
	Dial []grpc.DialOption
	// Logger gets changes of leaders; nil discards them.
	Logger *slog.Logger
}

// Client calls the partition leaders of one cluster, whichever nodes they are on. Its methods may
// be called from any goroutine. Close it after use.
type Client struct{ cluster *client.Client }

// NewClient returns a client that connects on its first call.
func NewClient(o ClientOptions) *Client {
	return &Client{client.New(client.Options{
		Nodes: o.Nodes, AskWithin: askTimeout, Patience: patience, Unattended: true, GRPC: o.Dial, Logger: o.Logger,
	})}
}

// Close closes the connections. Calls in progress fail.
func (c *Client) Close() error { return c.cluster.Close() }

// Topology returns a namespace's topology. It asks the nodes until one answers, for at most
// patience. For namespace "" it returns the nodes and the names of the namespaces. The error is a
// *changefeed.Error.
func (c *Client) Topology(ctx context.Context, namespace string) (*replaypb.TopologyResponse, error) {
	topo, err := c.topology(ctx, namespace, nil)
	if err != nil {
		what := "which namespaces there are"
		if namespace != "" {
			what = fmt.Sprintf("how %q is partitioned", namespace)
		}
		return nil, failure(err, "the cluster at %v: no node says %s", c.cluster.Nodes(), what)
	}
	return topo, nil
}

// topology is Topology with the client's own errors. If told isn't nil, it gets each error that is
// followed by another attempt.
func (c *Client) topology(ctx context.Context, namespace string, told func(error)) (*replaypb.TopologyResponse, error) {
	var topo *replaypb.TopologyResponse
	err := c.cluster.Retry(ctx, told, func() (err error) {
		topo, err = c.cluster.Recent(ctx, namespace)
		return err
	})
	return topo, err
}

// once makes one attempt at a call to a partition's leader.
func (c *Client) once(ctx context.Context, namespace string, partition uint32, timeout time.Duration, do func(context.Context, replaypb.ReplayClient) error) error {
	call := client.Call{Namespace: namespace, Partition: partition, Within: timeout}
	return c.cluster.TryLeader(ctx, call, func(ctx context.Context, n client.Node) error {
		if err := do(ctx, replaypb.NewReplayClient(n.Conn)); err != nil {
			return &client.NodeError{Address: n.Address, Err: err}
		}
		return nil
	})
}

// call makes a call to a partition's leader and retries it for at most patience, so do must be safe
// to repeat. topology explains told.
func (c *Client) call(ctx context.Context, namespace string, partition uint32, told func(error), do func(context.Context, replaypb.ReplayClient) error) error {
	err := c.cluster.Retry(ctx, told, func() error { return c.once(ctx, namespace, partition, callTimeout, do) })
	if err != nil {
		return failure(err, "%s-%d of the cluster at %v", namespace, partition, c.cluster.Nodes())
	}
	return nil
}

// Confirm tells a partition of this cluster up to which time a peer has its changes; see
// Replay.Confirm.
func (c *Client) Confirm(ctx context.Context, namespace string, partition uint32, peer string, time int64) (at Moment, err error) {
	err = c.call(ctx, namespace, partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) error {
		r, err := rc.Confirm(ctx, &replaypb.ConfirmRequest{Namespace: namespace, Partition: partition, Peer: peer, Time: time})
		at = Moment{Position: positionOf(r.GetApplied()), Time: r.GetTime(), History: event.History(r.GetHistory()), Born: r.GetBorn()}
		at.Origins, at.Partitions = r.GetOrigins(), r.GetPartitions()
		return err
	})
	return at, err
}

// OpenDatabase creates a database of the namespace home, unless it exists; see Replay.OpenDatabase.
// It asks each node once. The error is a *changefeed.Error that isn't final.
func (c *Client) OpenDatabase(ctx context.Context, home string, number int) error {
	err := c.cluster.OpenDatabase(ctx, home, number)
	if err == nil {
		return nil
	}
	e := failure(err, "the cluster at %v lacks database %d of namespace %s", c.cluster.Nodes(), number, home)
	if errors.Is(err, client.ErrOldRelease) {
		e.Code = changefeed.CodeTargetConfig
		e.Action = fmt.Sprintf("upgrade that cluster, or create the database there: redis-cli -n %d dbsize", number)
	}
	return e
}

// Hash returns the partition hash of a namespace: crc16 or murmur3.
func (c *Client) Hash(ctx context.Context, namespace string) (string, error) {
	topo, err := c.Topology(ctx, namespace)
	if err != nil {
		return "", err
	}
	return topo.Hash, nil
}

// Open returns a sender's checkpoint in a target partition; see Replay.Open. Like the methods
// below, it retries for at most patience and returns a *changefeed.Error.
func (c *Client) Open(ctx context.Context, req *replaypb.OpenRequest) (*replaypb.OpenResponse, error) {
	return c.openCall(ctx, req.Namespace, req.Partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) (*replaypb.OpenResponse, error) {
		return rc.Open(ctx, req)
	})
}

// Begin calls Replay.Begin.
func (c *Client) Begin(ctx context.Context, req *replaypb.BeginRequest) (*replaypb.OpenResponse, error) {
	return c.openCall(ctx, req.Namespace, req.Partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) (*replaypb.OpenResponse, error) {
		return rc.Begin(ctx, req)
	})
}

// Adopt calls Replay.Adopt.
func (c *Client) Adopt(ctx context.Context, req *replaypb.AdoptRequest) (*replaypb.OpenResponse, error) {
	return c.openCall(ctx, req.Namespace, req.Partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) (*replaypb.OpenResponse, error) {
		return rc.Adopt(ctx, req)
	})
}

// Forget calls Replay.Forget.
func (c *Client) Forget(ctx context.Context, req *replaypb.ForgetRequest) error {
	return c.call(ctx, req.Namespace, req.Partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) error {
		_, err := rc.Forget(ctx, req)
		return err
	})
}

func (c *Client) openCall(ctx context.Context, namespace string, partition uint32, told func(error),
	do func(context.Context, replaypb.ReplayClient) (*replaypb.OpenResponse, error)) (resp *replaypb.OpenResponse, err error) {
	err = c.call(ctx, namespace, partition, told, func(ctx context.Context, rc replaypb.ReplayClient) (err error) {
		resp, err = do(ctx, rc)
		return err
	})
	return resp, err
}
