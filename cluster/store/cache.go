package store

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store/rowcache"
)

// Cache holds recently used rows of the stores that serve clients, outside Go's heap. One cache
// serves a whole node. It holds:
//
//   - meta rows that were written or that a client has read
//   - element rows that were written more than once, such as a counter in a hash or a score that
//     changes. Elements that were written once don't displace them. List items are never cached.
//   - tombstones of keys, because the write that recreates a key reads its tombstone
//   - small hashes and sets that a client has read whole (cache_records.go)
//
// Its entries are
//
//	8 bytes epoch, little-endian · row's key → row's value, or for a meta row nothing: "there is no such row"
//
// An epoch belongs to one store and lasts from SetCaching(true) to the next change. A new epoch
// makes all older entries unreachable at once; they are displaced in time. A Cache is
// safe for concurrent use.
type Cache struct {
	rows     *rowcache.Cache
	preloads *preload.Pool
	epoch    atomic.Uint64
	// ranked is the memory of the rankings of all stores, in bytes (see ranking.go).
	ranked atomic.Int64
	// mostRanked is the memory at which no further ranking is built. At twice as much they are dropped.
	mostRanked int64
	off        bool
}

const epochSize = 8

// Preloaded rows take up to a quarter of the cache's size, within these bounds.
const leastPreloaded, mostPreloaded = 8 << 20, 256 << 20

// NewCache returns a cache with the sizes of rowcache.New. With negative bytes, no store uses its rows.
func NewCache(bytes, mostLoan int) *Cache {
	preloads := preload.NewPool(int64(min(max(bytes/4, leastPreloaded), mostPreloaded)))
	return &Cache{rows: rowcache.New(bytes, mostLoan), preloads: preloads, mostRanked: maxRanked, off: bytes < 0}
}

// Preloads returns the pool of the stores that use the cache, or a new one if the cache is nil.
func (c *Cache) Preloads() *preload.Pool {
	if c == nil {
		return preload.NewPool(leastPreloaded)
	}
	return c.preloads
}

// Rows returns the cache's memory, for the one who lends it more.
func (c *Cache) Rows() *rowcache.Cache { return c.rows }

// LimitRankings bounds the rankings of all stores, in bytes. Call it before a store uses the cache.
func (c *Cache) LimitRankings(bytes int64) { c.mostRanked = bytes / 2 }

// RankingBytes returns the memory of the rankings of all stores.
func (c *Cache) RankingBytes() int64 { return c.ranked.Load() }

// Stats reads the counters. Don't call it on a hot path.
func (c *Cache) Stats() rowcache.Stats { return c.rows.Stats() }

// newEpoch returns a new epoch. It is never 0, which means that a store doesn't cache.
func (c *Cache) newEpoch() uint64 { return c.epoch.Add(1) }

func appendCacheKey(dst []byte, epoch uint64, metaKey []byte) []byte {
	return append(binary.LittleEndian.AppendUint64(dst, epoch), metaKey...)
}

// load adds a row that was read from the engine, unless a commit has begun since the moment before
// that read. Otherwise a reader could get row 1 from the engine and be preempted. Commit would write
// row 2 to the engine and the cache. The reader would overwrite it with row 1, and everybody would read
// row 1 from then on. The lock keeps a commit from beginning between the check and the put.
func (s *Store) load(moment uint64, key, row []byte) {
	if !s.loading.TryRLock() {
		return
	}
	defer s.loading.RUnlock()
	if s.Unchanged(moment) {
		s.cache.rows.Offer(key, row)
	}
}

// Prefetcher loads cached rows into the processor's cache, several at a time.
type Prefetcher = rowcache.Prefetcher

// Prefetch adds a key's meta row to p. Any goroutine may call it, even after the engine is closed.
func (s *Store) Prefetch(p *Prefetcher, key []byte) {
	if epoch := s.epoch.Load(); epoch != 0 && len(key) < cachedKey {
		var buf [epochSize + cachedKey]byte
		p.Add(s.cache.rows, appendMetaKey(appendCacheKey(buf[:0], epoch, nil), key))
	}
}

// cached reads single rows from the cache if it has them, otherwise from the engine.
type cached struct {
	s      *Store
	below  engine.Reader
	unseen bool // the cache's hit rate doesn't count these reads
}

// cachedKey is the longest key that cached looks up in the cache. Longer keys aren't worth an
// allocation.
const cachedKey = 248

func (c cached) Get(dst, key []byte) (value []byte, ok bool, err error) {
	if epoch := c.s.epoch.Load(); epoch != 0 && len(key) <= cachedKey {
		var buf [epochSize + cachedKey]byte
		if entry := appendCacheKey(buf[:0], epoch, key); c.unseen {
			value, ok = c.s.cache.rows.Peek(dst, entry)
		} else {
			value, ok = c.s.cache.rows.Get(dst, entry)
		}
		if ok {
			return value, len(value) > len(dst), nil // an empty row says that there is none
		}
	}
	return c.below.Get(dst, key)
}

func (c cached) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	return c.below.NewIterator(lower, upper)
}
