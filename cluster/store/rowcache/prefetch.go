package rowcache

import (
	"hash/maphash"
	"sync/atomic"
	"unsafe"
)

const (
	// PrefetchKeys is the number of keys whose memory is fetched together.
	PrefetchKeys = 16
	// prefetchBytes is the part of an entry that is fetched. The processor reads ahead in longer ones.
	prefetchBytes = 256
	cacheLine     = 64
)

// Prefetcher loads the entries of keys into the processor's cache before they are used. A lookup waits
// for memory twice, first for the bucket and then for the entry. A Prefetcher lets the waits of
// several keys overlap.
//
// It takes no lock and changes nothing. If it reads a bucket that is being changed, it fetches the
// wrong part of the ring, which does no harm. The zero Prefetcher is ready for use, by one goroutine.
type Prefetcher struct {
	keys [PrefetchKeys]struct {
		shard *shard
		hash  uint64
	}
	n int
}

// Add notes a key that will soon be looked up in c. It calls Fetch when PrefetchKeys have gathered.
func (p *Prefetcher) Add(c *Cache, key []byte) {
	k := &p.keys[p.n]
	k.hash = maphash.Bytes(c.seed, key)
	k.shard = c.shardOf(k.hash)
	if p.n++; p.n == PrefetchKeys {
		p.Fetch()
	}
}

// Fetch loads the entries of the keys that were added since its last call. It returns the number of
// entries that it has found. A single key has nothing to overlap with, and is left out.
//
// The loops are separate and short, because the processor overlaps only loads that are close together.
func (p *Prefetcher) Fetch() (found int) {
	keys := p.keys[:p.n]
	if p.n = 0; len(keys) < 2 {
		return 0
	}
	for _, k := range keys {
		b, _ := k.shard.place(k.hash)
		touch(unsafe.Pointer(b))
	}
	var entries [PrefetchKeys][]byte
	for _, k := range keys {
		if e := k.shard.guess(k.hash); e != nil {
			entries[found] = e
			found++
		}
	}
	for _, e := range entries[:found] {
		for at := 0; at < len(e); at += cacheLine {
			touch(unsafe.Pointer(&e[at]))
		}
	}
	return found
}

// guess returns the start of the first entry with a hash's tag, or nil. It needs no lock: a slot is
// read in one piece, and any value that it ever had lies within the ring.
func (s *shard) guess(hash uint64) []byte {
	b, tag := s.place(hash)
	for i := range b.tags {
		if b.tags[i] != tag {
			continue
		}
		if slot := int(atomic.LoadUint32(&b.slots[i])); slot != 0 {
			return s.ring[slot-1 : min(slot-1+prefetchBytes, len(s.ring))]
		}
	}
	return nil
}

// touch reads four bytes at an aligned address. The compiler doesn't remove an atomic load.
func touch(at unsafe.Pointer) { atomic.LoadUint32((*uint32)(at)) }
