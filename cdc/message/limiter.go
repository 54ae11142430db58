package message

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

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
