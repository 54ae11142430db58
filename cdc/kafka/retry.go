package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// patience is how long a request is repeated before its error is returned.
	patience   = 30 * time.Second
	firstPause = 30 * time.Millisecond
	maxPause   = 2 * time.Second
)

// retry repeats do while a retry can help, with growing pauses, for up to patience. It calls
// onRetry, which may be nil, with each error that leads to a retry.
func retry(ctx context.Context, onRetry func(error), do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	backoff := wait.Backoff{First: firstPause, Longest: maxPause, Jitter: true}
	var last error
	for {
		err := do(ctx)
		if err == nil {
			return nil
		}
		over := ended(ctx) != nil
		if over && last != nil {
			return errors.Join(last, err) // the cause first, then the timeout
		}
		if over || !judge(err).retry {
			return err
		}
		last = err
		if onRetry != nil {
			onRetry(err)
		}
		if backoff.Wait(ctx) != nil {
			return err
		}
	}
}

// ended returns ctx's error after a failed request. A socket may notice ctx's deadline a moment
// before ctx does, so ended waits for a context whose deadline has passed.
func ended(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done()
	}
	return ctx.Err()
}
