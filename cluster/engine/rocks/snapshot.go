package rocks

// #include "shim.h"
import "C"

import (
	"sync"

	"github.com/zankv/zankv/cluster/engine"
)

// snapshot reads one state of an engine. It returns ErrClosed once it is closed, and if the engine
// was already closed when it was taken. If a failed engine couldn't give it all batches, it returns
// that failure.
type snapshot struct {
	engine *Engine
	// reads hold it, so that a concurrent Close can't free memory that they use
	life    sync.RWMutex
	c       *C.rocksdb_snapshot_t
	options *C.rocksdb_readoptions_t
	sweep   bool
	// unusable is the error of all reads while c is nil.
	unusable error
}

func newSnapshot(e *Engine) *snapshot {
	e.views.Add(1)
	s := &snapshot{engine: e, c: C.rocksdb_create_snapshot(e.c), options: C.rocksdb_readoptions_create(), unusable: engine.ErrClosed}
	C.rocksdb_readoptions_set_snapshot(s.options, s.c)
	return s
}

func (s *snapshot) Get(dst, key []byte) ([]byte, bool, error) {
	s.life.RLock()
	defer s.life.RUnlock()
	if s.c == nil {
		return dst, false, s.unusable
	}
	return get(s.engine, s.options, dst, key)
}

func (s *snapshot) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	s.life.RLock()
	defer s.life.RUnlock()
	if s.c == nil {
		return nil, s.unusable
	}
	return newIterator(s.engine, s.c, lower, upper, s.sweep), nil
}

// Sweep implements engine.Sweeper.
func (s *snapshot) Sweep() { s.sweep = true }

func (s *snapshot) Close() {
	s.life.Lock()
	defer s.life.Unlock()
	if s.c == nil {
		return
	}
	C.rocksdb_readoptions_destroy(s.options)
	C.rocksdb_release_snapshot(s.engine.c, s.c)
	s.c, s.options = nil, nil
	s.engine.views.Add(-1)
}
