package partition

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// When a forwarded request changes something, its reply goes into the same entry, as a receipt. So do the replies of
// the lane's earlier requests that aren't logged yet: run again, a read would see the later write. Thus the committed
// receipts of a lane are the replies of its first requests, and all other requests can be sent again.
//
// A value that is only read must not be logged with each read. So the lane ends before a write that would log much
// of earlier replies, and its sender sends the rest when it has those. And a request that only puts off expiries logs
// no large reply, because it can run twice.
const (
	// freeReply is the part of each reply that doesn't count, because it costs no more than a small write. Otherwise
	// pipelines of small reads and writes would need a commit for every few commands.
	freeReply = 256
	// largeReplies is the size beyond which replies are kept out of the log, if they can be.
	largeReplies = 1 << 10
	// mostBacklog bounds the earlier replies that a large write logs.
	mostBacklog = 256 << 10
	// outlastsRecall is a time to live in ms with which a key is still there when a lost request runs again.
	outlastsRecall = 60_000
)

// ticketed is a lane's progress with its receipts. Its ticket is nil unless the lane needs them.
type ticketed struct {
	ticket  *command.Ticket
	logged  int // the number of requests whose replies are in a batch
	reached int // the number of the request whose turn it is
	backlog int // the weight of the replies between these two
}

// weight returns the bytes of a request's receipt beyond freeReply.
func weight(req *command.Request) int {
	return max(0, len(req.Reply.Buf)+messageBytes(req.Published)-freeReply)
}

// reach notes that it is the turn of req, and returns the backlog.
func (t *ticketed) reach(req *command.Request) (backlog int) {
	for all := t.ticket.Requests; all[t.reached] != req; t.reached++ {
		t.backlog += weight(all[t.reached])
	}
	return t.backlog
}

// record adds the receipts for a request that has changed something to its batch. If it returns false, it has added
// none, and the caller must revert the request and end the lane.
func (t *ticketed) record(e *evaluated) bool {
	if t.ticket == nil {
		return true
	}
	req, b := e.req, e.batch
	backlog, large := t.reach(req), weight(req) > largeReplies
	changes := b.ev.Mutations[e.before:]
	switch {
	case e.own > 0 || backlog <= largeReplies && !large: // own rows can't be reverted: see sendsBack
	case mayRunTwice(changes, b.ev.Wall, large):
		return true // its reply joins the backlog, so no other write follows it unlogged
	case backlog > largeReplies+min(contentBytes(changes), mostBacklog):
		return false
	}
	switch {
	case e.ctx.More != nil && !req.Paged:
		// This reply stands until the last page replaces it. The page closes the batch, as receipts.add needs.
		t.logBefore(req, b)
		b.receipts.add(t.ticket, t.logged, []byte(command.Interrupted), nil)
	case e.ctx.More != nil || e.waits:
		t.logBefore(req, b)
	default:
		t.log(req, b)
	}
	return true
}

// mayRunTwice reports whether a request's changes only set expiries, so that a second run finds the same content.
// Unless the request's own reply is large, it must also have put off each expiry. The first one of a key, or a shorter
// one, could meet a condition such as NX that the second run fails.
func mayRunTwice(changes []event.Mutation, now int64, large bool) bool {
	accept := func(from, to int64) bool {
		return from != 0 && to > from || large && (to == 0 || to >= now+outlastsRecall)
	}
	for i := range changes {
		if !command.MovesExpiries(&changes[i], accept) {
			return false
		}
	}
	return true
}

// contentBytes returns the size of the values and elements that some mutations log. Earlier replies of that size at
// most double it.
func contentBytes(changes []event.Mutation) (n int) {
	for i := range changes {
		m := &changes[i]
		n += len(m.Value)
		for j := range m.Elements {
			n += len(m.Elements[j].Sub) + len(m.Elements[j].Value)
		}
	}
	return n
}

// logBefore adds the replies before that of req to the batch in which req has changed something.
func (t *ticketed) logBefore(req *command.Request, b *batch) {
	for t.reach(req); t.logged < t.reached; t.logged++ {
		earlier := t.ticket.Requests[t.logged]
		b.receipts.add(t.ticket, t.logged, earlier.Reply.Buf, earlier.Published)
	}
	t.backlog = 0
}

// log is logBefore for a request that has its reply, which is logged too.
func (t *ticketed) log(req *command.Request, b *batch) {
	if t.ticket == nil {
		return
	}
	t.logBefore(req, b)
	b.receipts.add(t.ticket, t.logged, req.Reply.Buf, req.Published)
	t.logged++
	t.reached++
}

// sendsBack reports whether a forwarded lane has to end Elsewhere from req on, before req is evaluated.
func (ld *leader) sendsBack(l *queuedLane, req *command.Request) bool {
	t := &l.ticketed
	if t.ticket == nil {
		return false
	}
	if ld.void(t.ticket) {
		return true
	}
	if t.reach(req) <= largeReplies {
		return false
	}
	// These may change the partition's own rows or what the leader remembers, so record can't have them reverted.
	flags := demands(req)
	return flags&command.Write != 0 &&
		(flags&(command.Barrier|command.OnFeed) != 0 || req.Spec.Scope == command.ScopeNamespace)
}

// void reports whether a recall wouldn't find the receipts of a lane that ran now. The lane may have waited in a socket
// or a queue since an earlier term of this leader, or since it was recalled, and may have run elsewhere meanwhile.
func (ld *leader) void(t *command.Ticket) bool {
	return t.Term != ld.proposer.term || t.After > ld.applier.Applied() ||
		t.History != 0 && t.History != ld.applier.history.Load() || ld.recalled.covers(t)
}
