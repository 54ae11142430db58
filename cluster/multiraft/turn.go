package multiraft

import "go.etcd.io/etcd/raft/v3/raftpb"

// A follower campaigns when it has heard nothing from the leader for an election timeout. So that two
// followers don't split the votes, raft adds a random time of up to another timeout. That leaves the
// group without a leader for a third longer than necessary. Here the replicas take turns instead: the
// one with the lowest id campaigns one tick after the timeout, and each further one turnTicks later, if
// there is still no leader.
//
// Each replica has one turn. If an election takes longer than turnTicks, as on slow disks, two
// replicas may split the votes, and would do so again and again. So raft's random timeouts decide from
// then on until there is a leader.
const turnTicks = 2

// turn is a replica's turn to campaign after its leader has fallen silent.
type turn struct {
	silence int  // ticks since the leader's last message
	taken   bool // the replica has campaigned since then
}

// heard notes that the leader lives, and what it has committed.
func (g *Group) heard(m *raftpb.Message) {
	switch m.Type {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if m.Term >= g.known.Term {
			g.turn = turn{}
			g.rest.kept, g.rest.counted = 0, false
			g.leaderCommit = max(g.leaderCommit, m.Commit)
			if m.Type == raftpb.MsgHeartbeat {
				g.leaderCommit = max(g.leaderCommit, m.Index)
				g.checkStarved(m.Commit, m.Index)
			}
		}
	}
}

// takeTurn campaigns if it is this replica's turn. It is called with each tick.
func (g *Group) takeTurn() {
	if g.known.Leading || g.rejoin != nil {
		g.turn = turn{}
		return
	}
	if g.cfg.Campaign && g.voteGrace == 0 && g.raft.BasicStatus().Term == g.cfg.AppliedTerm {
		_ = g.raft.Campaign() // the others may not have had the group the last time
	}
	if g.turn.silence++; g.turn.taken || g.turn.silence <= g.node.opts.ElectionTicks {
		return
	}
	before := 0 // replicas whose turn comes first
	for id := range g.voters.IDs() {
		if id < g.cfg.Replica && id != g.known.Leader && !g.passedOver(id) {
			before++
		}
	}
	if g.turn.silence > g.node.opts.ElectionTicks+turnTicks*before {
		g.turn.taken = true
		_ = g.raft.Campaign() // raft refuses only if the replica may not campaign
	}
}
