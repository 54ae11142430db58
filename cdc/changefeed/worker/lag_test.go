package worker

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// An idle partition's log grows by entries that are no events, such as a syncer's own confirmations.
func TestLagEndsAtTheLastEvent(t *testing.T) {
	at := func(index uint64) event.Position { return event.Position{Term: 1, Index: index} }
	for last, want := range map[uint64]uint64{5: 0, 6: 4} {
		w := &worker{o: new(Options), spec: &changefeed.Spec{}}
		var s Signs
		w.measure(time.Now(), &lag{position: at(5)}, &changefeed.Head{Applied: at(9), Last: at(last)}, time.Now(), &s)
		if s.Figures.LagEntries != want {
			t.Errorf("last event at %d: got a lag of %d, want %d", last, s.Figures.LagEntries, want)
		}
	}
}
