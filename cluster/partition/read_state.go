package partition

import (
	"bytes"
	"errors"
	"fmt"
	"sync"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// StateReader reads the state as of one moment, for as long as the caller likes: between calls it
// holds no lock of the replica. When the store is about to be replaced or closed, the replica
// closes the reader. Only one goroutine may use it, but any may call Close.
type StateReader struct {
	applier *applier
	state   store.State
	reach   map[string]int64
	gaps    map[string]event.Gap

	mu   sync.Mutex // held while rows are read, so that close waits for one Next at most
	snap *store.Snapshot
	rows *store.RowReader // nil once closed
	lost bool             // the replica closed it
	next func() ([]event.Mutation, error)
	// release gives snap back.
	release func()
}

var errStateClosed = errors.New("partition: the reader of the state is closed")

// stateReaders are the open readers. Take its lock only while you hold no reader's lock.
type stateReaders struct {
	sync.Mutex
	open map[*StateReader]struct{}
}

func (s *stateReaders) add(one *StateReader) {
	s.Lock()
	defer s.Unlock()
	if s.open == nil {
		s.open = make(map[*StateReader]struct{})
	}
	s.open[one] = struct{}{}
}

func (s *stateReaders) remove(one *StateReader) {
	s.Lock()
	defer s.Unlock()
	delete(s.open, one)
}

// end closes all readers. The caller holds the state lock, so no reader is opened meanwhile.
func (s *stateReaders) end() {
	s.Lock()
	open := s.open
	s.open = nil
	s.Unlock()
	for one := range open {
		one.close(true)
	}
}

// OpenState opens a reader for the current rows of the keys after afterKey. Rows, position and
// chain are from one engine snapshot. full selects the rows of store.Snapshot.FullRows instead of
// Rows, with the marks of intake.MarkedRows.
func (a *applier) OpenState(afterKey []byte, full bool) (*StateReader, error) {
	a.hold()
	defer a.state.RUnlock()
	if a.store == nil {
		return nil, ErrClosed
	}
	if a.logOnly {
		return nil, ErrLogOnly
	}
	snap := a.store.Sweep()
	s, err := openRows(snap, a.opts.Cut, afterKey, full)
	if err != nil {
		snap.Close()
		return nil, fmt.Errorf("partition %s: %w", a.name, err)
	}
	s.applier = a
	a.readers.add(s)
	return s, nil
}

func openRows(snap *store.Snapshot, cut store.Partitioning, afterKey []byte, full bool) (*StateReader, error) {
	open := snap.Rows
	if full {
		open = snap.FullRows
	}
	reach, gaps, err := snap.ClusterWatermarks(cut)
	if err != nil {
		return nil, err
	}
	rows, err := open(afterKey)
	if err != nil {
		return nil, err
	}
	s := &StateReader{state: rows.State(), reach: reach, gaps: gaps, snap: snap, rows: rows, next: rows.Next}
	s.release = snap.Close
	if full {
		s.next = intake.NewMarkedRows(snap, rows, afterKey).Next
	}
	return s, nil
}

// Partitions returns the count in the namespace that the state belongs to.
func (s *StateReader) Partitions() uint32 { return s.applier.opts.Cut.Partitions }

// State returns the state row of the state that is read.
func (s *StateReader) State() store.State { return s.state }

// Horizons returns the state's horizons (see store.Snapshot.Horizons). The caller must not change
// the map.
func (s *StateReader) Horizons() map[string]int64 { return s.reach }

// Gaps returns the spans of time before the horizons from which the state may lack changes. The
// caller must not change the map.
func (s *StateReader) Gaps() map[string]event.Gap { return s.gaps }

// Libraries returns the codes of the libraries of functions.
func (s *StateReader) Libraries() ([][]byte, error) { return s.codes(event.OwnLibrary) }

// Indexes returns the codes of the definitions of indexes.
func (s *StateReader) Indexes() ([][]byte, error) { return s.codes(event.OwnIndex) }

func (s *StateReader) codes(kind event.OwnKind) (codes [][]byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rows == nil {
		return nil, fmt.Errorf("partition %s: %w", s.applier.name, errStateClosed)
	}
	err = s.snap.Own(kind, func(_, code []byte) bool {
		codes = append(codes, bytes.Clone(code))
		return true
	})
	return codes, err
}

// Until is store.RowReader.Until.
func (s *StateReader) Until(before []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rows != nil {
		s.rows.Until(before)
	}
}

// Only is store.RowReader.Only.
func (s *StateReader) Only(keys [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rows != nil {
		s.rows.Only(keys)
	}
}

// Truncate is store.RowReader.Truncate.
func (s *StateReader) Truncate(most uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rows != nil {
		s.rows.Truncate(most)
	}
}

// Next is store.RowReader.Next. It fails after the reader was closed, by the caller or by the
// replica.
func (s *StateReader) Next() ([]event.Mutation, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.rows != nil:
		return s.next()
	case s.lost:
		return nil, fmt.Errorf("partition %s: %w", s.applier.name, errReplaced)
	}
	return nil, fmt.Errorf("partition %s: %w", s.applier.name, errStateClosed)
}

// Omitted is store.RowReader.Omitted.
func (s *StateReader) Omitted() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rows == nil {
		return 0
	}
	return s.rows.Omitted()
}

// Close releases the engine's resources. It waits for a running Next.
func (s *StateReader) Close() {
	s.close(false)
	s.applier.readers.remove(s) // last: the store must not be closed before the snapshot is
}

func (s *StateReader) close(lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rows == nil {
		return
	}
	s.lost = lost
	s.rows.Close()
	s.release()
	s.rows, s.snap, s.next = nil, nil, nil
}
