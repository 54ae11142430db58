package partition

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// A leader switches to a format that the others don't know. They stop with an error that says so, and
// apply nothing of it. Up to then all replicas agree.
func TestReplicasRefuseALaterFormat(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var refused atomic.Int32
		c := newCluster(t, 3, func(o *Options) {
			o.Fatal = func(err error) {
				if !errors.Is(err, event.ErrFormat) {
					t.Error(err)
				}
				refused.Add(1)
			}
		})
		c.do("set", "k", "before")
		c.equal()
		for _, m := range c.members {
			settings := *m.replica.settings.Load()
			settings.EventFormat = event.IndexFormat + 1
			m.replica.Configure(settings)
		}
		testkit.Eventually(t, "both followers have stopped", func() bool {
			if leader := c.serving(); leader != nil && refused.Load() == 0 {
				leader.submit(request("set", "k", "after"))
			}
			return refused.Load() >= 2
		})
		wrote := 0 // the leader doesn't decode its own events
		for _, m := range c.members {
			must(t, m.replica.read(func(s *store.Store) error {
				meta, _, _, err := s.Meta(nil, []byte("k"))
				if string(meta.Value) != "before" {
					wrote++
				}
				return err
			}))
		}
		if wrote > 1 {
			t.Errorf("%d replicas have applied the event", wrote)
		}
	})
}

// TestExpiryOfLongString sets and clears the expiry of a long string. From format 2 on, the log
// doesn't get the string again. Replicas that apply several entries at once, or again after a
// crash, have it.
func TestExpiryOfLongString(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.EventFormat = 2 })
		value := strings.Repeat("v", 1<<20)
		c.do("set", "k", value)
		before := c.leader().replica.LogStats().Bytes
		for range 5 {
			c.do("expire", "k", "1000")
			c.do("persist", "k")
		}
		if wrote := int64(c.leader().replica.LogStats().Bytes) - int64(before); wrote > int64(len(value))/2 {
			t.Errorf("ten changes of the expiry wrote %d bytes", wrote)
		}
		c.equal()
		follower := c.members[0]
		if follower == c.leader() {
			follower = c.members[1]
		}
		follower.shutdown()
		c.do("set", "new", value+"2")
		c.do("expire", "new", "1000")
		c.do("expire", "k", "2000")
		follower.start()
		c.equal()
		follower.crash(func(int) int { return 0 })
		follower.start()
		c.equal()
		if got := c.do("strlen", "k"); got != ":1048576\r\n" {
			t.Errorf("strlen %q", got)
		}
	})
}
