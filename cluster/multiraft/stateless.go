package multiraft

import (
	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
	"go.etcd.io/etcd/raft/v3/tracker"

	"github.com/zankv/zankv/wal"
)

// A replica whose state is damaged or lost still has its log and its votes. Raft's safety rests on those
// alone. So the replica stays in its group (GroupConfig.Stateless), and a single good state with a
// complete log is enough to elect a leader and to rebuild all others:
//
//   - It votes as always. It has no configuration, so raft never lets it campaign. It applies nothing.
//   - It takes a leader's entries until one of that leader's term is committed. The leader may need it
//     for that, and can neither serve nor make a recent snapshot before.
//   - Then it refuses entries as if its log were empty, and raft sends it a snapshot. A refusal
//     promises nothing, and takes back no acknowledgement: the leader keeps the replica's Match. Leaders
//     of earlier releases do the same, and no election is needed.
//   - Raft would ignore a snapshot of entries that the log has. So the owner of the group takes the
//     files, removes the group, and adds it again with the new state. That is the same as a restart
//     with a state that is behind the log or ahead of it (alignLog). The state must not end before the
//     log begins.
//
// A stateless replica with the longest log refuses its vote, and the others have to elect a leader among
// themselves. In a group of two they can't. But there every committed entry is on both replicas, so the
// stateless one overlooks its uncommitted entries. As in rejoin.go, metadata says who the others are.

// lastCommitted returns the position up to which a log knows its entries to be committed.
func lastCommitted(log *wal.Group) (index, term uint64) {
	index = max(min(log.HardState().Commit, log.LastIndex()), log.FirstIndex()-1)
	term, _ = log.Term(index) // the log has it
	return index, term
}

// AskForState says whether a stateless replica wants a snapshot. While it doesn't, as at first, it only
// votes. Its leader then takes it for absent, and sends no snapshot either.
func (g *Group) AskForState(ask bool) { g.wantsState.Store(ask) }

// admitsStateless reports whether raft may see a message. It answers a leader with refusals.
func (g *Group) admitsStateless(m *raftpb.Message) bool {
	status := g.raft.BasicStatus()
	committedIn, _ := g.log.Term(status.Commit) // 0 if that entry isn't written yet
	if asksForVote(m.Type) {
		// The commit index covers what this replica has committed as the only voter.
		if g.placed && len(g.others()) == 1 && committedIn != 0 && m.LogTerm >= committedIn && m.Index >= status.Commit {
			m.LogTerm, m.Index = status.Term, max(m.Index, g.log.LastIndex())
		}
		return true
	}
	if m.Type != raftpb.MsgApp && m.Type != raftpb.MsgHeartbeat {
		return true
	}
	g.ledUntil = g.node.ticks + g.node.opts.ElectionTicks
	if !g.wantsState.Load() {
		return false
	}
	if m.Term != status.Term || committedIn != m.Term {
		return true
	}
	if m.Type == raftpb.MsgApp {
		g.refuse(m, m.Index)
		return false
	}
	// An idle leader sends no entries that could be refused, and raft heeds only the refusal that it
	// expects. The first of these ends the replication. The second makes the leader go back to the
	// start of the log, and the third makes it try again if it had no snapshot ready.
	last := g.log.LastIndex()
	for _, index := range []uint64{last + 1, last, 0} {
		g.refuse(m, index)
	}
	return true
}

// refuse tells the sender of m that this replica lacks the entry at index, and all before it.
func (g *Group) refuse(m *raftpb.Message, index uint64) {
	g.queueTo(&raftpb.Message{
		Type: raftpb.MsgAppResp, From: g.cfg.Replica, To: m.From, Term: m.Term, Index: index, Reject: true,
	})
}

// lacksState reports whether a follower has refused entries that it had acknowledged.
func lacksState(p *tracker.Progress) bool { return p.Next <= p.Match }

// refusedUpTo returns the last committed index that a stateless follower has acknowledged, or 0. Its log
// may begin there, so an older snapshot is of no use to it.
func (g *Group) refusedUpTo() (index uint64) {
	g.raft.WithProgress(func(_ uint64, _ raft.ProgressType, p tracker.Progress) {
		if lacksState(&p) {
			index = max(index, p.Match)
		}
	})
	return min(index, g.raft.BasicStatus().Commit)
}
