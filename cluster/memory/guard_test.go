package memory

import (
	"context"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		use  usage
		want verdict
	}{
		"idle":        {usage{60 * mib, 20 * mib, 10 * mib}, verdict{outside: 384 * mib, heap: 448 * mib}},
		"full caches": {usage{600 * mib, 200 * mib, 100 * mib}, verdict{outside: 400 * mib, heap: 432 * mib}},
		"garbage":     {usage{830 * mib, 430 * mib, 100 * mib}, verdict{outside: 400 * mib, heap: 432 * mib, trim: true}},
		"garbage beside a compaction": {
			usage{900 * mib, 500 * mib, 100 * mib}, verdict{outside: 400 * mib, heap: 432 * mib, trim: true, release: true},
		},
		"a large heap":       {usage{830 * mib, 430 * mib, 400 * mib}, verdict{400 * mib, 432 * mib, true, true, false}},
		"much outside of Go": {usage{950 * mib, 50 * mib, 20 * mib}, verdict{900 * mib, 256 * mib, true, true, false}},
	} {
		if got := c.use.judge(gib, 0); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestPeakIsForgottenSlowly(t *testing.T) {
	v := usage{resident: 800 * mib, runtime: 300 * mib}.judge(gib, 0)
	heapAfter := func(d time.Duration) int64 {
		for range d / often {
			v = usage{resident: 400 * mib, runtime: 300 * mib}.judge(gib, v.outside)
		}
		return v.heap / mib
	}
	if soon, late := heapAfter(time.Minute), heapAfter(5*time.Minute); soon > 400 || late != 448 {
		t.Errorf("Go's limit is %d MiB a minute after a peak, and then %d; want at most 400, and 448", soon, late)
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
