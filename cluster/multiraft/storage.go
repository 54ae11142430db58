package multiraft

import (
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

func (s *storage) Entries(lo, hi, maxSize uint64) ([]raftpb.Entry, error) {
	if s.group.sending != 0 {
		return s.group.entriesToSend(lo, hi, maxSize)
	}
	return s.log.Entries(lo, hi, maxSize)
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
