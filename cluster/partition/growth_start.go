package partition

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store"
)

// ErrNoStart means that the replica doesn't have the first state of its partition.
var ErrNoStart = errors.New("partition: the state at the growth isn't kept here")

// startState is a checkpoint of the state with which a partition began after a growth. A changefeed's snapshot is of
// that state, so that every later write appears as a change.
//
// The checkpoint is written and deleted under the name startScratchDir, which the next start of the replica
// removes. So startDir is complete or missing.
type startState struct {
	opts *Options
	kept atomic.Bool

	// using guards the rest, and is held during calls of the disk. A mutex would stop the clock of a test meanwhile.
	using   chan struct{}
	readers int
	engine  engine.Engine // open while there are readers
	store   *store.Store
}

// find looks for the checkpoint of an earlier process.
func (s *startState) find(opts *Options) error {
	s.opts, s.using = opts, make(chan struct{}, 1)
	_, err := os.Stat(s.path(startDir))
	if s.kept.Store(err == nil); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

func (s *startState) path(name string) string { return filepath.Join(s.opts.Dir, name) }

func (s *startState) lock() (unlock func()) {
	s.using <- struct{}{}
	return func() { <-s.using }
}

// maybeKeep writes the checkpoint if the store has the first state, and a changefeed needs it. The replica applies no
// entry before that, so the next start after a crash finds the checkpoint or the same state.
func (s *startState) maybeKeep(of *store.Store) error {
	if f := s.opts.Founding; f == nil || !s.opts.KeepStart || of.State().Applied != f.Start || s.kept.Load() {
		return nil
	}
	if err := of.Checkpoint(s.path(startScratchDir)); err != nil {
		return err
	}
	if err := os.Rename(s.path(startScratchDir), s.path(startDir)); err != nil {
		return err
	}
	s.kept.Store(true)
	return durable.SyncDir(s.opts.Dir)
}

// acquire returns the state. The caller gives it to release.
func (s *startState) acquire() (*store.Snapshot, error) {
	defer s.lock()()
	if !s.kept.Load() {
		return nil, ErrNoStart
	}
	if s.readers == 0 {
		e, err := s.opts.OpenEngine(s.path(startDir))
		if err != nil {
			return nil, err
		}
		id := store.Identity{Cluster: s.opts.Cluster, Namespace: s.opts.Namespace, Partition: s.opts.Partition}
		if s.store, err = store.Open(e, id, nil); err != nil {
			return nil, closeAfter(err, e)
		}
		if s.store.State().Applied.IsZero() { // somebody has deleted its files
			return nil, closeAfter(ErrNoStart, e)
		}
		s.engine = e
	}
	s.readers++
	return s.store.Sweep(), nil
}

func (s *startState) release(snap *store.Snapshot) {
	defer s.lock()()
	snap.Close()
	if s.readers--; s.readers > 0 {
		return
	}
	if err := s.engine.Close(); err != nil {
		s.opts.Logger.Warn("the first state of a partition failed to close", "dir", s.path(startDir), "err", err)
	}
	s.engine, s.store = nil, nil
}

func (s *startState) maybeDelete() error {
	defer s.lock()()
	if !s.kept.Load() || s.readers > 0 {
		return nil
	}
	if err := os.Rename(s.path(startDir), s.path(startScratchDir)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	s.kept.Store(false)
	if err := durable.SyncDir(s.opts.Dir); err != nil {
		return err
	}
	return os.RemoveAll(s.path(startScratchDir))
}

// KeepsStart reports whether the replica has its partition's first state. It never waits.
func (g Growth) KeepsStart() bool { return g.r.start.kept.Load() }

// MaybeDeleteStart deletes the first state, unless it has a reader. It may return ErrClosed.
func (g Growth) MaybeDeleteStart() error {
	// The directory of a closed replica may belong to its successor.
	return g.r.read(func(*store.Store) error { return g.r.start.maybeDelete() })
}

// OpenStart is OpenState for the partition's first state. It may return ErrNoStart.
func (g Growth) OpenStart() (s *StateReader, err error) {
	a := &g.r.applier
	a.hold()
	defer a.state.RUnlock()
	if a.store == nil {
		return nil, ErrClosed
	}
	snap, err := a.start.acquire()
	if err != nil {
		return nil, fmt.Errorf("first state of partition %s: %w", a.name, err)
	}
	if s, err = openRows(snap, a.opts.Cut, nil, false); err != nil {
		a.start.release(snap)
		return nil, fmt.Errorf("first state of partition %s: %w", a.name, err)
	}
	s.applier, s.release = a, func() { a.start.release(snap) }
	a.readers.add(s)
	return s, nil
}
