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

// The quiet time before an event is no part of its lag.
func TestLagAfterQuietTime(t *testing.T) {
	var tr track
	first, second := event.Position{Term: 2, Index: 7}, event.Position{Term: 2, Index: 8}
	tr.addEvent(first, 1e9)
	tr.lag(first)
	tr.addEvent(second, 60e9)
	if l := tr.lag(first); !l.pending || l.since != 60e9 {
		t.Errorf("the lag is %+v", l)
	}
}

// Each look may find one fresh event under way. The pause before that event is no part of its lag either.
func TestLagOfRegularWrites(t *testing.T) {
	var tr track
	for i := range int64(5) {
		tr.addEvent(event.Position{Term: 2, Index: uint64(i + 2)}, (i+1)*1e9)
		if l := tr.lag(event.Position{Term: 2, Index: uint64(i + 1)}); !l.pending || l.since != (i+1)*1e9 {
			t.Errorf("at look %d the lag is %+v", i, l)
		}
	}
}
