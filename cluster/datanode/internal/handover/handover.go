package handover

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode/internal/fitness"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition"
)

// handOversAtOnce bounds the leaderships that a stopping node, or a wave, hands over at the same time.
// More elections at once would each take longer.
const handOversAtOnce = 8

// Leadership is a partition that this node leads.
type Leadership struct {
	replica   *partition.Replica
	Placement *meta.Placement
	state     *multiraft.GroupState
}

// Mover moves one node's leaderships.
type Mover struct {
	ID      meta.NodeID
	Table   *replicas.Table
	Raft    *multiraft.Node
	Fitness *fitness.Meter
	Logger  *slog.Logger
	Meta    meta.Watcher
	// Differs reports whether the replicas of a partition are known to differ.
	Differs func(partition string) bool
	// datanode.Options describes these.
	HandOver, LeaderReturn time.Duration
}

// Leaderships returns the partitions that this node leads, in order.
func (h *Mover) Leaderships(ctx context.Context) (all []Leadership) {
	byGroup, err := replicas.SurveyGroups(ctx, h.Raft)
	if err != nil {
		return nil // the node is stopping already
	}
	view := h.Meta.View()
	for ns, r := range h.Table.All {
		p := view.Partition(meta.PartitionID{Namespace: ns.Meta.Name, Number: int(r.Partition())})
		if s := byGroup[ns.Meta.GroupID(int(r.Partition()))]; s != nil && s.Leading && p != nil {
			all = append(all, Leadership{r, &p.Placement, s})
		}
	}
	slices.SortFunc(all, func(a, b Leadership) int { return a.Placement.Partition.Compare(b.Placement.Partition) })
	return all
}

// Ready reports whether a node can take a partition over without delay: it runs, votes, answers, is fit
// to lead, and has everything that is committed.
func (h *Mover) Ready(l *Leadership, id meta.NodeID) bool {
	if !h.hopeful(l, id) {
		return false
	}
	recent := time.Now().Add(-h.Raft.ElectionTimeout() / 2)
	return slices.ContainsFunc(l.state.Followers, func(f multiraft.FollowerState) bool {
		return meta.NodeID(f.Node) == id && f.Match >= l.state.Commit && f.Heard.After(recent) && f.Unfit == 0
	})
}

// hopeful reports whether a node may be ready soon.
func (h *Mover) hopeful(l *Leadership, id meta.NodeID) bool {
	view := h.Meta.View()
	node := view.Nodes[id]
	return id != h.ID && l.Placement.Has(id) && node != nil && (node.Live || view.Saved)
}

// compare returns a negative number if voter a is placed better than b.
func (h *Mover) compare(l *Leadership, a, b meta.NodeID) int {
	return h.Fitness.Handicap(l.Placement, a) - h.Fitness.Handicap(l.Placement, b)
}

// successors counts the leaderships that each node was given, so that they are spread. moved has the
// partitions that were handed over. If one comes back, the other node is stopping as well, and the
// partition stays here: two nodes could go on giving it to each other.
type successors struct {
	sync.Mutex
	given map[meta.NodeID]int
	moved map[meta.PartitionID]bool
}

// choose returns the node that should lead next. It returns 0 if none is ready, and no hope if none will
// be.
func (s *successors) choose(h *Mover, l *Leadership) (to meta.NodeID, hope bool) {
	s.Lock()
	defer s.Unlock()
	if s.moved[l.Placement.Partition] {
		return 0, false
	}
	for _, id := range l.Placement.Nodes {
		hope = hope || h.hopeful(l, id)
		if h.Ready(l, id) && (to == 0 || cmp.Or(h.compare(l, id, to), s.given[id]-s.given[to]) < 0) {
			to = id
		}
	}
	if to != 0 {
		s.given[to]++
	}
	return to, hope
}

// Leave hands over the leaderships of this node, which is about to stop. It leaves out the partitions
// that no other node can take over: waiting would only prolong the stop. Meanwhile the node serves its
// clients as usual.
func (h *Mover) Leave(ctx context.Context) {
	if h.HandOver == 0 || ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, h.HandOver)
	defer cancel()
	began := time.Now()
	to := &successors{given: map[meta.NodeID]int{}, moved: map[meta.PartitionID]bool{}}
	given, kept := 0, 0
	for ctx.Err() == nil {
		led := h.Leaderships(ctx)
		patient := time.Since(began) < h.Raft.ElectionTimeout() // a follower that lags may still catch up
		moved, waits := h.handOver(ctx, led, to)
		given, kept = given+moved, len(led)-moved
		if moved == 0 && (waits == 0 || !patient) {
			break
		}
		if moved == 0 {
			_ = wait.For(ctx, h.Raft.ElectionTimeout()/20)
		}
	}
	h.Logger.Info("leaderships are handed over",
		"given", given, "kept", kept, "took", time.Since(began).Round(time.Millisecond).String())
}

// handOver hands leaderships over to nodes that are ready. It returns how many were, and for how many a
// node may be ready soon.
func (h *Mover) handOver(ctx context.Context, led []Leadership, to *successors) (moved, waits int) {
	var group errgroup.Group
	group.SetLimit(handOversAtOnce)
	for i := range led {
		group.Go(func() error {
			next, hope := to.choose(h, &led[i])
			done := next != 0 && h.Transfer(ctx, &led[i], next)
			to.Lock()
			defer to.Unlock()
			if done {
				to.moved[led[i].Placement.Partition] = true
				moved++
			} else if hope {
				waits++
			}
			return nil
		})
	}
	_ = group.Wait() // no function returns an error
	return moved, waits
}

// Transfer makes another node lead a partition, and waits until it does. It returns false if that
// doesn't happen within the time that raft allows.
func (h *Mover) Transfer(ctx context.Context, l *Leadership, to meta.NodeID) bool {
	return h.transferWithin(ctx, l, to, 2*h.Raft.ElectionTimeout())
}

func (h *Mover) transferWithin(ctx context.Context, l *Leadership, to meta.NodeID, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := l.replica.HandOver(ctx, l.Placement.RaftIDs[to]); err != nil {
		h.Logger.Warn("a leadership wasn't handed over", "partition", l.replica.Name(), "to", to, "error", err)
		return false
	}
	return true
}
