package rocks

// #cgo noescape zankv_iterator_create
// #cgo nocallback zankv_iterator_create
// #cgo noescape zankv_iterator_move
// #cgo nocallback zankv_iterator_move
// #cgo noescape zankv_iterator_skip
// #cgo nocallback zankv_iterator_skip
// #include "shim.h"
import "C"

import (
	"bytes"
	"unsafe"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/iobudget"
)

// iterator wraps an iterator of RocksDB. c is nil once it is closed. Each move is one call into C;
// Go then reads key and value from C's memory.
type iterator struct {
	engine *Engine
	c      *C.zankv_iterator
	valid  bool
	sweeps bool
}

// newIterator must run within a call on e, so that e can't be closed meanwhile.
func newIterator(e *Engine, snapshot *C.rocksdb_snapshot_t, lower, upper []byte, way C.int) *iterator {
	e.views.Add(1)
	return &iterator{engine: e, sweeps: way == C.zankv_sweeping, c: C.zankv_iterator_create(e.c, snapshot,
		chars(lower), C.size_t(len(lower)), chars(upper), C.size_t(len(upper)), way)}
}

func (it *iterator) move(move C.int, key []byte) bool {
	if it.c == nil {
		return false
	}
	if it.sweeps {
		defer it.engine.shared.options.Disk.ForStep(iobudget.Sweep).End()
	}
	if it.c.cached == 0 {
		it.engine.shared.reads.enter()
		defer it.engine.shared.reads.leave()
	}
	it.valid = C.zankv_iterator_move(it.c, move, chars(key), C.size_t(len(key))) != 0
	return it.valid
}

func (it *iterator) First() bool            { return it.move(C.zankv_first, nil) }
func (it *iterator) Last() bool             { return it.move(C.zankv_last, nil) }
func (it *iterator) SeekGE(key []byte) bool { return it.move(C.zankv_seek_ge, key) }
func (it *iterator) SeekLT(key []byte) bool { return it.move(C.zankv_seek_lt, key) }

// Next and Prev must not reach RocksDB while the iterator is invalid, because RocksDB asserts that
// it is valid.
func (it *iterator) Next() bool { return it.valid && it.move(C.zankv_next, nil) }
func (it *iterator) Prev() bool { return it.valid && it.move(C.zankv_prev, nil) }

// Skip takes one call into C, however many keys it passes over.
func (it *iterator) Skip(n int64, to []byte) int64 {
	if !it.valid {
		return 0
	}
	if it.c.cached == 0 {
		it.engine.shared.reads.enter()
		defer it.engine.shared.reads.leave()
	}
	passed := int64(C.zankv_iterator_skip(it.c, C.int64_t(n), chars(to), C.size_t(len(to))))
	it.valid = it.c.valid != 0
	return passed
}

// CountDeleted and Deleted implement engine.DeletionCounter.
func (it *iterator) CountDeleted()  { it.c.counting = 1 }
func (it *iterator) Deleted() int64 { return int64(it.c.deleted) }

func (it *iterator) Valid() bool { return it.valid }

// Key and Value point into RocksDB's memory and are valid until the next move.
func (it *iterator) Key() []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(it.c.key)), int(it.c.key_length))
}

func (it *iterator) Value() []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(it.c.value)), int(it.c.value_length))
}

func (it *iterator) Err() error {
	if it.c == nil {
		return nil
	}
	if m := it.miss(); m != nil {
		return m
	}
	return it.engine.failure("iterate", fromC(C.zankv_iterator_error(it.c)))
}

// bounds returns copies of the bounds.
func (it *iterator) bounds() (lower, upper []byte) {
	n := it.c.lower_length
	both := C.GoBytes(unsafe.Pointer(it.c.bounds), C.int(n+it.c.upper_length))
	return both[:n:n], both[n:]
}

// miss returns the rows among which the last move would have ended, or nil if it hasn't missed.
func (it *iterator) miss() *engine.Miss {
	if it.c == nil || it.c.missed == 0 {
		return nil
	}
	m := &engine.Miss{Walk: true, Passed: int(it.c.passed)}
	m.Lower, m.Upper = it.bounds()
	from := C.GoBytes(unsafe.Pointer(it.c.from), C.int(it.c.from_length))
	switch it.c.move {
	case C.zankv_next:
		m.Lower = append(from, 0)
	case C.zankv_seek_ge:
		if bytes.Compare(from, m.Lower) > 0 {
			m.Lower = from
		}
	case C.zankv_last:
		m.Reverse = true
	case C.zankv_prev, C.zankv_seek_lt:
		if m.Reverse = true; len(m.Upper) == 0 || bytes.Compare(from, m.Upper) < 0 {
			m.Upper = from
		}
	}
	return m
}

func (it *iterator) Close() {
	if it.c == nil {
		return
	}
	C.zankv_iterator_destroy(it.c)
	it.c, it.valid = nil, false
	it.engine.views.Add(-1)
}
