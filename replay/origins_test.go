package replay

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
)

// Ranges carry the origins of an answer only once the stream has come to its position, even if the
// stream never catches up with the latest answer.
func TestOriginsFollowTheStream(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		target := newTarget(t, 1, 1, "crc16")
		s := newSource(0, 1)
		answer := func(index uint64, origins *replaypb.Origins) {
			s.mu.Lock()
			s.moment = Moment{Position: event.Position{Term: 1, Index: index}, Origins: origins}
			s.mu.Unlock()
			time.Sleep(3 * quickPace.confirm)
		}
		answer(5, &replaypb.Origins{Time: 50})
		w, _ := begun(t, target, openSink(t, target, s, ""), s, 1<<20)
		answer(1000, &replaypb.Origins{Time: 10000})
		sent := func() (origins *replaypb.Origins) {
			s.set("k", "v")
			last := len(s.events) - 1
			if err := s.give(t.Context(), w, last); err != nil {
				t.Fatal(err)
			}
			at := s.stamps[last].Position
			testkit.Eventually(t, "the event is there", func() bool { return w.Durable().Position == at })
			room := target.partitions[0]
			room.mu.Lock()
			defer room.mu.Unlock()
			for _, p := range room.senders {
				origins = p.origins
			}
			return origins
		}
		for range 6 {
			got, want := sent(), int64(0)
			if s.stamps[len(s.stamps)-1].Position.Index >= 5 {
				want = 50
			}
			if got == nil || got.Time != want {
				t.Fatalf("at %s: origins %v, want the time %d", s.stamps[len(s.stamps)-1].Position, got, want)
			}
		}
		answer(1000, nil)
		if got := sent(); got != nil {
			t.Errorf("origins %v of a source that names none", got)
		}
	})
}
