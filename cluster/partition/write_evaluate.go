package partition

import "github.com/zankv/zankv/cluster/command"

// Limits on batches that aren't applied yet.
const (
	// batchBytes closes a batch to further commands. Entries of this size share a sync without
	// congesting the transport.
	batchBytes = 1 << 20
	// batchRequests bounds the requests that one event answers.
	batchRequests = 4096
	// flightBatches and, by default, flightBytes bound the batches that are proposed but not applied.
	// On slow disks write_window.go allows fewer bytes.
	flightBatches = 64
	flightBytes   = 128 << 20
)

// evaluateLanes runs every request that can run: first in the lanes that had to wait, in order of
// arrival, then in the new ones.
func (ld *leader) evaluateLanes(fresh []*queuedLane) {
	if ld.misses.resume() { // also after the leadership, to release their rows
		ld.retry = true
	}
	if !ld.servingNow() {
		ld.replies.failLanes(fresh)
		return
	}
	// The raft loop encodes an offered batch whenever it likes. A change that was added meanwhile
	// would be acknowledged, and missing from the log.
	ld.proposer.takeBackOffer()
	ld.evaluator.closeOld()
	if ld.fence == FenceHolds {
		ld.readFence()
	}
	waiting := ld.waiting
	if ld.retry {
		ld.retry = false
		ld.waiting, ld.spareLanes = ld.spareLanes[:0], nil
		clear(ld.waitedFor)
		ld.waitsForAll = false
		for _, l := range waiting {
			ld.runLane(l)
		}
		clear(waiting)
		ld.spareLanes = waiting[:0]
	}
	ld.resumeLanes()
	ld.applier.prefetchLanes(fresh)
	for _, l := range fresh {
		ld.replies.expect(l)
		ld.runLane(l)
	}
	ld.resumeLanes()
	ld.proposer.offerBatch()
	ld.confirmReads()
}

// runLane evaluates a lane up to the first request that has to wait.
func (ld *leader) runLane(l *queuedLane) {
	ld.readFence()
	for !l.failed && !l.blocked && l.next < len(l.reqs) {
		req := l.reqs[l.next]
		if ld.sendsBack(l, req) || l.abandoned(req) {
			l.fail(ld.replies.leader)
		} else if l.ends == nil || !l.endUnrun(req) {
			if ld.admits(l, req) {
				l.next++
				ld.runRequest(l, req)
			} else if !ld.refusesBusy(l, req) {
				ld.keepWaiting(l, req)
				return
			}
		}
		ld.noteRun(l)
	}
	ld.replies.finishLane(l)
}

// admits reports whether a request may be evaluated now.
func (ld *leader) admits(l *queuedLane, req *command.Request) bool {
	// A barrier that waits must not be passed, or it might never find the partition quiet. And a
	// lane's requests run in order.
	if ld.waitsForAll || l.waiting || l.loading() || ld.turns.holds(req) {
		return false
	}
	flags := demands(req)
	write := flags&command.Write != 0
	// A write before the first role could land in a partition that is configured as a standby.
	if write && (ld.roleless || l.ahead == nil && ld.flights.full(l.task != nil || isLarge(req))) {
		return false
	}
	// Another cluster may have become the primary, and would never get this write.
	if ld.fence == FenceHolds && l.task == nil && needsOpen(req, flags) {
		return false
	}
	if req.Spec == switchRole && !l.task.gone && ld.inherits() {
		return false
	}
	// No entry in flights.keys names what these batches change, so an evaluation would miss it.
	if ld.flights.barrier || flags&command.OnFeed != 0 && ld.flights.groups != nil {
		return false
	}
	// A barrier reads the whole partition from applied state, which must have all earlier writes.
	if flags&command.Barrier != 0 {
		return ld.flights.count == 0 && (ld.proposer.open == nil || ld.proposer.open.empty())
	}
	if l.task != nil {
		return ld.admitsTask(l.task)
	}
	// It names no keys, so nothing else makes it see its own connection's earlier writes.
	if req.Spec.Scope == command.ScopeNamespace {
		return l.open == 0
	}
	inOpen := l.last == nil || l.last == ld.proposer.open || l.open == 0
	if !write {
		// A read sees applied state and the open batch, so its own connection's earlier writes must
		// be in one of them.
		return inOpen && !ld.mixes(l, req)
	}
	// A write must not build on another batch in flight. If that were dropped, this one would commit
	// a result of a change that never happened.
	return !(l.alone && l.open > 0) && ld.keysFree(req)
}

