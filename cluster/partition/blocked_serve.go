package partition

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

const blockedText = "BUSY too many commands wait for keys of this partition; nothing was changed, try again later"

// block makes a request that found nothing wait for its keys. A blocked lane doesn't count as
// queued and holds no batch. If the lane has earlier requests in flight, the request is run again
// when those are settled.
func (ld *leader) block(l *queuedLane, req *command.Request, how command.Block) {
	if l.open > 1 {
		l.postpone(req)
		l.alone = true
		return
	}
	if !l.hasBlocked(req) {
		if ld.blocked.requests+len(l.reqs) > ld.opts.BlockedRequests {
			req.Reply.Buf = req.Reply.Buf[:0]
			l.refuse(req, blockedText)
			return
		}
		l.wait = &wait{lane: l, req: req, kind: kindOf(req.Spec), keys: waitedKeys(req), at: -1, reply: append([]byte(nil), req.Reply.Buf...)}
		if how.Milliseconds > 0 {
			l.wait.deadline = time.Now().Add(time.Duration(how.Milliseconds) * time.Millisecond)
		}
	}
	if !l.uncounted {
		l.uncounted = true
		ld.box.answered(len(l.reqs))
	}
	req.Reply.Buf = req.Reply.Buf[:0]
	l.blocked = true
	ld.blocked.enter(l.wait)
	ld.blocked.schedule(l.wait, how.Recheck)
}

// fills reports whether a mutation may have added an item that a blocked command waits for.
func fills(m *event.Mutation) bool {
	return m.Op.OnElements() && !m.Op.Removes() && m.Count > 0 && (m.Type == event.TypeList || m.Type == event.TypeZSet)
}

// wake serves the commands that wait for keys filled by the open batch's mutations from the n-th
// on. That includes the mutations that the served commands add themselves. Who waits for a stream is
// woken by any change of the key, because XREADGROUP fails when its group is gone.
func (ld *leader) wake(b *batch, n int) {
	for i := n; i < len(b.ev.Mutations) && ld.blocked.any(); i++ {
		m := &b.ev.Mutations[i]
		if m.Op == event.OpRange {
			ld.offerStreams()
			continue
		}
		if o := (offer{m.Type, asString(m.Key)}); fills(m) || ld.blocked.held[o] {
			delete(ld.blocked.held, o)
			ld.serve(o)
		}
		ld.serve(offer{event.TypeStream, asString(m.Key)})
	}
}

// offerStreams offers every stream that a command waits for, after a range delete. That is a barrier,
// so the commands run when it is applied.
func (ld *leader) offerStreams() {
	for key := range ld.blocked.streams {
		ld.offers = append(ld.offers, offer{event.TypeStream, key})
	}
}

// offer names a key that may hold something for the commands that wait for it.
type offer struct {
	kind event.Type
	key  string
}

// serve runs the commands that wait for a key, first come, first served, until the key is empty.
func (ld *leader) serve(o offer) {
	q := ld.blocked.queues(o.kind)[o.key]
	if q == nil {
		return
	}
	for e := q.Front(); e != nil; {
		w, next := e.Value.(*wait), e.Next()
		if !ld.proposer.landed(w.req) || !ld.passesFence(w.req) || ld.defersForwarded(w.lane) {
			ld.deferWait(w)
		} else if ld.evaluator.holds(o) {
			ld.runWaiter(w, o)
		} else {
			return
		}
		if w.deferred { // no later waiter passes it
			return
		}
		if w.req.Peek && !w.lane.blocked && o.kind != event.TypeStream && next != nil {
			ld.blocked.hold(o, time.Now())
			return
		}
		e = next
	}
}

// defersForwarded reports whether a forwarded wait must leave its turn to runLane. That ends a void lane, and closes a
// batch that has no room for further receipts.
func (ld *leader) defersForwarded(l *queuedLane) bool {
	t, b := l.ticketed.ticket, ld.proposer.open
	return t != nil && (ld.void(t) || b != nil && b.receipts.full())
}

// landed reports whether none of a request's keys is in flight in a batch other than the open one.
func (p *proposer) landed(req *command.Request) bool {
	landed := true
	eachKey(req, func(key []byte) bool {
		at, flying := p.flights.keys[string(key)]
		landed = !flying || at.batch == p.open
		return landed
	})
	return landed
}

// holds reports whether a key has content of the offered type. Reading a stream takes nothing away, so
// all who wait for it run.
func (eval *evaluator) holds(o offer) bool {
	if o.kind == event.TypeStream {
		return true
	}
	m, ok, err := eval.view.Meta([]byte(o.key))
	if err != nil {
		eval.opts.Fatal(err)
		return false
	}
	return ok && m.Type == o.kind && m.Count > 0
}

// runWaiter evaluates a waiting command into the open batch, with a mutation group of its own. If
// the command finds nothing, it continues to wait. If it waits for several keys, it sees only the offered
// one: of the keys that a transaction fills, Redis serves the one that was filled first.
func (ld *leader) runWaiter(w *wait, o offer) {
	b := ld.evaluator.openBatch()
	before := len(b.ev.Mutations)
	w.req.Reply.Buf = w.req.Reply.Buf[:0]
	if all := w.req.Args; len(w.keys) > 1 && o.kind != event.TypeStream {
		w.req.Args = withOnly(w.req, o.key)
		defer func() { w.req.Args = all }()
	}
	ctx, err := ld.evaluator.evaluate(w.lane, w.req, b)
	emitted := len(b.ev.Mutations) - before
	switch {
	case err != nil:
		ld.leaveWait(w)
		ld.resumed = append(ld.resumed, w.lane)
		ld.failed(w.lane, w.req, b, before, err)
		return
	case ctx.Block.Wanted:
		w.req.Reply.Buf = w.req.Reply.Buf[:0]
		ld.blocked.schedule(w, ctx.Block.Recheck)
		return
	case b.Bytes > ld.opts.MaxEventBytes:
		ld.evaluator.rollback(b, before)
		w.req.Reply.Buf = w.req.Reply.Buf[:0]
		ld.deferWait(w)
		return
	}
	ld.leaveWait(w)
	ld.resumed = append(ld.resumed, w.lane)
	if emitted == 0 && !ld.evaluator.view.dirty {
		ld.answerRead(w.lane, w.req)
		return
	}
	if emitted > 0 {
		ld.proposer.nextGroup++
		w.lane.ticketed.log(w.req, b)
	}
	b.answers = append(b.answers, answer{lane: w.lane, req: w.req})
	w.lane.last = b
}

