package multiraft

import (
	"unsafe"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// propose appends the proposals that the state machine holds ready, as far as the round has room.
// The rest is left to the next round.
func (g *Group) propose() {
	for {
		if g.node.room <= 0 {
			g.Wake()
			return
		}
		p := g.cfg.Machine.TakeProposal()
		if p == nil {
			return
		}
		g.node.room -= len(p.Data)
		status := g.raft.BasicStatus()
		// A proposal was evaluated against its term's state, and would overwrite the writes of a
		// leader in between.
		fits := p.Generation >= g.generation && status.RaftState == raft.StateLeader && status.Term == p.Term
		if fits {
			g.sendingTo(everyone, func() { fits = g.raft.Propose(p.Data) == nil })
		}
		if !fits {
			// The rest of its generation is dropped too, so that the later commands of a connection
			// can't take effect without the earlier ones.
			g.generation = max(g.generation, p.Generation+1)
			g.cfg.Machine.Dropped(p)
			continue
		}
		g.unassigned = append(g.unassigned, p)
	}
}

// assign finds the entries of this replica's proposals among the entries to be written and reports
// their indexes. Raft appends proposals in order and keeps their slices, so an entry belongs to the
// proposal whose memory it shares.
func (g *Group) assign(entries []raftpb.Entry) {
	for i := range entries {
		if len(g.unassigned) == 0 {
			return
		}
		p, e := g.unassigned[0], &entries[i]
		if len(e.Data) == len(p.Data) && unsafe.SliceData(e.Data) == unsafe.SliceData(p.Data) {
			g.cfg.Machine.Assigned(p, e.Index)
			g.unassigned = g.unassigned[1:]
		}
	}
}

// dropUnassigned drops the proposals whose entries weren't written before this replica lost
// leadership. Raft may have overwritten the entries in memory.
func (g *Group) dropUnassigned() {
	for _, p := range g.unassigned {
		g.generation = max(g.generation, p.Generation+1)
		g.cfg.Machine.Dropped(p)
	}
	g.unassigned = nil
}
