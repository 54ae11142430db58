package store

import "github.com/zankv/zankv/cluster/store/rowcache"

// A write reads its key's meta row first. These methods let others load that row beforehand, so that the
// goroutine that evaluates needn't wait for the engine. None of them changes the result of a read, and any
// goroutine may call them, even after the engine is closed.

// noteMiss records that the engine had a row that the cache lacked. size includes the cache's key.
func (s *Store) noteMiss(size int) {
	if size <= rowcache.MaxEntry && !s.missed.Load() { // readers share the flag's cache line
		s.missed.Store(true)
	}
}

// TakeMissed reports whether a key's row was missing from the cache since the last call.
func (s *Store) TakeMissed() bool { return s.missed.Swap(false) }

// Lacks reports whether Warm would add a key's meta row to the cache.
func (s *Store) Lacks(key []byte) bool {
	epoch := s.lastEpoch.Load()
	if epoch == 0 || len(key) >= cachedKey {
		return false
	}
	var buf [epochSize + cachedKey]byte
	return !s.cache.rows.Has(appendMetaKey(appendCacheKey(buf[:0], epoch, nil), key))
}

// Warm reads a key's meta row into the cache, or its absence. If a commit gets in between, only the engine's
// own caches get the row. It uses buf as Meta does. worth is false if the row is too large for the cache, or
// can't be read.
func (s *Store) Warm(buf, key []byte) (buf2 []byte, worth bool) {
	moment, still := s.Moment()
	epoch := s.epoch.Load()
	buf = appendMetaKey(appendCacheKey(buf[:0], epoch, nil), key)
	n := len(buf)
	buf, found, err := s.engine.Get(buf, buf[epochSize:n])
	if err != nil || len(buf) > rowcache.MaxEntry {
		return nil, false
	}
	if found {
		s.noteMiss(len(buf))
	}
	if still && epoch != 0 {
		s.load(moment, buf[:n], buf[n:], (*rowcache.Cache).Set)
	}
	return buf, true
}
