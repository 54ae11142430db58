package multiraft

import (
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/raft/v3/quorum"
)

// A lease lets a leader answer reads from its own state without asking other replicas.
//
// It rests on a promise of the followers. A follower that receives a leader's heartbeat grants no
// vote to another replica for an election timeout (raft's CheckQuorum), and doesn't campaign before
// that either. Take a heartbeat that a quorum answered, and start from the moment at which it was
// *sent*: no other leader can be elected for an election timeout, because every quorum of votes
// shares a member with that quorum of answers. Raft alone leaves some gaps, which are closed here:
//
//   - Followers count ticks, not time. The first tick may come right after the heartbeat, and a
//     tick that was due before it may be counted after it. So the lease is two ticks shorter than
//     the election timeout. Clocks may run at different rates, so it is shorter by another tenth.
//     Missed ticks aren't made up for, so a follower's election timeout is never shorter than its
//     ticks.
//   - A follower that restarts has forgotten its promise. So it grants no vote for an election
//     timeout (Group.voteGrace).
//   - In a leadership transfer the transferee campaigns at once, and the others grant it their
//     votes. So the leader drops its lease before it asks for the transfer, and takes no new one
//     while the transfer is in progress. Even after raft has given up a transfer, its request may
//     still be on the way. So the leader takes no lease in that term until the transferee has
//     answered a heartbeat that was sent after the transfer ended. Messages between two nodes keep
//     their order: by that answer the transferee has either campaigned, which the term of its
//     answer shows, or never will.
//
// The voters may change while a lease holds. It was computed from answers of a quorum of the
// configuration C that the leader had applied. Another leader L is elected by a quorum of the
// configuration that L has applied (members.go has the reason why it isn't an old one):
//
//   - If that is C, or the one before or after it, the two quorums share a voter.
//   - If it is a later one, D, then this leader has made all changes from C to D, after it sent the
//     heartbeat. A quorum of the configuration before D has taken the entry of D from this leader,
//     and promised the same with that. It shares a voter with the quorum that elects L.
//
// That voter isn't this leader if L's configuration doesn't include it. A new voter makes the same
// promise as any other. It made it as a learner already, because raft's check doesn't depend on the
// role. A new replica has no forgotten promises, because its raft id is new, so it needs no grace.
//
// A replica that was asked to take over isn't removed in the same term: it couldn't answer another
// heartbeat, but could still campaign (makeWay).
//
// Times are those of the Node's clock.
type lease struct {
	clock    clock
	current  atomic.Pointer[leaseTime]
	duration int64

	// Only the loop uses the fields below.
	// replica → send time of the newest heartbeat that it answered in this term
	acks    map[uint64]int64
	blocked bool            // a transfer is in progress
	pending map[uint64]bool // transferees of this term that haven't answered a heartbeat since
	endedAt int64           // when the last transfer ended; only heartbeats sent later count
}

// leaseTime is the term of a lease and its end. Readers load both together. Otherwise a reader that
// saw the state of one term could use the lease of a later term of this replica.
type leaseTime struct {
	term  uint64
	until int64
}

// valid reports whether a lease of this term holds at this moment. It may be called from any
// goroutine.
func (l *lease) valid(term uint64) bool {
	t := l.current.Load()
	return t != nil && t.term == term && l.clock.now() < t.until
}

// fresh reports whether a quorum has answered lately, so that half of the lease is left.
func (l *lease) fresh(term uint64) bool {
	t := l.current.Load()
	return t != nil && t.term == term && t.until-l.clock.now() > l.duration/2
}

// drop ends the lease and forgets all answers, because the term or the role has changed.
func (l *lease) drop() {
	l.current.Store(nil)
	clear(l.acks)
	clear(l.pending)
	l.blocked, l.endedAt = false, 0
}

// block ends the lease before the transferee is asked to take over.
func (l *lease) block(transferee uint64) {
	l.current.Store(nil)
	l.blocked = true
	l.pending[transferee] = true
}

// unblock allows leases again after a transfer has ended and this replica still leads the same
// term.
func (l *lease) unblock() {
	l.blocked = false
	l.endedAt = l.clock.now()
	clear(l.acks)
}

// answered records that a replica answered a heartbeat that was sent at the given time. It extends
// the lease if a quorum has answered.
func (l *lease) answered(term, self, from uint64, sent int64, voters quorum.JointConfig) {
	if sent <= l.endedAt || sent <= l.acks[from] {
		return
	}
	l.acks[from] = sent
	if !l.blocked {
		delete(l.pending, from)
	}
	l.extend(term, self, voters)
}

// extend computes the lease from the answers so far.
func (l *lease) extend(term, self uint64, voters quorum.JointConfig) {
	if l.blocked || len(l.pending) > 0 {
		return
	}
	l.acks[self] = l.clock.now()
	start := quorumTime(l.acks, voters)
	if start == 0 {
		return
	}
	until := start + l.duration
	if now := l.current.Load(); now == nil || now.term != term || until > now.until {
		l.current.Store(&leaseTime{term: term, until: until})
	}
}

// quorumTime returns the latest time t such that a quorum (in a joint configuration, of both
// halves) answered a heartbeat sent at t or later. It returns 0 if there is none.
func quorumTime(acks map[uint64]int64, voters quorum.JointConfig) int64 {
	return int64(voters.CommittedIndex(sendTimes(acks)))
}

// sendTimes lets raft's arithmetic of quorums work on send times instead of indexes.
type sendTimes map[uint64]int64

// AckedIndex implements quorum.AckedIndexer.
func (a sendTimes) AckedIndex(replica uint64) (quorum.Index, bool) {
	sent, ok := a[replica]
	return quorum.Index(sent), ok
}

// leaseDuration returns the election timeout minus two ticks, minus a tenth for clocks that run at
// different rates.
func leaseDuration(tick time.Duration, electionTicks int) int64 {
	return int64(tick) * int64(electionTicks-2) * 9 / 10
}
