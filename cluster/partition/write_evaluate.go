package partition

import (
	"errors"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/engine"
)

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
func (ld *leader) evaluateLanes(fresh []*lane) {
	if !ld.servingNow() {
		ld.replies.failLanes(fresh)
		return
	}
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
func (ld *leader) runLane(l *lane) {
	ld.readFence()
	for !l.failed && !l.blocked && l.next < len(l.reqs) {
		req := l.reqs[l.next]
		if ld.sendsBack(l, req) {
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
func (ld *leader) admits(l *lane, req *command.Request) bool {
	if ld.waitsForAll || l.waiting || l.loading() || ld.turns.holds(req) {
		return false
	}
	flags := demands(req)
	write := flags&command.Write != 0
	if write && (ld.roleless || l.ahead == nil && ld.flights.full(l.task != nil || isLarge(req))) {
		return false
	}
	if ld.fence == FenceHolds && l.task == nil && needsOpen(req, flags) {
		return false
	}
	if req.Spec == switchRole && !l.task.gone && ld.inherits() {
		return false
	}
	if ld.flights.barrier || flags&command.OnFeed != 0 && ld.flights.groups != nil {
		return false
	}
	if flags&command.Barrier != 0 {
		return ld.flights.count == 0 && (ld.proposer.open == nil || ld.proposer.open.empty())
	}
	if l.task != nil {
		return ld.admitsTask(l.task)
	}
	if req.Spec.Scope == command.ScopeNamespace {
		return l.open == 0
	}
	inOpen := l.last == nil || l.last == ld.proposer.open || l.open == 0
	if !write {
		// A read sees applied state and the open batch, so its own connection's earlier writes must
		// be in one of them.
		return inOpen && !ld.mixes(l, req)
	}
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
func (ld *leader) mixes(l *lane, req *command.Request) bool {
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
func (ld *leader) keepWaiting(l *lane, req *command.Request) {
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

// runRequest evaluates one request and decides which event its answer depends on.
func (ld *leader) runRequest(l *lane, req *command.Request) {
	l.open++
	l.alone = false
	flags := demands(req)
	switch {
	case l.task != nil:
		ld.runTaskNow(l, req)
		return
	case req.Abandoned() && l.mayDrop(req):
		l.refuse(req, killedText)
		return
	case ld.refuseAll(&req.Reply):
		l.resolve(req, command.Answered)
		return
	case ld.refusesAsClosed(req, flags):
		ld.refuseClient(l, req)
		return
	case flags&command.Write != 0 && lacksSpace(ld.group.Space(), req):
		ld.refuseForSpace(l, req)
		return
	}
	if size(req) > ld.opts.MaxEventBytes {
		l.refuse(req, tooLargeText)
		return
	}
	if l.ahead != nil {
		ld.proposer.closeBatch() // large content gets an event of its own
	}
	b := ld.openFenced()
	if ld.fence == FenceHolds && needsOpen(req, flags) || ld.refusesAsClosed(req, flags) {
		l.postpone(req) // it is held or refused next
		return
	}
	req.Scripting.Closed = ld.closedToClients() // only now, because openFenced may have read the fence again
	before, own := len(b.ev.Mutations), len(b.ev.Own)
	ld.evaluator.walks.evaluating = true
	ctx, err := ld.misses.evaluate(l, req, b)
	ld.evaluator.walks.end()
	ld.maybeYield()
	emitted, dirty, own := len(b.ev.Mutations)-before, ld.evaluator.view.dirty, len(b.ev.Own)-own
	if emitted == 0 {
		b.whole, b.flushed = false, false
	}
	waits := ctx.Block.Wanted && !l.overdue(req)
	switch {
	case l.loading():
		if l.cursors.wanted != nil {
			ld.fetchCursor(l)
		} else if l.awaitsEvents {
			ld.evaluator.oldEvents.load(ld, l)
		}
		req.Reply.Rewind(0)
		l.postpone(req)
		return
	case errors.Is(err, errAlone):
		ld.runAlone(l, req, b, before)
		return
	case errors.Is(err, script.ErrClosed):
		ld.refuseClient(l, req)
		return
	case err != nil:
		ld.failed(l, req, b, before, err)
		return
	case emitted > 0 && req.Reply.IsError() && req.Spec.Flags&command.Scripted == 0:
		panic("partition: " + req.Spec.Name + " changed something and failed")
	case emitted > 0 && b.Bytes > ld.opts.MaxEventBytes:
		ld.tooLarge(l, req, b, before)
		return
	case ctx.Ahead.Read != nil:
		ld.readAhead(l, req)
		return
	case waits && emitted == 0:
		ld.block(l, req, ctx.Block)
		return
	case emitted == 0 && !dirty && l.open > 1 && l.last != b && flags&command.Write != 0:
		l.postpone(req) // else it would be answered before the lane's earlier writes
		l.alone = true
		return
	}
	if emitted > 0 {
		ld.proposer.nextGroup++
		b.writers = appendWriters(b.writers, req, b.ev.Mutations[before:])
	}
	if ctx.More != nil || waits { // a command waits only when its changes are applied
		if emitted+own > 0 {
			l.ticketed.logBefore(req, b) // the command itself may begin again
		}
		ld.evaluator.watched.note(b.ev.Mutations[before:], b.ev.Wall)
		ld.runAgain(l, req, ctx.More)
		return
	}
	if emitted+own > 0 {
		l.ticketed.log(req, b)
	}
	if emitted > 0 || dirty || l.last == b && l.open > 1 {
		b.answers = append(b.answers, answer{lane: l, req: req})
		l.last = b
		ld.evaluator.touchWithBatch(req, b)
	} else {
		ld.evaluator.touchNow(req, b.ev.Wall)
		ld.answerRead(l, req)
	}
	ld.noteChanges(b, before)
	if flags&command.Barrier != 0 && emitted+own > 0 {
		ld.flights.makeBarrier(b)
	}
	ld.proposer.closeFull(b)
}

// failed answers a request whose evaluation has ended with an error.
func (ld *leader) failed(l *lane, req *command.Request, b *batch, before int, err error) {
	req.Reply.Rewind(0)
	if errors.Is(err, command.ErrMemory) {
		l.refuse(req, err.Error())
		return
	}
	ld.unreadable(l, req, b, before, err)
}

// unreadable handles an engine error during an evaluation: it discards the request's changes, and
// sends the request to another replica. If there is none, or the error isn't damage, it answers with the
// error. The replica ends, unless it is the last one and has only failed to read a damaged block.
func (ld *leader) unreadable(l *lane, req *command.Request, b *batch, before int, err error) {
	ld.evaluator.rollback(b, before)
	req.Reply.Buf = req.Reply.Buf[:0]
	if damaged := errors.Is(err, engine.ErrCorrupt); damaged && ld.NoteDamage(err) {
		l.postpone(req)
		l.fail(0)
		return
	} else if !damaged || ld.opts.OnDamage == nil {
		ld.opts.Fatal(err)
	}
	l.refuse(req, "ERR the state can't be read: "+err.Error())
}

const tooLargeText = "ERR the command needs an event larger than max_event_bytes; nothing was changed"

// tooLarge discards the changes of a request that made the event too large. The request is run
// again in the next batch, or refused if it had this one to itself.
func (ld *leader) tooLarge(l *lane, req *command.Request, b *batch, before int) {
	ld.evaluator.rollback(b, before)
	b.whole, b.flushed = false, false
	if before == 0 {
		req.Reply.Buf = req.Reply.Buf[:0]
		l.refuse(req, tooLargeText)
		return
	}
	l.postpone(req)
	ld.proposer.closeBatch()
}

// runAgain continues a command that works in pages when its current page is applied. A barrier is one
// until it is done.
func (ld *leader) runAgain(l *lane, req *command.Request, more []byte) {
	l.resume = append([]byte(nil), more...)
	req.Reply.Buf = req.Reply.Buf[:0]
	l.next--
	l.open--
	if demands(req)&command.Barrier != 0 {
		ld.flights.makeBarrier(ld.proposer.open)
		ld.offerAgain(ld.proposer.open)
	}
	ld.proposer.open.pageOf = l
	ld.proposer.closeBatch()
}

// answerRead answers a request that changed nothing: at once under a lease, otherwise when a quorum
// has confirmed that this replica leads.
func (ld *leader) answerRead(l *lane, req *command.Request) {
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
