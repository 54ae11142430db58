package multiraft

import (
	"fmt"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/quorum"
	"go.etcd.io/etcd/raft/v3/raftpb"
	"go.etcd.io/etcd/raft/v3/tracker"
)

// Under load nearly every round has a sync, and a committed entry shouldn't wait for the sync of later
// ones. So the state machine gets an entry at the first of three moments:
//
//  1. While a round writes the log, a follower's answer completes the entry's quorum (commitBeside).
//  2. Raft reports the entry, and an earlier round has written it (commitBeforeSync).
//  3. Raft reports the entry, and this round has written it (finish).
//
// Raft stands still at the first moment, so the loop applies raft's rule itself: an entry of the
// leader's term is committed when a quorum has acknowledged it in that term, and so are all entries
// before it. That stays true whatever else waits in the inbox. If the leader is deposed before raft has
// seen the answers, the next leader has the entries, and raft reports them then. hand skips them.
//
// The entry must also be durable in the leader's own log, although two followers would be a quorum of
// three. Readers of the feed take applied entries from that log, and a restart replays them from it.
//
// A change of the configuration is handed over only at the third moment, because it is written with the
// commit index first (members.go). Later entries wait for it, because their quorum is another one.
//
// Only the loop uses the code in this file, except Reported.

// committedBytes bounds the entries that the state machine gets at once. A single entry may exceed it.
const committedBytes = 16 << 20

// durable maps replicas to the last index that each has on its disk. The leader's own index includes the
// entries that are being written, so commitDurable also looks at the log.
type durable map[uint64]uint64

// AckedIndex implements quorum.AckedIndexer.
func (d durable) AckedIndex(replica uint64) (quorum.Index, bool) {
	index, ok := d[replica]
	return quorum.Index(index), ok
}

// Reported returns the last index that raft has reported as committed. The state machine may be further.
// The log must keep all later entries, because raft has yet to read them. Any goroutine may call it.
func (g *Group) Reported() uint64 { return g.reported.Load() }

// commitBeside looks at the messages in the inbox from index seen on, and returns their number. It leaves
// everything in the inbox.
func (n *Node) commitBeside(seen int) int {
	n.inbox.Lock()
	msgs := n.inbox.msgs // other goroutines only append
	n.inbox.Unlock()
	for i := seen; i < len(msgs); i++ {
		g, m := msgs[i].group, &msgs[i].msg
		if m.Type == raftpb.MsgAppResp && !m.Reject && g.leadsFor(m) && m.Index > g.handed {
			g.noteDurable(m.From, m.Index)
			g.commitDurable()
		}
	}
	return len(msgs)
}

// leadsFor reports whether a message is for this replica as the leader of the message's term.
func (g *Group) leadsFor(m *raftpb.Message) bool {
	return !g.removed && !g.givenUp && g.known.Leading && m.Term == g.known.Term && m.To == g.cfg.Replica
}

// noteDurable adds a follower's answer to those that raft has seen.
func (g *Group) noteDurable(replica, index uint64) {
	if g.durableIn != g.node.writes {
		g.durableIn = g.node.writes
		clear(g.durable)
		g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) { g.durable[id] = p.Match })
	}
	g.durable[replica] = max(g.durable[replica], index)
}

// commitDurable hands over the entries that a quorum and this replica have on their disks.
func (g *Group) commitDurable() {
	commit := min(uint64(g.voters.CommittedIndex(g.durable)), g.log.LastIndex())
	if commit <= g.handed {
		return
	}
	// Until this round is written, the log may still have other entries at these indexes, of earlier terms.
	// Entries that aren't in memory come with a later round.
	entries, err := g.log.Cached(g.handed+1, commit+1, committedBytes)
	if err != nil || len(entries) == 0 || entries[len(entries)-1].Term != g.known.Term || changesConf(entries) {
		return
	}
	g.announcements.owe(entries[len(entries)-1].Index)
	g.hand(entries)
}

// commitBeforeSync hands the Ready's committed entries over, if earlier rounds have written all of them.
func (g *Group) commitBeforeSync() {
	committed, fresh := g.ready.CommittedEntries, g.ready.Entries
	if len(committed) == 0 {
		return
	}
	last := committed[len(committed)-1].Index
	g.reported.Store(last)
	if (len(fresh) == 0 || fresh[0].Index > last) && !changesConf(committed) {
		g.hand(committed)
	}
}

// hand gives the state machine those of the committed entries that it hasn't got yet.
func (g *Group) hand(entries []raftpb.Entry) {
	for len(entries) > 0 && entries[0].Index <= g.handed {
		entries = entries[1:]
	}
	if len(entries) > 0 && !g.cfg.Stateless {
		g.handed = entries[len(entries)-1].Index
		g.cfg.Machine.Committed(g.committed(entries))
	}
}

// committed applies configuration entries to raft and adds the resulting configurations.
func (g *Group) committed(entries []raftpb.Entry) Committed {
	c := Committed{Entries: entries}
	for i := range entries {
		change, ok, err := confChange(&entries[i])
		if err != nil {
			g.node.fail(fmt.Errorf("multiraft: group %d: configuration entry %d: %w", g.cfg.ID, entries[i].Index, err))
			return c
		}
		if !ok {
			continue
		}
		var conf *raftpb.ConfState
		g.sendingTo(everyone, func() { conf = g.raft.ApplyConfChange(change) })
		state, err := conf.Marshal()
		if err != nil {
			g.node.fail(fmt.Errorf("multiraft: group %d: configuration entry %d: %w", g.cfg.ID, entries[i].Index, err))
			return c
		}
		g.noteConf(entries[i].Index)
		g.noteLeadership() // this replica may have been removed
		g.noteChange()
		if c.ConfStates == nil {
			c.ConfStates = make(map[uint64][]byte)
		}
		c.ConfStates[entries[i].Index] = state
	}
	return c
}

func confChange(e *raftpb.Entry) (raftpb.ConfChangeI, bool, error) {
	switch e.Type {
	case raftpb.EntryConfChange:
		var cc raftpb.ConfChange
		err := cc.Unmarshal(e.Data)
		return cc, true, err
	case raftpb.EntryConfChangeV2:
		var cc raftpb.ConfChangeV2
		err := cc.Unmarshal(e.Data)
		return cc, true, err
	}
	return nil, false, nil
}
