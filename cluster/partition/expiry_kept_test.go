package partition

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// TestExpiredIsToldOnce checks that listeners hear of each expired key once and soon, whether the partition removes
// it at once or keeps it for other clusters, and also if a client writes it again.
func TestExpiredIsToldOnce(t *testing.T) {
	t.Parallel()
	for name, replicates := range map[string]bool{"alone": false, "replicates": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				var clock manual
				var mu sync.Mutex
				var heard []string
				c := newCluster(t, 1, func(o *Options) {
					o.Clock = clock.now
					classes, _ := keyevent.ParseClasses("Ex")
					observe(o).onApplied = func(ev *event.Event, told int64) {
						mu.Lock()
						defer mu.Unlock()
						classes.Notify(0, ev.Mutations, ev.Wall, told, command.NamingOf, func(_, key []byte) { heard = append(heard, string(key)) })
					}
				})
				if replicates {
					c.asLeader("a peer is known", func(r *Replica) error {
						_, err := r.ConfirmPeer(t.Context(), "dc-b", 0)
						return err
					})
				}
				hears := func(want ...string) {
					t.Helper()
					testkit.Eventually(t, "it is told", func() bool {
						mu.Lock()
						defer mu.Unlock()
						return len(heard) >= len(want)
					})
					mu.Lock()
					defer mu.Unlock()
					if slices.Sort(heard); !slices.Equal(heard, want) {
						t.Errorf("told of %q, want %q", heard, want)
					}
					heard = nil
				}
				for _, key := range []string{"a", "b", "c"} {
					c.do("set", key, "1", "px", "60000")
				}
				clock.advance(61 * time.Second)
				hears("a", "b", "c")
				c.do("set", "a", "2", "px", "1")
				clock.advance(time.Second)
				hears("a")
				c.do("set", "a", "3") // over the expired key, if it is still there
				c.do("set", "d", "1", "px", "1000")
				clock.advance(time.Minute)
				hears("d")
			})
		})
	}
}
