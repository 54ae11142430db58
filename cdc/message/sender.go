package message

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
)

// send appends batches, one at a time, until ctx ends or an append fails.
func (w *Writer) send(ctx context.Context) {
	defer close(w.done)
	if w.auditor != nil {
		var watcher sync.WaitGroup
		defer watcher.Wait()
		watcher.Go(func() { w.watch(ctx) })
	}
	for {
		b := w.nextBatch(ctx)
		if b == nil {
			return
		}
		err := w.append(ctx, b)
		if err != nil && ctx.Err() == nil {
			w.fail(err)
		}
		if err != nil {
			w.release(b)
			return
		}
		w.written(b)
	}
}

// nextBatch waits for the next batch and removes it from the queue. It returns nil when ctx ends. A
// batch that isn't full waits until Options.Linger has passed since the last append began, so that
// more can be added to it.
func (w *Writer) nextBatch(ctx context.Context) *batch {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		if ctx.Err() != nil {
			return nil // Close drops the queued batches
		}
		b, early := w.ready(time.Now())
		if b != nil {
			wakeup.Send(w.progress)
			return b
		}
		var due <-chan time.Time
		if early > 0 {
			timer.Reset(early)
			due = timer.C
		}
		select {
		case <-w.wake:
		case <-due:
		case <-ctx.Done():
			return nil
		}
	}
}

// ready removes the oldest batch from the queue. It returns nil if the queue is empty, or if the
// batch must still linger for the time early.
func (w *Writer) ready(now time.Time) (b *batch, early time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.mu.queue) == 0 {
		return nil, 0
	}
	b = w.mu.queue[0]
	if early = w.began.Add(w.lingering()).Sub(now); b.flushed && len(w.mu.queue) == 1 && early > 0 {
		return nil, early
	}
	w.began = now
	w.mu.queue = append(w.mu.queue[:0], w.mu.queue[1:]...)
	w.mu.busy = true
	return b, 0
}

// Hurry implements changefeed.HurriedWriter.
func (w *Writer) Hurry() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range w.mu.queue {
		b.flushed = false
	}
	wakeup.Send(w.wake)
}

const (
	// An append that takes longer than prompt delays the next one by lingerFactor times the excess.
	prompt       = 5 * time.Millisecond
	lingerFactor = 4
	// mostLinger bounds the linger that follows from it.
	mostLinger = 50 * time.Millisecond
	// tookWeight is the number of appends over which their duration is averaged.
	tookWeight = 8
)

// lingering returns the minimum time between the starts of two appends if the second batch isn't
// full. A sink that answers slowly mostly lacks processor time, often on the machine that also
// serves the writers. Fewer appends leave them more of it.
func (w *Writer) lingering() time.Duration {
	if w.lingers == 0 {
		return 0
	}
	return max(w.lingers, min(lingerFactor*(w.took-prompt), mostLinger))
}

func (w *Writer) append(ctx context.Context, b *batch) error {
	if err := w.limit.wait(ctx, b.Bytes); err != nil {
		return err
	}
	batch := b.finish()
	begin := time.Now()
	err := w.guarded(ctx, batch)
	took := time.Since(begin)
	w.took += (took - w.took) / tookWeight
	w.meter.SinkNanos.Add(int64(took))
	w.meter.SinkCalls.Add(1)
	return err
}

// guarded calls the appender's Append and turns a panic into a failure of this writer. Otherwise
// the panic would end the whole process, because no other function on this goroutine recovers it.
func (w *Writer) guarded(ctx context.Context, b *Batch) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, Final: true,
				What:   fmt.Sprintf("writing to the sink panicked: %v, at %.2000s", p, debug.Stack()),
				Action: "report it, with this text; resume to try again"}
		}
	}()
	return w.appender.Append(ctx, b)
}

// written records that a batch is durable.
func (w *Writer) written(b *batch) {
	w.meter.Messages.Add(uint64(len(b.Messages)))
	w.meter.Bytes.Add(uint64(b.Bytes))
	w.mu.Lock()
	w.mu.busy = false
	w.mu.durable = b.Last
	w.keepReceiptLocked(b)
	if w.mu.trailing != nil {
		w.mu.durable, w.mu.trailing = *w.mu.trailing, nil
	}
	w.mu.Unlock()
	w.release(b)
	wakeup.Send(w.progress)
}

// release returns the memory of a batch to the budget.
func (w *Writer) release(b *batch) {
	for _, l := range b.larges {
		w.unref(l)
	}
	w.returnToShare(b.reserved)
	b.free()
}

// unref drops a reference to a large value.
func (w *Writer) unref(l *largeLine) {
	if l.refs.Add(-1) > 0 {
		return
	}
	w.returnToShare(l.shared)
	if l.common > 0 {
		w.target.Budget.Release(l.common)
		w.meter.Buffered.Add(-l.common)
	}
}

