package wait

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff gives the pauses between the attempts of something that keeps failing. Each is twice as
// long as the one before. Make one with a literal; a copy continues by itself. One goroutine may use
// it at a time.
type Backoff struct {
	First, Longest time.Duration
	// Jitter shortens each pause by up to half, so that those who failed together don't retry together.
	Jitter bool

	pauses int // since the last Reset
}

// Pause returns the length of pause number n, counted from 0. It is for callers that count their
// failures themselves.
func (b Backoff) Pause(n int) time.Duration {
	d := min(b.First, b.Longest)
	for ; n > 0 && 0 < d && d < b.Longest; n-- {
		d += min(d, b.Longest-d)
	}
	if b.Jitter && d > 0 {
		d -= rand.N(d/2 + 1)
	}
	return d
}

// Next returns the length of the next pause.
func (b *Backoff) Next() time.Duration {
	b.pauses++
	return b.Pause(b.pauses - 1)
}

// Wait makes the next pause. It returns ctx's error if ctx ends first.
func (b *Backoff) Wait(ctx context.Context) error { return For(ctx, b.Next()) }

// Reset makes the next pause the first.
func (b *Backoff) Reset() { b.pauses = 0 }
