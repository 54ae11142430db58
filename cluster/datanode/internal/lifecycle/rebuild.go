package lifecycle

import (
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/partition"
)

// A replica whose store is damaged or lost is rebuilt in place, under its raft id. That needs no spare
// node, no placement driver and no etcd. A crash may interrupt the steps anywhere:
//
//  1. The replica stops serving, hands its leadership over, and is closed.
//  2. The file damaged is written to its directory. From then on each start goes on with step 3. Before
//     that, a start is the same as if the damage hadn't been found yet.
//  3. A partition.StandIn takes its place in the raft group. It keeps the log and the votes, and asks the
//     leader for a copy.
//  4. The copy arrives beside the old store, and is verified (verify.go).
//  5. The old store moves to the kept files (quarantine.go), and the copy takes its place.
//  6. The file damaged is removed, and the replica is opened. A crash before that costs another copy.
//
// So the old store is given up only when a verified copy of a leader is on this disk. If the others are
// away or damaged too, it stays as it is. No replica has to know the state of another one for that.
//
// followPlacement does all steps but the fourth, so they never meet a removal or a recovery.

// Rebuilds holds the replicas that are closed because of damage.
type Rebuilds struct {
	*shared
	wake chan struct{}
	open atomic.Bool // an open replica is damaged

	mu      sync.Mutex // taken after rejoin.mu; guards byGroup and the fields of its values
	byGroup map[uint64]*rebuild
}

// rebuild is the state of one replica. Only followPlacement changes it, except for arrived.
type rebuild struct {
	id      meta.PartitionID
	reason  error
	kept    bool               // keepFile existed when the replica was closed
	standIn *partition.StandIn // nil if there is none
	arrived string             // directory of a verified copy
	led     bool               // the stand-in followed a leader at the last check of the node
	// obstacle is never health.NoSource, which led tells.
	obstacle health.Obstacle
}

// tendEvery is the interval at which damaged replicas are looked after, without another cause.
const tendEvery = time.Second

// poke makes followPlacement look after the damaged replicas.
func (rs *Rebuilds) poke() { wakeup.Send(rs.wake) }

func (rs *Rebuilds) any() bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return len(rs.byGroup) > 0
}

// get returns a copy of a group's state.
func (rs *Rebuilds) get(group uint64) (b rebuild, ok bool) {
	ok = rs.change(group, func(now *rebuild) { b = *now })
	return b, ok
}

// change calls f with a group's state, and reports whether there is one.
func (rs *Rebuilds) change(group uint64, f func(*rebuild)) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	b := rs.byGroup[group]
	if b != nil {
		f(b)
	}
	return b != nil
}

// viewsToFollow yields the views of metadata. It repeats the latest one when a damaged replica needs care.
func (rs *Rebuilds) viewsToFollow(ctx context.Context) iter.Seq[*meta.View] {
	return func(yield func(*meta.View) bool) {
		views := rs.o.Meta.Watch(ctx)
		for view, ok := <-views; ok && yield(view); {
			var again <-chan time.Time
			if rs.open.Swap(false) || rs.any() {
				again = time.After(tendEvery)
			}
			select {
			case view, ok = <-views:
			case <-rs.wake:
			case <-again:
			}
		}
	}
}

// tendDamage takes the next step for a partition's replica, if that is damaged. It reports whether the
// replica has to stay closed.
func (rs *Rebuilds) tendDamage(ns *replicas.Namespace, number int, p *meta.Placement, saved bool) (closed bool) {
	group, dir := ns.Meta.GroupID(number), rs.replicaDir(p.Partition)
	if r := ns.Replicas[number].Load(); r != nil {
		if r.Damage() == nil {
			return false
		}
		if !r.NoteDamage(r.Damage()) {
			rs.serveDamaged(r, dir)
			return false
		}
		rs.beginRebuild(group, p.Partition, r.Damage())
		rs.closeDamaged(ns, number, r)
	}
	b, ok := rs.get(group)
	switch {
	case !ok:
		return false
	case !p.HasReplica(rs.o.ID), rs.recoverIn(p, saved) > 0:
		rs.endRebuild(group)
		return false
	case b.arrived != "":
		return !rs.adopt(group, dir)
	case !b.kept && datadir.HasFile(dir, keepFile):
		rs.closeStandIn(group)
		return false
	}
	rs.tendStandIn(ns, number, p, saved)
	return true
}

// serveDamaged marks the directory of a damaged replica that goes on because it is the last copy. So the
// finding outlasts a restart.
func (rs *Rebuilds) serveDamaged(r *partition.Replica, dir string) {
	rs.open.Store(true)
	if _, said := rs.refused.LoadOrStore(filepath.Join(dir, damagedFile), true); said {
		return
	}
	rs.o.Logger.Error("a replica is damaged, and no other takes over: it serves what it can read",
		"partition", r.Name(), "reason", r.Damage())
	if err := markDamaged(dir, r.Damage()); err != nil {
		rs.o.Logger.Error("a damaged replica can't be marked", "partition", r.Name(), "error", err)
	}
}

