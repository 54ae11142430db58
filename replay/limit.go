package replay

import (
	"context"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// limiter limits the bytes a second that several senders use together.
type limiter struct {
	rate int64 // bytes a second; 0: no limit

	mu   sync.Mutex
	free time.Time // when everything sent so far has used up its time
}

// limiterAhead is how far ahead of free a sender may go. It allows short bursts.
const limiterAhead = time.Second / 4

// delay reserves n bytes and returns how long to wait before sending them.
func (l *limiter) delay(n int, now time.Time) time.Duration {
	if l.rate <= 0 {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.free.Before(now) {
		l.free = now
	}
	ahead := l.free.Sub(now) - limiterAhead
	l.free = l.free.Add(time.Duration(float64(n) / float64(l.rate) * float64(time.Second)))
	return max(ahead, 0)
}

// throttle waits until both the changefeed's limit and the sink's allow n more bytes.
func (w *Writer) throttle(ctx context.Context, n int) error {
	now := time.Now()
	d := max(w.limit.delay(n, now), w.sink.limit.delay(n, now))
	if d == 0 {
		return nil
	}
	w.limited.Add(1)
	defer w.limited.Add(-1)
	if wait.For(ctx, d) != nil {
		return ctx.Err()
	}
	return nil
}
