package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// fetch gets the next answer. With a timeout it waits for records or a new end, and returns false if neither came. With
// nil it takes the leader's first answer.
func (c *batchReader) fetch(ctx context.Context, timeout <-chan time.Time) (answered bool, err error) {
	w := fetchWait{batchReader: c, timeout: timeout}
	// Each turn looks at the route again, and has its own patience, which a quota must not use up.
	for err == nil && w.answer == nil && !w.timedOut {
		w.failed = false
		err = c.call().run(ctx, w.turn)
	}
	if w.trying != nil {
		c.meter.Trying.CompareAndSwap(w.trying, nil)
	}
	if ctx.Err() != nil && w.answer == nil && c.delayed() {
		err = fmt.Errorf("%w (%w)", errReadQuota, ctx.Err())
	}
	if err != nil {
		c.abandon()
	}
	if err = c.checkContinues(ctx, w.answer, err); err != nil || w.answer == nil {
		return false, err
	}
	c.got = w.answer
	return true, nil
}

// delayed reports whether a quota has refused the pending poll.
func (c *batchReader) delayed() bool { return c.pending != nil && c.pending.refusals.Load() > 0 }

// fetchWait is the state of one fetch.
type fetchWait struct {
	*batchReader
	timeout <-chan time.Time

	answer   *fetched
	timedOut bool
	failed   bool              // a poll of this turn has failed
	trying   *changefeed.Error // shown in the meter
}

// turn waits for the reader's poll until the next lookup is due. After a failure it waits for the broker's word
// instead. Otherwise a broker that lets each request time out would never use up the patience.
func (w *fetchWait) turn(ctx context.Context, to leader) error {
	if w.pending == nil || w.pending.leader != to {
		w.abandon()
		w.pending = &poll{
			wanted: wanted{place{w.topic, w.partition}, to, w.offset, cmp.Or(w.bytes, fetchBytes)},
			end:    w.knownEnd(), lastBatch: w.size,
		}
		if w.timeout == nil || w.failed {
			w.pending.end = unknownEnd
		}
		w.cluster.poller.add(w.pending)
	}
	var over, timeout <-chan time.Time
	if !w.failed {
		over, timeout = time.After(lookUpEvery), w.timeout
	}
	select {
	case got := <-w.pending.answer:
		if w.pending, w.failed = nil, got.err != nil; !w.failed {
			w.answer = &got
		}
		return got.err
	case delay := <-w.pending.delays:
		w.report(delay)
	case <-timeout:
		w.timedOut = true
	case <-over:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

func (w *fetchWait) report(delay time.Duration) {
	if w.meter != nil {
		w.trying = problem(errReadQuota, "partition %d of topic %s", w.partition, w.topic)
		w.meter.Throttle(time.Now(), delay)
		w.meter.Trying.Store(w.trying)
	}
}

// checkContinues returns errTruncated if the result of a fetch doesn't continue the last batch, and otherwise err.
//
// After an unclean election, the new leader gives our offsets to other records. Reading on would skip those. Two
// replicas are equal up to an offset if the same leader epoch has written it in both. So the last batch has to be
// fetched again only when the epoch changes.
func (c *batchReader) checkContinues(ctx context.Context, got *fetched, err error) error {
	last := &c.info
	if last.next == 0 {
		return err
	}
	again := batchReader{
		cluster: c.cluster, topic: c.topic, partition: c.partition, offset: last.next - 1, bytes: 1,
		vet: c.vet, meter: c.meter,
	}
	defer again.close()
	if errors.Is(err, errOffset) {
		if end, unknown := again.end(ctx); unknown == nil && end < last.next {
			return errTruncated
		}
	}
	if err != nil || got == nil || len(got.batches) == 0 ||
		int32(be.Uint32(got.batches[atLeaderEpoch:])) == last.leaderEpoch {
		return err
	}
	found, err := again.batch(ctx)
	switch {
	case errors.Is(err, errOffset): // retention has removed it, so nothing tells
		return nil
	case found && again.info.offset < last.next && again.info.leaderEpoch != last.leaderEpoch:
		return errTruncated
	}
	return err
}
