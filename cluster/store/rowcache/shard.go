package rowcache

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"sync"
	"sync/atomic"
)

// shard is a part of the cache with a lock of its own. Its entries lie in a ring:
//
//	0 ── newest entries ── head ── free ── tail ── oldest entries ── end ── free ── length
//
// Each entry that isn't dead has one slot of the index, and each slot in use names such an entry.
type shard struct {
	sync.Mutex
	seed maphash.Seed
	// index and ring have room for the largest size. The last buckets and the first bytes are in use, so that
	// a small shard touches few huge pages.
	index                   []bucket
	ring                    []byte
	buckets                 atomic.Uint64
	head, tail, end, length int

	gets, misses, entries uint64
	live                  int // bytes of the entries that aren't dead
	// The shard takes size bytes, at least own. It may grow up to allowed (size.go).
	size, own, allowed int
	_                  [32]byte // neighbours share no cache line
}

// bucket fills one cache line. A key can be in only one bucket.
type bucket struct {
	tags  [bucketSlots]uint16 // more bits of the keys' hashes
	slots [bucketSlots]uint32 // the offsets of the entries plus one, or 0
	_     [4]byte
}

const (
	bucketSlots = 10
	// mostSpared bounds the used entries that are passed over to make room for one.
	mostSpared = 16
)

// entry is the ring from an entry on:
//
//	2 bytes length of the key · 2 length of the value · 2 room for the value · 1 state · key · value
type entry []byte

const entryHeader = 7

// The states of an entry.
const (
	dead = iota
	idle
	used // since it was added or passed over
)

func (e entry) number(at int) int { return int(binary.LittleEndian.Uint16(e[at:])) }
func (e entry) key() []byte       { return e[entryHeader:][:e.number(0)] }
func (e entry) value() []byte     { return e[entryHeader+e.number(0):][:e.number(2)] }
func (e entry) size() int         { return entryHeader + e.number(0) + e.number(4) }
func (e entry) state() byte       { return e[6] }
func (e entry) setState(s byte)   { e[6] = s }

func (e entry) setValueLength(n int) { binary.LittleEndian.PutUint16(e[2:], uint16(n)) }

// replace replaces the value, if the new one fits and leaves no great part of the entry unused.
func (e entry) replace(value []byte) bool {
	if spare := e.number(4) - len(value); spare < 0 || spare > e.size()/2 {
		return false
	}
	e.setValueLength(len(value))
	copy(e.value(), value)
	return true
}

// place returns a hash's bucket and tag. Its lowest bits have chosen the shard.
func (s *shard) place(hash uint64) (*bucket, uint16) {
	return &s.index[len(s.index)-1-int(hash>>32*s.buckets.Load()>>32)], uint16(hash >> 16)
}

// find returns the key's slot and entry, or nil.
func (s *shard) find(hash uint64, key []byte) (*uint32, entry) {
	b, tag := s.place(hash)
	for i := range b.tags {
		if b.tags[i] == tag && b.slots[i] != 0 {
			if e := entry(s.ring[b.slots[i]-1:]); bytes.Equal(e.key(), key) {
				return &b.slots[i], e
			}
		}
	}
	return nil, nil
}

func (s *shard) remove(slot *uint32) {
	e := entry(s.ring[*slot-1:])
	e.setState(dead)
	*slot = 0
	s.entries--
	s.live -= e.size()
}

// add adds a key that isn't there.
func (s *shard) add(hash uint64, key, value []byte) {
	size := (entryHeader + len(key) + len(value) + 7) &^ 7 // a value may grow a little in its place
	s.makeRoom(size)
	e := entry(s.ring[s.head:])
	binary.LittleEndian.PutUint16(e, uint16(len(key)))
	e.setValueLength(len(value))
	binary.LittleEndian.PutUint16(e[4:], uint16(size-entryHeader-len(key)))
	e.setState(idle)
	copy(e.key(), key)
	copy(e.value(), value)
	s.link(hash, s.head, size)
	s.head += size
}

// link gives the entry at an offset its slot.
func (s *shard) link(hash uint64, offset, size int) {
	b, tag := s.place(hash)
	i := s.freeSlot(b, int(tag))
	b.tags[i], b.slots[i] = tag, uint32(offset+1)
	s.entries++
	s.live += size
}

// freeSlot returns an empty slot of the bucket. If all are in use, it removes an entry, an idle one
// if it can. from says where to begin, so that it isn't always the same slot.
func (s *shard) freeSlot(b *bucket, from int) int {
	for i, slot := range &b.slots {
		if slot == 0 {
			return i
		}
	}
	i := from % bucketSlots
	for range bucketSlots {
		e := entry(s.ring[b.slots[i]-1:])
		if e.state() == idle {
			break
		}
		e.setState(idle)
		i = (i + 1) % bucketSlots
	}
	s.remove(&b.slots[i])
	return i
}

// makeRoom frees size bytes at the head. It removes the oldest entries, and moves those that were used
// to the head instead. At the ring's end it grows the shard, if it may.
func (s *shard) makeRoom(size int) {
	for spared := 0; s.tail-s.head < size; {
		switch {
		case s.tail == s.length:
			if !s.maybeGrow() {
				s.head, s.tail, s.end = 0, 0, s.head
			}
		case s.tail == s.end:
			s.tail = s.length
		case s.passOldest(spared < mostSpared):
			spared++
		}
	}
}

// passOldest advances the tail by one entry. It reports whether that has moved to the head.
func (s *shard) passOldest(maySpare bool) bool {
	e := entry(s.ring[s.tail:])
	size := e.size()
	s.tail += size
	if e.state() == dead {
		return false
	}
	slot, _ := s.find(maphash.Bytes(s.seed, e.key()), e.key())
	if e.state() == idle || !maySpare {
		s.remove(slot)
		return false
	}
	e.setState(idle)
	copy(s.ring[s.head:], e[:size])
	*slot = uint32(s.head + 1)
	s.head += size
	return true
}
