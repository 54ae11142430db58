package memory

import (
	"context"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		use  usage
		want verdict
	}{
		"idle":        {usage{60 * mib, 20 * mib, 10 * mib}, verdict{outside: 384 * mib, heap: 448 * mib, room: unbounded}},
		"full caches": {usage{600 * mib, 200 * mib, 100 * mib}, verdict{outside: 400 * mib, heap: 432 * mib, room: unbounded}},
		"garbage":     {usage{830 * mib, 430 * mib, 100 * mib}, verdict{400 * mib, 432 * mib, unbounded, false, true, false}},
		"garbage beside a compaction": {
			usage{860 * mib, 460 * mib, 100 * mib}, verdict{400 * mib, 432 * mib, unbounded, false, true, true},
		},
		"a burst":            {usage{700 * mib, 500 * mib, 100 * mib}, verdict{384 * mib, 448 * mib, leastRoom, true, true, false}},
		"large replies":      {usage{830 * mib, 430 * mib, 300 * mib}, verdict{400 * mib, 432 * mib, 132 * mib, false, true, false}},
		"a large heap":       {usage{830 * mib, 430 * mib, 400 * mib}, verdict{400 * mib, 432 * mib, 32 * mib, true, true, false}},
		"much outside of Go": {usage{950 * mib, 50 * mib, 20 * mib}, verdict{900 * mib, 256 * mib, leastRoom, true, true, false}},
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
		var rationed atomic.Bool
		g, done := NewGuard(bound, func() { trims <- struct{}{} }, rationed.Store), make(chan struct{})
		go func() {
			defer close(done)
			g.Run(ctx)
		}()
		synctest.Wait()
		limit, short, trimmed = debug.SetMemoryLimit(-1), g.Short(), len(trims) > 0
		if room := g.HasRoom(leastRoom + 1); rationed.Load() != short || room == short {
			t.Errorf("short: %v, rationed: %v, room: %v", short, rationed.Load(), room)
		}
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

func TestAwaitRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGuard(gib, nil, nil)
		g.room.Store(mib)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := g.AwaitRoom(ctx, 2*mib); err == nil || !g.awaited.Load() {
			t.Errorf("without room: %v; a collection was asked for: %v", err, g.awaited.Load())
		}
		time.AfterFunc(time.Minute, func() { g.room.Store(2 * mib) })
		if began := time.Now(); g.AwaitRoom(t.Context(), 2*mib) != nil || time.Since(began) < time.Minute {
			t.Errorf("the wait failed or ended early, after %v", time.Since(began))
		}
	})
}

func TestAllocate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		ample, full := NewGuard(1024*gib, nil, func(bool) {}), NewGuard(mib, nil, func(bool) {})
		for _, g := range []*Guard{ample, full} {
			g.last.Store(&sight{at: time.Now()}) // a fresh verdict that says nothing of the last buffer
		}
		for _, g := range []*Guard{nil, NewGuard(0, nil, nil), ample, ample} {
			if buf, err := g.Allocate(ctx, 2*mib); err != nil || len(buf) != 2*mib {
				t.Errorf("%d bytes, %v", len(buf), err)
			}
		}
		if _, err := full.Allocate(ctx, 2*mib); err == nil {
			t.Error("got a buffer without room")
		}
	})
}

// The copies of a buffer come later, so a look doesn't see them yet.
func TestAllocateLeavesRoomForEarlierCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGuard(64*gib, nil, func(bool) {})
		g.last.Store(&sight{})
		g.recent = []allocation{{time.Now(), 63 * gib}}
		began := time.Now()
		if _, err := g.Allocate(t.Context(), 2*mib); err != nil || time.Since(began) < settling {
			t.Errorf("%v, after %v", err, time.Since(began))
		}
		if len(g.recent) != 1 || g.recent[0].bytes != bufferCopies*2*mib {
			t.Errorf("granted: %+v", g.recent)
		}
	})
}

func TestRefreshLooksWhenRunIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGuard(mib, nil, func(bool) {})
		g.last.Store(&sight{at: time.Now()})
		if g.Refresh(); g.Short() {
			t.Error("looked again at once")
		}
		time.Sleep(2 * often)
		if g.Refresh(); !g.Short() {
			t.Error("kept the old verdict")
		}
	})
}
