package multiraft

import (
	"fmt"
	"math"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/wal"
)

// A node whose whole folder was restored from an older copy can't see the loss itself. Only other
// nodes can know that its log reached further. So each node regularly sends its log's extent (how
// far the log is durable) to the nodes that it shares groups with, and they remember it. When a
// node starts again, a node that remembers more than the log holds says so (lostHistory).
//
// A node stores the extents that it remembers in its own log, each as the hard state of a group
// that doesn't exist: the term is the life of the other node's log, the commit index its last
// durable frame. This isn't synced separately. It survives a killed process, but a power failure
// may lose the latest extent.
//
// After a start, two nodes exchange no votes until the other one has answered. Otherwise a replica
// that lost acknowledged entries could help to elect a leader without them: the old leader may be
// gone, and the candidate may never have had them. Nodes of older releases don't answer, so the
// wait ends after a while (patience).
//
// Both messages travel as raft messages of a group that doesn't exist, which older releases drop:
//
//	         extent                    answer
//	Type     MsgHeartbeat              MsgHeartbeatResp
//	LogTerm  life of the sender's log  the life in the extent
//	Index    last frame at its Open    last frame remembered from an earlier life
//	Commit   last durable frame        -
//	Reject   the sender knows that     the log lost frames
//	         its log lost frames
//	Context  see extentContext         -
const extentGroup = math.MaxUint64

// patience is the number of election timeouts to wait for a node that doesn't answer.
const patience = 10

// witness is this node's view of another node: the extent of its log, and whether it has confirmed
// ours.
type witness struct {
	life, synced uint64 // extent of the other node's log
	saved        uint64 // the value of synced that was last written to the log
	confirmed    bool   // the other node remembers nothing of this node's log that is missing
	groups       int    // number of groups here that have a replica there
	space        Space  // as the other node told last
	unfit        Unfit  // likewise
}

// trackNodesOf starts the exchange of extents with the nodes of a group's other replicas, unless
// another group has done that.
func (n *Node) trackNodesOf(g *Group) {
	for id, node := range g.cfg.Nodes {
		if id == g.cfg.Replica {
			continue
		}
		w := n.witness(node)
		if w.groups++; w.groups == 1 {
			n.sendExtent(node)
		}
	}
}

// untrack ends the exchange with those nodes of a group that share no other group with this node.
// This node still remembers how far their logs reached. They may have a common group again.
func (n *Node) untrack(g *Group, nodes map[uint64]transport.NodeID) {
	for id, node := range nodes {
		if id != g.cfg.Replica {
			n.witness(node).groups--
		}
	}
}

// witness returns the witness for a node. It loads the remembered extent from the log if necessary.
func (n *Node) witness(node transport.NodeID) *witness {
	w := n.others[node]
	if w == nil {
		memory := n.opts.Log.Group(extentGroupOf(node)).HardState()
		w = &witness{life: memory.Term, synced: memory.Commit, saved: memory.Commit}
		n.others[node] = w
	}
	return w
}

// extentGroupOf returns the id of the group whose hard state stores a node's extent.
func extentGroupOf(node transport.NodeID) uint64 { return extentGroup - uint64(node) }

// sendExtents sends this log's extent: at each tick to nodes that haven't answered yet, once an
// election timeout to the others. Once an election timeout it also saves the extents received from
// them.
func (n *Node) sendExtents() {
	due := n.ticks%n.opts.ElectionTicks == 0
	changed := n.fitnessChanged()
	otherHasSpace := false
	defer func() { n.otherHasSpace.Store(otherHasSpace) }()
	for node, w := range n.others {
		otherHasSpace = otherHasSpace || w.groups > 0 && w.space == SpaceEnough
		if w.groups > 0 && (!w.confirmed || due || changed) {
			n.sendExtent(node)
		}
		if due && w.saved != w.synced {
			w.saved = w.synced
			n.extentUpdates = append(n.extentUpdates, wal.Update{Group: extentGroupOf(node), HardState: raftpb.HardState{Term: w.life, Commit: w.synced}})
		}
	}
}

// fitnessChanged reports whether the other nodes have yet to hear that this node has become unfit or
// strained, or the opposite. The caller tells them.
func (n *Node) fitnessChanged() bool {
	unfit, strained := n.toldUnfit, n.toldStrained
	n.toldUnfit, n.toldStrained = n.Unfit(), n.disks.strained.Load()
	return unfit != n.toldUnfit || strained != n.toldStrained
}

func (n *Node) sendExtent(to transport.NodeID) {
	e := n.opts.Log.Extent()
	n.queue(to, transport.Message{Group: extentGroup, Message: raftpb.Message{
		Type: raftpb.MsgHeartbeat, LogTerm: e.Life, Index: e.Opened, Commit: e.Synced, Reject: n.lost,
		Context: extentContext(n.opts.Space(), n.Unfit(), n.disks.strained.Load()),
	}})
}

// handleExtent handles an extent or an answer.
func (n *Node) handleExtent(from transport.NodeID, m *raftpb.Message) {
	w := n.witness(from)
	if m.Type == raftpb.MsgHeartbeatResp {
		if e := n.opts.Log.Extent(); m.LogTerm == e.Life {
			if m.Reject {
				n.lostHistory(fmt.Sprintf("node %d knows of frame %d of the log, which ended with frame %d when this node started", from, m.Index, e.Opened))
			}
			w.confirmed = true
		}
		return
	}
	w.space, w.unfit = spaceIn(m.Context), unfitIn(m.Context)
	lost := m.LogTerm != w.life && m.Index < w.synced && !m.Reject
	n.queue(from, transport.Message{Group: extentGroup, Message: raftpb.Message{
		Type: raftpb.MsgHeartbeatResp, LogTerm: m.LogTerm, Index: w.synced, Reject: lost,
	}})
	if !lost {
		w.life, w.synced = m.LogTerm, m.Commit
	}
}

// confirmed reports whether this node may exchange votes with another.
func (n *Node) confirmed(node transport.NodeID) bool {
	w := n.others[node]
	return w == nil || w.confirmed || n.ticks >= patience*n.opts.ElectionTicks
}
