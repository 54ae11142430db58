package message

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// sender appends queued batches to the sink on a goroutine of its own. It knows how far the stream is durable, and
// keeps the writer's first failure. Its methods are safe for concurrent use.
type sender struct {
	appender Appender
	quota    *quota
	limit    limiter
	lingers  time.Duration

	// Only the sender's goroutine uses these.
	began time.Time     // when it took the last batch
	took  time.Duration // moving average of the appends' durations

	mu struct {
		sync.Mutex
		queue   []*batch // oldest first
		busy    bool     // a batch is being appended
		durable changefeed.Reached
		receipt event.Position // see checkReceipt
		// trailing is progress without messages since the batch that is being appended.
		trailing *changefeed.Reached
		err      error
		closed   bool
	}
	wake     chan struct{} // tells the sender to look at the queue
	progress chan struct{} // tells the filler that the sender took or finished a batch
	failed   chan struct{}
	ended    atomic.Bool // failed, or closed
	stop     context.CancelFunc
	running  sync.WaitGroup
}

func newSender(to Appender, q *quota, bytesPerSecond int64, linger time.Duration) *sender {
	s := &sender{
		appender: to, quota: q, lingers: linger,
		wake: make(chan struct{}, 1), progress: make(chan struct{}, 1), failed: make(chan struct{}),
	}
	s.limit.rate.PerSecond = bytesPerSecond
	q.meter.Linger.Store(int64(linger))
	return s
}

// start begins to append to a stream with the given end. auditor may be nil. Only close ends the sender.
func (s *sender) start(ctx context.Context, durable changefeed.Reached, receipt event.Position, auditor Auditor) {
	s.mu.durable, s.mu.receipt = durable, receipt
	ctx, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	s.running.Go(func() { s.send(ctx) })
	if auditor != nil {
		s.running.Go(func() {
			if err := auditor.Watch(ctx); ctx.Err() == nil {
				s.fail(err)
			}
		})
	}
}

// close cancels the running append, waits for it, and drops the queue. It reports whether this is the first call.
func (s *sender) close() (first bool) {
	s.mu.Lock()
	first, s.mu.closed = !s.mu.closed, true
	s.ended.Store(true)
	if s.mu.err == nil {
		s.mu.err = &changefeed.Error{Stage: changefeed.StageNone, Code: changefeed.CodeInternal,
			What: "the writer was closed", Action: "open another one"}
	}
	s.mu.Unlock()
	s.stop()
	s.running.Wait()

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.mu.queue {
		s.quota.release(b)
	}
	s.mu.queue = nil
	return first
}

// send appends batches, one at a time, until ctx ends or an append fails.
func (s *sender) send(ctx context.Context) {
	for {
		b := s.nextBatch(ctx)
		if b == nil {
			return
		}
		err := s.append(ctx, b)
		if err != nil && ctx.Err() == nil {
			s.fail(err)
		}
		if err != nil {
			s.quota.release(b)
			return
		}
		s.written(b)
	}
}

// nextBatch waits for the next batch and removes it from the queue. It returns nil when ctx ends. A
// batch that isn't full waits until Options.Linger has passed since the last append began, so that
// more can be added to it.
func (s *sender) nextBatch(ctx context.Context) *batch {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		if ctx.Err() != nil {
			return nil // close drops the queued batches
		}
		b, early := s.ready(time.Now())
		if b != nil {
			wakeup.Send(s.progress)
			return b
		}
		var due <-chan time.Time
		if early > 0 {
			timer.Reset(early)
			due = timer.C
		}
		select {
		case <-s.wake:
		case <-due:
		case <-ctx.Done():
			return nil
		}
	}
}

// ready removes the oldest batch from the queue. It returns nil if the queue is empty, or if the
// batch must still linger for the time early.
func (s *sender) ready(now time.Time) (b *batch, early time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.queue) == 0 {
		return nil, 0
	}
	b = s.mu.queue[0]
	if early = s.began.Add(s.lingering()).Sub(now); b.flushed && len(s.mu.queue) == 1 && early > 0 {
		return nil, early
	}
	s.began = now
	s.mu.queue = append(s.mu.queue[:0], s.mu.queue[1:]...)
	s.mu.busy = true
	return b, 0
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
func (s *sender) lingering() time.Duration {
	if s.lingers == 0 {
		return 0
	}
	return max(s.lingers, min(lingerFactor*(s.took-prompt), mostLinger))
}

