package replay

import (
	"context"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// request is a request to a target partition, either a range or a chunk, that is being filled, waits
// or is in flight. buf has the wire form of a Range or a Chunk of replay.proto. Both are messages
// whose only field is a repeated field 1.
type request struct {
	next *request
	buf  []byte
	// from and to are the ends of a range; to is set when the request is sealed. time is the
	// source's clock at to.
	from, to store.MutationPosition
	time     int64
	origins  *replaypb.Origins // the source's, at to or earlier
	// through is the last key that a chunk covers. end: the chunk covers all remaining keys.
	through []byte
	end     bool
	chunk   bool
	// ready: the request may be sent. sealed: nothing more may be added.
	ready, sealed bool
	mutations     int
	names         event.Names
	large         *large
	paid          int64
}

const (
	// parcelBytes is the memory that a request takes besides its data.
	parcelBytes = 256
	// maxMutations is the maximum number of mutations in a range, unless a single event has more.
	maxMutations = 50_000
	// smallBuffer is the initial size of a buffer. Buffers from pooledBuffer to keptBuffer bytes
	// are reused.
	smallBuffer  = 512
	pooledBuffer = 64 << 10
	keptBuffer   = 4 << 20
)

// large is budget for an event that is larger than the writer's share. It comes from the common
// half of the budget, and is released with the last parcel that has a part of the event.
type large struct {
	taken int64
	refs  int // guarded by Writer.mu
}

// buffers is the pool of reusable buffers.
var buffers sync.Pool // *[]byte

// newBuffer returns an empty buffer with a capacity of about size bytes.
func newBuffer(size int) []byte {
	if size >= pooledBuffer {
		if b, ok := buffers.Get().(*[]byte); ok {
			return (*b)[:0]
		}
	}
	return make([]byte, 0, max(size, smallBuffer))
}

func freeBuffer(b []byte) {
	if cap(b) >= pooledBuffer && cap(b) <= keptBuffer {
		b = b[:0]
		buffers.Put(&b)
	}
}

// grown returns buf with room for n more bytes. Small buffers double, large ones grow by half.
func grown(buf []byte, n int) []byte {
	want := len(buf) + n
	if want <= cap(buf) {
		return buf
	}
	size := 2 * cap(buf)
	if size > pooledBuffer {
		size = cap(buf) + cap(buf)/2
	}
	b := append(newBuffer(max(size, want)), buf...)
	if cap(b)-len(b) < n { // the pooled buffer is too small
		b = append(make([]byte, 0, max(size, want)), buf...)
	}
	freeBuffer(buf)
	return b
}

// The wire form. A length is written before its value is known. It gets five bytes that are filled
// in later: protobuf accepts varints that are longer than necessary.
const (
	tagSlice    = 1<<3 | 2 // Range.slices and Chunk.events
	tagTerm     = 1 << 3   // fields of Slice
	tagIndex    = 2 << 3
	tagNumbers  = 3<<3 | 2
	tagEvent    = 4<<3 | 2
	lengthBytes = 5
	// sliceBytes is the maximum size of a slice without its numbers and its event.
	sliceBytes = 2*(1+lengthBytes) + 2*11 + 1 + lengthBytes
)

func reserveLength(b []byte, tag byte) []byte { return append(b, tag, 0, 0, 0, 0, 0) }

// putLength fills in the length field that ends at offset at. It counts the bytes from there to the
// end of b.
func putLength(b []byte, at int) {
	n := uint64(len(b) - at)
	for i := at - lengthBytes; i < at-1; i++ {
		b[i] = byte(n) | 0x80
		n >>= 7
	}
	b[at-1] = byte(n)
}

// appendSlice appends a sublink's part of an event.
func appendSlice(b []byte, at event.Position, numbers []uint32, part *event.Event) []byte {
	b = reserveLength(b, tagSlice)
	slice := len(b)
	b = appendUvarint(append(b, tagTerm), at.Term)
	b = appendUvarint(append(b, tagIndex), at.Index)
	if numbers != nil {
		b = reserveLength(b, tagNumbers)
		begin := len(b)
		for _, n := range numbers {
			b = appendUvarint(b, uint64(n))
		}
		putLength(b, begin)
	}
	b = appendEvent(b, tagEvent, part)
	putLength(b, slice)
	return b
}

// appendEvent appends a field that holds an event in its logged form.
func appendEvent(b []byte, tag byte, part *event.Event) []byte {
	b = reserveLength(b, tag)
	begin := len(b)
	part.Format = event.FormatOf(part.Mutations)
	b = event.Append(b, part)
	putLength(b, begin)
	return b
}

func appendUvarint(b []byte, v uint64) []byte {
	for v >= 0x80 {
		b = append(b, byte(v)|0x80)
		v >>= 7
	}
	return append(b, byte(v))
}

// pay charges the request's current memory to the writer's share of the budget.
func (w *Writer) pay(p *request) {
	held := int64(0)
	if p.large == nil {
		held = parcelBytes + int64(cap(p.buf))
	}
	w.charge(held - p.paid)
	p.paid = held
}

// charge charges n bytes to the writer's share, or returns them if n is negative.
func (w *Writer) charge(n int64) {
	if n != 0 {
		w.share.Take(n)
		w.meter.Buffered.Add(n)
	}
}

// discardLocked releases the request's memory and its budget.
func (w *Writer) discardLocked(p *request) {
	w.charge(-p.paid)
	p.paid = 0
	freeBuffer(p.buf)
	p.buf = nil
	if l := p.large; l != nil {
		p.large = nil
		w.unrefLocked(l)
	}
}

func (w *Writer) unrefLocked(l *large) {
	if l.refs--; l.refs == 0 {
		w.target.Budget.Release(l.taken)
		w.meter.Buffered.Add(-l.taken)
	}
}

// reserveMemory waits until the writer may hold need more bytes. If an event is larger than the writer's
// whole share, room takes the budget from the common half and returns it; such an event goes into
// parcels of its own.
func (w *Writer) reserveMemory(ctx context.Context, need int64) (*large, error) {
	for {
		limit := w.share.Limit()
		if w.share.Held()+need <= limit {
			return nil, nil
		}
		w.flushLargeChunks()
		if need > limit {
			return w.borrowSharedBudget(ctx, need)
		}
		if err := w.wait(ctx); err != nil {
			return nil, err
		}
	}
}

func (w *Writer) borrowSharedBudget(ctx context.Context, need int64) (*large, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(w.ctx, stop)()
	begin := time.Now()
	taken, err := w.target.Budget.Acquire(ctx, need)
	w.meter.WaitQuota.Add(int64(time.Since(begin)))
	if err != nil {
		if e := w.Err(); e != nil {
			return nil, e
		}
		return nil, err
	}
	w.meter.Buffered.Add(taken)
	return &large{taken: taken, refs: 1}, nil
}
