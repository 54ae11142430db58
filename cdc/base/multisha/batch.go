package multisha

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

const (
	// The waiting messages are hashed when they reach one of these limits. Short ones are then still
	// in the CPU's first cache.
	maxWaiting      = 128
	maxWaitingBytes = 512 << 10
	// From enoughBytes on, they are hashed as soon as no lane would be idle.
	enoughBytes = 64 << 10
	// maxMessageBytes is the longest message that waits. Too few longer ones would fit for a gain.
	maxMessageBytes = 64 << 10
	// keptBytes bounds the buffer that a Batch keeps after a long message.
	keptBytes = 1 << 20
)

// Batch is a list of SHA-256 sums, of which the last ones may not be computed yet. The zero Batch
// is empty and ready for use. It allocates only to grow its buffers.
type Batch[S ~[sha256.Size]byte] struct {
	sums    []S
	padded  []byte // the waiting messages, each padded to whole blocks
	waiting []message
}

// message is a message that waits in Batch.padded.
type message struct {
	offset, size uint32 // in bytes; size is without the padding
	sum          int    // its index in Batch.sums
}

// blocks returns the number of blocks with the padding, which takes at least 9 bytes.
func (m message) blocks() int { return int(m.size+8)/sha256.BlockSize + 1 }

// Len returns the number of sums.
func (b *Batch[S]) Len() int { return len(b.sums) }

// Reset empties the batch.
func (b *Batch[S]) Reset() { b.sums, b.padded, b.waiting = b.sums[:0], b.padded[:0], b.waiting[:0] }

// Add adds the sum of a message. write must append the message to buf and return the result. It
// must not keep buf, or change the bytes that buf already has.
func (b *Batch[S]) Add(write func(buf []byte) []byte) {
	offset := len(b.padded)
	buf := write(b.padded)
	size := len(buf) - offset
	if chosen.lanes == 0 || size > maxMessageBytes {
		b.sums = append(b.sums, sha256.Sum256(buf[offset:]))
		if cap(buf) <= keptBytes { // otherwise the old buffer still has the waiting messages
			b.padded = buf[:offset]
		}
		return
	}
	b.waiting = append(b.waiting, message{offset: uint32(offset), size: uint32(size), sum: len(b.sums)})
	b.padded, b.sums = appendPadding(buf, size), append(b.sums, S{})
	n, bytes := len(b.waiting), len(b.padded)
	if n == maxWaiting || bytes >= maxWaitingBytes || bytes >= enoughBytes && n%chosen.lanes == 0 {
		b.flush()
	}
}

// AddSums adds sums that the caller already has.
func (b *Batch[S]) AddSums(sums ...S) { b.sums = append(b.sums, sums...) }

// Truncate keeps only the first n sums.
func (b *Batch[S]) Truncate(n int) {
	if n < len(b.sums) {
		b.sums = b.Sums()[:n]
	}
}

// Sums returns all sums in the order in which they were added. The slice is the batch's own
// list, and is valid until the next change of the batch.
func (b *Batch[S]) Sums() []S {
	if len(b.waiting) > 0 {
		b.flush()
	}
	return b.sums
}

// appendPadding ends a message of size bytes: a one bit, zeros, and the length in bits.
func appendPadding(buf []byte, size int) []byte {
	padding := [sha256.BlockSize]byte{0x80}
	buf = append(buf, padding[:1+(-size-9)&(sha256.BlockSize-1)]...)
	return binary.BigEndian.AppendUint64(buf, uint64(size)*8)
}

// flush hashes the waiting messages, beginning with the longest ones.
func (b *Batch[S]) flush() {
	var buf [maxWaiting]message
	for rest := sortByBlocks(&buf, b.waiting); len(rest) > 0; {
		group := rest[max(0, len(rest)-chosen.lanes):]
		if chosen.pays(group) {
			b.hashInLanes(group)
			rest = rest[:len(rest)-len(group)]
			continue
		}
		// Without the longest message, the others may be similar enough.
		m := rest[len(rest)-1]
		b.sums[m.sum] = sha256.Sum256(b.padded[m.offset:][:m.size])
		rest = rest[:len(rest)-1]
	}
	b.padded, b.waiting = b.padded[:0], b.waiting[:0]
}

// sortByBlocks returns the messages in buf, shortest first. It sorts numbers, which is several
// times as fast as sorting with a function.
func sortByBlocks(buf *[maxWaiting]message, messages []message) []message {
	var keys [maxWaiting]uint32
	for i, m := range messages {
		keys[i] = uint32(m.blocks()*maxWaiting + i)
	}
	slices.Sort(keys[:len(messages)])
	for i := range messages {
		buf[i] = messages[keys[i]%maxWaiting]
	}
	return buf[:len(messages)]
}

// hashInLanes hashes each message in a lane of its own. They are sorted, shortest first.
func (b *Batch[S]) hashInLanes(group []message) {
	// The kernel reads a block in every lane. So an idle lane follows the longest message, or it
	// would run past the end of the buffer.
	longest := group[len(group)-1].offset
	var offsets [maxLanes]uint32
	for lane := range offsets {
		offsets[lane] = longest
		if lane < len(group) {
			offsets[lane] = group[lane].offset
		}
	}
	state, done := initial, 0
	for lane, m := range group {
		for ; done < m.blocks(); done++ {
			chosen.compress(&state, &b.padded[done*sha256.BlockSize], &offsets)
		}
		state.sum(lane, (*[sha256.Size]byte)(b.sums[m.sum][:]))
		offsets[lane] = longest
	}
}
