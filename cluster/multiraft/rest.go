package multiraft

import (
	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/quorum"
	"go.etcd.io/etcd/raft/v3/raftpb"
	"go.etcd.io/etcd/raft/v3/tracker"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// Most groups of a large node are at rest: all replicas have all entries, and nobody wants anything.
// Heartbeats go on as always, because leases and the discovery of a dead leader depend on them. But
// raft would work on each heartbeat and each tick, and that costs far more than the messages. So raft
// gets only those that change something for it:
//
//   - A leader at rest sends the heartbeats itself, and takes the answers for its lease. It is at rest
//     only while a quorum answers. When the answers stay away, raft counts ticks again, and deposes the
//     leader as usual (CheckQuorum).
//   - A follower answers the heartbeats of the leader that it follows itself, if they bring no new
//     commit index. It keeps a few ticks back from raft. If the leader falls silent, raft gets them
//     all, and counts on. If a heartbeat comes before that, raft never learns of them.
//
// So for raft, the time since the leader's last message is never longer than it really is, and a follower
// that answered a heartbeat keeps its promise (lease.go). Elections begin at the same time as with
// raft's own clock, because the replicas' turns count every tick (turn.go).
//
// Everything that may give raft work includes the group in a round, and that ends the leader's rest.
// When no round includes a group, then Group.known is raft's own state, and it is durable.
type rest struct {
	beats []restBeat // the leader's heartbeats; nil if this replica isn't a leader at rest

	// The remaining fields are a follower's. kept counts the ticks since the leader's last message
	// that raft doesn't know of. counted says that raft has counted ticks since then.
	kept    int
	counted bool
}

// restBeat is a heartbeat that a leader at rest repeats at each tick.
type restBeat struct {
	node    transport.NodeID
	message raftpb.Message
	current bool // the follower has all entries
}

// keepTicks is the number of ticks that a follower keeps back from raft.
const keepTicks = 2

// rests handles a tick if raft doesn't need it. context is that of the tick's heartbeats.
func (g *Group) rests(context []byte) bool {
	if g.inRound || g.held != nil || g.rejoin != nil || g.givenUp || !g.placed && g.inGrace() {
		return false
	}
	if g.known.Leading {
		return g.leadsAtRest(context)
	}
	if g.known.Leader == raft.None || g.rest.counted || g.rest.kept == keepTicks {
		return false
	}
	g.rest.kept++
	g.turn.silence++
	return true
}

// tickRaft gives raft a tick, and before it those that were kept back.
func (g *Group) tickRaft() {
	for ; g.rest.kept > 0; g.rest.kept-- {
		g.raft.Tick()
	}
	g.raft.Tick()
	g.rest.counted = true
}

func (g *Group) leadsAtRest(context []byte) bool {
	if !g.members.alone && !g.lease.fresh(g.known.Term) || g.rest.beats == nil && !g.comeToRest() {
		return false
	}
	g.tend()
	for i := range g.rest.beats {
		b := &g.rest.beats[i]
		b.message.Context = context
		g.node.queue(b.node, transport.Message{Group: g.cfg.ID, Message: b.message})
	}
	return true
}

// comeToRest prepares the heartbeats of a leader at rest. It returns false if something is under way.
func (g *Group) comeToRest() bool {
	status := g.raft.BasicStatus()
	busy := status.Commit != g.log.LastIndex() || g.cfg.Machine.Applied() < status.Commit || g.announcements.owed.Load() ||
		status.LeadTransferee != raft.None || g.handing != nil || g.changes.busy() || g.reads.busy() ||
		g.lease.blocked || len(g.lease.pending) > 0 || !g.member.Load()
	if busy {
		return false
	}
	beats := make([]restBeat, 0, len(g.cfg.Nodes))
	// Raft will want to have heard from a quorum when it counts ticks again.
	heard := map[uint64]bool{g.cfg.Replica: true}
	g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == g.cfg.Replica {
			return
		}
		heard[id] = p.RecentActive
		current := p.Match == status.Commit && !p.ProbeSent // raft waits for an answer before it sends more
		busy = busy || !current && g.answers(id)
		if node, ok := g.cfg.Nodes[id]; ok {
			beats = append(beats, restBeat{node: node, current: current, message: raftpb.Message{
				Type: raftpb.MsgHeartbeat, To: id, From: g.cfg.Replica, Term: status.Term, Commit: p.Match,
				Index: status.Commit,
			}})
		}
	})
	if busy || g.voters.VoteResult(heard) != quorum.VoteWon {
		return false
	}
	g.rest.beats = beats
	g.changes.commits = [2]uint64{status.Commit, status.Commit}
	return true
}

// takesAtRest handles a heartbeat or the answer to one, if it changes nothing for raft.
func (g *Group) takesAtRest(m *raftpb.Message) bool {
	if g.inRound || g.cfg.Stateless {
		return false
	}
	switch m.Type {
	case raftpb.MsgHeartbeat:
		if g.rest.counted || !g.follows(m) || m.Commit > g.raft.BasicStatus().Commit {
			return false
		}
		g.heard(m)
		g.answerBeat(m)
		return true
	case raftpb.MsgHeartbeatResp:
		if m.Term != g.known.Term {
			return false
		}
		for i := range g.rest.beats {
			if b := &g.rest.beats[i]; b.message.To == m.From && b.current {
				g.noteAnswer(m)
				return true
			}
		}
	}
	return false
}
