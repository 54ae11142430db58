package resp

import (
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// forwardedLane is a lane that another node hasn't answered. Whoever removes it from unanswered, under
// the peer's lock, must end it.
type forwardedLane struct {
	lane  *lane
	done  func()
	wire  *forwardpb.Lane
	size  int  // bytes of wire
	sent  bool // the other node may have received it
	since time.Time
	// until is the time at which the answer, or later the verdict of a recall, is overdue. It is zero for a
	// command that waits without a timeout.
	until   time.Time
	told    bool // the other node was asked to end its wait
	outrun  bool // another node leads the partition
	carrier *nodeStream
}

func newForwardedLane(s *Server, l *lane, done func()) *forwardedLane {
	fl := &forwardedLane{lane: l, done: done, wire: encodeLane(l), since: s.now()}
	fl.wire.User = s.laneUsers.encodeCaller(l)
	fl.size = len(fl.wire.Commands) + len(fl.wire.User) + laneOverhead
	for _, t := range fl.wire.Transactions {
		fl.size += len(t.Commands) + laneOverhead
		for _, w := range t.Watched {
			fl.size += len(w.Key) + len(w.Token) + laneOverhead
		}
	}
	fl.until = fl.since.Add(l.patience(s.opt.ForwardTimeout))
	if k := l.calls[0]; k.blocks() {
		fl.until = time.Time{}
		if d := blockTime(k.Spec, k.Args); d > 0 {
			fl.until = fl.since.Add(d + s.opt.ForwardTimeout)
		}
	}
	return fl
}

// unblock asks the other node to end a lane's wait. The lane still ends with its answer, or
// when that is overdue.
func (fl *forwardedLane) unblock(how command.UnblockHow) {
	p := fl.carrier
	if p == nil { // it was never queued, and has ended
		return
	}
	p.mu.Lock()
	if p.mu.unanswered[fl.wire.Id] == fl {
		if fl.lane.calls[0].blocks() && (fl.until.IsZero() || !fl.told) { // any other command may have begun
			fl.until = p.f.srv.now().Add(p.f.srv.opt.ForwardTimeout)
		}
		fl.told = true
		p.mu.cancels = append(p.mu.cancels, &forwardpb.Cancel{Id: fl.wire.Id, How: uint32(how)})
	}
	p.mu.Unlock()
	p.poke()
}

// harmless reports whether the lane can't have changed anything.
func (fl *forwardedLane) harmless() bool { return !fl.sent || isProbe(fl.wire) || !fl.lane.writes() }

// lose ends a lane whose answer will not come.
func (fl *forwardedLane) lose(s *Server) {
	outcome := command.Unknown
	if fl.harmless() {
		outcome = command.Elsewhere
	}
	for _, k := range fl.lane.calls {
		k.Discard(outcome)
		if outcome == command.Unknown && k.isWrite() {
			s.stats.forwardLost.Add(1)
		}
	}
	fl.end(s)
}

// end ends a lane whose calls have their outcomes. If one is Unknown, the log has to decide first.
func (fl *forwardedLane) end(s *Server) {
	switch {
	case !slices.ContainsFunc(fl.lane.calls, func(k *call) bool { return k.Outcome == command.Unknown }):
		fl.done()
	// Without a ticket the leader logs no receipt, so a missing one would prove nothing.
	case fl.wire.Term == 0:
		fl.abandon(s, oldJudgeText)
	default:
		s.forwarder.recaller.add(fl)
	}
}

// abandon ends a lane that nobody can decide. Its writes in doubt get an error, and its reads are sent again.
func (fl *forwardedLane) abandon(s *Server, why string) {
	for _, k := range fl.lane.calls {
		switch {
		case k.Outcome != command.Unknown:
		case !k.isWrite():
			k.Discard(command.Elsewhere)
		default:
			s.stats.forwardUndecided.Add(1)
			if len(k.Reply.Buf) == 0 { // otherwise the leader has said why
				k.Reply.Error(why)
			}
		}
	}
	fl.done()
}

// decide ends a lane with the logged replies and messages of its first calls. The later calls are sent again.
func (fl *forwardedLane) decide(s *Server, v *forwardpb.Verdict) {
	l, again := fl.lane, false
	replies, published := v.Replies, publishedBy(v.Published)
	l.recalls++
	l.advanced = l.recalls <= maxRecalls
	l.remote, l.shown = true, command.ReadPoint{} // the replies may show anything that is committed
	for i, k := range l.calls {
		if doubted := k.Outcome == command.Unknown && k.isWrite(); doubted && i < len(replies) {
			s.stats.forwardRan.Add(1)
		} else if doubted {
			s.stats.forwardUnrun.Add(1)
		}
		switch {
		case k.Outcome == command.Answered && !again:
		case i >= len(replies):
			// All later calls run again too, even if they have a reply: this one may change what they find.
			again = true
			k.Discard(command.Elsewhere)
		case len(replies[i]) == 0:
			k.Discard(command.Unknown)
			k.Reply.Error(noReplyText)
			k.Published = published[i]
		default:
			k.Discard(command.Answered)
			k.receive(replies[i])
			k.Published = published[i]
			if k.Scripting.Mode&command.TraceReads != 0 { // the client must not cache what the script has read
				k.Trace = &command.Trace{MoreReads: true}
			}
		}
	}
	fl.done()
}

// answer ends a lane with the other node's outcomes and replies.
func (fl *forwardedLane) answer(s *Server, a *forwardpb.Answer) {
	calls, replies := fl.lane.calls, a.Replies
	whole := len(a.Outcomes) == len(calls) && len(a.Lengths) == len(calls)
	fl.lane.remote = a.Refusal == forwardpb.Refusal_REFUSAL_NONE
	fl.lane.shown = shownBy(a)
	if l := fl.lane; a.Refusal == forwardpb.Refusal_REFUSAL_LATE {
		l.advanced, l.jammed = l.delays < mostDelays, true
		l.delays = min(l.delays+1, mostDelays)
	}
	for i, k := range calls {
		k.Outcome = command.Elsewhere
		switch {
		case a.Refusal == forwardpb.Refusal_REFUSAL_MALFORMED && k.Peek:
			k.Reply.Buf, k.Outcome = append(k.Reply.Buf[:0], noPeek...), command.Answered
		case a.Refusal == forwardpb.Refusal_REFUSAL_MALFORMED && k.Spec.Name == command.DelPrefix.Name:
			k.Reply.Buf, k.Outcome = append(k.Reply.Buf[:0], "-"+noRanges+"\r\n"...), command.Answered
		case a.Refusal != forwardpb.Refusal_REFUSAL_NONE:
		// The lane has run, so a damaged answer is no reason to send it again.
		case !whole || int(a.Lengths[i]) > len(replies):
			k.Discard(command.Unknown)
		default:
			k.Outcome = command.Outcome(a.Outcomes[i])
			if a.Outcomes[i] == outcomeLarge {
				k.Outcome, k.isLarge = command.Answered, true
			}
			k.receive(replies[:a.Lengths[i]:a.Lengths[i]])
			replies = replies[a.Lengths[i]:]
		}
	}
	for _, t := range a.Traces {
		if int(t.Command) < len(calls) {
			calls[t.Command].Trace = decodeTrace(t)
		}
	}
	for _, i := range a.Unstored {
		if int(i) < len(calls) {
			calls[i].Unstored = true
		}
	}
	for i, published := range publishedBy(a.Published) {
		if i < len(calls) {
			calls[i].Published = published
		}
	}
	fl.end(s)
}

// receive gives a call its reply from another node. It keeps a long one without a copy. If the account can't pay
// for that, a read is refused. A write has taken effect, so round.finish looks for other memory.
func (k *call) receive(reply []byte) {
	if len(reply) <= keepArgs {
		k.Reply.Buf = append(k.Reply.Buf[:0], reply...)
		return
	}
	switch err := k.Reply.Adopt(reply); {
	case err == nil:
	case k.isWrite():
		k.Reply.Buf = reply
	default:
		k.Reply.Error(err.Error())
	}
}
