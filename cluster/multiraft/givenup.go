package multiraft

import (
	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// A replica may have been given up while its node was away (recover.go). Normally the node learns
// that from metadata, before it opens the replica. If it can't reach metadata, the other nodes tell
// it: a node that is addressed by a replica id that it no longer has, and by a sender that metadata
// doesn't name, answers that the sender was given up. That holds even if the node's metadata is old.
// It names the node's newer replica. Who addresses the former one was in the group before that, and
// who was in the group before and still is, is named as well.
//
// Several replicas that were given up may start together and have enough votes for a leader. So each
// replica asks in the time after its start in which it grants no votes (Group.voteGrace). The question
// is a vote request for a term long past: raft answers it, and nothing else follows.
//
// The answer is a message of a type that raft only uses locally. Older releases ignore it.
const givenUpMessage = raftpb.MsgUnreachable

// askEvery is the number of ticks between two questions after the start.
const askEvery = 3

// misdirected handles a message to a replica that this node had before.
func (g *Group) misdirected(in *inbound) {
	if in.dir != "" {
		g.discardDir(in.dir)
	}
	from := in.msg.From
	if _, named := g.cfg.Nodes[from]; named || in.from == 0 || g.belongs(from) || in.msg.Type == givenUpMessage {
		return
	}
	g.node.queue(in.from, transport.Message{Group: g.cfg.ID, Message: raftpb.Message{Type: givenUpMessage, From: in.msg.To, To: from}})
}

// askIfGivenUp asks the nodes of the other replicas whether this one was given up. It asks at the first
// tick even if the node has stood still until the end of the grace.
func (g *Group) askIfGivenUp() {
	if g.placed || g.voteGrace == 0 || g.asked && (!g.inGrace() || g.node.ticks%askEvery != 0) {
		return
	}
	g.asked = true
	for _, id := range g.others() {
		g.askTerm(id)
	}
}

// giveUp ends this replica's part in the group, until metadata says otherwise (SetNodes).
func (g *Group) giveUp() {
	if g.givenUp {
		return
	}
	g.givenUp = true
	g.member.Store(false)
	g.node.opts.Logger.Error("a replica here was given up while this node was away, and the partition continues "+
		"without it. It stops here, and is deleted when the node reaches etcd",
		"group", g.cfg.ID, "replica", g.cfg.Replica)
	if g.raft.BasicStatus().RaftState == raft.StateLeader {
		g.moveToTerm(g.raft.BasicStatus().Term + 1)
	}
}
