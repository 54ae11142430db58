package admin

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
)

// Client calls the service on the first of a cluster's nodes that answers.
type Client struct {
	nodes []string
	pool  direct.Pool
	mu    struct {
		sync.Mutex
		first int // index of the node that answered last
	}
}

// A client waits this long for one node before it tries the next: for a connection, and for the
// answer to a request that changes nothing.
const (
	connectWithin = 3 * time.Second
	answerWithin  = 10 * time.Second
)

// maxAnswer bounds an answer. A list of changefeeds with a thousand partitions each takes a few
// MiB.
const maxAnswer = 64 << 20

// Dial returns a client for nodes, given as host:port of their gRPC. It connects at the first call.
// Package direct says when connections have TLS. The caller closes the client.
func Dial(nodes []string, opts ...grpc.DialOption) (*Client, error) {
	if len(nodes) == 0 {
		return nil, failure(Invalid, "changefeeds: no nodes given: name at least one, host:port")
	}
	options := append([]grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer))}, opts...)
	return &Client{nodes: nodes, pool: direct.Pool{Options: options}}, nil
}

// Close closes the connections.
func (c *Client) Close() error { return c.pool.Close() }

// Create defines a changefeed. The service documents this method and the following ones. Errors are
// *Error.
func (c *Client) Create(ctx context.Context, s changefeed.Spec) (Status, error) {
	s.Runner = s.FittingRunner() // a node of an earlier release refuses options that it would drop
	return c.one(ctx, func(ctx context.Context, svc adminpb.ChangefeedsClient) (*adminpb.Changefeed, error) {
		return svc.Create(ctx, &adminpb.CreateRequest{Spec: specToPB(&s)})
	})
}

// Update changes a definition.
func (c *Client) Update(ctx context.Context, id string, change Change) (Status, error) {
	s, err := c.one(ctx, func(ctx context.Context, svc adminpb.ChangefeedsClient) (*adminpb.Changefeed, error) {
		return svc.Update(ctx, change.toPB(id))
	})
	if err == nil && change.AllDatabases != nil && *change.AllDatabases && !s.Spec.AllDatabases {
		return s, failure(NotSupported, "changefeed %s doesn't cover all databases: the node runs an earlier release, "+
			"and has made only the other changes: repeat it when all nodes run the new release", id)
	}
	if err == nil && (change.OnGap != nil && *change.OnGap != s.Spec.OnGap || change.GapsAccepted > s.Spec.GapsAccepted) {
		return s, failure(NotSupported, "changefeed %s: the node runs an earlier release that knows no gaps, and has "+
			"made only the other changes: repeat it when all nodes run the new release", id)
	}
	if err == nil && change.OnGrowth != nil && *change.OnGrowth != s.Spec.OnGrowth {
		return s, failure(NotSupported, "changefeed %s: the node runs an earlier release that lacks --on-growth, and "+
			"has made only the other changes: repeat it when all nodes run the new release", id)
	}
	return s, err
}

// Pause pauses a changefeed and returns when no process works on it any more.
func (c *Client) Pause(ctx context.Context, id string) (Status, error) { return c.PauseIf(ctx, id, 0) }

// PauseIf is Pause for a definition of that generation; 0 means any. Another one gives the code Stale.
func (c *Client) PauseIf(ctx context.Context, id string, generation uint64) (Status, error) {
	return c.one(ctx, func(ctx context.Context, svc adminpb.ChangefeedsClient) (*adminpb.Changefeed, error) {
		return svc.Pause(ctx, &adminpb.PauseRequest{Id: id, Generation: generation})
	})
}

// Resume lets a changefeed continue, even if it failed.
func (c *Client) Resume(ctx context.Context, id string) (Status, error) {
	return c.ResumeIf(ctx, id, 0)
}

// ResumeIf is Resume with the condition of PauseIf.
func (c *Client) ResumeIf(ctx context.Context, id string, generation uint64) (Status, error) {
	return c.one(ctx, func(ctx context.Context, svc adminpb.ChangefeedsClient) (*adminpb.Changefeed, error) {
		return svc.Resume(ctx, &adminpb.ResumeRequest{Id: id, Generation: generation})
	})
}

// Remove deletes a changefeed.
func (c *Client) Remove(ctx context.Context, id string) error {
	return c.call(ctx, false, func(ctx context.Context, svc adminpb.ChangefeedsClient) error {
		_, err := svc.Remove(ctx, &adminpb.RemoveRequest{Id: id})
		return err
	})
}

