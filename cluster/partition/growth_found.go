package partition

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cluster/store"
)

// Founding makes a replica without a store begin with a copy that its parent has finished.
type Founding struct {
	store.Founding
	// Copy is the folder of that copy. If it is "" or missing, the replica joins its group.
	Copy string
	// Unbroken says that the parent ran in this process until now, so the partition wasn't down.
	Unbroken bool
}

// adoptCopy moves the copy to the place of a missing store.
func (a *applier) adoptCopy() error {
	to := filepath.Join(a.opts.Dir, storeDir)
	if _, err := os.Stat(to); a.opts.Founding == nil || a.opts.Founding.Copy == "" || !errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err := os.Rename(a.opts.Founding.Copy, to); errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return durable.SyncDir(a.opts.Dir)
}

// keepStartFor is how long a new partition keeps its first state after the last reader has opened it. The engine
// can't free what was overwritten meanwhile.
const keepStartFor = 10 * time.Minute

// ErrNoStart means that the replica doesn't have the first state of its partition.
var ErrNoStart = errors.New("partition: the state at the growth isn't kept here")

// startState is the state with which a partition began after a growth. A changefeed's snapshot is of that state, so
// that every later write appears as a change.
type startState struct {
	sync.Mutex
	snap    *store.Snapshot // nil if none is kept
	readers int
	idle    time.Time // since when there is no reader
}

// keepStart keeps the state if it is the first one of a new partition.
func (a *applier) keepStart() {
	if f := a.opts.Founding; f != nil && a.store.State().Applied == f.Start {
		a.start.snap, a.start.idle = a.store.Sweep(), time.Now()
	}
}

// OpenStart is OpenState for the partition's first state after a growth. It may return ErrNoStart.
func (a *applier) OpenStart() (*StateReader, error) {
	a.hold()
	defer a.state.RUnlock()
	start := &a.start
	start.Lock()
	defer start.Unlock()
	if start.snap == nil {
		return nil, ErrNoStart
	}
	s, err := openRows(start.snap, a.opts.Cut, nil, false)
	if err != nil {
		return nil, fmt.Errorf("partition %s: %w", a.name, err)
	}
	start.readers++
	s.applier, s.release = a, func() {
		start.Lock()
		defer start.Unlock()
		start.readers, start.idle = start.readers-1, time.Now()
	}
	a.readers.add(s)
	return s, nil
}

// drop releases the state if nobody has read it for the given time.
func (s *startState) drop(unread time.Duration) {
	s.Lock()
	defer s.Unlock()
	if s.snap != nil && s.readers == 0 && time.Since(s.idle) >= unread {
		s.snap.Close()
		s.snap = nil
	}
}
