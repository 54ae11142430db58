package memory

import (
	"context"
	"runtime/debug"
	"testing"
	"testing/synctest"
)

func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		use  usage
		want verdict
	}{
		"idle":               {usage{60 * mib, 20 * mib, 10 * mib}, verdict{heap: 576 * mib}},
		"full caches":        {usage{600 * mib, 200 * mib, 100 * mib}, verdict{heap: 432 * mib}},
		"garbage":            {usage{830 * mib, 430 * mib, 100 * mib}, verdict{heap: 432 * mib, trim: true}},
		"a large heap":       {usage{830 * mib, 430 * mib, 400 * mib}, verdict{432 * mib, true, true}},
		"much outside of Go": {usage{950 * mib, 50 * mib, 20 * mib}, verdict{256 * mib, true, true}},
	} {
		if got := c.use.judge(gib); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// guarded runs a guard until it has looked once, and returns Go's limit at that time.
func guarded(t *testing.T, bound int64) (limit int64, short, trimmed bool) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		trims := make(chan struct{}, 100)
		g, done := NewGuard(bound, func() { trims <- struct{}{} }), make(chan struct{})
		go func() {
			defer close(done)
			g.Run(ctx)
		}()
		synctest.Wait()
		limit, short, trimmed = debug.SetMemoryLimit(-1), g.Short(), len(trims) > 0
		stop()
		<-done
	})
	return limit, short, trimmed
}

func TestGuard(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	t.Setenv("GOMEMLIMIT", "")
	if limit, short, trimmed := guarded(t, 16*gib); limit != 14*gib || short || trimmed {
		t.Errorf("with room: Go's limit is %d, short %v, trimmed %v", limit, short, trimmed)
	}
	t.Setenv("GOMEMLIMIT", "5GiB")
	if limit, short, trimmed := guarded(t, mib); limit != before || !short || !trimmed {
		t.Errorf("without room, with GOMEMLIMIT: Go's limit is %d, short %v, trimmed %v", limit, short, trimmed)
	}
}
