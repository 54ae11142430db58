package store

import (
	"encoding/binary"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// ChainMark is a chain mark: the state of the chain after the entry Index. A reader needs it to begin
// there. The feed starts reading the log after a mark at or before the requested position, and the
// log is truncated only at marks.
type ChainMark struct {
	Index     uint64
	LastEvent event.Position // the last event at or before Index
	Chain     event.Chain    // the chain after it
}

// A mark row, key 01 04 index, holds format 01, term and index of the last event (8 bytes each,
// little-endian) and the chain (32). The store writes a mark
//
//   - after every markEvery-th event, counted from the store's first event so that all replicas
//     have the same marks
//   - for index 0, with the first entry
//   - on request, by Apply.Mark.
const (
	markEvery = 256
	markSize  = 1 + 8 + 8 + len(event.Chain{})
)

func appendMark(dst []byte, last event.Position, chain event.Chain) []byte {
	dst = append(dst, rowFormat)
	dst = binary.LittleEndian.AppendUint64(dst, last.Term)
	dst = binary.LittleEndian.AppendUint64(dst, last.Index)
	return append(dst, chain[:]...)
}

func decodeMark(key, row []byte) (m ChainMark, err error) {
	if err := checkRow("mark", row, markSize); err != nil {
		return m, err
	}
	if len(key) != 10 || len(row) != markSize {
		return m, corruptf("mark row: key % x, %d bytes", key, len(row))
	}
	m.Index = binary.BigEndian.Uint64(key[2:])
	m.LastEvent.Term = binary.LittleEndian.Uint64(row[1:])
	m.LastEvent.Index = binary.LittleEndian.Uint64(row[9:])
	copy(m.Chain[:], row[17:])
	return m, nil
}

// MarkAtOrBefore returns the last mark with Index ≤ index. ok is false if that mark was trimmed.
// Index 0 has a mark, the zero Mark, until it is trimmed. Any goroutine may call it.
func (s *Store) MarkAtOrBefore(index uint64) (m ChainMark, ok bool, err error) {
	return markAtOrBefore(s.engine, index)
}

// MarkAtOrBefore is Store.MarkAtOrBefore on the snapshot.
func (n *Snapshot) MarkAtOrBefore(index uint64) (m ChainMark, ok bool, err error) {
	return markAtOrBefore(n.reader, index)
}

func markAtOrBefore(r engine.Reader, index uint64) (m ChainMark, ok bool, err error) {
	upper := prefixEnd(nil, []byte{famOwn, ownMark})
	if index < 1<<64-1 {
		upper = appendMarkKey(nil, index+1)
	}
	it, err := r.NewIterator(appendMarkKey(nil, 0), upper)
	if err != nil {
		return m, false, fmt.Errorf("store: find mark at or before %d: %w", index, err)
	}
	defer it.Close()
	if !it.Last() {
		return m, false, it.Err()
	}
	m, err = decodeMark(it.Key(), it.Value())
	return m, err == nil, err
}

// OldestMark returns the first mark that wasn't trimmed. ok is false if there is none.
func (s *Store) OldestMark() (m ChainMark, ok bool, err error) {
	end := prefixEnd(nil, []byte{famOwn, ownMark})
	err = scan(s.engine, appendMarkKey(nil, 0), end, func(key, value []byte) (more bool, err error) {
		m, err = decodeMark(key, value)
		ok = err == nil
		return false, err
	})
	return m, ok, err
}

// TouchRetained reads the consumers and the oldest marks, by which the log is truncated, and returns a miss or nil.
// It does nothing outside of Try, or on a fast disk.
func (s *Store) TouchRetained() error {
	if !s.trying() {
		return nil
	}
	left := 256
	_ = scan(s.trial, appendMarkKey(nil, 0), prefixEnd(nil, []byte{famOwn, ownMark}), func(_, _ []byte) (bool, error) {
		left--
		return left > 0, nil
	})
	_ = visitOwn(s.trial, event.OwnConsumer, func(_, _ []byte) bool { return true })
	return s.Miss()
}

// trimAtOnce bounds the marks that one TrimMarks removes. The next call removes more.
const trimAtOnce = 4096

// TrimMarks removes old marks. It keeps the last mark at or before index below, so MarkAtOrBefore
// still gives the same answers for below and later indexes. It considers only committed marks.
func (a *Apply) TrimMarks(below uint64) error {
	keep, ok, err := a.s.MarkAtOrBefore(below)
	if err != nil || !ok {
		return err
	}
	left := trimAtOnce
	a.begin()
	return scan(a.s.engine, appendMarkKey(nil, 0), appendMarkKey(nil, keep.Index), func(key, _ []byte) (bool, error) {
		a.batch.Delete(key)
		left--
		return left > 0, nil
	})
}
