package partition

import (
	"errors"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/engine"
)

// evaluated is a request that has run into the open batch.
type evaluated struct {
	req   *command.Request
	flags command.Flags
	ctx   *command.Context
	err   error

	batch        *batch
	before       int  // the batch's mutations before the request
	emitted, own int  // the mutations and own rows that it has added
	dirty        bool // it has read a change of the batch
	waits        bool // it waits for its keys
}

// runRequest evaluates one request and decides which event its answer depends on.
func (ld *leader) runRequest(l *queuedLane, req *command.Request) {
	l.open++
	l.alone = false
	if l.task != nil {
		ld.runTaskNow(l, req)
		return
	}
	flags := demands(req)
	if ld.refusesUnrun(l, req, flags) {
		return
	}
	if l.ahead != nil {
		ld.proposer.closeBatch() // large content gets an event of its own
	}
	b := ld.openFenced()
	// The node may have stood still since admits, and another cluster may be the primary by now.
	if ld.fence == FenceHolds && needsOpen(req, flags) || ld.refusesAsClosed(req, flags) {
		l.postpone(req) // it is held or refused next
		return
	}
	req.Scripting.Closed = ld.closedToClients() // only now, because openFenced may have read the fence again
	e := evaluated{req: req, flags: flags, batch: b}
	if ld.evaluateRequest(l, &e); !ld.setsAside(l, &e) {
		ld.accept(l, &e)
	}
}

// refusesUnrun answers a request that must not be evaluated, and reports whether it is one.
func (ld *leader) refusesUnrun(l *queuedLane, req *command.Request, flags command.Flags) bool {
	switch {
	case l.aheadPanicked == req:
		l.refuse(req, command.InternalError(req.Spec.Name, false))
	case ld.refuseAll(&req.Reply):
		l.resolve(req, command.Answered)
	case ld.refusesAsClosed(req, flags):
		ld.refuseClient(l, req)
	case flags&command.Write != 0 && lacksSpace(ld.group.Space(), req):
		ld.refuseForSpace(l, req)
	case size(req) > ld.opts.MaxEventBytes:
		l.refuse(req, tooLargeText)
	default:
		return false
	}
	return true
}

// evaluateRequest runs e.req into e.batch, and fills in the rest of e.
func (ld *leader) evaluateRequest(l *queuedLane, e *evaluated) {
	b := e.batch
	before, own := len(b.ev.Mutations), len(b.ev.Own)
	ld.evaluator.walks.evaluating = true
	e.ctx, e.err = ld.misses.evaluate(l, e.req, b)
	ld.evaluator.walks.end()
	ld.maybeYield()
	e.before, e.emitted, e.own = before, len(b.ev.Mutations)-before, len(b.ev.Own)-own
	if e.emitted == 0 {
		b.whole, b.flushed = false, false
	}
	e.dirty, e.waits = ld.evaluator.view.dirty, e.ctx.Block.Wanted && !l.overdue(e.req)
}

// setsAside deals with a request that failed or has to run again, and reports whether it is one.
// None of its changes stay in the batch, or the next run would make them twice.
func (ld *leader) setsAside(l *queuedLane, e *evaluated) bool {
	switch req, b := e.req, e.batch; {
	case l.loading():
		if l.cursors.wanted != nil {
			ld.fetchCursor(l)
		} else if l.awaitsEvents {
			ld.evaluator.oldEvents.load(ld, l)
		}
		req.Reply.Rewind(0)
		l.postpone(req)
	case errors.Is(e.err, errAlone):
		ld.runAlone(l, req, b, e.before)
	case errors.Is(e.err, script.ErrClosed):
		ld.refuseClient(l, req)
	case e.err != nil:
		ld.failed(l, req, b, e.before, e.err)
	case e.emitted > 0 && b.Bytes > ld.opts.MaxEventBytes:
		ld.tooLarge(l, req, b, e.before)
	case e.ctx.Ahead.Read != nil:
		ld.readAhead(l, req)
	case e.waits && e.emitted == 0:
		ld.block(l, req, e.ctx.Block)
	case e.emitted == 0 && !e.dirty && l.open > 1 && l.last != b && e.flags&command.Write != 0:
		// A write that changes nothing is answered like a read, but only after its lane's earlier
		// writes. Those may still end Elsewhere, and then it must, too.
		l.postpone(req)
		l.alone = true
	default:
		return false
	}
	return true
}

// accept leaves a request's changes in the batch, and answers it with the batch or like a read.
func (ld *leader) accept(l *queuedLane, e *evaluated) {
	req, b, changed := e.req, e.batch, e.emitted+e.own > 0
	// The receipt shares the change's entry. A change without one would be run again after a recall.
	if changed && !l.ticketed.record(e) {
		ld.evaluator.rollback(b, e.before)
		l.postpone(req)
		l.fail(ld.replies.leader)
		return
	}
	if e.emitted > 0 {
		ld.proposer.nextGroup++
		b.writers = appendWriters(b.writers, req, b.ev.Mutations[e.before:])
	}
	if e.ctx.More != nil || e.waits { // a command waits only when its changes are applied
		req.Paged = req.Paged || e.ctx.More != nil
		ld.evaluator.watched.note(b.ev.Mutations[e.before:], b.ev.Wall)
		ld.runAgain(l, req, e.ctx.More)
		return
	}
	// The batch may yet be dropped. So a reply that shows a change of it has to wait for its outcome.
	if e.emitted > 0 || e.dirty || l.last == b && l.open > 1 {
		b.answers = append(b.answers, answer{lane: l, req: req})
		l.last = b
		ld.evaluator.touchWithBatch(req, b)
	} else {
		ld.evaluator.touchNow(req, b.ev.Wall)
		ld.answerRead(l, req)
	}
	ld.noteChanges(b, e.before)
	if e.flags&command.Barrier != 0 && changed {
		ld.flights.makeBarrier(b)
	}
	ld.proposer.closeFull(b)
}

// failed answers a request whose evaluation has ended with an error.
func (ld *leader) failed(l *queuedLane, req *command.Request, b *batch, before int, err error) {
	req.Reply.Rewind(0)
	if _, bug := err.(internalError); bug || errors.Is(err, command.ErrMemory) {
		l.refuse(req, err.Error())
		return
	}
	ld.unreadable(l, req, b, before, err)
}

// unreadable handles an engine error during an evaluation: it discards the request's changes, and
// sends the request to another replica. If there is none, or the error isn't damage, it answers with the
// error. The replica ends, unless it is the last one and has only failed to read a damaged block.
func (ld *leader) unreadable(l *queuedLane, req *command.Request, b *batch, before int, err error) {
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
func (ld *leader) tooLarge(l *queuedLane, req *command.Request, b *batch, before int) {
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
func (ld *leader) runAgain(l *queuedLane, req *command.Request, more []byte) {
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
