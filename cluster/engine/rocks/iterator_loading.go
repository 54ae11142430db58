package rocks

// #include "shim.h"
import "C"

import "github.com/zankv/zankv/cluster/engine"

// loadingIterator is an ordinary iterator whose misses are timed, and wait on a reader if the disk is slow. It
// reads from the caches. After a miss it has the next rows loaded, and goes on where it was.
type loadingIterator struct {
	*iterator
	snapshot *snapshot
	weight   uint64 // see latency.sample
}

func newLoadingIterator(s *snapshot, lower, upper []byte, weight uint64) *loadingIterator {
	s.users.Add(1)
	return &loadingIterator{newIterator(s.engine, s.c, lower, upper, C.zankv_cached), s, weight}
}

// finishMove completes a move that has missed, and reports whether it had.
func (it *loadingIterator) finishMove() bool {
	m := it.miss()
	if m == nil {
		return false
	}
	e, last := it.engine, it.c.move == C.zankv_last
	_, _, _ = e.load(e.read, nil, m, it.weight) // the iterator meets an error again
	// The cache may not keep the block. And a walk on a fast disk has given its sample.
	if !e.Slow() || !it.resume(m, last) && it.miss() != nil {
		it.reopenBlocking()
		it.resume(m, last)
	}
	return true
}

func (it *loadingIterator) resume(m *engine.Miss, last bool) bool {
	switch {
	case !m.Reverse:
		return it.iterator.SeekGE(m.Lower)
	case last:
		return it.iterator.Last()
	}
	return it.iterator.SeekLT(m.Upper)
}

func (it *loadingIterator) reopenBlocking() {
	old := it.iterator
	lower, upper := old.bounds()
	it.iterator = newIterator(old.engine, it.snapshot.c, lower, upper, C.zankv_blocking)
	it.c.counting, it.c.deleted = old.c.counting, old.c.deleted
	old.Close()
}

func (it *loadingIterator) moved(valid bool) bool { return valid || it.finishMove() && it.valid }

func (it *loadingIterator) First() bool            { return it.moved(it.iterator.First()) }
func (it *loadingIterator) Last() bool             { return it.moved(it.iterator.Last()) }
func (it *loadingIterator) SeekGE(key []byte) bool { return it.moved(it.iterator.SeekGE(key)) }
func (it *loadingIterator) SeekLT(key []byte) bool { return it.moved(it.iterator.SeekLT(key)) }
func (it *loadingIterator) Next() bool             { return it.moved(it.iterator.Next()) }
func (it *loadingIterator) Prev() bool             { return it.moved(it.iterator.Prev()) }

func (it *loadingIterator) Skip(n int64, to []byte) (passed int64) {
	direction := min(max(n, -1), 1)
	for more := true; more; more = it.finishMove() {
		passed += it.iterator.Skip(n-direction*passed, to)
	}
	return passed
}

func (it *loadingIterator) Close() {
	if it.c != nil {
		it.snapshot.release() // first, because the iterator keeps the engine open
		it.iterator.Close()
	}
}
