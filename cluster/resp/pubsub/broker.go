package pubsub

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

// Message is a message on its way to the subscribers of one node. Its slices are borrowed.
type Message struct {
	Namespace        string
	Kind             Kind // Channel or Shard
	Channel, Payload []byte

	// Matched is Pattern if the subscriber gets the message because Pattern matches its channel.
	Matched Kind
	Pattern string
	// Encoded is for the receivers. They can leave an encoding for the next ones there. It is empty
	// when Matched or Pattern has changed.
	Encoded [2][]byte
	// Local is for the subscribers on the publisher's node. Other nodes don't get it.
	Local any
	// Lost says that the subscriber has missed a message for good. There is no Payload then.
	Lost bool
}

// Subscriber receives messages.
type Subscriber interface {
	// Receive takes a message. It must not wait, nor call the Broker.
	Receive(m *Message)
}

// Node is a node of the cluster.
type Node struct {
	ID   uint64
	Addr string // of its gRPC port
}

// Options configures a Broker. Node and Dial are required.
type Options struct {
	Node   uint64 // this node's id
	Dial   func(addr string) (*grpc.ClientConn, error)
	Logger *slog.Logger
	// QueueBytes bounds the messages that are kept for one node (64 MiB). Beyond it the oldest are given up.
	QueueBytes int
}

// audience holds the subscribers of a topic on this node, with the time at which each subscribed.
type audience map[Subscriber]time.Time

// Broker connects the publishers and subscribers of a node with those of the others.
type Broker struct {
	opt     Options
	started time.Time
	ctx     context.Context
	end     context.CancelFunc
	group   sync.WaitGroup
	dropped atomic.Uint64
	changes atomic.Bool // see ChangesWanted

	mu      sync.RWMutex
	local   table[audience]
	version uint64 // grows with each change of local
	remotes map[uint64]*remote
	intakes map[uint64]*intake
	links   map[uint64]*link
}

// New returns a Broker that knows no other node yet.
func New(opt Options) *Broker {
	opt.Logger = cmp.Or(opt.Logger, slog.Default())
	opt.QueueBytes = cmp.Or(opt.QueueBytes, maxQueue)
	b := &Broker{
		opt: opt, started: time.Now(), version: 1, local: newTable[audience](),
		remotes: make(map[uint64]*remote), intakes: make(map[uint64]*intake), links: make(map[uint64]*link),
	}
	b.ctx, b.end = context.WithCancel(context.Background())
	return b
}

// Close lets the other nodes take the last messages, and ends the connections. Nothing may be published after that.
func (b *Broker) Close() {
	b.drain()
	b.end()
	b.SetNodes(nil)
	b.group.Wait()
}

// Dropped returns the number of messages that were given up although their node had a known subscriber.
func (b *Broker) Dropped() uint64 { return b.dropped.Load() }

// ResetDropped sets that number to 0.
func (b *Broker) ResetDropped() { b.dropped.Store(0) }

// Subscribe adds a subscriber to a topic. Adding it again changes nothing.
func (b *Broker) Subscribe(who Subscriber, to Topic) {
	b.mu.Lock()
	defer b.mu.Unlock()
	subscribers := b.local.get(to)
	if subscribers == nil {
		subscribers = make(audience)
		b.local.set(to, subscribers)
	}
	if _, had := subscribers[who]; !had {
		subscribers[who] = time.Now()
	}
	b.changedLocked(to)
}

// Unsubscribe removes a subscriber from a topic. It gets no message after that.
func (b *Broker) Unsubscribe(who Subscriber, from Topic) {
	b.mu.Lock()
	defer b.mu.Unlock()
	subscribers := b.local.get(from)
	delete(subscribers, who)
	if len(subscribers) == 0 {
		b.local.remove(from)
	}
	b.changedLocked(from)
}

// ChangesWanted reports whether messages of the kind Changes may have a receiver. It costs next to nothing.
func (b *Broker) ChangesWanted() bool { return b.changes.Load() }

func (b *Broker) countChangesLocked() {
	wanted := b.local.changes > 0
	for id := range b.links {
		at := b.remotes[id]
		wanted = wanted || at == nil || at.version == 0 || at.topics.changes > 0
	}
	b.changes.Store(wanted)
}

