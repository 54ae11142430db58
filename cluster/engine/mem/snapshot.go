package mem

import (
	"sync/atomic"

	"github.com/zankv/zankv/cluster/engine"
)

// snapshot reads one tree. It returns ErrClosed once it is closed, and if the engine was already
// closed when it was taken.
type snapshot struct {
	engine *Engine
	root   *node
	open   atomic.Bool
}

func (s *snapshot) Get(dst, key []byte) ([]byte, bool, error) {
	if !s.open.Load() {
		return dst, false, engine.ErrClosed
	}
	return get(s.root, s.engine.options.Disk, dst, key)
}

func (s *snapshot) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	if !s.open.Load() {
		return nil, engine.ErrClosed
	}
	return newIterator(s.engine, s.root, lower, upper), nil
}

func (s *snapshot) Close() {
	if s.open.CompareAndSwap(true, false) {
		s.engine.views.Add(-1)
	}
}
