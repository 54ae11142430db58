package multiraft

import (
	"fmt"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/wal"
)

// Raft assumes that every leader has all committed entries. With Unsynced, or on a disk that ignores syncs,
// that can fail:
//
//  1. Leader L commits entries with follower F, and applies them. The third replica lags.
//  2. L pauses, and F loses power, and with it the entries. F and the third replica elect a leader.
//  3. L returns. Raft never compares entries below its commit index, and acknowledges them unseen.
//
// L would keep the lost writes for ever. So a follower compares the leader's entries with its own committed
// ones. Every leader sends the first entry of its term, so the first message that fits shows the difference.
//
// A replica that has diverged falls silent, and tells its owner, who replaces it by a stateless one
// (stateless.go). That one finds the same difference in the log, and restarts the log at the leader's position.
// It then votes only for candidates that have that position, and asks for a snapshot.

// admitsAgreeing reports whether raft may see a message, as far as the committed entries decide that.
func (g *Group) admitsAgreeing(m *raftpb.Message) bool {
	if m.Type != raftpb.MsgApp && m.Type != raftpb.MsgSnap {
		return true
	}
	status := g.raft.BasicStatus()
	if m.Term < status.Term {
		return true
	}
	// Raft may hold later committed entries only in memory, and the log may still have those that they replace.
	known := max(g.settled, g.handed)
	index, term := g.contradiction(m, known)
	if index == 0 {
		return known >= status.Commit || m.Index >= status.Commit || m.Type == raftpb.MsgSnap // the leader repeats it
	}
	if g.cfg.Stateless {
		if err := g.restartAt(m.Index, m.LogTerm); err != nil {
			g.node.fail(err)
			return false
		}
		return true
	}
	g.diverged = true
	g.moveToTerm(m.Term)
	reason := fmt.Errorf("it has applied writes that the partition has lost: the leader has entry %d-%d, and this "+
		"replica has committed others up to index %d. A majority has lost unsynced writes", term, index, known)
	g.node.opts.Logger.Error("a replica has diverged from its leader", "group", g.cfg.ID, "reason", reason)
	if g.cfg.OnDiverged != nil {
		g.cfg.OnDiverged(reason)
	}
	return false
}

// contradiction returns the first position in a leader's message that differs from this log up to the committed
// index known. The index is 0 if there is none.
func (g *Group) contradiction(m *raftpb.Message, known uint64) (index, term uint64) {
	differs := func(index, term uint64) bool {
		if index <= firstIndex || index > known {
			return false
		}
		if own, err := g.log.Term(index); err == nil {
			return own != term
		}
		first, err := g.log.Term(g.log.FirstIndex() - 1) // the entry is truncated, and terms never fall
		return err == nil && index < g.log.FirstIndex() && term > first
	}
	if index, term = m.Index, m.LogTerm; m.Type == raftpb.MsgSnap {
		index, term = m.Snapshot.Metadata.Index, m.Snapshot.Metadata.Term
	}
	for rest := m.Entries; !differs(index, term); rest = rest[1:] {
		if len(rest) == 0 || index >= known {
			return 0, 0
		}
		index, term = rest[0].Index, rest[0].Term
	}
	return index, term
}

// restartAt empties the log of a stateless replica, so that it continues after a position.
func (g *Group) restartAt(index, term uint64) error {
	hard := g.raft.BasicStatus().HardState
	if hard.Commit = index; hard.Term < term {
		hard.Term, hard.Vote = term, 0
	}
	base := &wal.Base{Index: index, Term: term}
	err := g.node.opts.Log.Append([]wal.Update{{Group: g.cfg.ID, HardState: hard, MustSync: true, Snapshot: base}})
	if err != nil {
		return fmt.Errorf("multiraft: group %d: reset the log to %d-%d: %w", g.cfg.ID, term, index, err)
	}
	g.cfg.Applied, g.cfg.AppliedTerm = index, term
	return g.startRaft()
}
