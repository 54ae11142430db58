package feed

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// Consumer is a registered consumer of a partition.
type Consumer = event.Consumer

// Consumers registers, moves and lists consumers. It remembers the leader of each partition and
// keeps a connection to each node that it has asked. So a call costs one round trip, plus a small
// entry in the partition's log if the position passes an event. Its methods may be called from any
// goroutine.
type Consumers struct{ cluster *client.Client }

// NewConsumers returns a Consumers. nodes are addresses, host:port, of any nodes of the cluster.
// The caller closes it.
func NewConsumers(nodes []string, dial ...grpc.DialOption) *Consumers {
	return &Consumers{client.New(client.Options{
		Nodes: nodes, AskWithin: peerTimeout, Unattended: true, Locate: locate, GRPC: dial,
	})}
}

// locate asks a node for a partition's leader. If it knows none, any replica may know one by now.
func locate(ctx context.Context, n client.Node, namespace string, partition uint32) (string, error) {
	p, err := askPartition(ctx, n, namespace, partition)
	if p == nil {
		return "", err
	}
	return cmp.Or(p.Leader, p.Replicas[0]), err
}

// SetConsumer is Consumers.Set for a single call.
func SetConsumer(ctx context.Context, nodes []string, namespace string, partition uint32, id string, position event.Position) (Consumer, error) {
	c := NewConsumers(nodes)
	defer c.Close()
	return c.Set(ctx, namespace, partition, id, position)
}

// Set registers a consumer or moves it forward. Every replica's log then keeps the entries after
// the position, as far as the limits allow. Set returns the consumer's current state.
//
// Two kinds of positions change nothing. One at or below the consumer's current position is taken
// for a late call. One that passes no event would cost an entry and gain nothing. A lost position
// can be registered, and is returned as Lost.
//
// Set looks for the leader until ctx ends. An *Error is final: Unknown, or Ahead for a position
// beyond the end of the leader's log.
func (c *Consumers) Set(ctx context.Context, namespace string, partition uint32, id string, position event.Position) (Consumer, error) {
	return c.Move(ctx, ConsumerMove{Namespace: namespace, Partition: partition, ID: id, Position: position})
}

// SetBack is Set, but also moves a consumer back, for an operator who wants events to be read
// again. It doesn't restore truncated events.
func (c *Consumers) SetBack(ctx context.Context, namespace string, partition uint32, id string, position event.Position) (Consumer, error) {
	return c.Move(ctx, ConsumerMove{Namespace: namespace, Partition: partition, ID: id, Position: position, Back: true})
}

// ConsumerMove describes a move of a consumer.
type ConsumerMove struct {
	Namespace string
	Partition uint32
	ID        string
	Position  event.Position
	// History is the history of Position. A partition with another history refuses it, with an
	// *Error of kind Mismatch. Zero isn't compared.
	History event.History
	Back    bool // also move back, as SetBack does
}

// Move is Set or SetBack for a position whose history is known.
func (c *Consumers) Move(ctx context.Context, m ConsumerMove) (Consumer, error) {
	if m.Position.IsZero() {
		return Consumer{}, fmt.Errorf("feed: consumer %s of %s-%d: position 0-0 is before every event: take Remove to remove the consumer", m.ID, m.Namespace, m.Partition)
	}
	return c.set(ctx, &feedpb.SetConsumerRequest{
		Namespace: m.Namespace, Partition: m.Partition, Id: m.ID, Position: feedpb.PositionOf(m.Position), Back: m.Back, History: uint64(m.History),
	})
}

// Remove removes a consumer. It is no error if the consumer doesn't exist.
func (c *Consumers) Remove(ctx context.Context, namespace string, partition uint32, id string) error {
	_, err := c.set(ctx, &feedpb.SetConsumerRequest{Namespace: namespace, Partition: partition, Id: id})
	return err
}

