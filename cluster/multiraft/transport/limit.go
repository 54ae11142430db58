package transport

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/time/rate"
)

// limit bounds the bytes per second in which files of snapshots leave and reach this node, over
// all transfers together. The operator sets it.
type limit struct {
	bucket *rate.Limiter
	mu     struct {
		sync.Mutex
		perSecond int64         // 0: no limit
		changed   chan struct{} // closed when perSecond changes
	}
}

// burst is how many bytes may be moved at once after a pause.
const burst = dataStep

func newLimit(perSecond int64) *limit {
	l := &limit{bucket: rate.NewLimiter(rate.Inf, burst)}
	l.mu.changed = make(chan struct{})
	l.set(perSecond)
	return l
}

func (l *limit) set(perSecond int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if perSecond == l.mu.perSecond {
		return
	}
	l.mu.perSecond = perSecond
	if perSecond == 0 {
		l.bucket.SetLimit(rate.Inf)
	} else {
		l.bucket.SetLimit(rate.Limit(perSecond))
	}
	close(l.mu.changed)
	l.mu.changed = make(chan struct{})
}

// get returns the limit, and a channel that is closed when it changes.
func (l *limit) get() (perSecond int64, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.perSecond, l.mu.changed
}

// wait returns when n more bytes may be moved, or when ctx ends. It waits in steps, so that a new
// limit soon applies.
func (l *limit) wait(ctx context.Context, n int) error {
	for n > 0 {
		part := min(n, int(l.step()))
		if err := l.bucket.WaitN(ctx, part); err != nil {
			return err
		}
		n -= part
	}
	return nil
}

// step returns the size of the next data frame. Under a low limit frames are small, so that a
// receiver doesn't take the sender for dead.
func (l *limit) step() int64 {
	perSecond, _ := l.get()
	if perSecond == 0 {
		return dataStep
	}
	return min(dataStep, max(perSecond/4, 4096))
}

// The least and the most KiB per second to which operators can limit snapshots. With less than the
// least, a transfer might make no progress in Options.SnapshotIdle.
const (
	minLimit = 64
	maxLimit = 1 << 40
)

// CheckSnapshotLimit returns an error if operators can't limit snapshots to so many KiB per
// second. 0 means no limit.
func CheckSnapshotLimit(kib int64) error {
	if kib != 0 && (kib < minLimit || kib > maxLimit) {
		return fmt.Errorf("%d KiB/s: want %d to %d, or 0 for no limit", kib, minLimit, int64(maxLimit))
	}
	return nil
}

// SetSnapshotRate changes Options.SnapshotRate, also for transfers that are under way.
func (t *Transport) SetSnapshotRate(bytesPerSecond int64) { t.limit.set(bytesPerSecond) }

// SnapshotRate returns the limit in bytes per second, or 0 if there is none.
func (t *Transport) SnapshotRate() int64 {
	perSecond, _ := t.limit.get()
	return perSecond
}
