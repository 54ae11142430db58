package wait

import (
	"context"
	"sync"
	"time"
)

// Rate limits the units, such as bytes or keys, that goroutines use in a second. Unlike a token
// bucket it admits a request of any size: the requests behind it wait longer. The zero Rate has no
// limit.
type Rate struct {
	// PerSecond is the limit, or 0. Set it before the first call.
	PerSecond int64

	mu   sync.Mutex
	free time.Time // when all reserved units have used up their time
}

// burst is how far Delay lets a caller run ahead of the limit.
const burst = time.Second / 4

// reserve gives n units their time. It returns how long it is until that time begins and ends.
func (r *Rate) reserve(n int64) (begins, ends time.Duration) {
	if r.PerSecond <= 0 {
		return 0, 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	begins = max(r.free.Sub(now), 0)
	ends = begins + time.Duration(float64(n)/float64(r.PerSecond)*float64(time.Second))
	r.free = now.Add(ends)
	return begins, ends
}

// Delay reserves n units, and returns how long to wait before using them. It allows bursts of a
// quarter of a second.
func (r *Rate) Delay(n int64) time.Duration {
	begins, _ := r.reserve(n)
	return max(begins-burst, 0)
}

// Pay reserves n units, and waits until their time is over. So a job never ends earlier than the
// limit allows. It returns ctx's error if ctx ends first.
func (r *Rate) Pay(ctx context.Context, n int64) error {
	if r.PerSecond <= 0 || n <= 0 {
		return ctx.Err()
	}
	_, ends := r.reserve(n)
	return For(ctx, ends)
}
