package handover

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
)

const (
	// outrankedFor is the number of rounds for which another voter must be placed better, unless this node is slow.
	// The nodes notice a death or a return in different rounds.
	outrankedFor = 4
	// retryAfter is the number of rounds between two attempts. One that fails stops writes for an election timeout.
	retryAfter = 3
	// reliefsAtOnce bounds the leaderships that move at the same time. Each takes a slow node a second or two.
	reliefsAtOnce = 128
)

// GiveWay hands leaderships to voters with a lower fitness.Meter.Handicap, until ctx ends. The writes in flight are
// answered first, so no command fails.
func (h *Mover) GiveWay(ctx context.Context) error {
	waits := map[meta.PartitionID]int{} // rounds until the next attempt, of the partitions that should move
	for wait.For(ctx, h.Fitness.Round()) == nil {
		if waits = h.countDown(waits); !slices.Contains(slices.Collect(maps.Values(waits)), 0) {
			continue
		}
		var moving errgroup.Group
		moving.SetLimit(reliefsAtOnce)
		given := map[meta.NodeID]int{}
		for _, l := range h.Leaderships(ctx) {
			id := l.Placement.Partition
			if left, moves := waits[id]; !moves || left > 0 {
				continue
			}
			if to := h.better(&l, given); to != 0 {
				given[to]++
				waits[id] = retryAfter
				moving.Go(func() error {
					if h.transferWithin(ctx, &l, to, 5*h.Fitness.Round()) {
						h.Logger.Info("gave a partition to a node that is placed better", "partition", id.String(), "node", to)
					}
					return nil
				})
			}
		}
		_ = moving.Wait() // no function returns an error
	}
	return nil
}

// countDown returns the waits of the next round.
func (h *Mover) countDown(last map[meta.PartitionID]int) map[meta.PartitionID]int {
	view, next := h.Meta.View(), map[meta.PartitionID]int{}
	for ns, r := range h.Table.All {
		id := meta.PartitionID{Namespace: ns.Meta.Name, Number: int(r.Partition())}
		p := view.Partition(id)
		// If the replicas differ, the other one may be the odd one.
		if p == nil || !r.Leading() || !h.Fitness.Outranked(&p.Placement, h.ID) || h.Differs(id.String()) {
			continue
		}
		left, known := last[id]
		if !known && !h.Fitness.State().Slow {
			left = outrankedFor
		}
		next[id] = max(left-1, 0)
	}
	return next
}

// better returns the best placed follower that can take over, or 0. Unlike Ready, it allows for a slow leader, whose
// news of its followers are old.
func (h *Mover) better(l *Leadership, given map[meta.NodeID]int) (best meta.NodeID) {
	least, recent := h.Fitness.Handicap(l.Placement, h.ID), time.Now().Add(-2*h.Fitness.Round())
	for _, f := range l.state.Followers {
		id := meta.NodeID(f.Node)
		if !h.hopeful(l, id) || f.Unfit != 0 || !f.Heard.After(recent) || !f.CaughtUp || f.Space != multiraft.SpaceEnough {
			continue
		}
		if handicap := h.Fitness.Handicap(l.Placement, id); handicap < least || handicap == least && given[id] < given[best] {
			best, least = id, handicap
		}
	}
	return best
}
