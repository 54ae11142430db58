package multiraft

import (
	"strings"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// Unfit is a set of reasons why a node must not lead. The values travel between nodes.
//
// The replicas of an unfit node follow and vote as always. But they hand their leaderships over, ask
// for no votes, and ignore the request to take over. The node tells the others (witness.go), so that
// they don't make that request: it would stop a group's writes for an election timeout.
//
// All of this only withholds messages or starts an ordinary transfer, so raft's safety and the lease
// aren't concerned. It never leaves a group without a leader for good:
//
//   - A leader stays until a fit voter answers and has caught up.
//   - If no voter is fit, the reasons are ignored.
//   - The fit voters may be down, or lack entries that only the unfit one has. So it campaigns after
//     lastResort election timeouts without a leader, brings the others up to date, and hands over.
type Unfit uint8

// The reasons.
const (
	UnfitClock Unfit = 1 // the wall clock differs from those of the other nodes
	UnfitDisk  Unfit = 2 // the disk hangs or is too slow
	// UnfitSlow means that the node works, but much more slowly than the others. The caller hands its leaderships
	// over, because it can answer the writes in flight first.
	UnfitSlow Unfit = 4
)

const (
	// lastResort is the number of election timeouts that an unfit replica leaves to the others.
	lastResort = 3
	// resignsPerTick bounds the transfers that begin at one tick. More elections at once would each
	// take longer.
	resignsPerTick = 32
	// resignAgain is the number of election timeouts between two attempts in one term. An attempt
	// that fails stops the group's writes for one.
	resignAgain = 5
)

// String names the reasons, as in "clock, disk".
func (u Unfit) String() string {
	var names []string
	if u&UnfitClock != 0 {
		names = append(names, "clock")
	}
	if u&UnfitDisk != 0 {
		names = append(names, "disk")
	}
	if u&UnfitSlow != 0 {
		names = append(names, "slow")
	}
	if u&^(UnfitClock|UnfitDisk|UnfitSlow) != 0 {
		names = append(names, "other")
	}
	return strings.Join(names, ", ")
}

// SetUnfit adds or removes a reason why this node must not lead. It never blocks. The loop acts on it
// at its next tick.
func (n *Node) SetUnfit(reason Unfit, unfit bool) {
	if unfit {
		n.unfit.Or(uint32(reason))
	} else {
		n.unfit.And(^uint32(reason))
	}
}

// Unfit returns the reasons why this node must not lead, or 0.
func (n *Node) Unfit() Unfit { return Unfit(n.unfit.Load()) }

// unfitOf returns the reasons of a replica's node, as it told last.
func (g *Group) unfitOf(replica uint64) Unfit {
	if replica == g.cfg.Replica {
		return g.node.Unfit()
	}
	if w := g.node.others[g.cfg.Nodes[replica]]; w != nil {
		return w.unfit
	}
	return 0
}

// passedOver reports whether a replica is unfit while another voter is fit.
func (g *Group) passedOver(replica uint64) bool {
	if g.unfitOf(replica) == 0 {
		return false
	}
	for id := range g.voters.IDs() {
		if g.unfitOf(id) == 0 {
			return true
		}
	}
	return false
}

// abstains reports whether this replica leaves an election to the others.
func (g *Group) abstains() bool {
	return g.passedOver(g.cfg.Replica) && g.turn.silence <= lastResort*g.node.opts.ElectionTicks
}

func asksForVote(t raftpb.MessageType) bool { return t == raftpb.MsgPreVote || t == raftpb.MsgVote }

// resignation is a leader's last attempt to hand over because its node is unfit.
type resignation struct {
	term uint64
	tick int
}

// maybeResign hands the leadership of an unfit node to a fit one. It reports whether it began to.
func (g *Group) maybeResign() bool {
	n, last := g.node, g.resigned
	if !g.known.Leading || g.held != nil || !g.passedOver(g.cfg.Replica) ||
		last.term == g.known.Term && n.ticks-last.tick < resignAgain*n.opts.ElectionTicks {
		return false
	}
	if n.Unfit()&UnfitDisk != 0 && !g.replaceable() { // the election would need this disk (hung.go)
		return false
	}
	next := g.successor(raft.None)
	if next == raft.None || g.mayLead(next) != nil {
		return false
	}
	g.resigned = resignation{g.known.Term, n.ticks}
	n.include(g)
	g.askToLead(next)
	return true
}

// resign hands some leaderships over if this node is unfit. The caller holds n.groups.
func (n *Node) resign() {
	if n.Unfit()&^UnfitSlow == 0 {
		return
	}
	begun := 0
	for _, g := range n.groups.byID {
		if g.maybeResign() {
			if begun++; begun == resignsPerTick {
				return
			}
		}
	}
}

// extentContext returns the context of an extent: the sender's Space, its Unfit and whether its disk is
// strained, in a byte each. Zeros at the end may be missing. Older releases send and read fewer bytes.
func extentContext(s Space, u Unfit, strained bool) []byte {
	switch {
	case strained:
		return []byte{byte(s), byte(u), 1}
	case s == SpaceEnough && u == 0:
		return nil
	}
	return []byte{byte(s), byte(u)}
}

func strainedIn(context []byte) bool { return len(context) > 2 && context[2] != 0 }

func unfitIn(context []byte) Unfit {
	if len(context) < 2 {
		return 0
	}
	return Unfit(context[1])
}
