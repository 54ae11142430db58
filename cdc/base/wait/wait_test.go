package wait

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if err := For(t.Context(), time.Minute); err != nil || time.Since(began) != time.Minute {
			t.Errorf("%v after %s", err, time.Since(began))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began = time.Now()
		if err := For(ctx, time.Hour); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("cut short: %v after %s", err, time.Since(began))
		}
	})
}

// With the race detector, so many timers that are due at once would crash the test.
func TestThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, d := range []time.Duration{-time.Second, 0, time.Minute} {
			var callers sync.WaitGroup
			for range 16 {
				callers.Go(func() {
					for range 2000 {
						began, called := time.Now(), make(chan time.Time)
						Then(d, func() { called <- time.Now() })
						if after := (<-called).Sub(began); after != max(d, 0) {
							t.Errorf("Then(%s) called after %s", d, after)
							return
						}
					}
				})
			}
			callers.Wait()
		}
	})
}
