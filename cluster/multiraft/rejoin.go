package multiraft

import (
	"fmt"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// A replica whose log lost acknowledged entries or votes must not continue as before. Its vote
// could elect a leader without entries that were committed with its help, or it could vote twice in
// one term. So it rejoins: it takes entries, snapshots and heartbeats and answers them, but neither
// grants nor requests votes until none of its forgotten promises matters any more.
//
// The argument: call the replica R, and let the group have n = 2f+1 voters (or 2f, which also needs
// f+1 votes).
//
//   - While R doesn't vote, its forgotten acknowledgements do no harm. An entry committed with them
//     is on at least f other replicas. A leader elected without R has f+1 votes of the 2f others,
//     so at least one voter has the entry, and raft's comparison of logs makes sure that the leader
//     has it too. A leader that still counts the forgotten acknowledgements does no harm either.
//   - R's new acknowledgements are true, because raft compares the preceding entry with the
//     leader's. One statement of an old leader is unreliable: it bounds the commit index in its
//     heartbeats by R's old acknowledgements, and R may have other entries there by this time. R
//     ignores that commit index until the leader's term has ended.
//   - Every promise of R that still matters was made in a term that another replica knows: the
//     candidate that R voted for, the leader whose entries R took, or the replicas that elected R.
//     R asks each of the others for its term. Messages between two nodes keep their order. So each
//     answer was sent after everything that R had received from that node before the loss, and
//     names no lower term. Let M be the highest term in the answers.
//   - R moves to term M+1. The leader notices that and steps down. Every leader of a term above M
//     was elected after all the answers, hence without R's vote, and has everything that
//     was committed before.
//   - Once R knows that an entry of such a term is committed, its log equals that leader's up to
//     this entry. So it holds everything that was committed with its forgotten acknowledgements,
//     and it hasn't voted in any term above M. From then on it is a normal replica again.
//
// In a group of two, no leader can be elected without R. So R votes but never campaigns: every
// committed entry is on both replicas, so the other one has them all. In a group of one, R has
// nobody to learn from and continues with the entries that it has. If there are learners, they may
// have more than R, and applied entries can't be taken back. Then the group has no leader until
// somebody decides what it goes on with.
//
// The members may have changed since the state that R is left with, or change while R rejoins:
//
//   - Who "the others" are doesn't come from R's configuration, which may be old, but from metadata
//     (SetNodes). That names every voter before it is added to the group, and until its removal is
//     done. Before the node has reached metadata, R neither votes nor moves on.
//   - A replica that was removed can't be asked. Its removal was committed in a term that a quorum
//     of the others knows, and which isn't lower than those in which it led or was elected.
//   - The first step holds for two successive configurations, too. Take a quorum with R and a quorum
//     without R, one of n voters and one of n+1. They have n+2 members together, and there are n+1
//     replicas. So they share one, and that isn't R.
//   - Change reports the removal of a replica only when a quorum of the remaining voters has every
//     committed entry. R's forgotten acknowledgements may be counted in that, as in any quorum.
//
// If too few other replicas are up to elect a leader without R, the group waits for them. That is
// intended.
type rejoin struct {
	heard        map[uint64]uint64 // the first term heard from each of the others
	promisedTerm uint64            // M, or 0 until all of them were heard
}

// lostHistory handles the discovery, while the node runs, that its log lacks acknowledged entries
// or votes. All groups share the log, so all of them rejoin.
func (n *Node) lostHistory(reason string) {
	if n.doubtsLog() {
		return
	}
	n.lost = true
	n.rejoined.Store(false)
	n.opts.Logger.Error("this node's log has lost writes that it had acknowledged: was its directory restored from "+
		"an older copy? Its replicas neither vote nor lead until the other replicas have brought them up to "+
		"date",
		"reason", reason)
	n.groups.RLock()
	defer n.groups.RUnlock()
	for _, g := range n.groups.byID {
		g.beginRejoin()
		n.include(g)
	}
	if n.opts.OnLostHistory == nil {
		return
	}
	if err := n.opts.OnLostHistory(); err != nil {
		n.fail(fmt.Errorf("multiraft: note that the log has lost writes: %w", err))
	}
}

// LoseHistory makes all replicas rejoin, because the caller has found that the log lacks acknowledged
// entries or votes. It waits for the loop.
func (n *Node) LoseHistory(reason string) error {
	return n.wait(func() error {
		n.lostHistory(reason)
		return nil
	})
}

// Rejoined says that every replica which the log had served has rejoined. Groups that are added later
// vote at once, as they would after a restart. Otherwise a new group whose majority is on such nodes
// would never elect a leader.
func (n *Node) Rejoined() { n.rejoined.Store(true) }

// doubtsLog reports whether a group that is added has to rejoin.
func (n *Node) doubtsLog() bool { return n.lost && !n.rejoined.Load() }

func (g *Group) beginRejoin() {
	if g.members.alone && len(g.others()) == 0 {
		return
	}
	g.rejoin = &rejoin{heard: make(map[uint64]uint64)}
	g.rejoining.Store(true)
	if g.raft.BasicStatus().RaftState == raft.StateLeader {
		g.moveToTerm(g.raft.BasicStatus().Term + 1)
	}
}

// Rejoining reports whether this replica lost acknowledged entries or votes and hasn't caught up
// yet.
func (g *Group) Rejoining() bool { return g.rejoining.Load() }

// Rejoining reports whether any replica of this node is rejoining.
func (n *Node) Rejoining() bool {
	n.groups.RLock()
	defer n.groups.RUnlock()
	for _, g := range n.groups.byID {
		if g.Rejoining() {
			return true
		}
	}
	return false
}

// others returns the group's other replicas, as metadata shows them, without those that never
// vote.
func (g *Group) others() []uint64 {
	var ids []uint64
	for id := range g.cfg.Nodes {
		if id != g.cfg.Replica && (g.cfg.NeverVotes == nil || !g.cfg.NeverVotes(id)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// askTerms asks the other replicas for their terms.
func (g *Group) askTerms() {
	for _, id := range g.others() {
		if _, ok := g.rejoin.heard[id]; !ok {
			g.askTerm(id)
		}
	}
}

// askTerm asks another replica for its term. It sends a vote request for a term long past, which
// raft always answers.
func (g *Group) askTerm(id uint64) {
	g.node.queue(g.cfg.Nodes[id], transport.Message{Group: g.cfg.ID, Message: raftpb.Message{
		Type: raftpb.MsgPreVote, From: g.cfg.Replica, To: id, Term: 1,
	}})
}

// admitsRejoining records the term of a message and reports whether raft may see the message.
func (g *Group) admitsRejoining(m *raftpb.Message) bool {
	r := g.rejoin
	// Snapshots take another connection and don't keep the order.
	if _, ok := r.heard[m.From]; !ok && m.Type != raftpb.MsgSnap {
		r.heard[m.From] = m.Term
		g.maybeMoveOn()
	}
	switch m.Type {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		// Raft answers an old request with its own term.
		return g.placed && len(g.others()) == 1 || m.Term < g.raft.BasicStatus().Term
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp, raftpb.MsgTimeoutNow:
		return false
	case raftpb.MsgHeartbeat:
		if r.promisedTerm == 0 || m.Term <= r.promisedTerm {
			m.Commit = 0
		}
	}
	return true
}

// maybeMoveOn leaves the terms in which this replica may have made promises. It does so once all
// other replicas have told their terms.
func (g *Group) maybeMoveOn() {
	if !g.placed {
		return
	}
	above := g.raft.BasicStatus().Term
	for _, id := range g.others() {
		term, ok := g.rejoin.heard[id]
		if !ok {
			return
		}
		above = max(above, term)
	}
	if g.rejoin.promisedTerm == 0 {
		g.rejoin.promisedTerm = above
		g.moveToTerm(above + 1)
	}
}

// moveToTerm makes this replica a follower in a higher term, by stepping a message of that term. Raft
// ignores a request to transfer the leadership if it knows no leader.
func (g *Group) moveToTerm(term uint64) {
	_ = g.raft.Step(raftpb.Message{Type: raftpb.MsgTransferLeader, From: g.cfg.Replica, To: g.cfg.Replica, Term: term})
}

// maybeRejoined ends the rejoining once an entry of a later term is committed here.
func (g *Group) maybeRejoined() {
	commit := g.raft.BasicStatus().Commit
	term, err := g.log.Term(commit)
	if g.rejoin.promisedTerm == 0 || err != nil || term <= g.rejoin.promisedTerm {
		return
	}
	g.endRejoin()
	g.node.opts.Logger.Info("a replica that had lost history has caught up and votes again", "group", g.cfg.ID, "position", fmt.Sprintf("%d-%d", term, commit))
}

func (g *Group) endRejoin() {
	g.rejoin = nil
	g.rejoining.Store(false)
}
