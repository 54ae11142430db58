package feeds

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/partition"
)

// Source is how this node's changefeeds read the cluster. A partition with a replica here is
// read from that replica. That costs a third of a gRPC stream, because there is no gRPC, no second
// decoding and no check of the chain. All others are read over gRPC.
type Source struct {
	feeds *Service
	Far   *worker.FeedSource
}

var _ changefeed.Source = (*Source)(nil)

// Cluster implements changefeed.Source.
func (s *Source) Cluster() string { return s.feeds.o.ClusterID }

// Partitions implements changefeed.Source.
func (s *Source) Partitions(_ context.Context, namespace string) (uint32, error) {
	if ns := s.feeds.o.Meta.View().Namespaces[namespace]; ns != nil && ns.Deleted() {
		return 0, deletedFeed(&ns.Namespace)
	}
	n, ok := s.feeds.partitionsOf(namespace)
	if !ok {
		return 0, s.feeds.absent(namespace)
	}
	return n, nil
}

// How long this node waits before it claims a partition, so that a better placed node can claim it
// first. A follower is best: it reads from its own replica and spares the leader. The leader is
// next, as it also has a replica. A node without a replica needs gRPC.
const (
	LeaderDelay    = 100 * time.Millisecond
	NoReplicaDelay = 400 * time.Millisecond
)

// Preference implements changefeed.Source.
func (s *Source) Preference(namespace string, number uint32) time.Duration {
	r := s.feeds.o.Table.Replica(namespace, number)
	switch {
	case r == nil:
		return NoReplicaDelay
	case r.Leading():
		return LeaderDelay
	}
	return 0
}

// Open implements changefeed.Source.
func (s *Source) Open(ctx context.Context, namespace string, number uint32,
	at changefeed.Place) (changefeed.Stream, error) {
	from, err := worker.ReadFrom(at)
	if err != nil {
		return nil, err
	}
	r := s.feeds.o.Table.Replica(namespace, number)
	if r == nil || at.After.IsZero() && cmp.Or(at.From, "earliest") == "earliest" && shortened(r) {
		return s.Far.Open(ctx, namespace, number, at)
	}
	local, err := s.feeds.server.Local(namespace, number, from)
	if err != nil {
		return s.Far.Open(ctx, namespace, number, at)
	}
	now := time.Now()
	return &nearStream{source: s, replica: r, namespace: namespace, number: number, at: at, local: local, led: now, opened: now}, nil
}

// shortened reports whether a replica lacks the partition's first event. Another one may then have a longer log.
func shortened(r *partition.Replica) bool {
	h, err := r.Holding()
	return err != nil || !h.Oldest.IsZero()
}

// Snapshot implements changefeed.Source. Single keys are read from the replica here, if it has
// the changes asked for.
func (s *Source) Snapshot(ctx context.Context, namespace string, number uint32,
	want changefeed.Want) (changefeed.Rows, error) {
	if len(want.Keys) > 0 {
		if rows := s.OpenKeys(namespace, number, want); rows != nil {
			return rows, nil
		}
	}
	return s.Far.Snapshot(ctx, namespace, number, want)
}

// Head implements changefeed.Source. If this node has a replica, it answers without gRPC, and for
// the replica that is read from.
func (s *Source) Head(ctx context.Context, namespace string, number uint32) (changefeed.Head, error) {
	r := s.feeds.o.Table.Replica(namespace, number)
	if r == nil {
		return s.Far.Head(ctx, namespace, number)
	}
	state, ok := r.State()
	h, err := r.Holding()
	if !ok || err != nil {
		return s.Far.Head(ctx, namespace, number)
	}
	head := changefeed.Head{Applied: state.Applied, Oldest: h.Oldest, HeadroomBytes: -1}
	head.Last = state.LastEvent
	if state.Applied.Index >= h.First && h.First > 0 {
		head.BytesPerEntry = float64(h.Bytes) / float64(state.Applied.Index-h.First+1)
	}
	head.SetConsumers(h.Consumers)
	return head, nil
}

// Hold implements changefeed.Source. Only the leader can do this. If this node leads, no gRPC is
// needed.
func (s *Source) Hold(ctx context.Context, namespace string, number uint32, consumer string, p event.Position) error {
	if r := s.feeds.o.Table.Replica(namespace, number); r != nil && r.Leading() && !s.feeds.o.Latency.Hung() {
		err := r.MoveConsumer(ctx, consumer, p)
		if !errors.Is(err, partition.ErrNotLeader) && !errors.Is(err, partition.ErrClosed) {
			return err
		}
	}
	return s.Far.Hold(ctx, namespace, number, consumer, p)
}

