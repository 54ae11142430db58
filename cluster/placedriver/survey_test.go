package placedriver

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A new leader hears its followers only at its first heartbeat. That is no loss of the quorum.
func TestHealthRightAfterAnElection(t *testing.T) {
	for beatIn, healthy := range map[time.Duration]int{100 * time.Millisecond: 1, time.Hour: 0} {
		testkit.Bubble(t, func(t *testing.T) {
			w, store := newMemWorld(t, 3, 1, 3)
			w.locked(func() { w.beatsAt = time.Now().Add(beatIn) })
			l := w.elected(store.Drivers())
			began := time.Now()
			var h Health
			w.call("GET", l.opts.Self.ID, "/cluster/health", &h)
			if got := h.Namespaces[0].Well; got != healthy || time.Since(began) > time.Second {
				t.Errorf("first heartbeat in %s: %d healthy after %s, want %d", beatIn, got, time.Since(began), healthy)
			}
		})
	}
}
