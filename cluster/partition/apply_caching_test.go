//zankv:test concurrent
package partition

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/store"
)

// TestFollowerCachesWhileItIsRead checks that a follower begins to cache when clients read from it, keeps
// its cached rows current, and stops when the clients have gone.
func TestFollowerCachesWhileItIsRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		var caches [4]*store.Cache
		c := newCluster(t, 3, func(o *Options) {
			caches[o.Replica] = o.Cache
			o.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		})
		follower := c.members[int(c.leader().id)%3]
		hits := func() uint64 {
			s := caches[follower.raft].Stats()
			return s.Gets - s.Misses
		}
		for _, value := range []string{"1", "2"} {
			c.do("set", "k", value)
			testkit.Eventually(t, "the follower answers from its cache", func() bool {
				before := hits()
				reply, ok := readAt(t, c.leader(), follower, "k")
				if ok && reply != "$1\r\n"+value+"\r\n" {
					t.Fatalf("got %q, want %s", reply, value)
				}
				return ok && hits() > before
			})
		}
		testkit.Eventually(t, "the follower stops caching", func() bool {
			ahead.Add(int64(cacheFor))
			stopped := make(chan bool)
			follower.replica.box.call(func() { stopped <- !follower.replica.store.Caching() })
			return <-stopped
		})
	})
}