func (c *Consumers) set(ctx context.Context, req *feedpb.SetConsumerRequest) (Consumer, error) {
	var found Consumer
	var refusal error
	err := c.atLeader(ctx, req.Namespace, req.Partition, func(ctx context.Context, to feedpb.FeedClient) error {
		resp, err := to.SetConsumer(ctx, req)
		if status.Code(err) == codes.PermissionDenied { // the client would repeat it until ctx ends
			refusal = err
			return nil
		}
		if err == nil && resp.Consumer != nil {
			found = resp.Consumer.Event()
		}
		return err
	})
	return found, cmp.Or(err, refusal)
}

// List returns a partition's consumers in the order of their ids.
func (c *Consumers) List(ctx context.Context, namespace string, partition uint32) ([]Consumer, error) {
	var found []Consumer
	err := c.atLeader(ctx, namespace, partition, func(ctx context.Context, to feedpb.FeedClient) error {
		resp, err := to.Consumers(ctx, &feedpb.ConsumersRequest{Namespace: namespace, Partition: partition})
		if err != nil {
			return err
		}
		found = feedpb.EventConsumers(resp.Consumers)
		return nil
	})
	return found, err
}

// Retained describes the retained part of a replica's log, and how much of it consumers can hold
// back.
type Retained struct {
	// Oldest is the event before the oldest retained one. It is zero if all events are retained.
	Oldest     event.Position
	OldestTime time.Time      // time of the oldest retained event; zero if there is none
	Last       event.Position // the last event applied
	Applied    uint64         // index of the last entry applied
	First      uint64         // index of the oldest retained entry
	Bytes      uint64         // size of the retained entries
	LimitBytes uint64         // maximum size that consumers can hold back
	LimitAge   time.Duration  // maximum age of entries that consumers can hold back
	Consumers  []Consumer
	History    event.History // history of the positions; zero if the server didn't name it
}

// Retained returns the retained part of the leader's log.
func (c *Consumers) Retained(ctx context.Context, namespace string, partition uint32) (Retained, error) {
	var found Retained
	err := c.atLeader(ctx, namespace, partition, func(ctx context.Context, to feedpb.FeedClient) error {
		resp, err := to.Status(ctx, &feedpb.StatusRequest{Namespace: namespace, Partition: partition})
		if err != nil {
			return err
		}
		found = Retained{
			Oldest: resp.Oldest.Event(), Last: resp.Last.Event(), Applied: resp.Applied, First: resp.FirstIndex, Bytes: resp.Bytes,
			LimitBytes: resp.LimitBytes, LimitAge: time.Duration(resp.LimitMs) * time.Millisecond, Consumers: feedpb.EventConsumers(resp.Consumers),
			History: event.History(resp.History),
		}
		if resp.OldestTime != 0 {
			found.OldestTime = time.Unix(0, resp.OldestTime)
		}
		return nil
	})
	return found, err
}

// Close closes the connections.
func (c *Consumers) Close() error { return c.cluster.Close() }

// leaderTimeout is the time in which a node must answer. A new entry must be committed within it.
const leaderTimeout = 5 * time.Second

// atLeader makes a call to the partition's leader, and looks for the leader until ctx ends. The
// call must be repeatable, because an attempt without an answer may have taken effect.
func (c *Consumers) atLeader(ctx context.Context, namespace string, partition uint32,
	do func(context.Context, feedpb.FeedClient) error) error {
	call := client.Call{Namespace: namespace, Partition: partition, Within: leaderTimeout}
	err := c.cluster.AtLeader(ctx, call, func(ctx context.Context, n client.Node) error {
		return do(ctx, feedpb.NewFeedClient(n.Conn))
	})
	if c.cluster.Repeats(err) {
		return fmt.Errorf("feed: consumers of %s-%d: %w: %w", namespace, partition, ctx.Err(), unanimous(err))
	}
	err = unanimous(err)
	if problem, ok := fromStatus(err); ok {
		return problem
	}
	return err
}
