package datanode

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
//  5. The old store moves to the kept files (kept.go), and the copy takes its place.
//  6. The file damaged is removed, and the replica is opened. A crash before that costs another copy.
//
// So the old store is given up only when a verified copy of a leader is on this disk. If the others are
// away or damaged too, it stays as it is. No replica has to know the state of another one for that.
//
// followPlacement does all steps but the fourth, so they never meet a removal or a recovery.

// rebuilds holds the replicas that are closed because of damage.
type rebuilds struct {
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

func (rs *rebuilds) init() { rs.wake, rs.byGroup = make(chan struct{}, 1), map[uint64]*rebuild{} }

// poke makes followPlacement look after the damaged replicas.
func (rs *rebuilds) poke() {
	select {
	case rs.wake <- struct{}{}:
	default:
	}
}

func (rs *rebuilds) any() bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return len(rs.byGroup) > 0
}

// get returns a copy of a group's state.
func (rs *rebuilds) get(group uint64) (b rebuild, ok bool) {
	ok = rs.change(group, func(now *rebuild) { b = *now })
	return b, ok
}

// change calls f with a group's state, and reports whether there is one.
func (rs *rebuilds) change(group uint64, f func(*rebuild)) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	b := rs.byGroup[group]
	if b != nil {
		f(b)
	}
	return b != nil
}

// rebuild has a replica rebuilt from its leader, unless it is the last copy. It doesn't wait.
func (n *Node) rebuild(r *partition.Replica, reason error) { r.NoteDamage(reason) }

// viewsToFollow yields the views of metadata. It repeats the latest one when a damaged replica needs care.
func (n *Node) viewsToFollow(ctx context.Context) iter.Seq[*meta.View] {
	return func(yield func(*meta.View) bool) {
		views := n.opts.Meta.Watch(ctx)
		for view, ok := <-views; ok && yield(view); {
			var again <-chan time.Time
			if n.rebuilds.open.Swap(false) || n.rebuilds.any() {
				again = time.After(tendEvery)
			}
			select {
			case view, ok = <-views:
			case <-n.rebuilds.wake:
			case <-again:
			}
		}
	}
}

// tendDamage takes the next step for a partition's replica, if that is damaged. It reports whether the
// replica has to stay closed.
func (n *Node) tendDamage(ns *namespace, number int, p *meta.Placement, saved bool) (closed bool) {
	group, dir := ns.meta.GroupID(number), n.replicaDir(p.Partition)
	if r := ns.replicas[number].Load(); r != nil {
		if r.Damage() == nil {
			return false
		}
		if !r.NoteDamage(r.Damage()) {
			n.serveDamaged(r, dir)
			return false
		}
		n.beginRebuild(group, p.Partition, r.Damage())
		n.closeDamaged(ns, number, r)
	}
	b, ok := n.rebuilds.get(group)
	switch {
	case !ok:
		return false
	case !p.HasReplica(n.id), n.recoverIn(p, saved) > 0:
		n.endRebuild(group)
		return false
	case b.arrived != "":
		return !n.adopt(group, dir)
	case !b.kept && hasFile(dir, keepFile):
		n.closeStandIn(group)
		return false
	}
	n.tendStandIn(ns, number, p, saved)
	return true
}

// serveDamaged marks the directory of a damaged replica that goes on because it is the last copy. So the
// finding outlasts a restart.
func (n *Node) serveDamaged(r *partition.Replica, dir string) {
	n.rebuilds.open.Store(true)
	if _, said := n.refused.LoadOrStore(filepath.Join(dir, damagedFile), true); said {
		return
	}
	n.opts.Logger.Error("a replica is damaged, and no other takes over: it serves what it can read",
		"partition", r.Name(), "reason", r.Damage())
	if err := markDamaged(dir, r.Damage()); err != nil {
		n.opts.Logger.Error("a damaged replica can't be marked", "partition", r.Name(), "error", err)
	}
}

func (n *Node) beginRebuild(group uint64, id meta.PartitionID, reason error) {
	n.opts.Logger.Error("a replica is damaged and doesn't serve; it is rebuilt if another one is healthy",
		"partition", id.String(), "reason", reason)
	b := &rebuild{id: id, reason: reason, kept: hasFile(n.replicaDir(id), keepFile)}
	n.rejoin.mu.Lock() // see maybeRejoined
	defer n.rejoin.mu.Unlock()
	n.rebuilds.mu.Lock()
	defer n.rebuilds.mu.Unlock()
	n.rebuilds.byGroup[group] = b
}

