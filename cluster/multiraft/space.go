package multiraft

import (
	"go.etcd.io/etcd/raft/v3/quorum"
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// Space says how much a node can still write to its disk.
//
// A node whose log can't be written has to end. So it stops taking content while there still is a
// reserve for the work under way: the log's next segments, flushes and compactions.
type Space uint32

const (
	// SpaceEnough: there is no shortage.
	SpaceEnough Space = 0
	// SpaceLow: clients may read and delete, and nothing else.
	SpaceLow Space = 1
	// SpaceNone: clients may only read. The node takes no content from leaders on other nodes
	// either.
	SpaceNone Space = 2
)

// Space returns how much can still be written to the group: on this node, and as far as its leader
// knows on the nodes of a quorum. Any goroutine may call it.
func (g *Group) Space() Space {
	return max(g.node.opts.Space(), Space(g.quorumSpace.Load()))
}

// noteSpace computes the most space that the nodes of a quorum have.
func (g *Group) noteSpace() {
	space := SpaceEnough
	if g.known.Leading && g.node.anyShort() {
		for space < SpaceNone && !g.quorumHas(space) {
			space++
		}
	}
	g.quorumSpace.Store(uint32(space))
}

func (g *Group) quorumHas(space Space) bool {
	votes := make(map[uint64]bool)
	for id := range g.voters.IDs() {
		w := g.node.others[g.cfg.Nodes[id]]
		votes[id] = id == g.cfg.Replica || w == nil || w.space <= space
	}
	return g.voters.VoteResult(votes) == quorum.VoteWon
}

// anyShort reports whether another node has told that it is short of space.
func (n *Node) anyShort() bool {
	for _, w := range n.others {
		if w.space != SpaceEnough {
			return true
		}
	}
	return false
}

// OtherHasSpace reports whether a node that shares a group with this one has enough space, as far as it has told.
// Any goroutine may call it.
func (n *Node) OtherHasSpace() bool { return n.otherHasSpace.Load() }

// takesEntries reports whether the disk has room for a leader's entries. Entries without content
// always fit: a new leader needs them to serve reads.
func (n *Node) takesEntries(entries []raftpb.Entry) bool {
	if n.opts.Space() < SpaceNone {
		return true
	}
	for i := range entries {
		if len(entries[i].Data) > 0 {
			return false
		}
	}
	return true
}

// spaceIn returns the Space in the context of an extent.
func spaceIn(context []byte) Space {
	if len(context) == 0 {
		return SpaceEnough
	}
	return min(Space(context[0]), SpaceNone)
}
