package placedriver

import (
	"maps"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// closeBehind is the number of entries that a replica may lack and still count as caught up. Under
// load, a healthy follower always lacks a few.
const closeBehind = 1000

// group is a partition's raft group, as its leader described it.
type group struct {
	leader           meta.NodeID
	replica          uint64 // the leader's raft id
	term, conf       uint64
	commit           uint64
	voters, learners []uint64
	progress         map[uint64]nodeapi.Follower
	// changeable says that the leader's release can change the group.
	changeable bool
	known      *nodeapi.KnownMetadata // nil if the leader doesn't say
	seen       map[uint64]bool        // see steady
	doubted    map[uint64]bool        // see soundness.mark
	indexes    string                 // see nodeapi.RaftGroup
	keepsStart bool                   // likewise
}

// newGroup returns the group that a node reported as its leader.
func newGroup(leader meta.NodeID, r *nodeapi.RaftGroup) *group {
	g := &group{leader: leader, replica: r.Stat.ID, term: r.Stat.Term, commit: r.Stat.Commit, progress: r.Stat.Progress, changeable: r.Conf != nil}
	g.known, g.indexes, g.keepsStart = r.Known, r.Indexes, r.KeepsStart
	if r.Conf != nil {
		g.conf, g.voters, g.learners = r.Conf.Index, r.Conf.Voters, r.Conf.Learners
		return g
	}
	g.voters = slices.AppendSeq(g.voters, maps.Keys(r.Stat.Progress))
	return g
}

// unheard reports whether the leader has followers, and none has answered a heartbeat. That lasts for a
// tick after an election, or else until the leader steps down.
func (g *group) unheard() bool {
	answers := func(id uint64) bool { return id != g.replica && g.progress[id].Active }
	return len(g.voters) > 1 && !slices.ContainsFunc(g.voters, answers)
}

// lag returns how many committed entries a replica lacks.
func (g *group) lag(id uint64) uint64 {
	if id == g.replica {
		return 0
	}
	return g.commit - min(g.progress[id].Match, g.commit)
}

// near reports whether a replica is a good copy: it leads or is close behind the leader, and nothing
// speaks against it.
//
// Raft probes a follower that was unreachable until that one acknowledges a new entry. If nobody
// writes, that never happens, although the follower has everything.
func (g *group) near(id uint64) bool {
	f, known := g.progress[id]
	switch {
	case g.doubted[id]:
		return false
	case id == g.replica:
		return true
	case !known || !f.Active:
		return false
	}
	return f.State == "StateReplicate" && g.lag(id) <= closeBehind || f.State == "StateProbe" && g.lag(id) == 0
}

// orphan returns the raft id of a learner that metadata has given up, or 0.
func (g *group) orphan(p *meta.Placement) uint64 {
	for _, id := range g.learners {
		if p.NodeOf(id) == 0 {
			return id
		}
	}
	return 0
}

// newer reports whether the group has a raft id that metadata hasn't assigned yet. Then the metadata
// store was restored from an older backup, and its next id is taken.
func (g *group) newer(p *meta.Placement) bool {
	return slices.ContainsFunc(slices.Concat(g.voters, g.learners), func(id uint64) bool { return id > p.MaxRaftID })
}

// steerable reports whether steps can change the group.
func (g *group) steerable(p *meta.Placement) bool { return g != nil && g.changeable && !g.newer(p) }

// partition describes the partition for package placement. If g is nil, no leader is known, and
// nothing is planned for the partition.
func (g *group) partition(p *meta.Placement) placement.Partition {
	part := placement.Partition{ID: p.Partition, Voters: p.Nodes, Joining: p.Learners[meta.RoleJoining]}
	if g == nil {
		return part
	}
	part.Leader = g.leader
	for id, raftID := range p.RaftIDs {
		if p.Has(id) && !slices.Contains(g.voters, raftID) {
			part.Lost, part.Left = append(part.Lost, id), append(part.Left, id)
		} else if g.near(raftID) {
			part.CaughtUp = append(part.CaughtUp, id)
		}
		if g.avoids(raftID) {
			part.Unfit = append(part.Unfit, id)
		}
	}
	return part
}

// avoids reports whether a replica would refuse the leadership, or pass it on.
func (g *group) avoids(raftID uint64) bool {
	return g.progress[raftID].Unfit || g.progress[raftID].Outranked
}