// Lost tells the subscribers to Changes on this node that messages of a namespace, or of all if it is "",
// may have been lost.
func (b *Broker) Lost(namespace string) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.local.changes == 0 {
		return
	}
	now := time.Now()
	b.local.each(func(at Topic) {
		if at.Kind == Changes && (namespace == "" || namespace == at.Namespace) {
			b.deliverLocked(&Message{Namespace: at.Namespace, Kind: Changes, Lost: true}, now)
		}
	})
}

func (b *Broker) changedLocked(at Topic) {
	b.version++
	if at.Kind == Changes {
		b.countChangesLocked()
	}
	for _, l := range b.links {
		l.note(at)
	}
}

// Publish sends a message to all subscribers in the cluster. It returns the number of those on the nodes
// that can be reached. A client that has subscribed to several matching topics counts for each.
func (b *Broker) Publish(m *Message) (receivers int64) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	now := time.Now()
	receivers = b.deliverLocked(m, now)
	var wire *pubsubpb.Message // shared by all links
	for id, l := range b.links {
		var n int64
		if at := b.remotes[id]; at != nil && at.version != 0 {
			if n = at.receivers(m); n == 0 && l.trusts(at, now) {
				continue
			}
		}
		if !l.down.Load() {
			receivers += n
		}
		if wire == nil {
			topic := wireTopic(m.Namespace, m.Kind, bytes.Clone(m.Channel))
			wire = &pubsubpb.Message{Topic: topic, Payload: bytes.Clone(m.Payload)}
		}
		l.send(kept{message: wire, published: now, wanted: n > 0})
	}
	return receivers
}

// deliverLocked passes a message to the subscribers of this node.
func (b *Broker) deliverLocked(m *Message, published time.Time) (receivers int64) {
	b.local.matching(m, func(subscribers audience) { receivers += subscribers.deliver(m, published) })
	return receivers
}

// deliver passes a message to those who had subscribed when it was published. A later subscriber may have
// had it already: on another node, or on this one before a restart.
func (a audience) deliver(m *Message, published time.Time) (receivers int64) {
	m.Encoded = [2][]byte{}
	for s, since := range a {
		if !since.After(published) {
			s.Receive(m)
			receivers++
		}
	}
	return receivers
}

// Receivers returns the number that Publish would return.
func (b *Broker) Receivers(m *Message) (n int64) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	b.local.matching(m, func(subscribers audience) { n += int64(len(subscribers)) })
	for id, at := range b.remotes {
		if b.reachesLocked(id) {
			n += at.receivers(m)
		}
	}
	return n
}

func (b *Broker) reachesLocked(node uint64) bool {
	l := b.links[node]
	return l != nil && !l.down.Load()
}

// Subscribers returns the number of subscribers of one topic on the nodes that can be reached.
func (b *Broker) Subscribers(at Topic) int64 {
	b.mu.RLock()
	defer b.mu.RUnlock()
	n := int64(len(b.local.get(at)))
	for id, r := range b.remotes {
		// A replica of Redis counts while its node is out of reach, because it goes on following.
		if at.Kind == Replicas || b.reachesLocked(id) {
			n += int64(r.topics.get(at))
		}
	}
	return n
}

// Topics returns the names of a namespace's topics that have a subscriber in the cluster and match a
// glob-style pattern, in order. A nil pattern matches all.
func (b *Broker) Topics(namespace string, kind Kind, pattern []byte) []string {
	found := make(map[string]struct{})
	add := func(at Topic) {
		if at.Namespace == namespace && at.Kind == kind && (pattern == nil || glob.Match(pattern, []byte(at.Name))) {
			found[at.Name] = struct{}{}
		}
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	b.local.each(add)
	for id, r := range b.remotes {
		if b.reachesLocked(id) {
			r.topics.each(add)
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// Sizes returns the numbers of topics with subscribers on this node.
func (b *Broker) Sizes() (channels, patterns, shards int) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	b.local.each(func(at Topic) {
		switch at.Kind {
		case Channel:
			channels++
		case Pattern:
			patterns++
		case Shard:
			shards++
		}
	})
	return channels, patterns, shards
}