const (
	// bookmarkEvery is how often an idle replica reports its position, as the feed does.
	bookmarkEvery = time.Second
	// patience bounds how long a local replica may know no leader, or be behind the start position,
	// before the stream switches to another node.
	patience = 5 * time.Second
)

// nearStream reads this node's replica. It switches to gRPC if the replica no longer has the next
// event, is removed, or has lost its leader.
type nearStream struct {
	source    *Source
	replica   *partition.Replica
	namespace string
	number    uint32
	at        changefeed.Place // where another stream would continue

	local *feed.Local // nil after the switch to gRPC
	far   changefeed.Stream
	item  changefeed.Item
	pace  wakePace
	led   time.Time // when the replica last knew a leader

	opened time.Time
}

// Local reports whether the stream still reads this node's replica.
func (s *nearStream) Local() bool { return s.local != nil }

// Buffered implements changefeed.Stream.
func (s *nearStream) Buffered() bool {
	if s.local == nil {
		return s.far != nil && s.far.Buffered()
	}
	return s.local.Buffered()
}

// Next implements changefeed.Stream.
func (s *nearStream) Next(ctx context.Context) (*changefeed.Item, error) {
	if s.local != nil {
		item, err := s.near(ctx)
		if err == nil || ctx.Err() != nil || final(err) {
			return item, err
		}
		s.source.feeds.o.Logger.Info("a changefeed continues at another replica",
			"partition", s.replica.Name(), "after", s.at.After.String(), "reason", err)
		s.local.Close()
		s.local = nil
	}
	if s.far == nil {
		far, err := s.source.Far.Open(ctx, s.namespace, s.number, s.at)
		if err != nil {
			return nil, err
		}
		s.far = far
	}
	return s.far.Next(ctx)
}

// final reports whether an error would be the same at every replica.
func final(err error) bool {
	var problem *feed.Error
	return errors.As(err, &problem) && problem.Kind != feed.Elsewhere
}

var (
	errLeaderless = errors.New("the replica here has no leader")
	errBehind     = errors.New("the replica here hasn't reached the place to begin")
)

// near returns the next event, or a bookmark if there is none. After an entry that is no event, it
// returns a bookmark immediately, because Buffered has counted that entry.
func (s *nearStream) near(ctx context.Context) (*changefeed.Item, error) {
	for {
		found, err := s.local.Next(ctx)
		if err != nil {
			return nil, err
		}
		if found != nil {
			return s.give(found), nil
		}
		if b := s.bookmark(); b != nil && b.Bookmark.Index > s.at.After.Index {
			return s.give(b), nil
		}
		idle, err := s.wait(ctx)
		if err != nil {
			return nil, err
		}
		if b := s.bookmark(); idle && b != nil {
			return s.give(b), nil
		}
		if time.Since(s.led) > patience {
			return nil, errLeaderless
		}
		if s.local.Bookmark() == nil && time.Since(s.opened) > patience {
			return nil, errBehind
		}
	}
}

// bookmark returns the replica's position. It returns nil while the replica knows no leader,
// because other replicas may be further.
func (s *nearStream) bookmark() *feed.Item {
	if !(source{s.replica, s.source.feeds}).Led() {
		return nil
	}
	s.led = time.Now()
	return s.local.Bookmark()
}

// wait returns when there are more entries, or with idle set after bookmarkEvery.
func (s *nearStream) wait(ctx context.Context) (idle bool, err error) {
	timeout, cancel := context.WithTimeout(ctx, bookmarkEvery)
	defer cancel()
	err = s.local.Wait(timeout)
	switch {
	case err == nil:
		return false, s.linger(ctx)
	case ctx.Err() != nil:
		return false, ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		return true, nil
	}
	return false, err
}

func (s *nearStream) linger(ctx context.Context) error {
	if left := time.Until(s.pace.due()); left > 0 {
		if err := wait.For(ctx, left); err != nil {
			return err
		}
	}
	s.pace.wake(time.Now())
	return nil
}

// give converts the replica's item, and stores the position to continue from.
func (s *nearStream) give(i *feed.Item) *changefeed.Item {
	s.item = changefeed.Item{Event: i.Event, Stamp: i.Stamp, Names: i.Names, Position: i.Bookmark, Sealed: i.Sealed}
	if i.Event == nil {
		s.item.Time = i.ServerTime.UnixNano()
	} else {
		s.pace.changes += len(i.Event.Mutations)
	}
	s.at = changefeed.Place{After: i.Bookmark, Chain: i.Stamp.Chain, ChainKnown: true}
	return &s.item
}

// Close implements changefeed.Stream.
func (s *nearStream) Close() error {
	if s.local != nil {
		s.local.Close()
	}
	if s.far != nil {
		return s.far.Close()
	}
	return nil
}