// returnToShare returns n bytes to the share.
func (w *Writer) returnToShare(n int64) {
	w.share.Give(n)
	w.meter.Buffered.Add(-n)
}

// enqueue queues the current batch for the sender. The writer may take a batch back that isn't
// full: see reclaimBatch.
func (w *Writer) enqueue() {
	b := w.cur
	w.cur = nil
	w.returnToShare(b.reserved - min(b.memoryUsed(), b.reserved))
	b.reserved = min(b.memoryUsed(), b.reserved)
	b.Last = w.reached
	w.mu.Lock()
	w.mu.queue = append(w.mu.queue, b)
	w.mu.Unlock()
	wakeup.Send(w.wake)
}

// enqueueFull queues the current batch, which is full, as soon as no other batch is waiting in the queue.
func (w *Writer) enqueueFull(ctx context.Context) error {
	w.counts.publish(w.meter)
	for {
		w.mu.Lock()
		ready := len(w.mu.queue)
		w.mu.Unlock()
		if ready == 0 {
			w.cur.flushed = false
			w.enqueue()
			return nil
		}
		if err := w.wait(ctx); err != nil {
			return err
		}
	}
}

// reclaimBatch removes the newest flushed batch from the queue, so that more can be added to it. It
// returns nil if the sender already has it.
func (w *Writer) reclaimBatch() *batch {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := len(w.mu.queue)
	if n == 0 || !w.mu.queue[n-1].flushed {
		return nil
	}
	b := w.mu.queue[n-1]
	w.mu.queue = w.mu.queue[:n-1]
	return b
}

// idle reports whether the sender has nothing to do.
func (w *Writer) idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.mu.queue) == 0 && !w.mu.busy
}

// waitStep is the interval at which an ongoing wait is added to the meter.
const waitStep = 100 * time.Millisecond

// wait waits until the sender makes progress. The meter counts the time as a wait for the sink,
// except for the time in which the bandwidth limit held the sender back, which counts as a wait for
// the quota. If the share leaves less than a quarter of a batch, all of the time counts for the
// quota.
func (w *Writer) wait(ctx context.Context) error {
	timer := time.NewTimer(waitStep)
	defer timer.Stop()
	for {
		begin, limited := time.Now(), w.limit.waited.Load()
		var over bool
		var err error
		select {
		case <-w.progress:
			over = true
		case <-w.failed:
			err = w.Err()
		case <-ctx.Done():
			err = ctx.Err()
		case <-timer.C:
			timer.Reset(waitStep)
		}
		w.countWait(int64(time.Since(begin)), w.limit.since(begin, limited))
		if over || err != nil {
			return err
		}
	}
}

func (w *Writer) countWait(all, limited int64) {
	w.counts.waited += all
	if w.target.Budget.Total() > 0 && w.batchTarget() < int64(w.batchBytes)/4 {
		limited = all
	}
	limited = min(limited, all)
	w.meter.WaitQuota.Add(limited)
	w.meter.WaitSink.Add(all - limited)
}

// batchTarget is the size at which a batch is full. Two batches must fit into the share.
func (w *Writer) batchTarget() int64 { return min(int64(w.batchBytes), w.share.Limit()/2) }

// limiter limits the bytes sent per second, and measures how long that makes the sender wait.
type limiter struct {
	rate wait.Rate
	// waited is the total duration of finished waits, in ns. begun is the start of the current
	// wait, ns since 1970, or 0.
	waited atomic.Int64
	begun  atomic.Int64
}

// wait waits until n more bytes may be sent.
func (l *limiter) wait(ctx context.Context, n int) error {
	ahead := l.rate.Delay(int64(n))
	if ahead == 0 {
		return nil
	}
	now := time.Now()
	l.begun.Store(now.UnixNano())
	defer func() {
		l.begun.Store(0)
		l.waited.Add(int64(time.Since(now)))
	}()
	return wait.For(ctx, ahead)
}

// since returns how long the limiter has waited since begin. waited is the value of l.waited at
// begin.
func (l *limiter) since(begin time.Time, waited int64) int64 {
	d := l.waited.Load() - waited
	if at := l.begun.Load(); at != 0 {
		d += time.Now().UnixNano() - max(at, begin.UnixNano())
	}
	return max(d, 0)
}

// counts are the filling goroutine's counters. They are added to the meter now and then.
type counts struct {
	events, mutations, filtered uint64
	encoding                    int64
	waited                      int64 // ns spent in waits, which don't count as encoding
	calls                       uint64
}

// publishEvery is the number of events after which the counts are published.
const publishEvery = 1024

func (c *counts) publish(m *changefeed.Meter) {
	m.Events.Add(c.events)
	m.Mutations.Add(c.mutations)
	m.Filtered.Add(c.filtered)
	m.Encoding.Add(c.encoding)
	*c = counts{waited: c.waited, calls: c.calls}
}
