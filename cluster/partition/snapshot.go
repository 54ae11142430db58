package partition

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store"
)

// A replica's folder contains:
//
//	store          the state
//	store.new      a complete, durable state that replaces store
//	start          the first state after a growth, until the changefeeds have read it
//	out-start      the same while it is written or deleted
//	out-<n>        a checkpoint that is being sent, or may be requested again
//	out-<n>-log    the same without keys, for replicas that keep only the log
//	in-<n>         files of a snapshot that is arriving
//	in-rest        what has arrived of a snapshot whose transfer broke off
//
// The rename to store.new commits an installation.
const (
	storeDir    = "store"
	storeNewDir = "store.new"
	outPrefix   = "out-"
	inPrefix    = "in-"

	startDir        = "start"
	startScratchDir = outPrefix + "start"
)

// snapshots has the files of a replica's snapshots. It makes checkpoints for followers that are behind
// the log, and offers only the newest one.
type snapshots struct {
	*wiring
	applier  *applier
	lastRest time.Time // see tidyRest; the replica's goroutine owns it

	sync.Mutex // guards the fields below
	number     int
	making     bool
	current    *checkpoint
	old        []*checkpoint // retired, and not yet removed
}

// checkpoint is one copy of the state. Its position and configuration are read from the copy
// itself.
type checkpoint struct {
	meta    raftpb.SnapshotMetadata
	dir     string
	logOnly string // folder of the copy without keys, "" if there is none
	keys    int64
	refs    int
	used    time.Time
}

// snapshotIdle is how long a checkpoint is kept after its last use.
const snapshotIdle = time.Minute

// Snapshot implements multiraft.StateMachine.
func (r *Replica) Snapshot(from uint64) (raftpb.Snapshot, error) { return r.snapshots.latest(from) }

// latest returns the current checkpoint if that is recent enough and the log continues after it.
// Otherwise it starts to make one, and reports that it isn't available yet.
func (s *snapshots) latest(from uint64) (raftpb.Snapshot, error) {
	s.Lock()
	defer s.Unlock()
	if s.Damage() != nil {
		return raftpb.Snapshot{}, raft.ErrSnapshotTemporarilyUnavailable
	}
	if c := s.current; c != nil && c.meta.Index+1 >= s.log.FirstIndex() && c.meta.Index >= from {
		c.used = s.opts.Clock()
		return raftpb.Snapshot{Metadata: c.meta}, nil
	}
	if !s.making {
		s.making = true
		s.number++
		dir := filepath.Join(s.opts.Dir, fmt.Sprintf("%s%d", outPrefix, s.number))
		s.tasks.Go(func() { s.makeCheckpoint(dir, from) })
	}
	return raftpb.Snapshot{}, raft.ErrSnapshotTemporarilyUnavailable
}

// makeCheckpoint makes a checkpoint when the entry at from is applied. Raft has committed that entry
// already, but the store may be behind.
func (s *snapshots) makeCheckpoint(dir string, from uint64) {
	var c *checkpoint
	err := s.applier.WaitApplied(context.Background(), max(from, 1)-1)
	if err == nil {
		c, err = s.checkpoint(dir)
	}
	if err != nil && !errors.Is(err, ErrClosed) {
		s.opts.Logger.Error("can't make a snapshot; followers that are behind have to wait", "partition", s.name, "error", err)
	}
	if IsDamage(err) {
		s.applier.verify(context.Background())
	}
	s.Lock()
	defer s.Unlock()
	s.making = false
	if err == nil {
		s.retire()
		s.current = c
	}
}

func (s *snapshots) checkpoint(dir string) (*checkpoint, error) {
	if err := s.applier.read(func(st *store.Store) error { return st.Checkpoint(dir) }); err != nil {
		return nil, err
	}
	c := &checkpoint{dir: dir, used: s.opts.Clock()}
	if s.feedsLogOnly() {
		c.logOnly = dir + "-log"
	}
	state, err := s.stateOf(dir, c.logOnly)
	if err != nil {
		return nil, errors.Join(err, c.remove())
	}
	c.meta.Index, c.meta.Term, c.keys = state.Applied.Index, state.Applied.Term, state.Keys
	return c, c.meta.ConfState.Unmarshal(state.ConfState)
}

// feedsLogOnly reports whether another replica of the group keeps only the log.
func (s *snapshots) feedsLogOnly() bool {
	for id := range *s.members.Load() {
		if id != s.opts.Replica && s.opts.LogOnly(id) {
			return true
		}
	}
	return false
}

func (c *checkpoint) remove() error {
	err := os.RemoveAll(c.dir)
	if c.logOnly != "" {
		err = errors.Join(err, os.RemoveAll(c.logOnly))
	}
	return err
}

// stateOf reads the state row of a checkpoint. It copies the checkpoint without its keys to the
// folder logOnly, unless that is "".
func (s *snapshots) stateOf(dir, logOnly string) (store.State, error) {
	e, err := s.opts.OpenEngine(dir)
	if err != nil {
		return store.State{}, err
	}
	state, id, err := store.StateOfCheckpoint(e)
	if err == nil && logOnly != "" {
		err = s.copyLogOnly(e, logOnly)
	}
	if err != nil {
		return state, closeAfter(err, e)
	}
	if err := e.Close(); err != nil {
		return state, err
	}
	if id.Namespace != s.opts.Namespace || id.Partition != s.opts.Partition {
		return state, fmt.Errorf("snapshot in %s is of %s, not of %s", dir, id, s.name)
	}
	return state, nil
}

