package rocks

// #include "shim.h"
import "C"

import (
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/engine"
)

// snapshot reads one state of an engine. It returns ErrClosed once it is closed, and if the engine
// was already closed when it was taken. If a failed engine couldn't give it all batches, it returns
// that failure.
type snapshot struct {
	engine *Engine
	// reads hold it, so that a concurrent Close can't free memory that they use
	life        sync.RWMutex
	c           *C.rocksdb_snapshot_t
	layers      heldStack // on top of c
	layered     bool      // layers wasn't empty; read without the lock
	options     readOptions
	open, sweep bool
	// users counts the snapshot while it is open, and its loadingIterators. The last one frees c.
	users atomic.Int32
	// unusable is the error of all reads unless the snapshot is open.
	unusable error
}

func newSnapshot(e *Engine) *snapshot {
	e.views.Add(1)
	s := &snapshot{engine: e, open: true, unusable: engine.ErrClosed}
	s.layers = e.bulk.view(func() { s.c = C.rocksdb_create_snapshot(e.c) })
	s.options, s.layered = newReadOptions(s.c), len(s.layers.Stack) > 0
	s.users.Store(1)
	return s
}

func (s *snapshot) Get(dst, key []byte) ([]byte, bool, error) { return s.get(s.options, dst, key) }

// Pack implements engine.Packer.
func (s *snapshot) Pack(dst, prefix []byte) ([]byte, bool, error) {
	if s.layered {
		return engine.Pack(struct{ engine.Reader }{s}, dst, prefix) // without this method, so by an iterator
	}
	options := s.options
	options.pack = true
	return s.get(options, dst, prefix)
}

func (s *snapshot) get(options readOptions, dst, key []byte) ([]byte, bool, error) {
	s.life.RLock()
	defer s.life.RUnlock()
	if !s.open {
		return dst, false, s.unusable
	}
	if value, exists, known := s.layers.Get(dst, key); known {
		return value, exists, nil
	}
	return get(s.engine, options, dst, key)
}

func (s *snapshot) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	s.life.RLock()
	defer s.life.RUnlock()
	if !s.open {
		return nil, s.unusable
	}
	return s.layers.over(s.iterateBelowLayers(lower, upper), lower, upper), nil
}

func (s *snapshot) iterateBelowLayers(lower, upper []byte) engine.Iterator {
	if s.sweep {
		return newIterator(s.engine, s.c, lower, upper, C.zankv_sweeping)
	}
	if weight := s.engine.shared.latency.sample(); weight > 0 {
		return newLoadingIterator(s, lower, upper, weight)
	}
	return newIterator(s.engine, s.c, lower, upper, C.zankv_blocking)
}

// Sweep implements engine.Sweeper.
func (s *snapshot) Sweep() { s.sweep = true }

func (s *snapshot) Close() {
	s.life.Lock()
	defer s.life.Unlock()
	if !s.open {
		return
	}
	s.open = false
	s.layers.release()
	s.layers = heldStack{} // the caller may keep the closed snapshot
	s.options.destroy()
	s.release()
	s.engine.views.Add(-1)
}

func (s *snapshot) release() {
	if s.users.Add(-1) == 0 {
		C.rocksdb_release_snapshot(s.engine.c, s.c)
	}
}