func (rs *Rebuilds) beginRebuild(group uint64, id meta.PartitionID, reason error) {
	rs.o.Logger.Error("a replica is damaged and doesn't serve; it is rebuilt if another one is healthy",
		"partition", id.String(), "reason", reason)
	b := &rebuild{id: id, reason: reason, kept: datadir.HasFile(rs.replicaDir(id), keepFile)}
	rs.o.Rejoin.mu.Lock() // see MaybeRejoined
	defer rs.o.Rejoin.mu.Unlock()
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.byGroup[group] = b
}

// closeDamaged is step 1. Without the handover, the others would wait for an election timeout.
func (rs *Rebuilds) closeDamaged(ns *replicas.Namespace, number int, r *partition.Replica) {
	ctx, cancel := context.WithTimeout(context.Background(), rs.o.Raft.ElectionTimeout())
	defer cancel()
	_ = r.Group().Resign(ctx) // most replicas don't lead
	ns.Replicas[number].Store(nil)
	if err := r.Close(); err != nil {
		rs.o.Logger.Warn("a damaged replica closed with an error", "partition", r.Name(), "error", err)
	}
}

// tendStandIn does steps 2 and 3, and decides whether the stand-in asks for a copy.
func (rs *Rebuilds) tendStandIn(ns *replicas.Namespace, number int, p *meta.Placement, saved bool) {
	group, dir := ns.Meta.GroupID(number), rs.replicaDir(p.Partition)
	b, _ := rs.get(group)
	s, obstacle := b.standIn, health.NoObstacle
	if s == nil && hasOthers(rs.o.ID, p) {
		var err error
		if s, err = rs.openStandIn(ns, number, p, b.reason); err != nil {
			rs.refuseReplica(p.Partition.String(), err)
			obstacle = health.Refused
		} else {
			rs.o.Table.StandIns.Store(p.Partition, s)
		}
	}
	switch {
	case !hasOthers(rs.o.ID, p):
		rs.refuseReplica(p.Partition.String(), rs.o.Rejoin.withRemedy(b.reason))
		obstacle = health.LastCopy
	case s == nil:
	case b.kept && datadir.HasFile(dir, keepFile):
		obstacle = health.LastCopy
	case len(recentCopies(dir)) >= copiesPerDay:
		obstacle = health.TooOften
	}
	if s != nil && !saved {
		s.Group().SetNodes(membersOf(p))
	}
	rs.change(group, func(b *rebuild) {
		b.standIn, b.obstacle = s, obstacle
		if s != nil {
			s.Group().AskForState(obstacle == health.NoObstacle && b.arrived == "")
		}
	})
}

func (rs *Rebuilds) openStandIn(ns *replicas.Namespace, number int, p *meta.Placement,
	reason error) (*partition.StandIn, error) {
	group, dir := ns.Meta.GroupID(number), rs.replicaDir(p.Partition)
	// A voter's log that knows nothing of the group may have lost promises.
	if p.Has(rs.o.ID) && !logKnows(rs.o.Log.Group(group)) {
		if err := rs.loseHistory(reason); err != nil {
			return nil, err
		}
	}
	id := datadir.ReplicaID{Raft: p.RaftIDs[rs.o.ID], Group: group}
	if err := rs.prepareDir(dir, ns.Meta.MagicCode, id, reason); err != nil {
		return nil, err
	}
	var o partition.Options
	rs.place(&o, ns, p)
	return partition.OpenStandIn(o)
}

// adopt does step 5 and the first half of step 6, and reports whether it could. If not, the rebuild goes
// on with step 3.
func (rs *Rebuilds) adopt(group uint64, dir string) bool {
	b := rs.closeStandIn(group)
	err := b.standIn.Adopt(b.arrived, func(old string) error {
		if err := rs.o.Rejoin.quarantine.keep(old, b.id.String(), b.reason); err != nil {
			rs.o.Logger.Warn("a damaged store can't be kept, and is deleted", "directory", old, "error", err)
		}
		return os.RemoveAll(old)
	})
	if err == nil {
		err = errors.Join(os.Remove(filepath.Join(dir, damagedFile)), durable.SyncDir(dir))
	}
	if err != nil {
		rs.o.Logger.Error("a copy can't replace a damaged store", "partition", b.id.String(), "error", err)
		return false
	}
	rs.o.Logger.Info("a damaged replica was rebuilt", "partition", b.id.String())
	return true
}

// closeStandIn closes a group's stand-in, if it has one, and returns the state before that.
func (rs *Rebuilds) closeStandIn(group uint64) (was rebuild) {
	rs.change(group, func(b *rebuild) { was, b.standIn, b.arrived = *b, nil, "" })
	if was.standIn != nil {
		rs.o.Table.StandIns.Delete(was.id)
		_ = was.standIn.Close() // it holds no files
	}
	return was
}

// endRebuild forgets a replica that is open again, or is no longer wanted.
func (rs *Rebuilds) endRebuild(group uint64) {
	rs.closeStandIn(group)
	rs.mu.Lock()
	defer rs.mu.Unlock()
	delete(rs.byGroup, group)
}
