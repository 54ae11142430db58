package admin

import (
	"context"
	"errors"
	"time"

	"github.com/zankv/zankv/cdc/client"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
)

// Client calls the service on a healthy node of a cluster.
type Client struct{ cluster *client.Client }

// answerWithin bounds a node's answer to a request that changes nothing.
const answerWithin = 10 * time.Second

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
	return &Client{client.New(client.Options{Nodes: nodes, AskWithin: answerWithin, GRPC: options})}, nil
}

// Close closes the connections.
func (c *Client) Close() error { return c.cluster.Close() }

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
	if err == nil && change.Missed != "" && len(s.Spec.Missed) == 0 {
		return s, failure(NotSupported, "changefeed %s: the node runs an earlier release that can't record the gap", id)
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
	return c.change(ctx, func(ctx context.Context, svc adminpb.ChangefeedsClient) error {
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
func (c *Client) Get(ctx context.Context, id string) (Status, error) {
	return ask(ctx, c, func(ctx context.Context, svc adminpb.ChangefeedsClient) (Status, error) {
		pb, err := svc.Get(ctx, &adminpb.GetRequest{Id: id})
		if err != nil {
			return Status{}, err
		}
		return statusFromPB(pb)
	})
}

// List returns all changefeeds or those of a namespace, ordered by id.
func (c *Client) List(ctx context.Context, namespace string) ([]Status, error) {
	return ask(ctx, c, func(ctx context.Context, svc adminpb.ChangefeedsClient) ([]Status, error) {
		resp, err := svc.List(ctx, &adminpb.ListRequest{Namespace: namespace})
		if err != nil {
			return nil, err
		}
		all := make([]Status, len(resp.Changefeeds))
		for i, pb := range resp.Changefeeds {
			if all[i], err = statusFromPB(pb); err != nil {
				return nil, err
			}
		}
		return all, nil
	})
}

// one makes a change whose answer is the changefeed.
func (c *Client) one(ctx context.Context, do func(context.Context, adminpb.ChangefeedsClient) (*adminpb.Changefeed, error)) (s Status, err error) {
	err = c.change(ctx, func(ctx context.Context, svc adminpb.ChangefeedsClient) error {
		pb, err := do(ctx, svc)
		if err == nil {
			s, err = statusFromPB(pb)
		}
		return err
	})
	return s, err
}

// ask makes a request that changes nothing. The service's own refusal counts as an answer.
func ask[T any](ctx context.Context, c *Client, do func(context.Context, adminpb.ChangefeedsClient) (T, error),
) (T, error) {
	type answer struct {
		value   T
		refusal error
	}
	a, err := client.Ask(ctx, c.cluster, func(ctx context.Context, n client.Node) (answer, error) {
		value, err := do(ctx, adminpb.NewChangefeedsClient(n.Conn))
		if problem, answered := fromStatus(err); err != nil && answered {
			return answer{refusal: problem}, nil
		}
		return answer{value: value}, err
	})
	if err != nil {
		return a.value, unanswered(err)
	}
	return a.value, a.refusal
}

// change sends a request to a node that has just answered. If it may have reached that node, it goes to no other.
func (c *Client) change(ctx context.Context, do func(context.Context, adminpb.ChangefeedsClient) error) error {
	order, err := c.cluster.Order(ctx)
	for _, address := range order {
		err = c.cluster.At(ctx, address, 0, func(ctx context.Context, n client.Node) error {
			return do(ctx, adminpb.NewChangefeedsClient(n.Conn))
		})
		switch problem, answered := fromStatus(err); {
		case err == nil:
			return nil
		case answered:
			return problem
		case problem.Code == Unavailable && !direct.Misdirected(err):
			return failure(Unavailable, "%s: %s: the outcome is unknown: check the state before you repeat it",
				address, problem.What)
		}
		err = client.Unanswered{{Address: address, Err: err}}
	}
	return unanswered(err)
}

// unanswered returns the error of the last node that was asked in vain.
func unanswered(err error) *Error {
	all, ok := errors.AsType[client.Unanswered](err)
	if !ok {
		return failure(Unavailable, "no node answers: %v", err)
	}
	last := all[len(all)-1]
	problem, _ := fromStatus(last.Err)
	if problem.Code == NotSupported {
		return problem
	}
	return failure(Unavailable, "%s can't be reached: %s", last.Address, direct.Plain(problem.What))
}
