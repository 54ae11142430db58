package client

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Pauses double from firstPause to a thirtieth of the patience, and to longestPause at most. So a
// command that waits 15 s sees a new leader within half a second, and a service asks less often.
const (
	firstPause   = 20 * time.Millisecond
	longestPause = 5 * time.Second
)

// Tries counts the consecutive failures of a call. The zero value has none.
type Tries struct {
	n     int
	since time.Time
}

// Pause records a failure, and returns the pause before the next attempt. It returns false if the
// patience is over.
func (c *Client) Pause(t *Tries) (time.Duration, bool) {
	if t.n++; t.n == 1 {
		t.since = time.Now()
	}
	pauses := wait.Backoff{First: firstPause, Longest: longestPause, Jitter: true}
	if c.o.Patience == 0 {
		return pauses.Pause(t.n - 1), true
	}
	pauses.Longest = min(longestPause, c.o.Patience/30)
	return pauses.Pause(t.n - 1), time.Since(t.since) < c.o.Patience
}

// Repeats reports whether the client repeats a call that failed with err. If Retry or AtLeader
// returns such an error, the patience or the context has ended.
func (c *Client) Repeats(err error) bool {
	class := Classify(err)
	return class == Temporary || class == Unclear && c.o.Unattended
}

// Retry calls do until it succeeds, its error is none that the client Repeats, the patience is over
// or ctx ends. It returns do's last error. retrying, unless nil, gets the errors before that.
func (c *Client) Retry(ctx context.Context, retrying func(error), do func() error) error {
	var t Tries
	for {
		err := do()
		if err == nil || ctx.Err() != nil || !c.Repeats(err) {
			return err
		}
		pause, patient := c.Pause(&t)
		if !patient {
			return err
		}
		if retrying != nil {
			retrying(err)
		}
		// Go to a named leader at once. Do so only one time, because two nodes may name each other.
		if r, _ := refusalOf(err); t.n == 1 && r.leader != "" {
			continue
		}
		if wait.For(ctx, pause) != nil {
			return err
		}
	}
}
