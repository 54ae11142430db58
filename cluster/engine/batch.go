package engine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
)

// Batch is a list of changes that an engine applies in order and atomically. It has the layout of
// RocksDB's own write batches, so that handing one over costs one copy:
//
//	offset 0   8 bytes   sequence number, zero here
//	offset 8   4 bytes   count of records, little-endian
//	offset 12            records, each
//	                     0x01 varint length key, varint length value   put
//	                     0x00 varint length key                        delete
//	                     0x0F varint length start, varint length end   delete of [start, end)
//
// Source: RocksDB 7.8 db/write_batch.cc. The zero Batch is empty and ready for use.
type Batch struct {
	rep     []byte
	count   uint32
	ranges  bool
	bulk    bool
	longest int
}

const (
	batchHeader = 12
	tagDelete   = 0x00
	tagPut      = 0x01
	tagRange    = 0x0F
)

func (b *Batch) grow(tag byte) {
	if len(b.rep) == 0 {
		b.rep = append(b.rep, make([]byte, batchHeader)...)
	}
	b.rep = append(b.rep, tag)
	b.count++
}

// doubledFrom is the size from which a batch doubles its memory. By itself, append would grow it
// by a quarter each time, and copy a large batch five times.
const doubledFrom = 1 << 20

func (b *Batch) bytes(p []byte) {
	if need := binary.MaxVarintLen64 + len(p); len(b.rep) >= doubledFrom && cap(b.rep)-len(b.rep) < need {
		b.rep = slices.Grow(b.rep, max(len(b.rep), need))
	}
	b.rep = binary.AppendUvarint(b.rep, uint64(len(p)))
	b.rep = append(b.rep, p...)
}

// Put sets key to value. Both are copied.
func (b *Batch) Put(key, value []byte) {
	b.grow(tagPut)
	b.bytes(key)
	b.bytes(value)
	b.longest = max(b.longest, len(value))
}

// Delete removes key if it exists.
func (b *Batch) Delete(key []byte) {
	b.grow(tagDelete)
	b.bytes(key)
}

// DeleteRange removes the keys in start ≤ key < end. It does nothing if start is not below end.
func (b *Batch) DeleteRange(start, end []byte) {
	if bytes.Compare(start, end) >= 0 {
		return
	}
	b.grow(tagRange)
	b.ranges = true
	b.bytes(start)
	b.bytes(end)
}

// Count is the number of changes. Len is the size in bytes.
func (b *Batch) Count() int { return int(b.count) }
func (b *Batch) Len() int   { return len(b.rep) }

// Longest is the length of the longest value.
func (b *Batch) Longest() int { return b.longest }

// DeletesRanges reports whether one of the changes is a DeleteRange.
func (b *Batch) DeletesRanges() bool { return b.ranges }

// MarkBulk says that the batch is one of many that bring new keys in ascending order. An engine may
// store those more cheaply. Nothing else depends on the mark being right.
func (b *Batch) MarkBulk() { b.bulk = true }

// Bulk reports whether MarkBulk was called since the last Reset.
func (b *Batch) Bulk() bool { return b.bulk }

// Reset empties the batch and keeps its memory.
func (b *Batch) Reset() { *b = Batch{rep: b.rep[:0]} }

// Clone returns a copy that shares no memory with b.
func (b *Batch) Clone() *Batch {
	c := *b
	c.rep = bytes.Clone(b.rep)
	return &c
}

// Rep returns the batch in the layout above. The slice belongs to the batch and is valid until the
// next change. For an empty batch it is empty.
func (b *Batch) Rep() []byte {
	if len(b.rep) > 0 {
		binary.LittleEndian.PutUint32(b.rep[8:], b.count)
	}
	return b.rep
}

// Each calls put, del and delRange for the changes in order. The slices point into the batch.
func (b *Batch) Each(put func(key, value []byte), del func(key []byte), delRange func(start, end []byte)) error {
	if len(b.rep) == 0 {
		return nil
	}
	p := b.rep[batchHeader:]
	take := func() []byte {
		n, w := binary.Uvarint(p)
		field := p[w : w+int(n)]
		p = p[w+int(n):]
		return field
	}
	for len(p) > 0 {
		tag := p[0]
		p = p[1:]
		switch tag {
		case tagPut:
			key := take()
			put(key, take())
		case tagDelete:
			del(take())
		case tagRange:
			start := take()
			delRange(start, take())
		default:
			return fmt.Errorf("engine: batch: unknown tag %#x", tag)
		}
	}
	return nil
}
