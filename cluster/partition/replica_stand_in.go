package partition

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft"
)

// StandIn takes the place of a replica whose store is damaged or lost. It keeps the replica's part in
// the raft group, without a state (multiraft's stateless.go), until a copy has arrived. It never
// touches the old store, except in Adopt.
type StandIn struct {
	*wiring
	snapshots snapshots
	published atomic.Pointer[multiraft.Leadership]
}

// OpenStandIn joins the raft group. It uses the options that name the partition and the group, and Dir,
// OpenEngine, Log and Node.
func OpenStandIn(opts Options) (*StandIn, error) {
	opts.setDefaults()
	w := &wiring{opts: opts, name: fmt.Sprintf("%s-%d", opts.Namespace, opts.Partition), log: opts.Log.Group(opts.Group)}
	s := &StandIn{wiring: w, snapshots: snapshots{wiring: w}}
	s.published.Store(&multiraft.Leadership{})
	err := removeLeftovers(opts.Dir)
	if err == nil {
		w.group, err = opts.Node.Add(multiraft.GroupConfig{
			ID: opts.Group, Replica: opts.Replica, Nodes: opts.Members, NeverVotes: opts.LogOnly,
			Machine: noState{s}, Stateless: true,
		})
	}
	if err != nil {
		return nil, fmt.Errorf("partition %s: %w", w.name, err)
	}
	return s, nil
}

// Group returns the raft group.
func (s *StandIn) Group() *multiraft.Group { return s.group }

// Leadership returns what the stand-in knows about the group's leader.
func (s *StandIn) Leadership() multiraft.Leadership { return *s.published.Load() }

// Close leaves the raft group.
func (s *StandIn) Close() error {
	if err := s.opts.Node.Remove(s.opts.Group); !errors.Is(err, multiraft.ErrStopped) {
		return err
	}
	return nil
}

// Fits returns an error unless the snapshot in dir is of this partition, and the log goes on after it.
func (s *StandIn) Fits(dir string) error {
	state, err := s.snapshots.stateOf(dir, "")
	if first := s.log.FirstIndex(); err == nil && state.Applied.Index+1 < first {
		return fmt.Errorf("partition %s: the snapshot ends at %s, and the log begins with %d", s.name, state.Applied, first)
	}
	return err
}

// Adopt makes the verified snapshot in dir the store. It calls keep with the old store's directory, if
// there is one; keep must move it away. The stand-in must be closed.
func (s *StandIn) Adopt(dir string, keep func(dir string) error) error {
	old := filepath.Join(s.opts.Dir, storeDir)
	if _, err := os.Lstat(old); !errors.Is(err, os.ErrNotExist) {
		if err := keep(old); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(filepath.Join(s.opts.Dir, storeNewDir)); err != nil {
		return err
	}
	dropRest(s.opts.Dir)
	return rename(s.opts.Dir, filepath.Base(dir), storeDir)
}

// noState is the state machine of a stand-in. A stateless group hands it neither entries nor snapshots.
type noState struct{ s *StandIn }

func (m noState) IncomingDir() (string, error) { return m.s.snapshots.incomingDir(), nil }

func (m noState) LeadershipChanged(l multiraft.Leadership) { m.s.published.Store(&l) }

func (noState) TakeProposal() *multiraft.Proposal             { return nil }
func (noState) Assigned(*multiraft.Proposal, uint64)          {}
func (noState) Dropped(*multiraft.Proposal)                   {}
func (noState) Committed(multiraft.Committed)                 {}
func (noState) Backlog() int64                                { return 0 }
func (noState) Applied() uint64                               { return 0 }
func (noState) Install(raftpb.SnapshotMetadata, string) error { return multiraft.ErrStateLost }
func (noState) Installed()                                    {}

func (noState) Snapshot(uint64) (raftpb.Snapshot, error) {
	return raftpb.Snapshot{}, raft.ErrSnapshotTemporarilyUnavailable
}

func (noState) OpenSnapshot(uint64, uint64) (string, func(), error) {
	return "", nil, multiraft.ErrStateLost
}
