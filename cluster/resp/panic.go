package resp

import (
	"cmp"
	"errors"
	"slices"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/monitoring/panics"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// A panic in the front end ends its connection. DESIGN.md has the reasons.

var errPanicked = errors.New("resp: a command has panicked")

// Names for a panic that can't be attributed to a command.
const (
	noCommand        = "(connection)"
	forwardedCommand = "(forwarded)"
)

// progress says what a round was doing, so that its panic is answered in the right place.
type progress struct {
	// args is the command that the connection is starting, or nil. The first queued replies and the first used
	// calls belong to earlier commands. If queued is 0, the command's reply begins at the output's offset from.
	args         [][]byte
	queued, used int
	from         int64
	ran          bool // a round with calls of the command has ended
	// finishing is set during round.finish. answering is the call whose reply then begins at answerFrom, or nil.
	finishing  bool
	answering  *call
	answerFrom int64
}

// replied is the value of progress.from when the command has its reply. No offset equals it.
const replied = -1

func (p *progress) beginCommand(args [][]byte, q *replies) {
	p.args, p.queued, p.used, p.from, p.ran = args, len(q.queue), q.used, q.out.offset(), false
}

// endRound is called when the queued replies are in the output, before the queue is emptied.
func (p *progress) endRound(q *replies) {
	switch {
	case len(q.queue) > p.queued:
		p.from = replied
	case p.queued > 0:
		p.from = q.out.offset()
	}
	p.ran = p.ran || q.used > p.used
	p.queued, p.used, p.finishing, p.answering = 0, 0, false, nil
}

// closeAfterPanic is deferred by a connection's goroutine. After a panic, it answers as many commands as it can,
// and prepares the connection for release.
func closeAfterPanic(c *conn) {
	value := recover()
	if value == nil {
		return
	}
	rd, at := &c.round, c.round.progress
	if at.args == nil { // between two commands
		at.queued, at.used = len(c.replies.queue), c.replies.used
	}
	name, partial := noCommand, false
	if spec := at.spec(rd.replies.queue); spec != nil {
		name, partial = spec.Name, at.mayHaveChanged(spec, rd.replies)
	}
	c.srv.opt.Panics.Note(name, panics.Capture(value))
	if w := c.blocked.Load(); w != nil {
		w.end()
	}
	c.resume() // the goroutine of the pushes may have the turn to write
	if !at.finishing && at.queued > 0 {
		defer closeAfterPanic(c) // if finish panics too, finishing is set, so that this isn't repeated
		at.dropCurrent(rd)
		rd.finish()
		at.from = c.out.offset()
	}
	if at.expectsReply(&c.replies) {
		r := command.Reply{Buf: c.out.buf}
		r.Error(command.InternalError(name, partial))
		c.out.buf = r.Buf
	}
	c.working.Store(0)
	c.out.flush()
	// Executors may still have requests of the round, and nothing tells whether they will ever answer. The requests
	// keep the query buffer, which nobody writes to after this. A blocked one must not take an item.
	if c.lanes.pending.Load() > 0 {
		if c.lanes.wait != nil {
			unblockAll(c.lanes.all[:1], command.UnblockGone)
		}
	} else if c.out.broken == nil {
		c.closeGracefully() // with unread commands, Close would reset the connection, and lose the replies
	}
	c.out.broken = errPanicked
	c.out.account.Close()
}

// culprit returns the call that round.finish was working on, or nil if that isn't known.
func (p *progress) culprit(queue []*call) *call {
	if p.answering == nil && len(queue) == 1 {
		return queue[0]
	}
	return p.answering
}

// spec returns the command that has panicked, or nil.
func (p *progress) spec(queue []*call) *command.Spec {
	if k := p.culprit(queue); p.finishing && k != nil {
		return k.Spec
	}
	if p.finishing || p.args == nil {
		return nil
	}
	spec, _ := command.LookupStale(p.args[0])
	if spec != nil && len(p.args) > 1 {
		return cmp.Or(spec.Subcommand(p.args[1]), spec)
	}
	return spec
}

// mayHaveChanged reports whether that command can have had an effect. Commands of the connection act without calls,
// and blocking ones have theirs outside the pool.
func (p *progress) mayHaveChanged(spec *command.Spec, q *replies) bool {
	if spec.Scope == command.ScopeConnection {
		return true
	}
	sent := slices.ContainsFunc(q.calls[p.used:q.used], func(k *call) bool { return k.ns != nil })
	return spec.Flags&command.Write != 0 && (p.finishing || p.ran || sent || spec.Flags&command.Blocking != 0)
}

// expectsReply reports whether the client takes the next bytes for the reply of the command that has panicked.
func (p *progress) expectsReply(q *replies) bool {
	if p.finishing {
		k := p.culprit(q.queue)
		return k != nil && !k.skip && q.out.offset() == p.answerFrom
	}
	return p.args != nil && q.wanted() && q.out.offset() == p.from
}

// dropCurrent takes the calls of the command that has panicked out of a round whose lanes haven't started.
func (p *progress) dropCurrent(rd *round) {
	q := rd.replies
	own := q.calls[p.used:q.used]
	q.queue = q.queue[:p.queued]
	for _, l := range rd.lanes.all[:rd.lanes.open] {
		l.calls = slices.DeleteFunc(l.calls, func(k *call) bool { return slices.Contains(own, k) })
		l.settled = l.settled || len(l.calls) == 0
	}
}

// decodes calls decode, which checks commands from another node and runs none. It returns false after a panic.
func decodes(to *panics.Recorder, decode func()) (ok bool) {
	defer func() {
		if value := recover(); value != nil {
			to.Note(forwardedCommand, panics.Capture(value))
		}
	}()
	decode()
	return true
}

// undecoded returns answered requests for a lane whose decoding has panicked. A refusal would make the sender try
// the lane again.
func undecoded(l *forwardpb.Lane) (reqs []*command.Request) {
	for range l.Flags {
		req := &command.Request{Result: command.Result{Outcome: command.Answered}}
		req.Reply.Error(command.InternalError(forwardedCommand, false))
		reqs = append(reqs, req)
	}
	return reqs
}
