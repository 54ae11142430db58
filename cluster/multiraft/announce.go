package multiraft

import (
	"bytes"
	"slices"
	"sync/atomic"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
	"go.etcd.io/etcd/raft/v3/tracker"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// Any replica may answer a client's read from its own state, and two reads in a row must not go back
// in time. So no follower may be ahead of the leader's state: a leader tells its followers that an
// entry is committed after its own state machine has applied it.
//
// Raft's messages name raft's commit index, which is ahead of the state machine now and then. So that
// index is lowered to the applied one in every message, and the follower is owed the difference. It
// gets that with the next entries, or as an empty message when the state machine has applied more.
// Raft's own empty messages only announce commits, so the same message replaces them.
//
// Raft answers such a message, and the answer tells the leader nothing new. So an announcement says that it
// needs none, unless raft is probing the follower and waits for one. A refusal is always sent.
//
// members.go needs more of the entries that follow a change of the configuration: they have to say
// that the change is committed. So they wait until the state machine has applied the change.
//
// Only the loop uses the code in this file, except Applied.
type announcements struct {
	followers map[uint64]*follower // by replica
	waiting   []raftpb.Message     // entries that follow an unapplied change of the configuration
	owed      atomic.Bool          // there is something to send when the state machine has applied more
	// needless has the indexes in the answers of the next Ready that the leader doesn't need.
	needless []uint64
}

// noAnswer is the context of an announcement that needs no answer. Raft doesn't look at it.
var noAnswer = []byte{'-'}

// follower records the entries and the commit index that a leader has sent to one replica in its term.
type follower struct {
	index, term uint64 // the last entry that it was sent
	commit      uint64 // the part of these entries that is committed
	named       uint64 // the commit index in raft's last message
	told        uint64 // the part that the follower knows to be committed
}

// Applied tells the group that its state machine has applied more. Any goroutine may call it.
func (g *Group) Applied() {
	if !g.announcements.owed.Load() {
		return
	}
	g.Wake()
	wakeup.Send(g.node.applied) // the loop may be waiting for the log
}

// limitCommit lowers the commit index in a leader's message to the state machine's applied index. It
// returns false if the message isn't to be sent, or if announce does that later.
func (g *Group) limitCommit(m *raftpb.Message) bool {
	a, applied := &g.announcements, g.cfg.Machine.Applied()
	switch {
	case m.Type == raftpb.MsgHeartbeat:
		m.Commit, m.Index = min(m.Commit, applied), applied // see Group.leaderCommit
		return true
	case m.Type != raftpb.MsgApp:
		return true
	case m.Term != g.known.Term: // deposed in this round: announce would speak for the next term's leader
		return false
	case applied < g.members.index || len(a.waiting) > 0:
		a.waiting = append(a.waiting, *m)
		a.owed.Store(true)
		return false
	}
	f := a.followers[m.To]
	if f == nil {
		f = &follower{}
		a.followers[m.To] = f
	}
	// If raft learns of a commit after the loop, the follower may know of it already.
	known := len(m.Entries) == 0 && m.Index == f.index && m.Commit > f.named && m.Commit <= f.told
	if f.named = m.Commit; known {
		return false
	}
	f.index, f.term = m.Index, m.LogTerm
	if n := len(m.Entries); n > 0 {
		f.index, f.term = m.Entries[n-1].Index, m.Entries[n-1].Term
	}
	f.commit = min(m.Commit, f.index)
	if f.commit > applied {
		a.owed.Store(true)
		if len(m.Entries) == 0 {
			return false
		}
	}
	m.Commit = min(m.Commit, applied)
	f.told = min(m.Commit, f.index)
	return true
}

// owe records that entries up to index are committed, before raft knows it.
func (a *announcements) owe(index uint64) {
	for _, f := range a.followers {
		f.commit = max(f.commit, min(index, f.index))
	}
	a.owed.Store(true)
}

// announce sends the messages and commit indexes that limitCommit has held back, up to the state
// machine's applied index.
func (g *Group) announce() {
	a := &g.announcements
	if !a.owed.Load() {
		return
	}
	// If the state machine applies more after this, it finds owed set and wakes the loop.
	applied := g.cfg.Machine.Applied()
	if applied < g.members.index {
		return
	}
	waiting := a.waiting
	a.waiting = nil
	for i := range waiting {
		if g.limitCommit(&waiting[i]) {
			g.queueTo(&waiting[i])
		}
	}
	owed := false
	for id, f := range a.followers {
		if now := min(f.commit, applied); now > f.told {
			f.told = now
			g.queueTo(&raftpb.Message{
				Type: raftpb.MsgApp, From: g.cfg.Replica, To: id, Term: g.known.Term, Index: f.index, LogTerm: f.term, Commit: now,
				Context: g.announcementContext(id),
			})
		}
		owed = owed || f.told < f.commit
	}
	a.owed.Store(owed)
}

func (g *Group) announcementContext(to uint64) (context []byte) {
	g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == to && p.State == tracker.StateReplicate {
			context = noAnswer
		}
	})
	return context
}

// received is called with a leader's entries or announcement, before raft gets them.
func (a *announcements) received(m *raftpb.Message) {
	if len(m.Entries) == 0 && bytes.Equal(m.Context, noAnswer) {
		a.needless = append(a.needless, m.Index)
	}
}

// spares reports whether a message answers an announcement that needs no answer. The answer to entries
// may look the same. Only one message is spared for each announcement, so the other one is sent.
func (a *announcements) spares(m *raftpb.Message) bool {
	i := slices.Index(a.needless, m.Index)
	if i < 0 || m.Type != raftpb.MsgAppResp || m.Reject {
		return false
	}
	a.needless = slices.Delete(a.needless, i, i+1)
	return true
}

func (g *Group) queueTo(m *raftpb.Message) {
	if to, ok := g.cfg.Nodes[m.To]; ok {
		g.node.queue(to, transport.Message{Group: g.cfg.ID, Message: *m})
	}
}

// forget drops everything when the term or the role changes.
func (a *announcements) forget() {
	a.followers, a.waiting, a.needless = make(map[uint64]*follower), nil, nil
	a.owed.Store(false)
}
