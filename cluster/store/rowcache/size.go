package rowcache

import (
	"hash/maphash"
	"os"
	"syscall"
	"unsafe"
)

// A shard grows only when it is full, and its index with it. An index of the largest size would be touched
// all over by the first keys, and so take its memory at once.

const (
	bucketBytes = int(unsafe.Sizeof(bucket{}))
	// indexShare is the part of the memory, one in so many, that the index takes. It then has a slot
	// for each 70 bytes of entries.
	indexShare = 12
)

// bucketsIn and ringBytes divide the size of a shard. Both only grow with it.
func bucketsIn(size int) int { return size / indexShare / bucketBytes }
func ringBytes(size int) int { return size - size/indexShare }

// Lend sets how many bytes the cache may take beyond its own size. It drops the entries that exceed
// that, and gives their memory back to the system.
func (c *Cache) Lend(bytes int64) {
	for i := range c.shards {
		s := &c.shards[i]
		s.Lock()
		s.allowed = min(s.own+int(bytes)/len(c.shards), len(s.index)*bucketBytes+len(s.ring))
		if s.size > s.allowed {
			s.resize(s.allowed)
		}
		s.Unlock()
	}
}

// Borrowed returns the smallest loan with which the cache keeps all its entries.
func (c *Cache) Borrowed() int64 {
	most := 0
	for i := range c.shards {
		s := &c.shards[i]
		s.Lock()
		most = max(most, s.size-s.own)
		s.Unlock()
	}
	return int64(most * len(c.shards))
}

// init makes an empty shard in zeroed memory, of which it owns so many bytes.
func (s *shard) init(seed maphash.Seed, memory []byte, own int) {
	buckets := bucketsIn(len(memory))
	s.seed, s.own, s.allowed = seed, own, own
	s.index, s.ring = unsafe.Slice((*bucket)(unsafe.Pointer(&memory[0])), buckets), memory[buckets*bucketBytes:]
	s.resize(own)
}

// full reports whether a new entry would displace one that is alive, as a rule.
func (s *shard) full() bool { return s.size >= s.allowed && s.live > s.length/8*7 }

// maybeGrow grows a full shard by half, if it may. A ring that is mostly dead has room enough.
func (s *shard) maybeGrow() bool {
	if s.size >= s.allowed || s.live < s.length/2 {
		return false
	}
	s.resize(min(s.size+s.size/2, s.allowed))
	return true
}

// resize sets the shard's size, and builds the index again from the entries that lie within the new ring.
func (s *shard) resize(size int) {
	oldLength, oldIndex := s.length, s.index[len(s.index)-int(s.buckets.Load()):]
	clear(oldIndex)
	s.size, s.length, s.entries, s.live = size, ringBytes(size), 0, 0
	s.buckets.Store(uint64(bucketsIn(size)))
	s.head = s.relink(0, s.head)
	if s.end = s.relink(s.tail, s.end); s.end == s.tail { // there are no older entries
		s.tail, s.end = s.length, s.head
	}
	if s.length < oldLength {
		release(s.ring[s.length:oldLength])
		unused := (len(oldIndex) - bucketsIn(size)) * bucketBytes
		release(unsafe.Slice((*byte)(unsafe.Pointer(&oldIndex[0])), unused))
	}
}

// relink links the entries between two offsets, and returns the end of the last one that fits into the ring.
func (s *shard) relink(from, to int) int {
	for from < to {
		e := entry(s.ring[from:])
		if from+e.size() > s.length {
			break
		}
		if e.state() != dead {
			s.link(maphash.Bytes(s.seed, e.key()), from, e.size())
		}
		from += e.size()
	}
	return from
}

// release gives the whole pages within some memory back to the system. They read as zeros afterwards.
func release(memory []byte) {
	page := os.Getpagesize()
	skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(memory))) % uintptr(page))
	if pages := (len(memory) - skip) / page; pages > 0 {
		_ = syscall.Madvise(memory[skip:][:pages*page], syscall.MADV_DONTNEED) // else they stay, which is safe
	}
}
