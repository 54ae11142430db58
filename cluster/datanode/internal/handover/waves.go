package handover

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
)

// InWaves is the Mover.LeaderReturn that gives a node its partitions back as fast as it proves able to take them.
const InWaves time.Duration = -1

// waveEvery is the pause between two waves.
const waveEvery = time.Second

// returnInWaves gives partitions back as each preferred leader's claim allows, until ctx ends.
func (h *Mover) returnInWaves(ctx context.Context) {
	claims := map[meta.NodeID]*claim{}
	var before map[meta.PartitionID]bool
	for wait.For(ctx, waveEvery) == nil {
		led, anyStray := h.led()
		strays := map[meta.NodeID][]stray{}
		if anyStray { // a survey takes time from raft's loop
			strays = h.strays(ctx, before)
		}
		before = led
		for to := range strays {
			if claims[to] == nil {
				claims[to] = newClaim()
			}
		}
		var waves sync.WaitGroup
		for to, c := range claims {
			if wave := c.nextWave(strays[to], time.Now()); len(wave) > 0 {
				waves.Go(func() { h.sendWave(ctx, to, c, wave) })
			} else if c.idle() {
				delete(claims, to)
			}
		}
		waves.Wait()
	}
}

// led returns the partitions that this node leads, and whether one of them prefers another leader.
func (h *Mover) led() (led map[meta.PartitionID]bool, anyStray bool) {
	view, led := h.Meta.View(), map[meta.PartitionID]bool{}
	for ns, r := range h.Table.All {
		id := meta.PartitionID{Namespace: ns.Meta.Name, Number: int(r.Partition())}
		if p := view.Partition(id); p != nil && r.Leading() {
			led[id], anyStray = true, anyStray || p.Placement.Nodes[0] != h.ID
		}
	}
	return led, anyStray
}

// strays returns this node's leaderships by the other node that they prefer. before has those of the last look.
func (h *Mover) strays(ctx context.Context, before map[meta.PartitionID]bool) map[meta.NodeID][]stray {
	all := map[meta.NodeID][]stray{}
	for _, l := range h.Leaderships(ctx) {
		if id, to := l.Placement.Partition, l.Placement.Nodes[0]; to != h.ID && l.replica.Leading() {
			all[to] = append(all[to], stray{
				id: id, leadership: &l, ready: h.keepsUp(&l, to) && h.mayReturn(&l), arrived: !before[id],
			})
		}
	}
	return all
}

// keepsUp reports whether a node answers, is fit to lead, and lacks only the newest entries. Ready asks for more:
// under steady writes, the slower of two followers seldom has all that is committed.
func (h *Mover) keepsUp(l *Leadership, id meta.NodeID) bool {
	recent := time.Now().Add(-h.Raft.ElectionTimeout())
	return slices.ContainsFunc(l.state.Followers, func(f multiraft.FollowerState) bool {
		return meta.NodeID(f.Node) == id && f.CaughtUp && f.Heard.After(recent) && f.Unfit == 0
	})
}

// sendWave hands partitions to a node. It ends at the first failure, because each may stop a partition's writes for
// an election timeout.
func (h *Mover) sendWave(ctx context.Context, to meta.NodeID, c *claim, wave []stray) {
	var mu sync.Mutex // guards c and the two below
	given, failed := 0, false
	var moving errgroup.Group
	moving.SetLimit(handOversAtOnce)
	for _, s := range wave {
		moving.Go(func() error {
			mu.Lock()
			ended := failed || ctx.Err() != nil
			mu.Unlock()
			if ended {
				return nil
			}
			began := time.Now()
			done := h.Transfer(ctx, s.leadership, to)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case done:
				c.noteGiven(s.id, time.Now())
				given++
			case time.Since(began) < h.Raft.ElectionTimeout()/2: // raft has refused to begin, which stops no write
				c.noteRefusal(s.id)
			default:
				c.noteFailure(s.id, time.Now())
				failed = true
			}
			return nil
		})
	}
	_ = moving.Wait() // no function returns an error
	if given > 0 {
		h.Logger.Info("gave partitions back to their preferred leader", "node", to, "partitions", given)
	}
}
