package wait

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestRatePay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := &Rate{PerSecond: 100}, time.Now()
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for range 10 {
					if err := p.Pay(t.Context(), 25); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		if took := time.Since(began); took != 10*time.Second {
			t.Errorf("1000 at 100 a second took %s", took)
		}
		// A pause isn't made up for.
		time.Sleep(time.Hour)
		began = time.Now()
		if err := p.Pay(t.Context(), 100); err != nil || time.Since(began) != time.Second {
			t.Errorf("after a pause 100 took %s, %v", time.Since(began), err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := p.Pay(ctx, 1e6); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if err := new(Rate).Pay(t.Context(), 1e9); err != nil {
			t.Error(err)
		}
	})
}

func TestRateDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := Rate{PerSecond: 1000}
		for i, step := range []struct {
			n    int64
			want time.Duration
		}{{250, 0}, {5000, 0}, {1, 5 * time.Second}} {
			if got := r.Delay(step.n); got != step.want {
				t.Errorf("request %d: a delay of %s, want %s", i, got, step.want)
			}
		}
		time.Sleep(time.Hour)
		if first, second := r.Delay(1000), r.Delay(1); first != 0 || second != 750*time.Millisecond {
			t.Errorf("after a pause: delays of %s and %s", first, second)
		}
		if d := new(Rate).Delay(1 << 40); d != 0 {
			t.Errorf("without a limit: %s", d)
		}
	})
}