func (s *snapshots) copyLogOnly(from engine.Reader, dir string) error {
	to, err := s.opts.OpenEngine(dir)
	if err != nil {
		return err
	}
	if err := store.CopyLogOnly(from, to); err != nil {
		return closeAfter(err, to)
	}
	return to.Close()
}

// retire takes the current checkpoint out of use, and leaves its removal to tidy. The caller holds the lock.
func (s *snapshots) retire() {
	if s.current != nil {
		s.old = append(s.old, s.current)
		s.current = nil
	}
}

// tidy removes the checkpoints that aren't needed, given the store's number of keys.
func (s *snapshots) tidy(now time.Time, keys int64) {
	s.Lock()
	defer s.Unlock()
	// After a FLUSHDB, the checkpoint's links alone keep the old files. A new snapshot costs little then.
	if c := s.current; c != nil && c.refs == 0 && (now.Sub(c.used) > snapshotIdle || 10*keys < c.keys) {
		s.retire()
	}
	s.old = slices.DeleteFunc(s.old, func(c *checkpoint) bool {
		if c.refs == 0 {
			// Freeing gigabytes takes seconds. Clients wait for this goroutine, and the raft loop for the lock.
			s.tasks.Go(func() { _ = c.remove() }) // the next start removes leftovers
		}
		return c.refs == 0
	})
}

// pinned returns the index after which the log must be kept for a follower that gets the
// checkpoint, or 0.
func (s *snapshots) pinned() uint64 {
	s.Lock()
	defer s.Unlock()
	if s.current == nil {
		return 0
	}
	return s.current.meta.Index
}

// OpenSnapshot implements multiraft.StateMachine.
func (r *Replica) OpenSnapshot(index, to uint64) (string, func(), error) {
	return r.snapshots.lend(index, to)
}

// lend returns the folder of the current checkpoint, and keeps it until the returned function is called.
func (s *snapshots) lend(index, to uint64) (string, func(), error) {
	s.Lock()
	defer s.Unlock()
	c := s.current
	if c == nil || c.meta.Index != index {
		return "", nil, fmt.Errorf("partition %s: the snapshot at %d is gone", s.name, index)
	}
	dir := c.dir
	if s.opts.LogOnly(to) {
		if dir = c.logOnly; dir == "" {
			s.retire() // it was made before that replica was placed
			return "", nil, fmt.Errorf("partition %s: the snapshot at %d is none for a replica without keys; another one is made", s.name, index)
		}
	}
	c.refs++
	return dir, func() {
		s.Lock()
		defer s.Unlock()
		c.refs--
		c.used = s.opts.Clock()
	}, nil
}

// IncomingDir implements multiraft.StateMachine.
func (r *Replica) IncomingDir() (string, error) { return r.snapshots.incomingDir(), nil }

func (s *snapshots) incomingDir() string {
	s.Lock()
	defer s.Unlock()
	s.number++
	return filepath.Join(s.opts.Dir, fmt.Sprintf("%s%d", inPrefix, s.number))
}

// install installs a snapshot. The files are durable and verified already. Once dir is renamed to
// store.new, a crash at any later moment ends with the new state (finishInstall).
func (r *Replica) install(meta raftpb.SnapshotMetadata, dir string) error {
	state, err := r.snapshots.stateOf(dir, "")
	if err != nil {
		return err
	}
	want := event.Position{Term: meta.Term, Index: meta.Index}
	if state.Applied != want {
		return fmt.Errorf("the files are of position %s, the message says %s", state.Applied, want)
	}
	if err := rename(r.opts.Dir, filepath.Base(dir), storeNewDir); err != nil {
		return err
	}
	result := make(chan error, 1)
	r.box.call(func() { result <- r.replaceStore() })
	select {
	case err = <-result:
	case <-r.done:
		return ErrClosed
	}
	if err == nil {
		r.opts.Logger.Info("snapshot installed", "partition", r.name, "position", want.String())
		dropRest(r.opts.Dir)
	}
	return err
}

// replaceStore switches to the installed state. It runs on the replica's goroutine.
func (r *Replica) replaceStore() error {
	r.tellAllChanged()
	if err := r.replace(r.openEngine); err != nil {
		return err
	}
	r.tellAllChanged()
	r.flushed.Store(r.store.State().Applied.Index)
	r.returning.settled = max(r.returning.settled, r.store.State().Applied.Term) // the snapshot hides the entry
	r.flights.pass(r.store.State().Applied.Index, r.settle)
	r.noteApplied()
	if r.logOnly {
		r.apply.DropKeys()
	}
	return r.markBase()
}

// openEngine finishes an installation, if one has begun, and opens the engine of the store.
func (a *applier) openEngine() (engine.Engine, error) {
	if err := finishInstall(a.opts.Dir); err != nil {
		return nil, err
	}
	return a.opts.OpenEngine(filepath.Join(a.opts.Dir, storeDir))
}

// Installed implements multiraft.StateMachine. The log continues after the snapshot, so the current
// checkpoint is outdated.
func (r *Replica) Installed() { r.snapshots.outdate() }

func (s *snapshots) outdate() {
	s.Lock()
	defer s.Unlock()
	s.retire()
}

// finishInstall replaces the old state by a complete new one, if there is one. It can be repeated.
func finishInstall(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, storeNewDir)); errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := os.RemoveAll(filepath.Join(dir, storeDir)); err != nil {
		return err
	}
	return rename(dir, storeNewDir, storeDir)
}

// rename renames a file within a folder, and makes that durable.
func rename(dir, from, to string) error {
	if err := os.Rename(filepath.Join(dir, from), filepath.Join(dir, to)); err != nil {
		return err
	}
	return durable.SyncDir(dir)
}
