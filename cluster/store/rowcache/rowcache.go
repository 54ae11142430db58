// Package rowcache is a cache of byte strings with a fixed amount of memory, outside Go's heap.
//
// It suits a store whose hot keys are rewritten all the time. A new value takes the place of the old
// one if it fits there, so rewriting a key displaces nothing. An entry that was used since it was last
// looked at is passed over when room is needed, so a flood of new keys doesn't displace those that are
// read. A lookup touches one line of the index, and the entry.
//
// Get never returns a value that was replaced or deleted, or that belongs to another key. Any entry may
// be missing. All methods may be called from any goroutine.
package rowcache

import (
	"hash/maphash"
	"runtime"
	"syscall"
	"unsafe"
)

// MaxEntry bounds the length of a key and its value together. Longer ones aren't cached.
const MaxEntry = 60 << 10

const (
	shards     = 128
	leastBytes = 32 << 20
	mostBytes  = shards << 31 // a shard's offsets have 32 bits
	// indexShare is the part of the memory, one in so many, that the index takes. It then has a slot
	// for each 70 bytes of entries.
	indexShare = 12
)

// Cache maps keys to values.
type Cache struct {
	seed   maphash.Seed
	shards *[shards]shard
}

// New returns a cache that takes this many bytes, but at least 32 MiB. The system provides the memory as
// the cache fills. If it refuses to promise that much, the cache is smaller.
func New(bytes int) *Cache {
	c := &Cache{seed: maphash.MakeSeed(), shards: new([shards]shard)}
	const bucketBytes = int(unsafe.Sizeof(bucket{}))
	memory := c.reserve(min(max(bytes, leastBytes), mostBytes))
	each := len(memory) / shards / bucketBytes * bucketBytes
	buckets := each / indexShare / bucketBytes
	for i := range c.shards {
		s, part := &c.shards[i], memory[i*each:][:each]
		s.seed, s.index = c.seed, unsafe.Slice((*bucket)(unsafe.Pointer(&part[0])), buckets)
		s.ring = part[buckets*bucketBytes:]
		s.tail = len(s.ring)
	}
	return c
}

// reserve returns zeroed memory that lasts as long as the shards. Whoever uses it holds a shard's lock,
// and so keeps the shards alive.
func (c *Cache) reserve(bytes int) []byte {
	for ; bytes >= leastBytes; bytes /= 2 {
		memory, err := syscall.Mmap(-1, 0, bytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE|syscall.MAP_NORESERVE)
		if err == nil {
			runtime.AddCleanup(c.shards, func(memory []byte) { _ = syscall.Munmap(memory) }, memory)
			return memory
		}
	}
	return make([]byte, leastBytes)
}

// lock returns the key's shard, locked, and the key's hash.
func (c *Cache) lock(key []byte) (*shard, uint64) {
	hash := maphash.Bytes(c.seed, key)
	s := &c.shards[hash%shards]
	s.Lock()
	return s, hash
}

// Get appends the key's value to dst. key may be a part of dst.
func (c *Cache) Get(dst, key []byte) (value []byte, ok bool) {
	s, hash := c.lock(key)
	defer s.Unlock()
	s.gets++
	slot, e := s.find(hash, key)
	if slot == nil {
		s.misses++
		return dst, false
	}
	e.setState(used)
	return append(dst, e.value()...), true
}

// Set copies the key and its value into the cache. If they are longer than MaxEntry, it deletes the
// key instead.
func (c *Cache) Set(key, value []byte) {
	s, hash := c.lock(key)
	defer s.Unlock()
	if slot, e := s.find(hash, key); slot != nil {
		if e.replace(value) {
			e.setState(used)
			return
		}
		s.remove(slot)
	}
	if len(key)+len(value) <= MaxEntry {
		s.add(hash, key, value)
	}
}

// Delete removes the key, if it is there.
func (c *Cache) Delete(key []byte) {
	s, hash := c.lock(key)
	defer s.Unlock()
	if slot, _ := s.find(hash, key); slot != nil {
		s.remove(slot)
	}
}

// Stats holds counts since the cache was made, and sizes.
type Stats struct {
	Gets, Misses, Entries uint64
	// Bytes is the memory that entries have filled so far. MaxBytes is the most that they can.
	Bytes, MaxBytes uint64
}

// Stats visits all shards, so don't call it on a hot path.
func (c *Cache) Stats() (all Stats) {
	for i := range c.shards {
		s := &c.shards[i]
		s.Lock()
		all.Gets, all.Misses, all.Entries = all.Gets+s.gets, all.Misses+s.misses, all.Entries+s.entries
		all.Bytes, all.MaxBytes = all.Bytes+uint64(max(s.head, s.end)), all.MaxBytes+uint64(len(s.ring))
		s.Unlock()
	}
	return all
}
