package pace

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := New(100), time.Now()
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for range 10 {
					if err := p.Wait(t.Context(), 25); err != nil {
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
		if err := p.Wait(t.Context(), 100); err != nil || time.Since(began) != time.Second {
			t.Errorf("after a pause 100 took %s, %v", time.Since(began), err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := p.Wait(ctx, 1e6); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if err := New(0).Wait(t.Context(), 1e9); err != nil {
			t.Error(err)
		}
	})
}
