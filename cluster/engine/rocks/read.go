package rocks

// #cgo noescape zankv_get
// #cgo nocallback zankv_get
// #cgo noescape zankv_pack
// #cgo nocallback zankv_pack
// #cgo noescape zankv_load_create
// #cgo nocallback zankv_load_create
// #include "load.h"
import "C"

import (
	"bytes"
	"math"
	"time"
	"unsafe"

	"github.com/zankv/zankv/cluster/engine"
)

const (
	// largeRead is the size of a row from which its readers must pass the gate.
	largeRead = 2 << 20
	// largeTicks is the number of Run's ticks after a large row during which all misses pass the gate.
	largeTicks = 30
)

var _ engine.Cacher = (*Engine)(nil)

// readOptions read one state: from the disk if necessary, or from the caches alone.
type readOptions struct {
	blocking, cached *C.rocksdb_readoptions_t
	pack             bool      // a key is a prefix, and its value the result of engine.Pack
	odds             *missOdds // learns whether a load has missed; may be nil
}

// newReadOptions reads a snapshot, or the current state if that is nil.
func newReadOptions(snapshot *C.rocksdb_snapshot_t) readOptions {
	return readOptions{
		blocking: C.zankv_read_options(snapshot, C.zankv_blocking),
		cached:   C.zankv_read_options(snapshot, C.zankv_cached),
	}
}

func (o readOptions) destroy() {
	C.rocksdb_readoptions_destroy(o.blocking)
	C.rocksdb_readoptions_destroy(o.cached)
}

// get reads a row from RocksDB.
func get(e *Engine, options readOptions, dst, key []byte) ([]byte, bool, error) {
	weight := e.shared.latency.sample()
	if weight == 0 {
		return e.getGated(options.blocking, options.pack, dst, key)
	}
	options.odds = &e.getOdds
	if options.pack {
		options.odds = &e.packOdds
	}
	if !options.odds.likely() || !e.shared.loadsAtOnce() {
		if value, ok, err := e.getCached(options, dst, key); err != errMissed {
			options.odds.note(false)
			return value, ok, err
		}
	}
	return e.load(options, dst, &engine.Miss{Key: key}, weight)
}

func (e *Engine) getGated(options *C.rocksdb_readoptions_t, pack bool, dst, key []byte) ([]byte, bool, error) {
	e.shared.reads.enter()
	defer e.shared.reads.leave()
	if !e.shared.latency.watches() {
		return e.appendValue(dst, e.getUpTo(options, pack, dst, key, math.MaxInt))
	}
	began := time.Now() // behind the gate, whose queue says nothing about the disk
	v := e.getUpTo(options, pack, dst, key, math.MaxInt)
	e.shared.latency.noteGet(time.Since(began))
	return e.appendValue(dst, v)
}

// getCached returns errMissed if the caches lack the row. It waits for other reads only to copy a large row.
func (e *Engine) getCached(options readOptions, dst, key []byte) ([]byte, bool, error) {
	if v := e.getUpTo(options.cached, options.pack, dst, key, largeRead); v.length <= largeRead {
		return e.appendValue(dst, v)
	}
	return e.getGated(options.cached, options.pack, dst, key)
}

func (e *Engine) getUpTo(
	options *C.rocksdb_readoptions_t, pack bool, dst, key []byte, most C.size_t,
) C.zankv_value {
	free := dst[len(dst):cap(dst)]
	if pack {
		return C.zankv_pack(e.c, options, chars(key), C.size_t(len(key)), chars(free), C.size_t(len(free)))
	}
	return C.zankv_get(e.c, options, chars(key), C.size_t(len(key)), chars(free), C.size_t(len(free)), most)
}

