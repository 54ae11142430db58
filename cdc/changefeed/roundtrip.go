package changefeed

import (
	"slices"
	"sync"
	"time"
)

// RoundTrip estimates a network's round-trip time from the durations of short calls. Load only ever prolongs a
// call, so the estimate is the shortest of the last few. Any goroutine may call its methods.
type RoundTrip struct {
	mu      sync.Mutex
	samples [8]time.Duration
	n       int // samples taken in all
}

// Observe adds the duration of a call.
func (r *RoundTrip) Observe(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples[r.n%len(r.samples)] = max(d, 0)
	r.n++
}

// Estimate returns the round-trip time, or 0 before the first call.
func (r *RoundTrip) Estimate() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Min(r.samples[:max(min(r.n, len(r.samples)), 1)])
}