// hasRoom reports whether writes that don't wait in a lane may be evaluated: nothing demands to be
// alone, and not too much is in flight.
func (ld *leader) hasRoom() bool {
	return !ld.flights.barrier && !ld.waitsForAll && !ld.flights.full(false)
}

// mixes reports whether a read would see the open batch but miss an earlier batch in flight. That
// happens if the lane has seen the open batch, or one of the keys is in it, while another key is in
// flight in an earlier batch. When the earlier batch is applied, other clients may read it without
// the open batch, and no order would explain both reads.
func (ld *leader) mixes(l *queuedLane, req *command.Request) bool {
	if ld.flights.count == 0 {
		return false
	}
	opened, earlier := l.open > 0, false
	eachKey(req, func(key []byte) bool {
		if at, flying := ld.flights.keys[string(key)]; flying {
			opened, earlier = opened || at.batch == ld.proposer.open, earlier || at.batch != ld.proposer.open
		}
		return true
	})
	return opened && earlier
}

// keysFree reports whether none of a write's keys is in flight in another batch or reserved by an
// earlier lane.
func (ld *leader) keysFree(req *command.Request) bool {
	free := true
	eachKey(req, func(key []byte) bool {
		free = ld.keyFree(key)
		return free
	})
	return free
}

func (ld *leader) keyFree(key []byte) bool {
	at, flying := ld.flights.keys[string(key)]
	return !(flying && at.batch != ld.proposer.open) && (len(ld.waitedFor) == 0 || !ld.waitedFor[string(key)])
}

// keepWaiting queues a lane behind those that wait already. It reserves the keys of the lane's next
// write, so that no later writer passes it.
func (ld *leader) keepWaiting(l *queuedLane, req *command.Request) {
	ld.waiting = append(ld.waiting, l)
	flags := demands(req)
	if l.loading() && !l.keepsRank(req) || ld.turns.holds(req) {
		return
	}
	if flags&command.Barrier != 0 {
		ld.waitsForAll = true
	}
	if flags&command.Write == 0 {
		return
	}
	hold := func(key []byte) bool {
		ld.waitedFor[string(key)] = true
		return true
	}
	switch {
	case l.task == nil:
		eachKey(req, hold)
	case l.task.keys != nil:
		l.task.keys(hold)
	}
}

// answerRead answers a request that changed nothing: at once under a lease, otherwise when a quorum
// has confirmed that this replica leads.
func (ld *leader) answerRead(l *queuedLane, req *command.Request) {
	// The lease is checked after the evaluation. One that held only before could have ended
	// meanwhile, and a new leader could have acknowledged a write that the reply lacks.
	if !ld.settings.Load().ReadQuorum && ld.group.LeaseValid(ld.proposer.term) {
		l.resolve(req, command.Answered)
		return
	}
	ld.replies.awaitQuorum(l, req)
}

// confirmReads asks a quorum whether this replica still leads, once for all reads that wait for the
// answer.
func (ld *leader) confirmReads() {
	number, ok := ld.replies.toConfirm()
	if !ok {
		return
	}
	ld.group.ReadIndex(ld.proposer.term, func(ok bool) {
		ld.box.call(func() {
			ld.retry = true
			ld.replies.confirmed(number, ok)
		})
	})
}
