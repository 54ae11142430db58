// Package wait pauses goroutines: for a time, between attempts, until a condition holds, or to keep a
// rate. A context cuts each pause short.
package wait

import (
	"context"
	"fmt"
	"time"
)

// For waits for d. It returns ctx's error if ctx ends first.
func For(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Then calls f on another goroutine after d, which may be zero or negative.
func Then(d time.Duration, f func()) {
	if d <= 0 {
		// In a testing/synctest bubble, Go 1.26 runs a timer that is already due on the caller's thread,
		// with the bubble's one context for the race detector. Two such timers at once crash the detector.
		go f()
		return
	}
	time.AfterFunc(d, f)
}

// Until calls ask until it returns nil, for a state that no event announces. The pauses between
// calls grow from 1 ms to 50 ms. If ctx ends first, the error wraps ctx's and the last one of ask.
func Until(ctx context.Context, ask func(context.Context) error) error {
	for pause := time.Millisecond; ; pause = min(pause+pause/4, 50*time.Millisecond) {
		err := ask(ctx)
		if err == nil {
			return nil
		}
		if ended := For(ctx, pause); ended != nil {
			return fmt.Errorf("%w: last: %w", ended, err)
		}
	}
}
