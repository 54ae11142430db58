package partition

import "github.com/zankv/zankv/cluster/command"

// replies gives requests their outcome, and ends their lanes. It outlives a leadership, as the
// requests in flight do.
type replies struct {
	box      *mailbox
	activity *activity
	leader   uint64 // the replica to which clients are sent

	blockers map[*command.Request]*queuedLane // unanswered requests that may block
	// reads whose answers wait for a quorum: not asked yet, and by the number of the request to it
	unconfirmed []answer
	confirming  map[uint64][]answer
	confirms    uint64 // number of the last request to a quorum
}

func newReplies(w *wiring) replies {
	return replies{
		box: w.box, activity: &w.activity,
		blockers: make(map[*command.Request]*queuedLane), confirming: make(map[uint64][]answer),
	}
}

// awaitQuorum holds back the answer to a read, and the rest of its lane, until confirmed is called.
func (rs *replies) awaitQuorum(l *queuedLane, req *command.Request) {
	l.waiting = true
	rs.unconfirmed = append(rs.unconfirmed, answer{lane: l, req: req})
}

// toConfirm numbers a request to a quorum for the reads that have none yet. It returns false if there
// are no such reads.
func (rs *replies) toConfirm() (number uint64, ok bool) {
	if len(rs.unconfirmed) == 0 {
		return 0, false
	}
	rs.confirms++
	rs.confirming[rs.confirms], rs.unconfirmed = rs.unconfirmed, nil
	return rs.confirms, true
}

// confirmed answers the reads that waited for a quorum. If ok, this replica still led in the same
// term, so the state that they read held every write acknowledged before.
func (rs *replies) confirmed(number uint64, ok bool) {
	answers := rs.confirming[number]
	delete(rs.confirming, number)
	for _, a := range answers {
		a.lane.waiting = false
		outcome := command.Answered
		if !ok {
			a.lane.failed = true
			if a.lane.hasBlocked(a.req) {
				unblockedByForce(a.req)
			} else {
				elsewhere(a.req, rs.leader)
				outcome = a.req.Outcome
			}
		}
		a.lane.resolve(a.req, outcome)
		if a.lane.failed {
			a.lane.fail(rs.leader)
		}
		rs.finishLane(a.lane)
	}
}

// resolveAnswers gives a batch's requests their outcome.
func (rs *replies) resolveAnswers(b *batch, outcome command.Outcome) {
	if b.pageOf != nil && outcome == command.Elsewhere {
		b.pageOf.fail(rs.leader) // the next page depends on this one
		rs.finishLane(b.pageOf)
	}
	for _, a := range b.answers {
		switch outcome {
		case command.Answered:
			a.req.Outcome = outcome
		case command.Elsewhere:
			elsewhere(a.req, rs.leader)
			// The request is sent again. Its lane's later ones must not take effect before it.
			a.lane.failed = true
		case command.Unknown:
			// The messages must not be sent without their script's changes, nor vanish if those take effect.
			lost := command.WithoutMessages(a.req.Published)
			a.req.Discard(outcome)
			a.req.Reply.Error(unknownText)
			a.req.Published = lost
			// A recall may yet find that the request took effect. A later read of its lane would have missed that.
			a.lane.failed = a.lane.failed || a.req.Ticket != nil
		}
		a.lane.resolve(a.req, a.req.Outcome)
	}
	for _, a := range b.answers {
		if a.lane.failed && a.lane.next < len(a.lane.reqs) && a.lane.open == 0 {
			a.lane.fail(rs.leader)
		}
		rs.finishLane(a.lane)
	}
	clear(b.answers)
	b.answers = b.answers[:0]
}

// failLanes ends the requests of lanes because this replica doesn't lead.
func (rs *replies) failLanes(lanes []*queuedLane) {
	for _, l := range lanes {
		l.fail(rs.leader)
		rs.finishLane(l)
	}
}

// finishLane calls a lane's done function if all its requests have an outcome.
func (rs *replies) finishLane(l *queuedLane) {
	if l.finished() && l.done != nil {
		done := l.done
		l.done = nil
		rs.forgetBlockers(l)
		l.reads.release()
		rs.activity.countLane(l)
		if !l.uncounted {
			rs.box.answered(len(l.reqs))
		}
		done()
	}
}
