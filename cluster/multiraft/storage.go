package multiraft

import (
	"fmt"
	"math"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/wal"
)

// storage is raft's view of a group's log and snapshot.
type storage struct {
	group     *Group
	log       *wal.Group
	confState raftpb.ConfState
	applied   uint64
	machine   StateMachine
}

// InitialState implements raft.Storage. The log's commit index may be behind the state machine,
// because a new commit index alone isn't written. Everything applied was committed.
func (s *storage) InitialState() (raftpb.HardState, raftpb.ConfState, error) {
	hard := s.log.HardState()
	hard.Commit = max(hard.Commit, s.applied)
	return hard, s.confState, nil
}

// Entries implements raft.Storage without reading a file, so it may return none. Raft calls it for three purposes,
// which their size limits tell apart.
func (s *storage) Entries(lo, hi, maxSize uint64) ([]raftpb.Entry, error) {
	switch maxSize {
	case messageBytes:
		return s.group.entriesToSend(lo, hi)
	case committedBytes:
		return s.entriesToApply(lo, hi), nil
	}
	return s.entriesBeforeCampaign(lo, hi), nil
}

// messageBytes bounds the entries in one message. A single entry may exceed it.
const messageBytes = 1 << 20

// replay is the state of a group whose committed entries have left the log's cache, as after a start.
type replay struct {
	// waits says that the last Ready lacked them. campaigns says that a campaign has to wait for them.
	waits, campaigns bool
	// lastChange is an index after which no entry of the log changes the configuration.
	lastChange uint64
}

func (s *storage) entriesToApply(lo, hi uint64) []raftpb.Entry {
	g := s.group
	entries, err := g.node.replays.entries(g, lo, hi, committedBytes, func() {})
	if err != nil {
		g.node.fail(fmt.Errorf("multiraft: group %d: read committed entry %d: %w", g.cfg.ID, lo, err))
	}
	g.replay.waits = len(entries) == 0
	g.node.replays.release(g, lo+uint64(len(entries))-1)
	return entries
}

// entriesBeforeCampaign returns the unapplied entries, of which raft needs only the types. It must not campaign if one
// changes the configuration (members.go). While that is unknown, the answer says that one does.
func (s *storage) entriesBeforeCampaign(lo, hi uint64) []raftpb.Entry {
	if entries, _ := s.log.Cached(lo, hi, math.MaxUint64); len(entries) > 0 {
		return entries
	}
	if lo > s.group.replay.lastChange {
		return make([]raftpb.Entry, hi-lo)
	}
	s.group.replay.campaigns = true
	return []raftpb.Entry{{Type: raftpb.EntryConfChange}}
}

// resumeCampaign begins the campaign that has waited for committed entries, unless a leader has appeared.
func (g *Group) resumeCampaign() {
	if !g.replay.campaigns || g.replay.waits {
		return
	}
	if g.replay.campaigns = false; g.known.Leader == raft.None && g.rejoin == nil {
		_ = g.raft.Campaign() // raft refuses only if the replica may not campaign
	}
}

// Term implements raft.Storage. A follower that is still at the base took its configuration from
// metadata, which shows today's members. If there were others at the base, the follower can't
// continue with the log. ErrCompacted makes raft send a snapshot, which has the configuration.
func (s *storage) Term(i uint64) (uint64, error) {
	if i == firstIndex && s.group.sending != 0 && s.group.members.index > firstIndex {
		return 0, raft.ErrCompacted
	}
	return s.log.Term(i)
}

func (s *storage) LastIndex() (uint64, error)  { return s.log.LastIndex(), nil }
func (s *storage) FirstIndex() (uint64, error) { return s.log.FirstIndex(), nil }

// Snapshot implements raft.Storage. An older snapshot than the configuration may lack the replica
// that needs it, and raft would refuse it there.
func (s *storage) Snapshot() (raftpb.Snapshot, error) {
	return s.machine.Snapshot(max(s.group.members.index, s.group.refusedUpTo()))
}
