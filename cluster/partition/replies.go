package partition

import "github.com/zankv/zankv/cluster/command"

// replies gives requests their outcome, and ends their lanes. It outlives a leadership, as the
// requests in flight do.
type replies struct {
	box    *mailbox
	leader uint64 // the replica to which clients are sent

	blockers map[*command.Request]*lane // unanswered requests that may block
	// reads whose answers wait for a quorum: not asked yet, and by the number of the request to it
	unconfirmed []answer
	confirming  map[uint64][]answer
	confirms    uint64 // number of the last request to a quorum
}

func newReplies(box *mailbox) replies {
	return replies{box: box, blockers: make(map[*command.Request]*lane), confirming: make(map[uint64][]answer)}
}

// awaitQuorum holds back the answer to a read, and the rest of its lane, until confirmed is called.
func (rs *replies) awaitQuorum(l *lane, req *command.Request) {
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
