package partition

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/cluster/store/index"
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
			settings.EventFormat = event.GrowthFormat + 1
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

// A replica of an earlier release would stop at such a definition, whoever has sent it.
func TestIndexOptionsNeedTheirFormat(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const code = `FT.CREATE "i" "ON" "HASH" "PREFIX" "1" "" "SCHEMA" "n" "AS" "n" "NUMERIC" "INDEXMISSING"`
		leader := newCluster(t, 1, func(o *Options) { o.EventFormat = event.IndexFormat }).leader()
		step := command.DefineStep(index.Change{Name: "i", Code: []byte(code), Decides: true})
		req := request("set", "k", "v")
		req.Spec, req.Args = step.Spec, step.Args
		if leader.submit(req); !strings.Contains(string(req.Reply.Buf), command.ErrIndexOptionsFormat) {
			t.Errorf("a client's definition: %q", req.Reply.Buf)
		}
		err := leader.replica.MergeLibraries(t.Context(), []library.Library{{Name: "index:i", Time: 1, Code: []byte(code)}})
		if err == nil || !strings.Contains(err.Error(), "event format 8") {
			t.Errorf("a peer's definition: %v", err)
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
