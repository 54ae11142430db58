package message

import (
	"crypto/sha256"
	"encoding/hex"
	"sync"
	"sync/atomic"
	"unsafe"
)

// batch is a Batch that is being filled. Keys and values of ordinary size are stored one after the
// other in its arena. The arena moves when it grows, so they are known by their offsets until the
// batch is sent. Larger values have memory of their own, which several batches may share.
type batch struct {
	Batch
	arena  []byte
	spans  []span
	larges []*largeLine
	// reserved is the number of bytes that the batch has reserved from the share.
	reserved int64
	// flushed says that the sender should append the batch as soon as it can.
	flushed bool
}

// span gives the offsets of a message's key and value in the arena.
type span struct {
	key, value, end int
	outside         bool // the message has its own slices, outside the arena
	keyless         bool
}

// largeLine is the memory of a line that is larger than a batch, or is split into several messages.
type largeLine struct {
	key, value []byte
	refs       atomic.Int32
	// shared and common are the bytes reserved for it from the share and from the budget's common
	// half.
	shared, common int64
}

// messageBytes is the memory of a message without its key and value.
const messageBytes = int64(unsafe.Sizeof(Message{}) + unsafe.Sizeof(span{}))

// memoryUsed returns the memory that the batch uses, without larges.
func (b *batch) memoryUsed() int64 { return int64(len(b.arena)) + int64(len(b.Messages))*messageBytes }

var batches = sync.Pool{New: func() any { return new(batch) }}

// batchKept bounds the memory of a batch that is kept for reuse.
const batchKept = 2 << 20

func newBatch() *batch { return batches.Get().(*batch) }

func (b *batch) free() {
	if cap(b.arena) > batchKept || int64(cap(b.Messages))*messageBytes > batchKept {
		return
	}
	clear(b.larges)
	clear(b.Messages) // otherwise they would keep large values alive
	*b = batch{Batch: Batch{Messages: b.Messages[:0]}, arena: b.arena[:0], spans: b.spans[:0], larges: b.larges[:0]}
	batches.Put(b)
}

// add appends a message whose key begins at start in the arena. The value begins at value and ends
// with the arena.
func (b *batch) add(m *Message, start, value int, keyless bool) {
	b.Messages = append(b.Messages, *m)
	b.spans = append(b.spans, span{start, value, len(b.arena), false, keyless})
	b.Bytes += len(b.arena) - start
}

// addOutside appends a message whose slices are in l.
func (b *batch) addOutside(m *Message, l *largeLine) {
	b.Messages = append(b.Messages, *m)
	b.spans = append(b.spans, span{outside: true})
	b.Bytes += len(m.Key) + len(m.Value)
	if n := len(b.larges); n == 0 || b.larges[n-1] != l {
		b.larges = append(b.larges, l)
		l.refs.Add(1)
	}
}

// finish sets the Key and Value of the messages that are in the arena.
func (b *batch) finish() *Batch {
	if b.arena == nil { // a tombstone of the empty key adds no bytes, but its key must not be nil
		b.arena = []byte{}
	}
	for i := range b.spans {
		s, m := &b.spans[i], &b.Messages[i]
		if s.outside {
			continue
		}
		m.Key, m.Value = nil, nil
		if !s.keyless {
			m.Key = b.arena[s.key:s.value:s.value]
		}
		if s.value < s.end { // else it is a tombstone
			m.Value = b.arena[s.value:s.end:s.end]
		}
	}
	return &b.Batch
}

// ShortKey returns the key for a message of at most maxBytes. That is the Redis key itself if it
// takes at most a quarter of maxBytes. For a longer key it is "sha256:" and the key's SHA-256 in
// hexadecimal digits. The line has the full key in any case.
func ShortKey(key []byte, maxBytes int) []byte {
	if len(key) <= maxBytes/4 {
		return key
	}
	sum := sha256.Sum256(key)
	return hex.AppendEncode([]byte("sha256:"), sum[:])
}
