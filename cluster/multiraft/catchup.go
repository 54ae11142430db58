package multiraft

import (
	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
	"go.etcd.io/etcd/raft/v3/tracker"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// A follower that was away lacks entries that have left raft's memory. By default, raft would read
// MaxInflightMsgs messages of MaxSizePerMsg for it at once, in each group. Memory would fill up,
// and the transport would drop most of the messages.
//
// So the log is read only in answer to the follower that lacks entries. The bytes that a node
// hasn't acknowledged yet are bounded over all its groups. A follower that gets no entries for the
// moment receives an empty message, and its answer to the next heartbeat asks again.
//
// Only the loop uses the code in this file.

// window counts the bytes from the log that one node was sent and hasn't acknowledged.
type window struct {
	bytes int64
	ahead *readAhead
	// asked and askedBefore count the groups in which the node was behind, in this tick and in the
	// previous one.
	asked, askedBefore int64
}

// catchUpShare is the share of one group's follower in the window of its node.
type catchUpShare struct {
	bytes int64
	last  uint64 // index of the last entry sent; acknowledging it acknowledges all
	tick  int    // the last tick in which the follower was behind
}

// everyone in Group.sending stands for all followers.
const everyone = ^uint64(0)

// sendingTo runs f, in which raft may send entries. If raft reads the log for that, it reads for
// this replica, which has just answered.
func (g *Group) sendingTo(replica uint64, f func()) {
	g.sending = replica
	f()
	g.sending = 0
}

// entriesToSend returns entries for the follower in Group.sending, as far as its window allows and
// they are in memory. It may return none.
func (g *Group) entriesToSend(lo, hi uint64) ([]raftpb.Entry, error) {
	if g.sending == 0 { // the leadership is handed over
		return g.log.Cached(lo, hi, messageBytes)
	}
	if g.sending == everyone || g.nextOf(g.sending) != lo {
		return nil, nil
	}
	if keeper, ok := g.cfg.Machine.(LogKeeper); ok && keeper.PrefersSnapshot(lo-1) {
		return nil, raft.ErrCompacted
	}
	w, a := g.arrearsOf(g.sending)
	if lo <= a.last { // raft repeats from lo on, so the entries sent since then were lost
		g.freeWindow(g.sending)
	}
	if a.tick != g.node.ticks {
		a.tick = g.node.ticks
		w.asked++
	}
	most := g.node.opts.MaxCatchUp
	room := min(most-w.bytes, most/max(w.askedBefore, w.asked, 1)-a.bytes)
	if room <= 0 {
		return nil, nil
	}
	follower := g.sending
	entries, err := w.ahead.entries(g, lo, hi, uint64(min(messageBytes, room)), func() { g.sendMore(follower) })
	if err != nil { // a snapshot replaces entries that can't be read
		return nil, raft.ErrCompacted
	}
	for i := range entries {
		n := int64(entries[i].Size())
		a.bytes, w.bytes = a.bytes+n, w.bytes+n
		a.last = entries[i].Index
	}
	return entries, nil
}

// sendMore makes raft ask again for the entries that it has wanted for a follower's last answer. Raft offers no other
// way than another answer. This one has no context, so it confirms neither a read nor the lease.
func (g *Group) sendMore(follower uint64) {
	if g.known.Leading && !g.givenUp {
		m := raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: follower, To: g.cfg.Replica, Term: g.known.Term}
		g.sendingTo(follower, func() { _ = g.raft.Step(m) })
	}
}

func (g *Group) nextOf(replica uint64) (next uint64) {
	g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == replica {
			next = p.Next
		}
	})
	return next
}

func (g *Group) arrearsOf(replica uint64) (*window, *catchUpShare) {
	a := g.arrears[replica]
	if a == nil {
		a = &catchUpShare{}
		g.arrears[replica] = a
	}
	return g.node.window(g.cfg.Nodes[replica]), a
}

// acknowledged handles a follower's answer to entries.
func (g *Group) acknowledged(m *raftpb.Message) {
	if keeper, ok := g.cfg.Machine.(LogKeeper); ok && !m.Reject {
		keeper.Acknowledged(m.From, m.Index)
	}
	a := g.arrears[m.From]
	if a == nil || m.Reject {
		return
	}
	g.node.window(g.cfg.Nodes[m.From]).ahead.release(g, m.Index)
	if m.Index >= a.last {
		g.freeWindow(m.From)
	}
}

// freeWindow removes a follower's bytes from the window, because it has acknowledged them or they were
// lost.
func (g *Group) freeWindow(replica uint64) {
	if a := g.arrears[replica]; a != nil {
		g.node.window(g.cfg.Nodes[replica]).bytes -= a.bytes
		a.bytes = 0
	}
}

func (g *Group) freeWindows() {
	for replica := range g.arrears {
		g.freeWindow(replica)
	}
	clear(g.arrears)
	for _, w := range g.node.windows {
		w.ahead.drop(g)
	}
}

func (n *Node) window(to transport.NodeID) *window {
	w := n.windows[to]
	if w == nil {
		w = &window{ahead: n.newReadAhead()}
		n.windows[to] = w
	}
	return w
}

// tickWindows starts a new count of the groups that are behind.
func (n *Node) tickWindows() {
	for _, w := range n.windows {
		w.askedBefore, w.asked = w.asked, 0
		w.ahead.tick()
	}
}
