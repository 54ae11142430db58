package multiraft

import (
	"maps"
	"slices"

	"go.etcd.io/etcd/raft/v3/quorum"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// The configuration says which replicas vote and which only learn. Each replica uses the newest
// configuration that it has *applied*. So at any moment replicas act under different ones, and the
// following has to keep two leaders apart.
//
// Each change adds or removes one replica. So quorums of two successive configurations share a
// voter, but quorums of configurations further apart may not. Let C0, C1, C2 be successive. A
// candidate under C0 must not win after C2 was committed:
//
//   - A leader proposes C2 after it has applied C1, and its message with C2 says that C1 is
//     committed. So whoever has C2 in its log knows that C1 is committed, and raft doesn't let it
//     campaign before it has applied C1.
//   - C2 is committed by a quorum of C1. That shares a voter with every quorum of C0, and this voter
//     refuses every candidate whose log lacks C2. A candidate that has C2 doesn't act under C0.
//
// "Knows" has to survive a restart. A new commit index alone isn't written, and the state machine
// may restart from an old position with C0. So Group.update writes the commit index, synced, with
// every configuration entry that is appended, and again before such an entry is applied. The latter
// matters to a leader that was the only voter under C0: otherwise it would restart as the only
// voter, and lead at once.
//
// # Removed replicas
//
// A replica that was removed may not know it. It gets no messages from the leader any more, and
// campaigns. Replicas with a leader ignore it (raft's CheckQuorum and PreVote), and those that have
// applied its removal ignore it always. It still answers requests, because a voter that hasn't
// applied the removal may need its vote or its copy of an entry. So the replica has to stay until
// Change has returned. By then, a quorum of the remaining voters has an entry that the leader
// appended after it had applied the removal. Whoever has that entry has all that was committed
// before, and knows that the removal is committed. In every later election, the longest log of a
// quorum has it.
type members struct {
	index    uint64 // Conf.Index
	learners map[uint64]struct{}
	alone    bool // this replica is the only voter
	// gone holds the replicas whose removal this process has seen. Their ids are never used again.
	gone map[uint64]bool
}

// Conf is a group's configuration as one replica has applied it.
type Conf struct {
	// Index is the index of the last configuration entry that this process has applied, or the
	// position where it started or that it took from a snapshot. It identifies the configuration
	// within a leader's term.
	Index            uint64
	Voters, Learners []uint64 // sorted
}

func (g *Group) conf() Conf {
	return Conf{Index: g.members.index, Voters: sorted(g.voters.IDs()), Learners: sorted(g.members.learners)}
}

func sorted(ids map[uint64]struct{}) []uint64 {
	all := slices.AppendSeq(make([]uint64, 0, len(ids)), maps.Keys(ids))
	slices.Sort(all)
	return all
}

// votes reports whether a replica has a vote, belongs whether it has one or learns.
func (g *Group) votes(replica uint64) bool {
	_, incoming := g.voters[0][replica]
	_, outgoing := g.voters[1][replica]
	return incoming || outgoing
}

func (g *Group) belongs(replica uint64) bool {
	_, learns := g.members.learners[replica]
	return learns || g.votes(replica)
}

// noteConf takes over the configuration that raft has applied at an index.
func (g *Group) noteConf(index uint64) {
	was, conf := g.conf(), g.raft.Status().Config
	g.voters = conf.Voters
	g.members = members{index: index, learners: conf.Learners, gone: g.members.gone}
	g.members.alone = g.votes(g.cfg.Replica) && g.voters.VoteResult(map[uint64]bool{g.cfg.Replica: true}) == quorum.VoteWon
	g.member.Store(g.belongs(g.cfg.Replica) && !g.givenUp)
	for _, id := range slices.Concat(was.Voters, was.Learners) {
		if !g.belongs(id) {
			g.forgetReplica(id)
		}
	}
	if g.members.alone {
		g.reads.confirm() // nobody is left whose answer would do it
	}
	if g.rejoin != nil && g.placed && g.members.alone && len(g.others()) == 0 {
		g.endRejoin()
	}
}

func (g *Group) forgetReplica(id uint64) {
	if g.members.gone == nil {
		g.members.gone = make(map[uint64]bool)
	}
	g.members.gone[id] = true
	g.freeWindow(id)
	delete(g.arrears, id)
	delete(g.announcements.followers, id)
}

// Member reports whether this replica is in the configuration that it has applied. A new replica
// isn't before its first snapshot, and a removed one isn't if it has learned of its removal.
func (g *Group) Member() bool { return g.member.Load() }

// SetUnsynced changes GroupConfig.Unsynced. Once it is false, the sync of the next entry covers
// the earlier ones, too.
func (g *Group) SetUnsynced(unsynced bool) {
	g.node.do(g, func() { g.cfg.Unsynced = unsynced })
}

// SetNodes replaces the map from replicas to nodes by the one that metadata shows at present.
// Metadata must name a replica before it is added to the group, and until its removal is done.
func (g *Group) SetNodes(nodes map[uint64]transport.NodeID) {
	g.node.do(g, func() {
		for id := range g.arrears {
			if nodes[id] != g.cfg.Nodes[id] {
				g.freeWindow(id)
				delete(g.arrears, id)
			}
		}
		was := g.cfg.Nodes
		g.cfg.Nodes = nodes
		g.node.trackNodesOf(g)
		g.node.untrack(g, was)
		g.placed = true
		if g.givenUp && nodes[g.cfg.Replica] != 0 {
			g.givenUp = false
			g.member.Store(g.belongs(g.cfg.Replica))
		}
		switch {
		case g.rejoin == nil:
		case g.members.alone && len(g.others()) == 0:
			g.endRejoin()
		default:
			g.maybeMoveOn()
		}
	})
}

// changesConf reports whether one of the entries changes the configuration.
func changesConf(entries []raftpb.Entry) bool {
	for i := range entries {
		if entries[i].Type != raftpb.EntryNormal {
			return true
		}
	}
	return false
}
