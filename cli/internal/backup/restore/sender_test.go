package restore

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A node takes batchTime for a batch. The window keeps it busy at any distance, and lets few batches wait there.
func TestWindowFollowsTheDistance(t *testing.T) {
	const batches = 5000
	for _, trip := range []time.Duration{0, 100 * time.Millisecond} {
		testkit.Bubble(t, func(t *testing.T) {
			var w window
			var free time.Time // when the node has done all batches so far
			began, waited := time.Now(), time.Duration(0)
			for range batches {
				answered := make(chan time.Time, 1)
				w.enter(answered)
				wait := max(time.Until(free), 0)
				free, waited = time.Now().Add(wait+batchTime), max(waited, wait)
				time.AfterFunc(time.Until(free)+trip, func() { answered <- time.Now() })
			}
			if took := free.Sub(began); took > batches*batchTime*11/10 {
				t.Errorf("with a round trip of %s, %d batches take %s", trip, batches, took)
			}
			if waited > trip+2*leastAhead*batchTime {
				t.Errorf("with a round trip of %s, a batch waits for %s", trip, waited)
			}
		})
	}
}
