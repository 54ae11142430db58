package multiraft

import (
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// A large write, or a slow disk, may occupy the log for longer than an election timeout. If the
// loop did nothing meanwhile, its groups' leaders would fall silent, and its followers wouldn't
// answer: leaderships would change although every node works. So heartbeats go on beside the log.
// hung.go says what happens if the write doesn't end.
//
// Raft itself stands still until the log is written. The loop sends the heartbeats of the terms
// that it leads, and answers those of the leaders that it follows. These messages promise nothing
// about the entries that are being written:
//
//   - A heartbeat says who leads a term. This replica was elected with the votes of others, which
//     it got after its own term was durable. (A leader that is the only voter sends none.) Its
//     commit index is 0, which tells nothing.
//   - An answer promises to elect nobody else for an election timeout (lease.go). The heartbeat
//     stays in the inbox, and raft takes it in the next round, before it counts any vote that came
//     after it. It isn't answered here if something else precedes it that could change the term or
//     the leader: a vote, or the request to take over. Then raft has to decide first. The term
//     that the answer names is durable already.
//
// Commits and their announcements go on as well (commit.go, announce.go). They concern entries that are
// written.
//
// Answers to the leader's heartbeats renew its lease at once. Raft gets them again in the next
// round.

// announceBeside sends the announcements of the groups in the inbox, and leaves everything there.
func (n *Node) announceBeside() {
	n.inbox.Lock()
	defer n.inbox.Unlock()
	for _, g := range n.inbox.touched {
		if !g.removed {
			g.announce()
		}
	}
}

// beat sends a heartbeat for each group that is led here, unless it gives way.
func (n *Node) beat() {
	n.groups.RLock()
	defer n.groups.RUnlock()
	for _, g := range n.groups.byID {
		if !g.known.Leading || g.members.alone || g.held != nil || g.givesWay() {
			continue
		}
		for id, node := range g.cfg.Nodes {
			if id != g.cfg.Replica && g.belongs(id) {
				g.node.queue(node, transport.Message{Group: g.cfg.ID, Message: raftpb.Message{
					Type: raftpb.MsgHeartbeat, To: id, From: g.cfg.Replica, Term: g.known.Term,
					Context: n.clock.heartbeatContext(0),
				}})
			}
		}
	}
}

// answerBeats answers the heartbeats in the inbox, and renews leases with the answers there. It
// leaves everything in the inbox.
func (n *Node) answerBeats() {
	n.inbox.Lock()
	defer n.inbox.Unlock()
	var undecided map[*Group]bool // groups with a message that raft has to decide first
	look := func(in *inbound) {
		g, m := in.group, &in.msg
		switch m.Type {
		case raftpb.MsgApp, raftpb.MsgAppResp:
		case raftpb.MsgHeartbeatResp:
			g.noteAnswer(m)
		case raftpb.MsgHeartbeat:
			if !in.beside && !undecided[g] && g.follows(m) {
				in.beside = true
				g.answerBeat(m)
			}
		default:
			if undecided == nil {
				undecided = make(map[*Group]bool)
			}
			undecided[g] = true
		}
	}
	for i := range n.inbox.msgs {
		look(&n.inbox.msgs[i])
	}
	for _, in := range n.inbox.latest {
		look(in)
	}
}

// noteAnswer renews the lease with the answer to a heartbeat.
func (g *Group) noteAnswer(m *raftpb.Message) {
	if sent, ok := g.node.clock.sentAt(m.Context); ok && g.known.Leading && m.Term == g.known.Term {
		g.lease.answered(m.Term, g.cfg.Replica, m.From, sent, g.voters)
	}
}

// answerBeat answers the heartbeat of a leader that this replica follows.
func (g *Group) answerBeat(m *raftpb.Message) {
	g.node.queue(g.cfg.Nodes[m.From], transport.Message{Group: g.cfg.ID, Message: raftpb.Message{
		Type: raftpb.MsgHeartbeatResp, To: m.From, From: g.cfg.Replica, Term: m.Term, Context: m.Context,
	}})
}

// follows reports whether a heartbeat is from the leader that this replica follows already, in a
// term that is durable here.
func (g *Group) follows(m *raftpb.Message) bool {
	return !g.removed && !g.givenUp && g.held == nil && g.rejoin == nil && !g.known.Leading && g.cfg.Nodes[m.From] != 0 &&
		m.Term == g.known.Term && m.From == g.known.Leader && g.log.HardState().Term == m.Term && m.Commit <= g.log.LastIndex()
}
