package transport

import (
	"testing"
	"time"

	"golang.org/x/time/rate"
)

// TestYield lets copies run beside a log whose syncs take longer the faster the copies are.
func TestYield(t *testing.T) {
	const alone = 300 * time.Microsecond
	for _, test := range []struct {
		name    string
		syncs   uint64     // in a turn
		doubled rate.Limit // the copies' speed that doubles the time of a sync
		lo, hi  rate.Limit // the speed in the end
	}{
		{"nobody writes", 0, 400 << 20, fastest, fastest},
		{"clients write", 200, 400 << 20, 95 << 20, 105 << 20},
		{"the disk is slow", 20, 10 << 20, slowest, slowest},
	} {
		t.Run(test.name, func(t *testing.T) {
			var count uint64
			var took time.Duration
			y := newYield(func() (uint64, time.Duration) { return count, took })
			now, paused := time.Unix(1, 0), 0
			for range 10 * turns {
				pause := y.look(now)
				each := alone
				if pause > 0 {
					paused++
				} else {
					each += time.Duration(float64(alone) * float64(y.bucket.Limit()/test.doubled))
				}
				count, took = count+test.syncs, took+time.Duration(test.syncs)*each
				now = now.Add(turn)
			}
			if got := y.bucket.Limit(); got < test.lo || got > test.hi {
				t.Errorf("copies may move %.0f MiB/s, want %.0f to %.0f", got/(1<<20), test.lo/(1<<20), test.hi/(1<<20))
			}
			if paused != 10 {
				t.Errorf("copies paused %d times in %d turns, want 10", paused, 10*turns)
			}
		})
	}
}

// TestYieldingSnapshot sends a snapshot beside a log whose syncs take longer and longer.
func TestYieldingSnapshot(t *testing.T) {
	n, parent := newTestNet(), t.TempDir()
	began := time.Now()
	slower := func(o *Options, _ *testNode) {
		o.LogSyncs = func() (uint64, time.Duration) {
			passed := time.Since(began)
			return uint64(passed / time.Millisecond), passed * passed / time.Second
		}
	}
	startNode(t, n, 2, func(o *Options, node *testNode) { slower(o, node); receiving(parent)(o, node) })
	a := startNode(t, n, 1, slower)
	if err := a.SendSnapshot(t.Context(), 2, testHeader, writeFiles(t, 8<<20, 1, dataStep+1)); err != nil {
		t.Error(err)
	}
}