// closeDamaged is step 1. Without the handover, the others would wait for an election timeout.
func (n *Node) closeDamaged(ns *namespace, number int, r *partition.Replica) {
	ctx, cancel := context.WithTimeout(context.Background(), n.raft.ElectionTimeout())
	defer cancel()
	_ = r.Group().Resign(ctx) // most replicas don't lead
	ns.replicas[number].Store(nil)
	if err := r.Close(); err != nil {
		n.opts.Logger.Warn("a damaged replica closed with an error", "partition", r.Name(), "error", err)
	}
}

// tendStandIn does steps 2 and 3, and decides whether the stand-in asks for a copy.
func (n *Node) tendStandIn(ns *namespace, number int, p *meta.Placement, saved bool) {
	group, dir := ns.meta.GroupID(number), n.replicaDir(p.Partition)
	b, _ := n.rebuilds.get(group)
	s, obstacle := b.standIn, health.NoObstacle
	if s == nil && n.hasOthers(p) {
		var err error
		if s, err = n.openStandIn(ns, number, p, b.reason); err != nil {
			n.refuseReplica(p.Partition.String(), err)
			obstacle = health.Refused
		} else {
			n.table.standIns.Store(p.Partition, s)
		}
	}
	switch {
	case !n.hasOthers(p):
		n.refuseReplica(p.Partition.String(), n.withRemedy(b.reason))
		obstacle = health.LastCopy
	case s == nil:
	case b.kept && hasFile(dir, keepFile):
		obstacle = health.LastCopy
	case len(recentCopies(dir)) >= copiesPerDay:
		obstacle = health.TooOften
	}
	if s != nil && !saved {
		s.Group().SetNodes(membersOf(p))
	}
	n.rebuilds.change(group, func(b *rebuild) {
		b.standIn, b.obstacle = s, obstacle
		if s != nil {
			s.Group().AskForState(obstacle == health.NoObstacle && b.arrived == "")
		}
	})
}

func (n *Node) openStandIn(ns *namespace, number int, p *meta.Placement, reason error) (*partition.StandIn, error) {
	group, dir := ns.meta.GroupID(number), n.replicaDir(p.Partition)
	// A voter's log that knows nothing of the group may have lost promises.
	if p.Has(n.id) && !logKnows(n.log.Group(group)) {
		if err := n.loseHistory(reason); err != nil {
			return nil, err
		}
	}
	id := replicaID{Raft: p.RaftIDs[n.id], Group: group}
	if err := n.prepareDir(dir, ns.meta.MagicCode, id, reason); err != nil {
		return nil, err
	}
	return partition.OpenStandIn(partition.Options{
		Namespace: ns.meta.Name, Partition: uint32(number), Group: group, Replica: id.Raft, Members: membersOf(p),
		LogOnly: n.logOnly(p.Partition), Dir: dir, OpenEngine: n.stores.open, Log: n.log, Node: n.raft,
	})
}

// adopt does step 5 and the first half of step 6, and reports whether it could. If not, the rebuild goes
// on with step 3.
func (n *Node) adopt(group uint64, dir string) bool {
	b := n.closeStandIn(group)
	err := b.standIn.Adopt(b.arrived, func(old string) error {
		if err := n.keep(old, b.id.String(), b.reason); err != nil {
			n.opts.Logger.Warn("a damaged store can't be kept, and is deleted", "directory", old, "error", err)
		}
		return os.RemoveAll(old)
	})
	if err == nil {
		err = errors.Join(os.Remove(filepath.Join(dir, damagedFile)), durable.SyncDir(dir))
	}
	if err != nil {
		n.opts.Logger.Error("a copy can't replace a damaged store", "partition", b.id.String(), "error", err)
		return false
	}
	n.opts.Logger.Info("a damaged replica was rebuilt", "partition", b.id.String())
	return true
}

// closeStandIn closes a group's stand-in, if it has one, and returns the state before that.
func (n *Node) closeStandIn(group uint64) (was rebuild) {
	n.rebuilds.change(group, func(b *rebuild) { was, b.standIn, b.arrived = *b, nil, "" })
	if was.standIn != nil {
		n.table.standIns.Delete(was.id)
		_ = was.standIn.Close() // it holds no files
	}
	return was
}

// endRebuild forgets a replica that is open again, or is no longer wanted.
func (n *Node) endRebuild(group uint64) {
	n.closeStandIn(group)
	n.rebuilds.mu.Lock()
	defer n.rebuilds.mu.Unlock()
	delete(n.rebuilds.byGroup, group)
}
