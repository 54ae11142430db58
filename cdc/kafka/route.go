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
	// lookUpWait is how long a lookup may hold up requests whose leader is known.
	lookUpWait = lookUpEvery / 2
	// pickedTimeout bounds a lookup at a broker that was picked at random. If that one is silent, others must still
	// tell in time that a leader is cut off. They get the whole requestTimeout, because all brokers may be slow.
	pickedTimeout = dialTimeout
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
	// running is the lookup in the background, or nil. cluster.mu guards it.
	running *backgroundLookup

	asking   chan struct{} // holds a token during a lookup, and guards answered
	answered *route        // the last route that came from a broker, or nil
}

// backgroundLookup has replaced its router's route when done is closed, unless the cluster was closed.
type backgroundLookup struct {
	began time.Time
	done  chan struct{}
}

// known is get for a request to a leader. If the lookup is slow, it returns the last route instead: the lookup may
// have gone to a silent broker that the request doesn't need.
func (r *router) known(ctx context.Context, since time.Time, suspect string) (*route, error) {
	if last := r.latest.Load(); last == nil || last.err != nil || last.asked.After(since) {
		return r.get(ctx, since, suspect)
	}
	if running := r.refresh(since, suspect); running != nil {
		select {
		case <-running.done:
		case <-time.After(lookUpWait - time.Since(running.began)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return r.latest.Load(), nil
}

// refresh runs get in the background, unless it runs there already. It returns nil if the cluster is closed.
func (r *router) refresh(since time.Time, suspect string) *backgroundLookup {
	cl := r.cluster
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if r.running == nil && cl.ctx.Err() == nil {
		r.running = &backgroundLookup{began: time.Now(), done: make(chan struct{})}
		cl.running.Go(func() {
			_, _ = r.get(cl.ctx, since, suspect) // callers find the result in r.latest
			cl.mu.Lock()
			defer cl.mu.Unlock()
			close(r.running.done)
			r.running = nil
		})
	}
	return r.running
}

// get returns a route that was asked for after since. A new lookup avoids the broker suspect, which may be "". The
// error is ctx's; all others are in the route.
func (r *router) get(ctx context.Context, since time.Time, suspect string) (*route, error) {
	before := r.latest.Load()
	if before != nil && before.asked.After(since) && (before.err == nil || time.Since(before.asked) < lookUpEvery) {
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
	picked := cl.brokers.besides(suspect)
	ask := func(addr string) error {
		if addr != picked {
			return r.ask(ctx, addr, asked)
		}
		ctx, cancel := context.WithTimeout(ctx, pickedTimeout)
		defer cancel()
		return r.ask(ctx, addr, asked)
	}
	if err := cl.tryEach(ctx, picked, ask); err != nil {
		return &route{asked: asked, err: err}
	}
	// Epochs don't reveal a stale answer if we know none, or only old ones. A broker that is cut off lists the others,
	// but they don't list it. So a second answer is at least as good as the first, which stands if there is none.
	if first := r.answered; !first.sameTopic(before) || asked.Sub(before.asked) > confirmAfter {
		if picked = cl.brokers.besides(first.from); picked != "" {
			_ = cl.try(ctx, picked, ask)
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
