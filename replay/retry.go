package replay

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// patience is how long a call is retried before its error is returned.
	patience   = 60 * time.Second
	firstPause = 20 * time.Millisecond
	maxPause   = 2 * time.Second
)

// tries counts consecutive failures.
type tries struct {
	n     int
	since time.Time
}

// again records a failure and returns the pause before the next attempt. It returns false if
// patience is over.
func (t *tries) again(now time.Time) (time.Duration, bool) {
	if t.n == 0 {
		t.since = now
	}
	t.n++
	pause := min(firstPause<<min(t.n-1, 10), maxPause)
	return pause/2 + rand.N(pause/2), now.Sub(t.since) < patience
}

// persist calls do until it succeeds, fails with an error that a retry can't help, or patience is
// over. If told isn't nil, it gets each error that is followed by another attempt.
func persist(ctx context.Context, told func(error), do func(context.Context) error) error {
	var t tries
	for {
		err := do(ctx)
		if err == nil || ctx.Err() != nil || !judge(err).again {
			return err
		}
		pause, ok := t.again(time.Now())
		if !ok {
			return err
		}
		if told != nil {
			told(err)
		}
		if wait.For(ctx, pause) != nil {
			return err
		}
	}
}
