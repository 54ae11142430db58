// Package rowcache is a cache of byte strings with a bounded amount of memory, outside Go's heap.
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
	"math/rand/v2"
	"runtime"
	"syscall"
)

// MaxEntry bounds the length of a key and its value together. Longer ones aren't cached.
const MaxEntry = 60 << 10

const (
	leastShards, mostShards = 128, 4096
	leastBytes              = 32 << 20
	mostBytes               = leastShards << 31 // a shard's offsets have 32 bits
	// resizedBytes is the size up to which shards should grow. Resizing one holds its lock for some milliseconds.
	resizedBytes = 32 << 20
)

// Cache maps keys to values.
type Cache struct {
	seed   maphash.Seed
	shards []shard // a power of two
}

// New returns a cache that takes this many bytes, but at least 32 MiB. Lend can add up to mostLoan. The
// system provides the memory as the cache fills. If it refuses to promise that much, the cache is smaller.
func New(bytes, mostLoan int) *Cache {
	bytes = min(max(bytes, leastBytes), mostBytes)
	memory, unmap := reserve(min(bytes+mostLoan, mostBytes))
	bytes = min(bytes, len(memory))
	n := leastShards
	for mostLoan > 0 && n < mostShards && len(memory)/n > resizedBytes && bytes/(2*n) >= leastBytes/leastShards {
		n *= 2
	}
	c := &Cache{seed: maphash.MakeSeed(), shards: make([]shard, n)}
	// Whoever uses the memory holds a shard's lock, and so keeps the shards alive.
	runtime.AddCleanup(&c.shards[0], unmap, memory)
	each := len(memory) / n / bucketBytes * bucketBytes
	for i := range c.shards {
		c.shards[i].init(c.seed, memory[i*each:][:each], min(bytes/n, each))
	}
	return c
}

// reserve returns zeroed memory, and the function that frees it.
func reserve(bytes int) (memory []byte, unmap func([]byte)) {
	const flags = syscall.MAP_ANON | syscall.MAP_PRIVATE | syscall.MAP_NORESERVE
	for ; bytes >= leastBytes; bytes /= 2 {
		if memory, err := syscall.Mmap(-1, 0, bytes, syscall.PROT_READ|syscall.PROT_WRITE, flags); err == nil {
			return memory, func(memory []byte) { _ = syscall.Munmap(memory) }
		}
	}
	return make([]byte, leastBytes), func([]byte) {}
}

func (c *Cache) shardOf(hash uint64) *shard { return &c.shards[hash&uint64(len(c.shards)-1)] }

// lock returns the key's shard, locked, and the key's hash.
func (c *Cache) lock(key []byte) (*shard, uint64) {
	hash := maphash.Bytes(c.seed, key)
	s := c.shardOf(hash)
	s.Lock()
	return s, hash
}

// Has reports whether the cache has the key. That doesn't count as a use.
func (c *Cache) Has(key []byte) bool {
	s, hash := c.lock(key)
	defer s.Unlock()
	slot, _ := s.find(hash, key)
	return slot != nil
}

// Peek is Get for a rehearsal of a read. Stats doesn't count it.
func (c *Cache) Peek(dst, key []byte) (value []byte, ok bool) {
	s, hash := c.lock(key)
	defer s.Unlock()
	slot, e := s.find(hash, key)
	if slot == nil {
		return dst, false
	}
	e.setState(used)
	return append(dst, e.value()...), true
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
func (c *Cache) Set(key, value []byte) { c.set(key, value, true) }

// Replace is Set for a key that the cache has. It does nothing for other keys.
func (c *Cache) Replace(key, value []byte) { c.set(key, value, false) }

func (c *Cache) set(key, value []byte, adds bool) {
	s, hash := c.lock(key)
	defer s.Unlock()
	if slot, e := s.find(hash, key); slot != nil {
		if e.replace(value) {
			e.setState(used)
			return
		}
		s.remove(slot)
	} else if !adds {
		return
	}
	if len(key)+len(value) <= MaxEntry {
		s.add(hash, key, value)
	}
}

// admitEvery is the number of offers of which a full cache takes one.
const admitEvery = 8

// Offer is Set for a value that was read and may never be read again. The cache must not have another
// value of the key. To take a value into a full cache costs a copy and displaces another, so that takes only
// some. A key that is read often soon gets in.
func (c *Cache) Offer(key, value []byte) {
	s, hash := c.lock(key)
	defer s.Unlock()
	if s.full() && rand.Uint32N(admitEvery) != 0 {
		return
	}
	if slot, _ := s.find(hash, key); slot == nil && len(key)+len(value) <= MaxEntry {
		s.add(hash, key, value)
	}
}

// Blank empties the key's value, if it is there. The entry keeps its room for the next Set.
func (c *Cache) Blank(key []byte) {
	s, hash := c.lock(key)
	defer s.Unlock()
	if slot, e := s.find(hash, key); slot != nil {
		e.setValueLength(0)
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
	// Bytes is the memory that entries have filled so far. MaxBytes is the most that they can, with the
	// current loan.
	Bytes, MaxBytes uint64
}

// Stats visits all shards, so don't call it on a hot path.
func (c *Cache) Stats() (all Stats) {
	for i := range c.shards {
		s := &c.shards[i]
		s.Lock()
		all.Gets, all.Misses, all.Entries = all.Gets+s.gets, all.Misses+s.misses, all.Entries+s.entries
		all.Bytes, all.MaxBytes = all.Bytes+uint64(max(s.head, s.end)), all.MaxBytes+uint64(ringBytes(s.allowed))
		s.Unlock()
	}
	return all
}
