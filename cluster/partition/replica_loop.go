package partition

import (
	"runtime"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

const (
	// housekeeping is the interval of the periodic work in tick.
	housekeeping = 500 * time.Millisecond
	// housekeepingTurns is the number of moments in an interval at which replicas do it. On a node with
	// many replicas, many of them share a moment: to wake a sleeping processor for each of them would
	// cost more than their work. All at once would keep clients waiting.
	housekeepingTurns = 10
)

// untilTick returns the time from now until a partition's next housekeeping. The turns follow the wall
// clock, so the replicas of a node agree on them. If that clock is set, one interval is shorter.
func untilTick(partition uint32, now time.Time) time.Duration {
	turn := time.Duration(partition%housekeepingTurns) * housekeeping / housekeepingTurns
	return now.Add(-turn).Truncate(housekeeping).Add(housekeeping + turn).Sub(now)
}

// run is the replica's goroutine. It owns every field that isn't marked otherwise.
func (r *Replica) run() {
	defer close(r.done)
	if r.Late() && !r.openLate() {
		return
	}
	ticks := time.NewTimer(untilTick(r.opts.Partition, time.Now()))
	defer ticks.Stop()
	waits := time.NewTimer(housekeeping)
	defer waits.Stop()
	var spare arrivals
	for {
		tick := false
		select {
		case <-r.stop:
			r.abandon(nil)
			return
		case <-ticks.C:
			if r.opts.Node.Stopped() { // the node can't exit while requests wait for the raft loop
				r.abandon(nil)
				return
			}
			ticks.Reset(untilTick(r.opts.Partition, time.Now()))
			tick = true
		case <-r.cleaning.wake():
			r.cleaning.woken()
		case <-r.building.wake():
			r.building.woken()
		case <-r.copies.pace.wake():
			r.copies.pace.woken()
		case <-r.expirer.wake():
			r.expirer.woken()
		case <-waits.C:
			r.armed = time.Time{}
		case <-r.box.wake:
		}
		// Let other runnable goroutines go first: the requests that they send join this round.
		runtime.Gosched()
		work := r.box.swap(spare)
		if err := r.handle(&work, tick); err != nil {
			r.opts.Fatal(err)
			r.abandon(work.lanes)
			return
		}
		r.armTimer(waits)
		work.reset()
		spare = work
	}
}

// handle processes one round of arrivals.
func (r *Replica) handle(work *arrivals, tick bool) error {
	r.arrived = work.lanes
	// Indexes come first. An entry that was applied before its batch had one would count as another
	// leader's, and the client would be told to repeat a write that took effect.
	for _, a := range work.assigned {
		r.flights.assign(a)
	}
	if len(work.assigned) > 0 {
		r.proposer.takeBackOffer()
	}
	for _, p := range work.dropped {
		r.handleDropped(p)
	}
	if len(work.committed) > 0 {
		r.expireFenced()
	}
	// Entries are applied before anything is evaluated. So a new leader decides on a state with all
	// acknowledged writes.
	for i := range work.committed {
		if err := r.applyCommitted(&work.committed[i], r.ownEvent, r.settleApplied); err != nil {
			return err
		}
		r.returning.applied(&work.committed[i])
		r.group.Applied()
	}
	for _, l := range work.leadership {
		r.noteLeadership(l)
	}
	if (r.Retired() || r.store.State().Seal != 0) && r.servingNow() {
		r.stopServing()
	}
	r.noteContact(r.hasContact())
	r.startServing()
	r.lead.giveRole()
	for _, f := range work.calls {
		f()
	}
	r.lead.endOverdue()
	r.lead.evaluateLanes(r.arrived)
	r.arrived = nil
	r.lead.unblockAll(work.unblocks)
	if r.Retired() {
		return nil
	}
	if tick {
		if err := r.tick(); err != nil {
			return err
		}
	}
	if r.retainer.reads.loaded() {
		if err := r.retainer.retain(r.opts.Clock()); err != nil {
			return err
		}
	}
	if r.rankingsDue.Load() {
		r.tendRankings(time.Now())
	}
	if err := r.expirer.expireMore(); err != nil {
		return err
	}
	if err := r.buildIndexes(); err != nil {
		return err
	}
	r.copyRows()
	return r.cleanUp()
}

func (r *Replica) tick() error {
	r.lookForDamage()
	r.expireWaits()
	r.flights.window.measure(time.Now())
	r.lead.refuseOverdue()
	now, wall := r.opts.Clock(), r.Now()
	if err := r.expirer.expire(wall); err != nil {
		return err
	}
	if err := r.expirer.tellExpired(wall); err != nil {
		return err
	}
	if err := r.tellOverdue(wall); err != nil {
		return err
	}
	if err := r.lead.tickPeers(wall); err != nil {
		return err
	}
	r.tendRankings(now)
	r.tendCache(now)
	r.tellFlushed()
	r.activity.top.Age(now)
	r.snapshots.tidy(now, r.store.State().Keys)
	r.snapshots.tidyRest(now)
	return r.retainer.retain(now)
}

// abandon answers all waiting requests when the replica closes. The raft loop won't report the
// outcome of the proposals that it has taken, so their requests end as Unknown.
func (r *Replica) abandon(lanes []*queuedLane) {
	r.stopServing()
	r.replies.failLanes(lanes)
	r.replies.failLanes(r.box.close())
	for _, b := range r.proposer.withdrawClosed() {
		r.replies.resolveAnswers(b, command.Elsewhere)
	}
	// clients wait only for batches with keys here; a task's caller also watches r.done
	for _, at := range r.flights.keys {
		r.replies.resolveAnswers(at.batch, command.Unknown)
	}
	for number := range r.replies.confirming {
		r.replies.confirmed(number, false)
	}
}
