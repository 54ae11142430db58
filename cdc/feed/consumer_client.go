package feed

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// Consumer is a registered consumer of a partition.
type Consumer = event.Consumer

// Consumers registers, moves and lists consumers. It remembers the leader of each partition and
// keeps a connection to each node that it has asked. So a call costs one round trip, plus a small
// entry in the partition's log if the position passes an event. Its methods may be called from any
// goroutine.
type Consumers struct {
	nodes []string
	pool  direct.Pool

	mu struct {
		sync.Mutex
		leaders map[partitionName]string
	}
}

type partitionName struct {
	namespace string
	number    uint32
}

// NewConsumers returns a Consumers. nodes are addresses, host:port, of any nodes of the cluster.
// The caller closes it.
func NewConsumers(nodes []string, dial ...grpc.DialOption) *Consumers {
	c := &Consumers{nodes: nodes, pool: direct.Pool{Options: dial}}
	c.mu.leaders = make(map[partitionName]string)
	return c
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
	err := c.atLeader(ctx, partitionName{req.Namespace, req.Partition}, func(ctx context.Context, to feedpb.FeedClient) error {
		resp, err := to.SetConsumer(ctx, req)
		if err == nil && resp.Consumer != nil {
			found = resp.Consumer.Event()
		}
		return err
	})
	return found, err
}

// List returns a partition's consumers in the order of their ids.
func (c *Consumers) List(ctx context.Context, namespace string, partition uint32) ([]Consumer, error) {
	var found []Consumer
	err := c.atLeader(ctx, partitionName{namespace, partition}, func(ctx context.Context, to feedpb.FeedClient) error {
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
	err := c.atLeader(ctx, partitionName{namespace, partition}, func(ctx context.Context, to feedpb.FeedClient) error {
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
func (c *Consumers) Close() error { return c.pool.Close() }

// leaderTimeout is the time in which a node must answer. A new entry must be committed within it.
const leaderTimeout = 5 * time.Second

// atLeader makes a call to the partition's leader, and looks for the leader until ctx ends. The
// call must be repeatable, because an attempt without an answer may have taken effect.
func (c *Consumers) atLeader(ctx context.Context, name partitionName, call func(context.Context, feedpb.FeedClient) error) error {
	s := search{} // used for its pauses
	for {
		address, err := c.leader(ctx, name)
		if err == nil {
			err = c.attempt(ctx, address, call)
		}
		if err == nil {
			c.remember(name, address)
			return nil
		}
		problem, named := fromStatus(err)
		if !named {
			named = errors.As(err, &problem)
		}
		switch {
		case named && problem.Kind == Elsewhere && len(problem.Addresses) > 0 && s.rounds < 1:
			c.remember(name, problem.Addresses[0])
			// Retry at once, but only one time, so that two nodes can't send the caller back and
			// forth.
			s.rounds++
			continue
		case named && problem.Kind != Elsewhere:
			return problem
		case refusesCall(err):
			return err
		}
		c.forget(name)
		if ended := wait.For(ctx, s.pause()); ended != nil {
			return fmt.Errorf("feed: consumers of %s-%d: %w: %w", name.namespace, name.number, ended, err)
		}
		s.rounds++
	}
}

// attempt makes one call.
func (c *Consumers) attempt(ctx context.Context, address string, call func(context.Context, feedpb.FeedClient) error) error {
	conn, err := c.pool.Conn(address)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	return call(ctx, feedpb.NewFeedClient(conn))
}

// leader returns the last known leader of the partition, or asks a node for it.
func (c *Consumers) leader(ctx context.Context, name partitionName) (string, error) {
	c.mu.Lock()
	address := c.mu.leaders[name]
	c.mu.Unlock()
	if address != "" {
		return address, nil
	}
	var errs []error
	for _, node := range c.nodes {
		p, err := c.askNode(ctx, node, name)
		switch {
		case err != nil:
			errs = append(errs, err)
		case p.Leader != "":
			return p.Leader, nil
		default: // any replica may know the leader by now
			return p.Replicas[0], nil
		}
	}
	if problem := refusal(errs); problem != nil && len(errs) > 0 {
		return "", problem
	}
	return "", errors.New(errors.Join(errs...).Error())
}

func (c *Consumers) askNode(ctx context.Context, node string, name partitionName) (*feedpb.Partition, error) {
	conn, err := c.pool.Conn(node)
	if err != nil {
		return nil, err
	}
	return askPartition(ctx, conn, node, name.namespace, name.number)
}

func (c *Consumers) remember(name partitionName, address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.leaders[name] = address
}

func (c *Consumers) forget(name partitionName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.leaders, name)
}
