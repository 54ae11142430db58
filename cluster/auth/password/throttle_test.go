package password

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func right() bool { return true }
func wrong() bool { return false }

// guess sends wrong passwords over many connections for a minute, and returns how many were checked.
// Each check takes the given time. meanwhile runs once a second.
func guess(th *Throttle, from func(connection int) string, takes time.Duration, meanwhile func()) int64 {
	ctx, cancel := context.WithCancel(context.Background())
	var checked atomic.Int64
	var all sync.WaitGroup
	for i := range 200 {
		all.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				th.Try(ctx, from(i), "namespace billing", func() bool { checked.Add(1); time.Sleep(takes); return false })
			}
		})
	}
	for range 60 {
		time.Sleep(time.Second)
		meanwhile()
	}
	n := checked.Load()
	cancel()
	all.Wait()
	return n
}

// logsInAtOnce fails the test if a client with the right password has to wait.
func logsInAtOnce(t *testing.T, th *Throttle, from string) {
	t.Helper()
	if start := time.Now(); !th.Try(t.Context(), from, "", right) || time.Since(start) > 0 {
		t.Errorf("%s is refused, or waits (%s)", from, time.Since(start))
	}
}

func TestOneGuesser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines atomic.Int64
		th := NewThrottle(func(string, ...any) { lines.Add(1) })
		from := func(i int) string { return fmt.Sprintf("10.9.0.2:%d", 1000+i) }
		n := guess(th, from, 0, func() { logsInAtOnce(t, th, "10.9.0.3:1") })
		if n < 500 || n > 610 || lines.Load() < 1 || lines.Load() > 2 {
			t.Errorf("a minute had %d checks and %d lines in the log, want up to 610, and 1 or 2", n, lines.Load())
		}
		time.Sleep(time.Second)
		logsInAtOnce(t, th, from(0))
	})
}

func TestManyGuessersShareAQuarterOfACore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines atomic.Int64
		th := NewThrottle(func(string, ...any) { lines.Add(1) })
		from := func(i int) string { return fmt.Sprintf("10.9.0.%d:1", i) }
		const takes = 20 * time.Millisecond
		n := guess(th, from, takes, func() { logsInAtOnce(t, th, "10.8.0.1:1") })
		if most := int64(time.Minute/4/takes) + 200 + 1; n > most || lines.Load() > 2*maxLines {
			t.Errorf("a minute had %d checks and %d lines in the log, want up to %d checks", n, lines.Load(), most)
		}
	})
}

// If the right password were answered at once, a guesser could take each delay for a no.
func TestTheRightPasswordOfADebtorWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th, start := NewThrottle(func(string, ...any) {}), time.Now()
		for range 10 {
			th.Try(t.Context(), "[::1]:1", "", wrong)
		}
		if time.Since(start) > 0 || !th.Try(t.Context(), "[::1]:2", "", right) || time.Since(start) != cost {
			t.Errorf("ten wrong passwords and the right one took %s, want %s", time.Since(start), cost)
		}
	})
}

// On a busy machine, a check can take seconds without using a core.
func TestAStalledCheckDoesNotRefuseTheNextLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := NewThrottle(func(string, ...any) {})
		th.Try(t.Context(), "10.9.0.2:1", "", wrong)
		th.Try(t.Context(), "10.9.0.2:2", "", func() bool { time.Sleep(2 * time.Second); return true })
		if !th.Try(t.Context(), "10.9.0.2:3", "", right) {
			t.Error("the right password is refused after one typo")
		}
	})
}

func TestAPoolLogsInTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := NewThrottle(func(string, ...any) {})
		var all sync.WaitGroup
		for range 10 * maxQueue {
			all.Go(func() {
				if !th.Try(t.Context(), "10.9.0.2:1", "", func() bool { time.Sleep(time.Second); return true }) {
					t.Error("the right password is refused")
				}
			})
		}
		all.Wait()
	})
}

func TestAddressesAreBounded(t *testing.T) {
	th := NewThrottle(func(string, ...any) {})
	for i := range 3 * maxSources {
		th.Try(t.Context(), fmt.Sprintf("fd00::%x", i), "", wrong)
	}
	if len(th.mu.sources) > maxSources || len(th.mu.logged) > maxLines {
		t.Errorf("%d debts and %d logged addresses are kept", len(th.mu.sources), len(th.mu.logged))
	}
}
