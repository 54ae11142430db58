package feeds

import (
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
)

// standbyDelay is how long a node leaves a partition to the node before it in the placement.
// An active node claims its partitions in less time, however many they are.
const standbyDelay = 3 * time.Second

// learnerFeed is how a node with a SyncRole reads its cluster. It reads the node's own log
// whenever that has the next change.
type learnerFeed struct {
	*Source
	self meta.NodeID
	role string
}

// ForLearner returns the source for the syncer of a node with a learner role.
func (sv *Service) ForLearner(self meta.NodeID, role string) changefeed.Source {
	return learnerFeed{sv.Source, self, role}
}

// Preference implements changefeed.Source. It leaves partitions to the active node as long as that
// claims them.
func (f learnerFeed) Preference(namespace string, number uint32) time.Duration {
	p := f.feeds.o.Meta.View().Partition(meta.PartitionID{Namespace: namespace, Number: int(number)})
	if p == nil {
		return standbyDelay
	}
	learners := p.Placement.Learners[f.role]
	at := slices.Index(learners, f.self)
	if at < 0 {
		at = len(learners)
	}
	return time.Duration(at) * standbyDelay
}

// Open implements changefeed.Source. The earliest event is that of the other nodes, whose logs
// reach further back.
func (f learnerFeed) Open(ctx context.Context, namespace string, number uint32, at changefeed.Place) (changefeed.Stream, error) {
	open := f.Source.Open
	if at.After.IsZero() {
		open = f.Far.Open
	}
	s, err := open(ctx, namespace, number, at)
	if err != nil {
		return nil, err
	}
	return &learnerStream{Stream: s, source: f.Source, namespace: namespace, number: number, tried: time.Now()}, nil
}

// Head implements changefeed.Source. It asks the leader: whether a place is lost doesn't depend on
// this node's log, which may begin later.
func (f learnerFeed) Head(ctx context.Context, namespace string, number uint32) (changefeed.Head, error) {
	return f.Far.Head(ctx, namespace, number)
}

// HomeEvery is the time between two checks whether a stream from another node can continue here.
const HomeEvery = 10 * time.Second

// learnerStream returns to this node's log if it had to begin at another node. That is usual: a
// learner's log begins when it joins.
type learnerStream struct {
	changefeed.Stream
	source    *Source
	namespace string
	number    uint32
	at        changefeed.Place // where another stream would continue
	tried     time.Time
}

// Next implements changefeed.Stream.
func (s *learnerStream) Next(ctx context.Context) (*changefeed.Item, error) {
	if now := time.Now(); now.Sub(s.tried) > HomeEvery {
		s.tried = now
		s.maybeReturn(ctx)
	}
	item, err := s.Stream.Next(ctx)
	if err == nil {
		s.at = changefeed.Place{After: item.Position, Chain: item.Stamp.Chain, ChainKnown: true}
	}
	return item, err
}

// Local reports whether the stream reads this node's log at present.
func (s *learnerStream) Local() bool {
	near, ok := s.Stream.(*nearStream)
	return ok && near.Local()
}

func (s *learnerStream) maybeReturn(ctx context.Context) {
	if s.Local() || s.at.After.IsZero() {
		return
	}
	r := s.source.feeds.o.Table.Replica(s.namespace, s.number)
	if r == nil || r.Applied() < s.at.After.Index || r.FirstIndex() > s.at.After.Index+1 {
		return
	}
	here, err := s.source.Open(ctx, s.namespace, s.number, s.at)
	if err != nil {
		return // the present stream goes on
	}
	_ = s.Stream.Close()
	s.Stream = here
}
