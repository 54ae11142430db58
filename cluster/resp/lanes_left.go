package resp

import (
	"errors"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

var errClientLeft = errors.New("the client has left")

// leftText is seen only by the command that has made the call.
const leftText = "ERR the client has left; nothing was changed"

// pipelineEnd decides which commands of a client that has left still run. They must be the first ones of its pipeline.
// But lanes run in parallel, so a later command may have taken effect in another partition, or a part of the same one.
// The methods that lanes call do nothing for nil.
type pipelineEnd struct {
	client *presence
	out    *output
	turn   uint64 // numbers the connection's commands
	begun  uint64 // the last turn that may have changed something
	cut    bool   // a command was dropped
}

// note is called for a call that has its outcome. Storing a script comes before the EVAL of the same turn.
func (e *pipelineEnd) note(k *call) {
	unchanged := k.Outcome == command.Answered && k.Reply.IsError() && k.Spec.Flags&command.Scripted == 0
	if e != nil && k.isWrite() && !unchanged && k.Spec != scriptLoad {
		e.begun = max(e.begun, k.turn)
	}
}

// drops reports whether the command of a turn lies behind the end.
func (e *pipelineEnd) drops(turn uint64) bool { return e.cut && turn > e.begun }

// enforce comes before each attempt, while no lane runs. long is the length of a long hold.
func (e *pipelineEnd) enforce(all []*lane, writes bool, long time.Duration) {
	if e == nil {
		return
	}
	p, s := e.client, e.client.srv
	now := s.now()
	p.since.CompareAndSwap(0, int64(s.uptime(now)))
	// On a stale connection, the client's close may still be on its way behind the command.
	if !p.check(now, long) && writes && p.stale() && (!s.absence.cutOff.Load() || reachWriteLeader(s, all)) {
		p.left.Store(true)
	}
	if p.Left() {
		e.drop(all)
	}
}

// reachWriteLeader reports whether a lane with writes has a leader in reach.
func reachWriteLeader(s *Server, all []*lane) bool {
	down := s.contact.Unreachable()
	return slices.ContainsFunc(all, func(l *lane) bool {
		return !l.settled && l.writes() && s.contact.reaches(l.ns, l.partition, down)
	})
}

// finish comes after the last attempt. If the lanes took long, the commands behind them have waited too.
func (e *pipelineEnd) finish() {
	if e != nil {
		e.client.check(e.client.srv.now(), longRound)
		e.client.since.Store(0)
	}
}

func (e *pipelineEnd) drop(all []*lane) {
	if e.client.stale() {
		e.begun = 0 // after so long, a hole does less harm than a write on top of newer values
	}
	turns := map[uint64]bool{} // a command over several partitions counts once
	for _, l := range all {
		if l.settled {
			continue
		}
		l.calls = slices.DeleteFunc(l.calls, func(k *call) bool {
			if k.turn <= e.begun {
				k.Sender = nil // or the partition would send it back
				return false
			}
			k.Discard(command.Answered)
			k.Reply.Error(leftText)
			turns[k.turn] = true
			return true
		})
		l.settled = len(l.calls) == 0
	}
	if len(turns) == 0 {
		return
	}
	e.client.srv.stats.abandoned.Add(uint64(len(turns)))
	// A client that still reads gets no error, which it would pass on. After a closed connection it tries again.
	if e.cut = true; e.out.broken == nil {
		e.out.broken = errClientLeft
	}
}

// holds reports whether a lane must not start, because it writes for a stale connection of a node that is cut off. The
// cut may have healed a moment ago, and the command may be from before it.
func (e *pipelineEnd) holds(l *lane) bool {
	return e != nil && e.client.stale() && !e.client.Left() && l.writes()
}
