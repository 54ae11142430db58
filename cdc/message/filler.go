package message

import (
	"context"

	"github.com/zankv/zankv/cdc/changefeed"
)

// filler puts messages into batches within a quota, and hands the batches to the sender. It is for the goroutine
// that calls the Writer.
type filler struct {
	sender     *sender
	quota      *quota
	maxBytes   int // of a message
	batchBytes int
	cur        *batch
	// reached becomes durable with the messages so far.
	reached changefeed.Reached
	counts  counts
}

// filled reports whether the current batch has a message.
func (f *filler) filled() bool { return f.cur != nil && len(f.cur.Messages) > 0 }

// flush has the sender append the messages so far without waiting for more.
func (f *filler) flush() {
	f.counts.publish(f.quota.meter)
	if !f.filled() {
		f.sender.advance(f.reached)
		return
	}
	f.cur.flushed = true
	f.enqueue()
}

// sync waits until the messages so far are durable.
func (f *filler) sync(ctx context.Context) error {
	if f.filled() {
		if err := f.enqueueFull(ctx); err != nil {
			return err
		}
	}
	for !f.sender.idle() {
		if err := f.wait(ctx); err != nil {
			return err
		}
	}
	return f.sender.failure()
}

// close drops the current batch.
func (f *filler) close() {
	if f.cur != nil {
		f.quota.release(f.cur)
		f.cur = nil
	}
	f.counts.publish(f.quota.meter)
}

// enqueue queues the current batch. If it isn't full, the filler may take it back: see reclaimBatch.
func (f *filler) enqueue() {
	b := f.cur
	f.cur = nil
	f.quota.returnToShare(b.reserved - min(b.memoryUsed(), b.reserved))
	b.reserved = min(b.memoryUsed(), b.reserved)
	b.Last = f.reached
	f.sender.push(b)
}

// enqueueFull queues the current batch, which is full, as soon as no other batch is waiting in the queue.
func (f *filler) enqueueFull(ctx context.Context) error {
	f.counts.publish(f.quota.meter)
	for f.sender.queued() > 0 {
		if err := f.wait(ctx); err != nil {
			return err
		}
	}
	f.cur.flushed = false
	f.enqueue()
	return nil
}

// wait waits until the sender makes progress.
func (f *filler) wait(ctx context.Context) error { return f.sender.awaitProgress(ctx, f.countWait) }

// countWait meters a wait for the sink. The part in which the bandwidth limit held the sender back counts as a wait
// for the quota instead. So does all of it if the share leaves less than a quarter of a batch.
func (f *filler) countWait(all, limited int64) {
	f.counts.waited += all
	if f.quota.budget.Total() > 0 && f.batchTarget() < int64(f.batchBytes)/4 {
		limited = all
	}
	limited = min(limited, all)
	f.quota.meter.WaitQuota.Add(limited)
	f.quota.meter.WaitSink.Add(all - limited)
}

// batchTarget is the size at which a batch is full. Two batches must fit into the share.
func (f *filler) batchTarget() int64 { return min(int64(f.batchBytes), f.quota.share.Limit()/2) }

// linger ends a call. It queues the current batch if that was flushed before.
func (f *filler) linger() {
	if f.filled() && f.cur.flushed {
		f.enqueue()
	}
	if f.counts.events >= publishEvery {
		f.counts.publish(f.quota.meter)
	}
}