// Checkpoint says where partitions should continue.
type Checkpoint struct {
	// Partitions are the partitions that At applies to; none means all.
	Partitions []uint32
	// At is a position that counts as done ("2-1041"), earliest, latest, a time, SnapshotPlace, or
	// a list such as "0=2-1041,1=2-99".
	At string
	// Unchecked accepts positions without asking the partitions for them.
	Unchecked bool
}

// SetCheckpoint moves partitions of a paused changefeed.
func (c *Client) SetCheckpoint(ctx context.Context, id string, to Checkpoint) (Status, error) {
	return c.one(ctx, func(ctx context.Context, svc adminpb.ChangefeedsClient) (*adminpb.Changefeed, error) {
		return svc.SetCheckpoint(ctx, &adminpb.SetCheckpointRequest{Id: id, Partitions: to.Partitions, At: to.At, Unchecked: to.Unchecked})
	})
}

// Get returns one changefeed.
func (c *Client) Get(ctx context.Context, id string) (s Status, err error) {
	err = c.call(ctx, true, func(ctx context.Context, svc adminpb.ChangefeedsClient) error {
		pb, err := svc.Get(ctx, &adminpb.GetRequest{Id: id})
		if err == nil {
			s, err = statusFromPB(pb)
		}
		return err
	})
	return s, err
}

// List returns all changefeeds or those of a namespace, ordered by id.
func (c *Client) List(ctx context.Context, namespace string) (all []Status, err error) {
	err = c.call(ctx, true, func(ctx context.Context, svc adminpb.ChangefeedsClient) error {
		resp, err := svc.List(ctx, &adminpb.ListRequest{Namespace: namespace})
		if err != nil {
			return err
		}
		all = make([]Status, len(resp.Changefeeds))
		for i, pb := range resp.Changefeeds {
			if all[i], err = statusFromPB(pb); err != nil {
				return err
			}
		}
		return nil
	})
	return all, err
}

// one makes a change whose answer is the changefeed.
func (c *Client) one(ctx context.Context, do func(context.Context, adminpb.ChangefeedsClient) (*adminpb.Changefeed, error)) (s Status, err error) {
	err = c.call(ctx, false, func(ctx context.Context, svc adminpb.ChangefeedsClient) error {
		pb, err := do(ctx, svc)
		if err == nil {
			s, err = statusFromPB(pb)
		}
		return err
	})
	return s, err
}

// call tries the nodes in turn until one has answered, beginning with the one that answered last. A
// change that may have reached a node isn't sent to another.
func (c *Client) call(ctx context.Context, question bool, do func(context.Context, adminpb.ChangefeedsClient) error) error {
	c.mu.Lock()
	first := c.mu.first
	c.mu.Unlock()
	last := failure(Unavailable, "no node answers")
	for i := range c.nodes {
		at := (first + i) % len(c.nodes)
		conn, err := c.connect(ctx, c.nodes[at])
		if err != nil {
			last = failure(Unavailable, "%s can't be reached: %v", c.nodes[at], err)
			continue
		}
		err = c.ask(ctx, conn, question, do)
		if err == nil {
			c.answered(at)
			return nil
		}
		problem, here := fromStatus(err)
		if here {
			c.answered(at)
			return problem
		}
		if last = problem; problem.Code == Unavailable {
			last = failure(Unavailable, "%s: %s", c.nodes[at], problem.What)
			if !question {
				return failure(Unavailable, "%s: %s: the outcome is unknown: check the state before you repeat it",
					c.nodes[at], problem.What)
			}
		}
		if ctx.Err() != nil {
			break
		}
	}
	return last
}

func (c *Client) answered(at int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.first = at
}

func (c *Client) ask(ctx context.Context, conn *grpc.ClientConn, question bool, do func(context.Context, adminpb.ChangefeedsClient) error) error {
	if question {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, answerWithin)
		defer cancel()
	}
	return do(ctx, adminpb.NewChangefeedsClient(conn))
}

// connect returns an established connection. So if connect fails, the call certainly didn't reach
// the node.
func (c *Client) connect(ctx context.Context, node string) (*grpc.ClientConn, error) {
	conn, err := c.pool.Conn(node)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()
	// left by an earlier call: retry at once instead of waiting for the backoff
	if conn.GetState() == connectivity.TransientFailure {
		conn.ResetConnectBackoff()
		conn.WaitForStateChange(ctx, connectivity.TransientFailure)
	}
	direct.Connect(ctx, conn)
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if state == connectivity.TransientFailure || state == connectivity.Shutdown {
			return nil, errors.New("no connection")
		}
		if !conn.WaitForStateChange(ctx, state) {
			return nil, fmt.Errorf("no connection: %w", ctx.Err())
		}
		direct.Connect(ctx, conn)
	}
	return conn, nil
}
