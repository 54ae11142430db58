package feeds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

// directory gives the feed's server this node's replicas.
type directory struct{ feeds *Service }

// Source implements feed.Directory.
func (d directory) Source(namespace string, number uint32) (feed.Source, error) {
	ns := d.feeds.o.Table.Lookup(namespace)
	if ns == nil {
		return nil, d.feeds.absent(namespace)
	}
	if int64(number) >= int64(len(ns.Replicas)) {
		return nil, feed.ErrUnknown
	}
	if ns.Meta.Deleted() {
		return nil, deletedFeed(&ns.Meta)
	}
	r := ns.Replica(int(number))
	if r == nil || d.feeds.o.Latency.Replacement(ns, int(number)) != 0 {
		return nil, feed.ErrNotHere
	}
	return source{r, d.feeds}, nil
}

// Partitions implements feed.Directory.
func (d directory) Partitions(_ context.Context, namespace string) ([]feed.Partition, error) {
	view := d.feeds.o.Meta.View()
	ns := view.Namespaces[namespace]
	if ns == nil {
		return nil, d.feeds.absent(namespace)
	}
	if ns.Deleted() {
		return nil, deletedFeed(&ns.Namespace)
	}
	parts := make([]feed.Partition, len(ns.Partitions))
	for i := range ns.Partitions {
		p := &ns.Partitions[i]
		parts[i] = feed.Partition{
			Number: uint32(i), Leader: metacache.GRPCAddress(view, d.feeds.o.Table.LeaderOf(namespace, i, p)),
		}
		for _, id := range p.Placement.Nodes {
			if addr := metacache.GRPCAddress(view, id); addr != "" {
				parts[i].Replicas = append(parts[i].Replicas, addr)
			}
		}
	}
	return parts, nil
}

// absent returns the error for a namespace that this node lacks. A reader gives up on feed.ErrUnknown, but must
// wait for a node that is starting, and for a namespace that etcd has lost.
func (sv *Service) absent(namespace string) error {
	view := sv.o.Meta.View()
	if view.Revision == 0 || view.Namespaces[namespace] != nil {
		return fmt.Errorf("this node hasn't opened namespace %.80q yet", namespace)
	}
	for _, node := range view.Nodes {
		if slices.Contains(node.Lost, namespace) {
			return fmt.Errorf("etcd has lost namespace %s: zankv namespace restore brings it back", namespace)
		}
	}
	return feed.ErrUnknown
}

// deletedFeed returns the error for readers of a deleted namespace. Every replica gives it, so it
// ends them.
func deletedFeed(m *meta.Namespace) error {
	return &feed.Error{Kind: feed.Unknown, What: "feed: " + m.WhyDeleted()}
}

// source gives the feed's server one replica.
type source struct {
	*partition.Replica
	feeds *Service
}

// ClusterID implements feed.Source.
func (s source) ClusterID() string { return s.feeds.o.ClusterID }

// Led implements feed.LedSource. While the disk hangs, the replica may miss entries and elections.
func (s source) Led() bool {
	l := s.Leadership()
	return l.Leader != 0 && (l.Leading || !s.Group().Starved()) && !s.feeds.o.Latency.Hung()
}

// Slow implements feed.SlowSource. As long as the replica leads, no other has the events sooner.
func (s source) Slow() bool { return s.feeds.o.Fitness.State().Slow && !s.Leading() }

// State implements feed.Source.
func (s source) State() (feed.State, error) {
	state, ok := s.Replica.State()
	if !ok {
		return feed.State{}, partition.ErrClosed
	}
	oldest, err := s.oldest()
	if err != nil {
		return feed.State{}, err
	}
	tail, afterDamage := s.LogTail()
	return feed.State{
		Bytes: tail.Bytes, SpreadBytes: uint64(tail.Behind), AfterDamage: afterDamage,
		Applied: state.Applied, Names: state.Clusters, Oldest: oldest, History: state.History, Growth: s.growth(&state),
		Head: feed.Mark{Index: state.Applied.Index, LastEvent: state.LastEvent, Chain: state.Chain},
	}, nil
}

// growth returns the growth that the partition's log begins with, or nil.
func (s source) growth(state *store.State) *event.Growth {
	if ns := s.feeds.o.Table.Lookup(replicas.PartitionID(s.Name()).Namespace); ns != nil {
		if g := ns.Meta.LastGrowth(); g != nil && state.Applied.Index >= g.Start.Index {
			return &g.Growth
		}
	}
	return nil
}

