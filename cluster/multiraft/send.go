package multiraft

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// The values of sendMessages' argument.
const (
	sendFirst = true  // before the sync: messages that promise nothing about this disk
	sendLast  = false // after the sync: all others
)

func promisesNothing(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap, raftpb.MsgTimeoutNow:
		return true
	}
	return false
}

// sendMessages queues the Ready's messages that leave before the sync (sendFirst) or after it
// (sendLast).
//
// A leader that is the only voter sends nothing before the sync. Raft 3.5 commits its entries in
// memory, so its messages name a commit index beyond its durable log. A learner would apply entries
// that the leader may lose. If the leader needs another voter, then that one's answer arrives in a
// later round, when this round's entries are synced.
func (g *Group) sendMessages(first bool) {
	for i := range g.ready.Messages {
		m := &g.ready.Messages[i]
		if (promisesNothing(m.Type) && !g.members.alone) != first {
			continue
		}
		if asksForVote(m.Type) && (g.rejoin != nil || g.abstains()) {
			continue
		}
		to, ok := g.cfg.Nodes[m.To]
		if !ok {
			if m.Type == raftpb.MsgSnap { // raft sends nothing else before it hears of the outcome
				id := m.To
				g.node.do(g, func() { g.raft.ReportSnapshot(id, raft.SnapshotFailure) })
			}
			continue
		}
		if !g.limitCommit(m) || g.announcements.spares(m) {
			continue
		}
		switch {
		case m.Type == raftpb.MsgSnap:
			g.sendSnapshot(to, *m)
			continue
		case m.Type == raftpb.MsgHeartbeat && len(m.Context) == 0:
			m.Context = g.node.clock.heartbeatContext(0)
		}
		g.node.queue(to, transport.Message{Group: g.cfg.ID, Message: *m})
	}
}

// sendSnapshot sends a snapshot outside the loop and reports the outcome to raft.
func (g *Group) sendSnapshot(to transport.NodeID, m raftpb.Message) {
	g.node.tasks.Go(func() {
		err := g.transfer(to, m)
		if err != nil {
			g.node.opts.Logger.Warn("snapshot not sent", "group", g.cfg.ID, "to", to,
				"position", fmt.Sprintf("%d-%d", m.Snapshot.Metadata.Term, m.Snapshot.Metadata.Index), "error", err)
		}
		status := raft.SnapshotFinish
		if err != nil {
			status = raft.SnapshotFailure
		}
		g.node.do(g, func() { g.raft.ReportSnapshot(m.To, status) })
	})
}

func (g *Group) transfer(to transport.NodeID, m raftpb.Message) error {
	dir, release, err := g.cfg.Machine.OpenSnapshot(m.Snapshot.Metadata.Index, m.To)
	if err != nil {
		return err
	}
	defer release()
	message, err := m.Marshal()
	if err != nil {
		return fmt.Errorf("marshal: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stop := context.AfterFunc(g.node.ctx, cancel)
	defer stop()
	return g.node.opts.Transport.SendSnapshot(ctx, to, transport.SnapshotHeader{Group: g.cfg.ID, Message: message}, dir)
}