func (s *sender) append(ctx context.Context, b *batch) error {
	if err := s.limit.wait(ctx, b.Bytes); err != nil {
		return err
	}
	batch := b.finish()
	begin := time.Now()
	err := s.guarded(ctx, batch)
	took := time.Since(begin)
	s.took += (took - s.took) / tookWeight
	s.quota.meter.SinkNanos.Add(int64(took))
	s.quota.meter.SinkCalls.Add(1)
	return err
}

// guarded calls the appender's Append and turns a panic into a failure of this writer. Otherwise
// the panic would end the whole process, because no other function on this goroutine recovers it.
func (s *sender) guarded(ctx context.Context, b *Batch) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, Final: true,
				What:   fmt.Sprintf("writing to the sink panicked: %v, at %.2000s", p, debug.Stack()),
				Action: "report it, with this text; resume to try again"}
		}
	}()
	return s.appender.Append(ctx, b)
}

// written records that a batch is durable.
func (s *sender) written(b *batch) {
	s.quota.meter.Messages.Add(uint64(len(b.Messages)))
	s.quota.meter.Bytes.Add(uint64(b.Bytes))
	s.mu.Lock()
	s.mu.busy = false
	s.mu.durable = b.Last
	if n := len(b.Messages); n > 0 && b.Messages[n-1].Kind.OfStates() {
		s.mu.receipt = b.Messages[n-1].Prev
	}
	if s.mu.trailing != nil {
		s.mu.durable, s.mu.trailing = *s.mu.trailing, nil
	}
	s.mu.Unlock()
	s.quota.release(b)
	wakeup.Send(s.progress)
}

// acknowledged returns how far the stream is durable, and its receipt.
func (s *sender) acknowledged() (durable changefeed.Reached, receipt event.Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.durable, s.mu.receipt
}

// push queues a batch.
func (s *sender) push(b *batch) {
	s.mu.Lock()
	s.mu.queue = append(s.mu.queue, b)
	s.mu.Unlock()
	wakeup.Send(s.wake)
}

// advance records progress without messages. It is durable as soon as the batches before it are.
func (s *sender) advance(reached changefeed.Reached) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch n := len(s.mu.queue); {
	case n > 0:
		s.mu.queue[n-1].Last = reached
	case s.mu.busy:
		s.mu.trailing = &reached
	default:
		s.mu.durable = reached
	}
}

// hurry ends the lingering of the queued batches.
func (s *sender) hurry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.mu.queue {
		b.flushed = false
	}
	wakeup.Send(s.wake)
}

// queued returns the number of batches that wait for their append.
func (s *sender) queued() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.queue)
}

// reclaimBatch removes the newest flushed batch from the queue, so that more can be added to it. It
// returns nil if the sender already has it.
func (s *sender) reclaimBatch() *batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.mu.queue)
	if n == 0 || !s.mu.queue[n-1].flushed {
		return nil
	}
	b := s.mu.queue[n-1]
	s.mu.queue = s.mu.queue[:n-1]
	return b
}

// idle reports whether the sender has nothing to do.
func (s *sender) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.queue) == 0 && !s.mu.busy
}

// waitStep is the interval at which an ongoing wait is added to the meter.
const waitStep = 100 * time.Millisecond

// awaitProgress waits until the sender takes or finishes a batch. Now and then it reports how many ns it has waited,
// and for how many of them the bandwidth limit held the sender back.
func (s *sender) awaitProgress(ctx context.Context, report func(all, limited int64)) error {
	timer := time.NewTimer(waitStep)
	defer timer.Stop()
	for {
		begin, limited := time.Now(), s.limit.waited.Load()
		var over bool
		var err error
		select {
		case <-s.progress:
			over = true
		case <-s.failed:
			err = s.failure()
		case <-ctx.Done():
			err = ctx.Err()
		case <-timer.C:
			timer.Reset(waitStep)
		}
		report(int64(time.Since(begin)), s.limit.since(begin, limited))
		if over || err != nil {
			return err
		}
	}
}

// failure returns the first failure, or nil.
func (s *sender) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.err
}

// fail records the first failure and returns it.
func (s *sender) fail(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.err != nil {
		return s.mu.err
	}
	var failure *changefeed.Error
	if !errors.As(err, &failure) {
		failure = &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, Err: err,
			What: "the sink failed", Action: "it is tried again; if that continues report it with the log"}
	}
	s.mu.err = failure
	s.ended.Store(true)
	close(s.failed)
	return failure
}

// failUnless makes err the writer's failure, unless the caller's ctx has ended.
func (s *sender) failUnless(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	return s.fail(err)
}

// usable returns an error if the writer has failed or was closed.
func (s *sender) usable() error {
	if s.ended.Load() {
		return s.failure()
	}
	return nil
}
