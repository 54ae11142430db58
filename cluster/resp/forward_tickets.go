package resp

import (
	"cmp"
	"maps"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// A lane with writes travels with a command.Ticket, so that it can be recalled (forward_recall.go). The ticket needs
// the leader's term, and an index from which on to look for receipts. A replica on this node knows both. Otherwise they
// come from the leader's last answer. If there is none either, the lane travels as a probe: without its commands, to
// be refused with such an answer.

// pointAge is how long an answer's term and index are used. A recall reads the log from that index on, so an older one
// would make it slow, or find the log truncated.
const pointAge = 2 * time.Second

// leaderPoints has the progress of partitions as of their last answers on one stream.
type leaderPoints map[laneKey]leaderPoint

type leaderPoint struct {
	command.ReadPoint
	at time.Time
}

func (ps leaderPoints) note(l *lane, a *forwardpb.Answer, now time.Time) {
	if a.Term != 0 {
		ps[laneKey{l.ns, l.partition}] = leaderPoint{shownBy(a), now}
	}
}

func shownBy(a *forwardpb.Answer) command.ReadPoint {
	return command.ReadPoint{Term: a.Term, Index: a.Index, History: a.History}
}

func (ps leaderPoints) forgetOld(now time.Time) {
	maps.DeleteFunc(ps, func(_ laneKey, p leaderPoint) bool { return now.Sub(p.at) > pointAge })
}

// newest returns the later of a lane's point and here, which is the progress of this node's replica.
func (ps leaderPoints) newest(l *lane, here command.ReadPoint) command.ReadPoint {
	told := ps[laneKey{l.ns, l.partition}].ReadPoint
	if here.Term > told.Term || here.Term == told.Term && here.History == told.History && here.Index > told.Index {
		return here
	}
	return told
}

// addTicket gives a lane the ticket for a point, or makes it a probe if the point has no term.
func addTicket(w *forwardpb.Lane, p command.ReadPoint) {
	// Release 1.4.0 would ignore the ticket and log no receipts, so a recall would have the lane run twice. It refuses
	// a lane without partitions.
	w.TicketPartitions, w.Partitions = w.Partitions, 0
	w.Term, w.History, w.After = p.Term, p.History, p.Index
	if isProbe(w) {
		w.Commands, w.Transactions, w.Libraries, w.LibrariesDigest = nil, nil, nil, nil
	}
}

func isProbe(w *forwardpb.Lane) bool { return w.TicketPartitions != 0 && w.Term == 0 }

func partitionsOf(w *forwardpb.Lane) uint32 { return cmp.Or(w.Partitions, w.TicketPartitions) }

// ticketOf returns the ticket of a sender's lane, or nil if it has none.
func ticketOf(sender uint64, w *forwardpb.Lane, reqs []*command.Request) *command.Ticket {
	if w.TicketPartitions == 0 {
		return nil
	}
	return &command.Ticket{
		Sender: sender, Number: w.Id, Term: w.Term, History: w.History, After: w.After, Requests: reqs,
	}
}