// withOnly returns a request's arguments with one of its keys.
func withOnly(req *command.Request, key string) [][]byte {
	for _, i := range req.Spec.KeyPositions(nil, req.Args) {
		if string(req.Args[i]) == key {
			return req.Spec.WithKeys(req.Args, i)
		}
	}
	return req.Args
}

// leaveWait ends a wait, so that its lane can continue.
func (ld *leader) leaveWait(w *wait) {
	ld.blocked.leave(w)
	w.lane.blocked = false
}

// again ends a wait and makes its request the next one of the lane, to be run like any other.
func (ld *leader) again(w *wait) {
	ld.leaveWait(w)
	w.lane.next--
	w.lane.open--
}

// deferWait queues a woken command as an ordinary writer, because it can't run before other batches
// are settled, or because of the fence. No other waiter passes it: those behind it are served after it has run.
func (ld *leader) deferWait(w *wait) {
	ld.again(w)
	w.deferred = true
	ld.retry = true
	ld.keepWaiting(w.lane, w.req)
}

// noteRun is called after a request has run. If it was a deferred waiter, noteRun offers its keys
// to the waiters behind it.
func (ld *leader) noteRun(l *queuedLane) {
	w := l.wait
	if w == nil || !w.deferred || l.next < len(l.reqs) && l.reqs[l.next] == w.req {
		return
	}
	w.deferred = false
	for _, key := range w.keys {
		ld.offers = append(ld.offers, offer{w.kind, key})
	}
}

// offerAgain offers the keys of a batch to their waiters, as soon as no barrier is in flight. A
// dropped batch may have emptied a key, and that didn't happen. A page of FLUSHDB may remove a stream.
func (ld *leader) offerAgain(b *batch) {
	for i := range b.ev.Mutations {
		for _, kind := range []event.Type{event.TypeList, event.TypeZSet, event.TypeStream} {
			if key := b.ev.Mutations[i].Key; ld.blocked.queues(kind)[string(key)] != nil {
				ld.offers = append(ld.offers, offer{kind, string(key)})
			}
		}
	}
}

// resumeLanes serves the offered keys, and continues the lanes whose wait has ended.
func (ld *leader) resumeLanes() {
	for len(ld.resumed) > 0 || len(ld.offers) > 0 && ld.hasRoom() {
		offers, resumed := ld.offers, ld.resumed
		ld.resumed = nil
		if ld.hasRoom() {
			ld.offers = nil
		} else {
			offers = nil
		}
		for _, o := range offers {
			b := ld.evaluator.openBatch()
			before := len(b.ev.Mutations)
			ld.serve(o)
			ld.noteChanges(b, before)
			ld.proposer.closeFull(b)
		}
		for _, l := range resumed {
			ld.runLane(l)
		}
	}
}

// endOverdue ends the waits whose deadline has passed, runs the commands again whose key has expired,
// and offers the keys that were held long enough.
func (ld *leader) endOverdue() {
	if ld.blocked.next().IsZero() {
		return
	}
	now := time.Now()
	ld.offers = append(ld.offers, ld.blocked.released(now)...)
	for w := ld.blocked.overdue(now); w != nil; w = ld.blocked.overdue(now) {
		if w.due.Equal(w.deadline) {
			ld.endWait(w)
			continue
		}
		ld.again(w)
		ld.resumed = append(ld.resumed, w.lane)
	}
}

// endWait makes a waiting command run one last time.
func (ld *leader) endWait(w *wait) {
	ld.again(w)
	w.final = true
	ld.resumed = append(ld.resumed, w.lane)
}

// armTimer sets the timer to the earliest time at which endOverdue has something to do.
func (r *Replica) armTimer(t *time.Timer) {
	next := r.lead.blocked.next()
	if next.IsZero() {
		t.Stop()
		r.armed = time.Time{}
		return
	}
	if !next.Equal(r.armed) {
		r.armed = next
		t.Reset(time.Until(next))
	}
}

// overdue reports whether a request must be answered even if it finds nothing.
func (l *queuedLane) overdue(req *command.Request) bool {
	return l.hasBlocked(req) && l.wait.final || l.ends[req] == command.UnblockTimeout
}

// finishOverdue replaces an error from the last run of a timed-out request by the timeout reply.
// The type of the keys matters only when the command is first run.
func (l *queuedLane) finishOverdue(req *command.Request) {
	if l.hasBlocked(req) && l.wait.final && req.Reply.IsError() {
		req.Reply.Buf = append(req.Reply.Buf[:0], l.wait.reply...)
	}
}

func unblockedByForce(req *command.Request) {
	req.Reply.Buf = req.Reply.Buf[:0]
	req.Reply.Error(command.ErrUnblockedByForce)
	req.Outcome = command.Answered
}
