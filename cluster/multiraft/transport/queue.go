package transport

import (
	"sync"

	"github.com/zankv/zankv/cdc/base/wakeup"
)

// Queued frames are stored in chunks of two sizes: a small one first, and large ones if more
// accumulates. A frame larger than both gets its own chunk. So a frame never spans two chunks, and
// no byte is copied again when the queue grows.
const (
	chunkSize      = 64 << 10
	largeChunkSize = 1<<20 + 16<<10 // a message at raft's usual limit of 1 MiB, plus its framing
)

var (
	chunkPool      = sync.Pool{New: func() any { return &chunk{buf: make([]byte, 0, chunkSize)} }}
	largeChunkPool = sync.Pool{New: func() any { return &chunk{buf: make([]byte, 0, largeChunkSize)} }}
)

type chunk struct{ buf []byte }

func newChunk(size int) *chunk {
	switch {
	case size > largeChunkSize:
		return &chunk{buf: make([]byte, 0, size)}
	case size > chunkSize:
		return largeChunkPool.Get().(*chunk)
	}
	return chunkPool.Get().(*chunk)
}

func freeChunks(chunks []*chunk) {
	for i, c := range chunks {
		chunks[i] = nil
		full := cap(c.buf)
		c.buf = c.buf[:0]
		switch full {
		case chunkSize:
			chunkPool.Put(c)
		case largeChunkSize:
			largeChunkPool.Put(c)
		}
	}
}

// queue holds the encoded frames that wait to be sent to one node.
type queue struct {
	budget     int64
	maxMessage int

	// wake holds a token when messages may be queued.
	wake chan struct{}

	mu struct {
		sync.Mutex
		chunks []*chunk
		spare  []*chunk // an emptied slice, for reuse
		held   int64    // bytes in chunks and in batches that aren't released yet
		count  int      // messages in chunks
		sizes  []int    // scratch: the protobuf sizes of the current frame's messages
		closed bool
	}
}

func newQueue(budget int64, maxMessage int) *queue {
	return &queue{budget: budget, maxMessage: maxMessage, wake: make(chan struct{}, 1)}
}

// put encodes msgs and appends them to the queue. dropped counts the messages lost because the
// budget is used up, tooLarge those that never fit.
func (q *queue) put(msgs []Message) (dropped, tooLarge int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.closed {
		return len(msgs), 0
	}
	for len(msgs) > 0 {
		n, size := q.frameLocked(msgs)
		switch {
		case n == 0:
			tooLarge++
			n = 1
		case q.mu.held >= q.budget:
			dropped += n
		default:
			if !q.encodeLocked(msgs[:n], size) {
				tooLarge += n
			}
		}
		msgs = msgs[n:]
	}
	if q.mu.count > 0 {
		wakeup.Send(q.wake)
	}
	return dropped, tooLarge
}

// frameLocked returns how many of msgs go into the next frame, and their encoded size. It stores
// their protobuf sizes. n is 0 if the first message exceeds the limit.
func (q *queue) frameLocked(msgs []Message) (n, size int) {
	q.mu.sizes = q.mu.sizes[:0]
	for i := range msgs {
		body := msgs[i].Message.Size()
		full := encodedSize(msgs[i].Group, body)
		if body > q.maxMessage || n == maxFrameMessages || (n > 0 && size+full > frameTarget) {
			break
		}
		q.mu.sizes = append(q.mu.sizes, body)
		n, size = n+1, size+full
	}
	return n, size
}

// encodeLocked appends one frame. If a message can't be encoded, it appends nothing and returns
// false.
func (q *queue) encodeLocked(msgs []Message, size int) bool {
	c := q.roomLocked(headerSize + size)
	start := len(c.buf)
	frame := c.buf[start : start+headerSize+size]
	at := headerSize
	for i := range msgs {
		n, err := putMessage(frame[at:], &msgs[i], q.mu.sizes[i])
		if err != nil {
			return false
		}
		at += n
	}
	putHeader(frame, frameMessages, uint16(len(msgs)), frame[headerSize:])
	c.buf = c.buf[:start+len(frame)]
	q.mu.held += int64(len(frame))
	q.mu.count += len(msgs)
	return true
}

// roomLocked returns the last chunk if it has room for size more bytes, or else a new chunk.
func (q *queue) roomLocked(size int) *chunk {
	if n := len(q.mu.chunks); n > 0 {
		if c := q.mu.chunks[n-1]; cap(c.buf)-len(c.buf) >= size {
			return c
		}
	}
	if len(q.mu.chunks) > 0 {
		size = max(size, chunkSize+1)
	}
	c := newChunk(size)
	q.mu.chunks = append(q.mu.chunks, c)
	return c
}

// batch is the content of a queue, taken out to be sent. Its bytes count against the budget until
// it is released.
type batch struct {
	chunks []*chunk
	count  int
	bytes  int64
}

// take removes everything from the queue and returns it. The batch has no messages if the queue is
// empty.
func (q *queue) take() batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	b := batch{chunks: q.mu.chunks, count: q.mu.count}
	for _, c := range b.chunks {
		b.bytes += int64(len(c.buf))
	}
	q.mu.chunks, q.mu.count = q.mu.spare, 0
	q.mu.spare = nil
	return b
}

// release frees a batch's memory after it was written or dropped.
func (q *queue) release(b batch) {
	freeChunks(b.chunks)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.held -= b.bytes
	q.mu.spare = b.chunks[:0]
}

// empty reports whether no message is queued.
func (q *queue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.count == 0
}

// close makes put drop all further messages.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.closed = true
}

// heldBytes returns the bytes that count against the budget.
func (q *queue) heldBytes() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.held
}
