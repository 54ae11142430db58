package viakafka

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/kafka"
)

const (
	// frameBytes is the size from which a frame takes no more items.
	frameBytes = 128 << 10
	// maxQueued bounds the frames that wait in one appender, whatever its share of the budget.
	maxQueued = 16 << 20
	// longestBatch is the size from which a batch is sent although more frames wait. The line to a far broker is
	// idle for a round trip after each. With a bandwidth limit or a slow broker, pacedBatch keeps the steps short.
	longestBatch, pacedBatch = 6 << 20, 384 << 10
	// slowAppend is the duration of a batch from which a broker counts as slow.
	slowAppend = time.Second
	// shortBatch is the size up to which a batch's duration counts as a round trip.
	shortBatch = 64 << 10
)

// frame is a frame that is being filled or waits.
type frame struct {
	head header
	body []byte
	// reached is how far the log is in the topic once this frame is.
	reached changefeed.Reached
	// paid is what the frame takes of the appender's share, and large of the budget's common half.
	paid, large int64
}

// appender writes frames to a partition of a topic, in order. One batch is in flight, and the
// next frames grow meanwhile. So load makes frames large, not a timer.
type appender struct {
	shelf  *shelf
	writer *kafka.RawWriter
	budget *changefeed.Budget
	share  *changefeed.Share
	meter  *changefeed.Meter
	limits []*wait.Rate
	sent   func(bytes int)
	slow   bool // the last batch took slowAppend or more

	kick, progress, failed chan struct{}
	stop                   context.CancelFunc
	work                   sync.WaitGroup

	mu struct {
		sync.Mutex
		// head is the header of the next frame, and at how far the accepted items reach.
		head header
		at   changefeed.Reached
		// open is the last frame of queue while it takes more items, and names its table.
		queue   []*frame
		open    *frame
		names   event.Names
		unsent  int // frames that are queued or in flight
		durable changefeed.Reached
		err     error
	}
}

// start begins to write. head describes the writer and where the topic's log ends.
func (a *appender) start(ctx context.Context, head header) (err error) {
	if a.writer, err = a.shelf.Writer(ctx, a.shelf.partition); err != nil {
		return failure(a.shelf.name, err)
	}
	a.writer.ReportTo(a.meter)
	head.kind, head.writer, head.number = a.shelf.kind, rand.Uint64(), 0
	a.mu.head, a.share = head, a.budget.Join()
	a.kick, a.progress, a.failed = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{})
	ctx, a.stop = context.WithCancel(context.WithoutCancel(ctx))
	a.work.Go(func() { a.fail(failure(a.shelf.name, a.send(ctx))) })
	return nil
}

// close drops the frames that aren't written.
func (a *appender) close() {
	a.fail(errClosed)
	a.stop()
	a.work.Wait()
	a.settle(a.take(math.MaxInt))
	a.share.Leave()
}

var errClosed = errors.New("the writer was closed")

// fail records a failure, unless there was one before, and returns the first one.
func (a *appender) fail(err error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.err == nil {
		a.mu.err = err
		close(a.failed)
	}
	return a.mu.err
}

// Failed is closed at the first failure.
func (a *appender) Failed() <-chan struct{} { return a.failed }

// Err returns the first failure.
func (a *appender) Err() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.err
}

// reserve waits for the memory of an event. One that is larger than the share takes its memory from
// the budget's common half, and reserve returns how much.
func (a *appender) reserve(ctx context.Context, ev *event.Event) (large int64, err error) {
	need, limit := sizeOf(ev), a.share.Limit()
	if need > limit/2 {
		begin := time.Now()
		defer func() { a.meter.WaitQuota.Add(int64(time.Since(begin))) }()
		return a.budget.Acquire(ctx, need)
	}
	return 0, a.await(ctx, func() bool {
		held := a.share.Held()
		return held == 0 || held+need <= min(a.share.Limit()/2, maxQueued)
	})
}

// sizeOf returns about the size of an event's logged form.
func sizeOf(ev *event.Event) int64 {
	const head, element = 64, 32
	n := head
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		n += head + len(m.Key) + len(m.Value) + len(m.Before.Value) + element*len(m.Elements)
		for j := range m.Elements {
			n += len(m.Elements[j].Sub) + len(m.Elements[j].Value)
		}
	}
	return int64(n)
}

// drain waits until everything is written.
func (a *appender) drain(ctx context.Context) error {
	return a.await(ctx, func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.mu.unsent == 0
	})
}

// await waits for a condition that can become true when frames are written. It is for one
// goroutine.
func (a *appender) await(ctx context.Context, ok func() bool) (err error) {
	for err == nil && !ok() {
		begin := time.Now()
		select {
		case <-a.progress:
		case <-a.failed:
			err = a.Err()
		case <-ctx.Done():
			err = ctx.Err()
		}
		a.meter.WaitSink.Add(int64(time.Since(begin)))
	}
	return err
}

