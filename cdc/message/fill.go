package message

import (
	"bytes"
	"context"
	"fmt"
	"time"
)

// reserveStep is the number of bytes that are reserved from the share at a time, so that not every
// message needs a reservation.
const reserveStep = 64 << 10

// reserveRoom makes sure that the current batch has reserved room for one more message. The message takes
// need bytes in the arena and size bytes in total. If the batch is full or the share has no room,
// it is queued, and reserveRoom waits for the sender.
func (f *filler) reserveRoom(ctx context.Context, need, size int64) error {
	need += messageBytes
	for {
		if f.cur == nil {
			f.begin()
		}
		b := f.cur
		held := b.memoryUsed()
		full := held+need > f.batchTarget() || int64(b.Bytes)+size > int64(f.batchBytes)
		missing := held + need - b.reserved
		switch {
		case full && len(b.Messages) > 0:
		case missing <= 0:
			return nil
		case f.quota.tryReserve(b, max(missing, reserveStep)) || f.quota.tryReserve(b, missing):
			return nil
		case len(b.Messages) == 0 && f.sender.idle():
			// No memory will be returned to the share: a line takes all of it, or it has shrunk.
			f.quota.forceReserve(b, missing)
			return nil
		}
		if err := f.makeRoom(ctx); err != nil {
			return err
		}
	}
}

// makeRoom queues the current batch, or waits for the sender if the batch is empty.
func (f *filler) makeRoom(ctx context.Context) error {
	if f.filled() {
		return f.enqueueFull(ctx)
	}
	return f.wait(ctx)
}

func (f *filler) begin() {
	if f.cur = f.sender.reclaimBatch(); f.cur == nil {
		f.cur = newBatch()
	}
}

// appendLine appends a line as one message or several. estimate is an upper bound for the line's length,
// which may be slightly exceeded. p says how much of the line is already in the stream.
// appendLine leaves out that part, and advances p.
func (f *filler) appendLine(ctx context.Context, m *Message, key []byte, keyless bool, estimate int64,
	p *eventProgress, encode func(dst []byte) []byte) error {
	size := estimate + int64(len(key))
	if p.offset > 0 || size+messageBytes > f.batchTarget() {
		l, err := f.takeLarge(ctx, size)
		if err != nil {
			return err
		}
		l.value = encode(make([]byte, 0, estimate))
		return f.split(ctx, m, l, key, keyless, p)
	}
	if err := f.reserveRoom(ctx, size, size); err != nil {
		return err
	}
	b := f.cur
	start := len(b.arena)
	b.arena = append(b.arena, key...)
	line := len(b.arena)
	b.arena = encode(b.arena)
	b.arena = b.arena[:len(b.arena)-1]
	if len(b.arena)-start > f.maxBytes {
		return f.split(ctx, m, f.moveOut(b, start, line), key, keyless, p)
	}
	b.add(m, start, line, keyless)
	if over := b.memoryUsed() - b.reserved; over > 0 {
		f.quota.forceReserve(b, over)
	}
	return nil
}

// moveOut moves the last line out of a batch's arena, together with its reservation.
func (f *filler) moveOut(b *batch, start, line int) *largeLine {
	if over := b.memoryUsed() - b.reserved; over > 0 {
		f.quota.forceReserve(b, over)
	}
	l := &largeLine{value: append(bytes.Clone(b.arena[line:]), '\n'), shared: int64(len(b.arena) - start)}
	l.refs.Store(1)
	b.arena = b.arena[:start]
	b.reserved -= l.shared
	return l
}

// takeLarge reserves n bytes for a line that isn't encoded in a batch's arena. It takes them from
// the share if that is large enough, else from the budget's common half.
func (f *filler) takeLarge(ctx context.Context, n int64) (*largeLine, error) {
	l := new(largeLine)
	l.refs.Store(1)
	for n <= f.quota.share.Limit() {
		if b := f.cur; b != nil && len(b.Messages) == 0 {
			f.quota.returnToShare(b.reserved)
			b.reserved = 0
		}
		if f.quota.share.TryTake(n) {
			f.quota.meter.Buffered.Add(n)
			l.shared = n
			return l, nil
		}
		if err := f.makeRoom(ctx); err != nil {
			return nil, err
		}
	}
	if f.filled() {
		if err := f.enqueueFull(ctx); err != nil {
			return nil, err
		}
	}
	taken, err := f.acquire(ctx, n)
	l.common = taken
	f.quota.meter.Buffered.Add(taken)
	return l, err
}

// acquire reserves n bytes of the budget's common half. It adds the waiting time to the meter, and
// gives up when the writer fails.
func (f *filler) acquire(ctx context.Context, n int64) (int64, error) {
	if taken, ok := f.quota.budget.TryAcquire(n); ok {
		return taken, nil
	}
	waiting, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		ticker := time.NewTicker(waitStep)
		defer ticker.Stop()
		for last := time.Now(); ; {
			var ended bool
			select {
			case <-ticker.C:
			case <-f.sender.failed:
				stop()
				ended = true
			case <-waiting.Done():
				ended = true
			}
			now := time.Now()
			f.counts.waited += int64(now.Sub(last))
			f.quota.meter.WaitQuota.Add(int64(now.Sub(last)))
			if last = now; ended {
				return
			}
		}
	}()
	taken, err := f.quota.budget.Acquire(waiting, n)
	stop()
	<-done
	if failure := f.sender.failure(); err != nil && failure != nil {
		err = failure
	}
	return taken, err
}

// split appends the line in l, from p.offset on: as one message if it fits, else in parts of equal
// size.
func (f *filler) split(ctx context.Context, m *Message, l *largeLine, key []byte, keyless bool,
	p *eventProgress) error {
	defer f.quota.unref(l)
	l.value = l.value[:len(l.value)-1]
	if !keyless {
		l.key = append(make([]byte, 0, len(key)), key...)
	}
	total, most := uint64(len(l.value)), uint64(f.maxBytes-len(key))
	if p.offset > 0 && (p.total != total || p.offset >= total) {
		return diverged(fmt.Sprintf("the line of %s.%d has %d bytes, but the parts of it that the sink has are of %d", m.Position, m.Seq, total, p.total), nil)
	}
	if p.undivided && p.offset == 0 && total > most {
		return oversized(total)
	}
	if m.Total = total; p.offset == 0 && total <= most {
		m.Total = 0
	}
	for p.total = total; p.offset < total; {
		m.Key, m.Offset, m.Value = l.key, p.offset, l.value[p.offset:min(p.offset+most, total)]
		if err := f.reserveRoom(ctx, 0, int64(len(m.Key)+len(m.Value))); err != nil {
			return err
		}
		f.cur.addOutside(m, l)
		p.offset += uint64(len(m.Value))
	}
	return nil
}

func (f *filler) tombstone(ctx context.Context, m *Message, key []byte) error {
	if err := f.reserveRoom(ctx, int64(len(key)), int64(len(key))); err != nil {
		return f.sender.failUnless(ctx, err)
	}
	f.cur.arena = append(f.cur.arena, key...)
	f.cur.add(m, len(f.cur.arena)-len(key), len(f.cur.arena), false)
	return nil
}