// oldest returns the mark at the log's beginning. A truncation between the two calls can outdate
// the first answer, so it tries again.
func (s source) oldest() (feed.Mark, error) {
	for range 3 {
		base := s.FirstIndex() - 1
		m, ok, err := s.Mark(base)
		if err != nil {
			return feed.Mark{}, err
		}
		if ok && m.Index == base {
			return m, nil
		}
	}
	return feed.Mark{}, fmt.Errorf("partition %s: no chain mark where the log begins, before index %d", s.Name(), s.FirstIndex())
}

// Mark implements feed.Source.
func (s source) Mark(index uint64) (feed.Mark, bool, error) {
	m, ok, err := s.Replica.Mark(index)
	return feed.Mark(m), ok, err
}

// roomPatience is how long a reader of the feed waits for the memory to read a large event.
const roomPatience = 3 * time.Second

// NewLogReader implements feed.Source. Each reader holds its own copy of an event, so it waits for
// room before it reads a large one.
func (s source) NewLogReader(from uint64) feed.LogReader {
	r := s.Replica.NewLogReader(from)
	r.AllocateWith(func(n int) ([]byte, error) {
		ctx, cancel := context.WithTimeout(context.Background(), roomPatience)
		defer cancel()
		buf, err := s.feeds.o.Guard.Allocate(ctx, n)
		if err != nil {
			return nil, fmt.Errorf("the node has no memory for an event of %d bytes; try again later", n)
		}
		return buf, nil
	})
	return r
}

// HoldLog implements feed.HoldSource.
func (s source) HoldLog(reader string, index uint64) feed.Hold { return s.Holds().Add(reader, index) }

// WaitApplied implements feed.Source. It ends the readers of a deleted namespace.
func (s source) WaitApplied(ctx context.Context, above uint64) (uint64, error) {
	if ns := s.feeds.o.Table.Lookup(replicas.PartitionID(s.Name()).Namespace); ns != nil && ns.Meta.Deleted() {
		return 0, deletedFeed(&ns.Meta)
	}
	err := s.Replica.WaitApplied(ctx, above)
	return s.Applied(), err
}

// OpenState implements feed.StateSource.
func (s source) OpenState(afterKey []byte, full bool) (feed.StateReader, error) {
	r, err := s.Replica.OpenState(afterKey, full)
	if errors.Is(err, partition.ErrLogOnly) {
		return nil, fmt.Errorf("%w: %w", feed.ErrNotHere, err)
	}
	if err != nil {
		return nil, err
	}
	return stateReader{r}, nil
}

// OpenStart implements feed.StartSource.
func (s source) OpenStart() (feed.StateReader, error) {
	r, err := s.Replica.Growth().OpenStart()
	if errors.Is(err, partition.ErrNoStart) {
		return nil, feed.ErrNoStart
	}
	return stateReader{r}, err
}

// stateReader gives the feed's server a replica's snapshot.
type stateReader struct{ *partition.StateReader }

// Cut implements feed.StateReader.
func (r stateReader) Cut() feed.Cut {
	s := r.State()
	return feed.Cut{
		Applied: s.Applied, LastEvent: s.LastEvent, Chain: s.Chain, Names: s.Clusters, Wall: s.Wall, Time: s.Clock, Keys: uint64(max(s.Keys, 0)),
		Horizons: r.Horizons(), Gaps: r.Gaps(), History: s.History, Born: s.Born, Partitions: r.Partitions(),
	}
}

// Holding implements feed.ConsumerSource.
func (s source) Holding() (feed.Holding, error) {
	h, err := s.Replica.Holding()
	if err != nil {
		return feed.Holding{}, err
	}
	return feed.Holding{First: h.First, Bytes: h.Bytes, LimitBytes: h.LimitBytes, LimitAge: h.LimitAge, Consumers: h.Consumers}, nil
}

// MoveConsumer implements feed.ConsumerSource.
func (s source) MoveConsumer(ctx context.Context, id string, position event.Position, back bool) error {
	err := s.feeds.changeConsumer(ctx, s.Replica, partition.ConsumerChange{ID: id, Position: position, Back: back})
	switch {
	case errors.Is(err, partition.ErrNotOwner):
		return status.Error(codes.PermissionDenied, err.Error())
	case errors.Is(err, partition.ErrNotLeader):
		return fmt.Errorf("%w: %w", feed.ErrNotLeader, err)
	case errors.Is(err, partition.ErrAhead):
		return &feed.Error{Kind: feed.Ahead, Applied: s.Applied(), What: err.Error()}
	case errors.Is(err, partition.ErrConsumers):
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return err
}