// put adds an item. large is from reserve.
func (a *appender) put(names event.Names, large int64, item func([]byte) []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.putLocked(names, large, item)
}

// putLocked adds an item to the last frame. item may change a.mu.at, and last and written of
// a.mu.head.
func (a *appender) putLocked(names event.Names, large int64, item func([]byte) []byte) error {
	m := &a.mu
	if m.err != nil {
		a.budget.Release(large)
		return m.err
	}
	if m.open == nil || large > 0 {
		m.open, m.names = &frame{head: m.head, large: large, body: make([]byte, 0, large)}, nil
		m.open.head.prev, m.open.head.prevChain = m.head.last, m.at.Chain
		m.queue = append(m.queue, m.open)
		m.head.number++
		m.unsent++
	}
	f := m.open
	if names != nil && !slices.Equal(names, m.names) {
		f.body, m.names = appendNames(f.body, names), slices.Clone(names)
	}
	f.body = item(f.body)
	f.head.last, f.head.reached, f.head.written, f.reached = m.head.last, m.at.Position, m.head.written, m.at
	if large == 0 {
		a.charge(int64(len(f.body)) - f.paid)
		f.paid = int64(len(f.body))
	}
	if large > 0 || len(f.body) >= frameBytes {
		m.open = nil
	}
	wakeup.Send(a.kick)
	return nil
}

func (a *appender) charge(bytes int64) {
	a.share.Take(bytes)
	a.meter.Buffered.Add(bytes)
}

// take removes the first frames from the queue: those that fit into so many bytes, and at least one.
func (a *appender) take(bytes int) []*frame {
	a.mu.Lock()
	defer a.mu.Unlock()
	frames := a.mu.queue
	for n, f := range frames {
		if bytes -= len(f.body); bytes < 0 && n > 0 {
			a.mu.queue = slices.Clone(frames[n:])
			wakeup.Send(a.kick)
			return frames[:n]
		}
	}
	a.mu.queue, a.mu.open = nil, nil
	return frames
}

// settle returns the memory of frames.
func (a *appender) settle(frames []*frame) {
	for _, f := range frames {
		a.charge(-f.paid)
		a.budget.Release(f.large)
	}
}

// send writes frames until that fails or ctx ends.
func (a *appender) send(ctx context.Context) error {
	for {
		select {
		case <-a.kick:
		case <-ctx.Done():
			return ctx.Err()
		}
		frames := a.take(a.batchBytes() - frameBytes/8) // the rest is for their headers
		if len(frames) == 0 {
			continue
		}
		err := a.write(ctx, frames)
		if a.settle(frames); err != nil {
			return err
		}
		a.mu.Lock()
		a.mu.durable = frames[len(frames)-1].reached
		a.mu.unsent -= len(frames)
		a.mu.Unlock()
		wakeup.Send(a.progress)
	}
}

func (a *appender) batchBytes() int {
	if a.slow || slices.ContainsFunc(a.limits, func(limit *wait.Rate) bool { return limit.PerSecond > 0 }) {
		return pacedBatch
	}
	return longestBatch
}

// batches keeps the buffers of batches, so that an idle partition has none.
var batches = sync.Pool{New: func() any { return new(batch) }}

func (a *appender) write(ctx context.Context, frames []*frame) error {
	b := batches.Get().(*batch)
	defer batches.Put(b)
	defer b.reset()
	for _, f := range frames {
		err := f.head.parts(f.body, a.shelf.MaxBytes(), func(part []byte) error {
			if b.add(&f.head, part); len(b.buf) < a.batchBytes() {
				return nil
			}
			return a.flush(ctx, b)
		})
		if err != nil {
			return err
		}
	}
	return a.flush(ctx, b)
}

func (a *appender) flush(ctx context.Context, b *batch) error {
	if len(b.records) == 0 {
		return nil
	}
	defer b.reset()
	var delay time.Duration
	for _, limit := range a.limits {
		delay = max(delay, limit.Delay(int64(len(b.buf))))
	}
	if delay > 0 {
		a.meter.WaitQuota.Add(int64(delay))
		if err := wait.For(ctx, delay); err != nil {
			return err
		}
	}
	begin := time.Now()
	_, err := a.writer.Append(ctx, b.records...)
	took := time.Since(begin)
	a.slow = took >= slowAppend
	a.meter.SinkCalls.Add(1)
	a.meter.SinkNanos.Add(int64(took))
	if err == nil && len(b.buf) <= shortBatch {
		a.meter.ToSink.Observe(took)
	}
	if err == nil {
		a.meter.Messages.Add(uint64(len(b.records)))
		a.meter.Bytes.Add(uint64(len(b.buf)))
		a.sent(len(b.buf))
	}
	return err
}
