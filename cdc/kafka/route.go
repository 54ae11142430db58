package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/segmentio/kafka-go/protocol/metadata"
)

const (
	// confirmAfter is the age of a route from which the next lookup asks two brokers.
	confirmAfter = 10 * time.Second
	// epochsLast is how long a leader epoch that no broker confirms outranks lower ones. The brokers' metadata may have
	// been restored from a copy.
	epochsLast = time.Minute
)

var (
	errStale        = errors.New("its metadata is out of date: has it lost its controller?")
	errOtherCluster = errors.New("it belongs to another Kafka cluster")
)

// leader is the broker that leads a partition.
type leader struct {
	addr  string // "" if there is none
	epoch int32  // grows with each election
}

// route is the result of looking a topic up. It is immutable.
type route struct {
	asked   time.Time
	from    string   // the broker that has answered
	id      string   // differs from that of an earlier topic with the same name; "" before Kafka 2.8
	leaders []leader // by partition
	err     error    // of the lookup, or the broker's refusal
}

func newRoute(from, id string, m *metadata.Response) *route {
	topic, addrs := &m.Topics[0], map[int32]string{}
	if err := code(topic.ErrorCode); err != nil {
		return &route{from: from, err: err}
	}
	for _, b := range m.Brokers {
		addrs[b.NodeID] = hostPort(b.Host, b.Port)
	}
	r := &route{from: from, id: id, leaders: make([]leader, len(topic.Partitions))}
	for _, p := range topic.Partitions {
		if uint32(p.PartitionIndex) < r.partitions() {
			r.leaders[p.PartitionIndex] = leader{addrs[p.LeaderID], p.LeaderEpoch}
		}
	}
	return r
}

func (r *route) partitions() uint32 { return uint32(len(r.leaders)) }

// leader returns a partition's leader.
func (r *route) leader(at place) (leader, error) {
	switch {
	case r.err != nil:
		return leader{}, fmt.Errorf("topic %s: %w", at.topic, r.err)
	case at.partition >= r.partitions():
		return leader{}, fmt.Errorf("topic %s, partition %d: %w", at.topic, at.partition, errNoPartition)
	case r.leaders[at.partition].addr == "":
		return leader{}, fmt.Errorf("topic %s, partition %d: %w", at.topic, at.partition, errNoLeader)
	}
	return r.leaders[at.partition], nil
}

// sameTopic reports whether two lookups have found the same topic, or have both found none. earlier may be nil.
func (r *route) sameTopic(earlier *route) bool {
	return earlier != nil && r.id == earlier.id && (r.err == nil) == (earlier.err == nil)
}

// elections compares the leader epochs with those of an earlier lookup, which may be nil. missed says that r's
// broker hasn't heard of an election. A leader knows of its own, so it may correct its epoch downwards.
func (r *route) elections(earlier *route) (elected, missed bool) {
	if !r.sameTopic(earlier) {
		return false, false
	}
	for n, was := range earlier.leaders[:min(len(earlier.leaders), len(r.leaders))] {
		elected = elected || r.leaders[n].epoch != was.epoch
		missed = missed || r.leaders[n].epoch < was.epoch && r.from != was.addr
	}
	return elected, missed && time.Since(earlier.asked) < epochsLast
}

// router keeps the route of one topic. All its partitions share it, so a broker's restart doesn't cost a request for
// each. Its methods may be called from any goroutine.
//
// A broker that has lost its controller goes on answering with its old metadata, and calls itself the leader. Only
// another broker can tell. So consecutive lookups go to different brokers, and a lower leader epoch is ignored.
type router struct {
	cluster *cluster
	topic   string
	latest  atomic.Pointer[route]

	asking   chan struct{} // holds a token during a lookup, and guards answered
	answered *route        // the last route that came from a broker, or nil
}

// get returns a route that was asked for after since. A new lookup avoids the broker suspect, which may be "". The
// error is ctx's; all others are in the route.
func (r *router) get(ctx context.Context, since time.Time, suspect string) (*route, error) {
	before := r.latest.Load()
	if before != nil && before.asked.After(since) && (before.err == nil || time.Since(before.asked) < readersTrust) {
		return before, nil
	}
	select {
	case r.asking <- struct{}{}:
		defer func() { <-r.asking }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if latest := r.latest.Load(); latest != before && latest.asked.After(since) {
		return latest, nil
	}
	found := r.lookUp(ctx, suspect)
	if found.from == "" && ended(ctx) != nil { // says nothing to other callers
		return nil, found.err
	}
	r.latest.Store(found)
	return found, nil
}

func (r *router) lookUp(ctx context.Context, suspect string) *route {
	asked, before, cl := time.Now(), r.answered, r.cluster
	if suspect == "" && before != nil {
		suspect = before.from
	}
	ask := func(addr string) error { return r.ask(ctx, addr, asked) }
	if err := cl.tryEach(ctx, cl.brokers.besides(suspect), ask); err != nil {
		return &route{asked: asked, err: err}
	}
	// Epochs don't reveal a stale answer if we know none, or only old ones. A broker that is cut off lists the others,
	// but they don't list it. So a second answer is at least as good as the first, which stands if there is none.
	if first := r.answered; !first.sameTopic(before) || asked.Sub(before.asked) > confirmAfter {
		if witness := cl.brokers.besides(first.from); witness != "" {
			_ = cl.try(ctx, witness, ask)
		}
	}
	if elected, _ := r.answered.elections(before); elected {
		cl.disruptions.Add(1)
	}
	return r.answered
}

// ask replaces r.answered by the answer of one broker, unless that is stale.
func (r *router) ask(ctx context.Context, addr string, asked time.Time) error {
	var m *metadata.Response
	var id string
	err := r.cluster.with(ctx, addr, func(c *conn) (err error) {
		m, id, err = c.lookUp(ctx, r.topic)
		return err
	})
	if err != nil {
		return err
	}
	found := newRoute(addr, id, m)
	if _, missed := found.elections(r.answered); missed {
		return fmt.Errorf("broker %s: %w", addr, errStale)
	}
	if !r.cluster.brokers.learn(addr, m) {
		return fmt.Errorf("broker %s: %w", addr, errOtherCluster)
	}
	found.asked, r.answered = asked, found
	return nil
}