// appendValue turns the result of zankv_get into those of Get, and frees it.
func (e *Engine) appendValue(dst []byte, v C.zankv_value) ([]byte, bool, error) {
	e.shared.noteRow(int(v.length))
	switch {
	case v.missed != 0:
		return dst, false, errMissed
	case v.error != nil:
		return dst, false, e.failure("read", fromC(v.error))
	case v.found == 0:
		return dst, false, nil
	case v.large == nil:
		return dst[:len(dst)+int(v.length)], true, nil
	}
	dst = append(dst, unsafe.Slice((*byte)(unsafe.Pointer(v.large)), int(v.length))...)
	C.zankv_free(unsafe.Pointer(v.large))
	return dst, true, nil
}

// noteRow takes the size of a row that was read or written.
func (s *Shared) noteRow(bytes int) {
	if bytes > largeRead {
		s.largeRows.Store(largeTicks)
	}
}

// load reads from the disk, and times that as a miss which stands for weight misses. A walk reads the current
// state, whatever the options say.
func (e *Engine) load(options readOptions, dst []byte, m *engine.Miss, weight uint64) ([]byte, bool, error) {
	lower, walk := m.Key, C.int(0)
	if m.Walk {
		if lower, walk = m.Lower, C.zankv_first; m.Reverse {
			walk = C.zankv_last
		}
	}
	s, began := e.shared, time.Now()
	l := C.zankv_load_create(e.c, chars(lower), C.size_t(len(lower)), chars(m.Upper), C.size_t(len(m.Upper)))
	defer C.zankv_free(unsafe.Pointer(l))
	l.options, l.walk, l.ahead, l.most = options.blocking, walk, C.size_t(m.Ahead()), largeRead
	if options.pack {
		l.pack = 1
	}
	if e.Slow() {
		defer s.options.Disk.ForRead(m.Class).End()
	}
	s.misses.enter()
	defer s.misses.leave()
	if s.largeRows.Load() > 0 || !e.Slow() {
		s.reads.enter()
		defer s.reads.leave()
		l.most = math.MaxInt
	}
	if e.Slow() {
		s.readers.run(l)
	} else {
		C.zankv_load_run(l)
	}
	if options.odds != nil {
		options.odds.note(l.missed != 0)
	}
	if l.missed != 0 {
		s.latency.noteMiss(weight, time.Since(began), time.Duration(l.waited))
	}
	s.options.Disk.NoteRead(time.Duration(l.waited))
	if !m.Walk && l.value.length > l.most {
		s.noteRow(int(l.value.length))
		return e.getGated(options.blocking, options.pack, dst, m.Key)
	}
	return e.appendValue(dst, l.value)
}

// Slow implements engine.Cacher.
func (e *Engine) Slow() bool { return e.shared.latency.slow.Load() }

// Load implements engine.Cacher.
func (e *Engine) Load(m *engine.Miss) ([]byte, bool, error) {
	if err := e.enter(); err != nil {
		return nil, false, err
	}
	defer e.leave()
	if value, exists, known := e.getUnwritten(nil, m.Key); known && !m.Walk {
		return value, exists, nil
	}
	e.shared.latency.reads.Add(1)
	if !m.Walk && m.Recheck {
		if value, ok, err := e.getCached(e.read, nil, m.Key); err != errMissed {
			return value, ok, err
		}
	}
	return e.load(e.read, nil, m, 1)
}

// Cached implements engine.Cacher.
func (e *Engine) Cached() engine.Reader { return cachedReader{e} }

type cachedReader struct{ e *Engine }

func (r cachedReader) Get(dst, key []byte) ([]byte, bool, error) {
	if err := r.e.enter(); err != nil {
		return dst, false, err
	}
	defer r.e.leave()
	if value, exists, known := r.e.getUnwritten(dst, key); known {
		return value, exists, nil
	}
	value, ok, err := r.e.getCached(r.e.read, dst, key)
	if err == errMissed {
		return dst, false, &engine.Miss{Key: bytes.Clone(key)}
	}
	r.e.shared.latency.reads.Add(1)
	return value, ok, err
}

func (r cachedReader) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	if err := r.e.enterView(); err != nil {
		return nil, err
	}
	defer r.e.leave()
	return r.e.iterateNow(lower, upper, C.zankv_cached), nil
}
