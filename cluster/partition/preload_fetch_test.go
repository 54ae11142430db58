package partition

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// Rows that other goroutines have fetched never hide a write, and are released.
func TestFetchedRowsAreCurrent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.Cache = store.NewCache(-1, 0) })
		leader, mget := c.leader(), []string{"mget"}
		for i := range 4 * keysForHelper {
			mget = append(mget, fmt.Sprint("s", i))
		}
		c.do("hset", "h", "f", "0")
		leader.replica.uncached.Store(true)
		pool := leader.replica.opts.Cache.Preloads()
		room := pool.Room()
		reads := leader.replica.fetchLane([]*command.Request{request("hincrby", "h", "f", "1")})
		if kept := room - pool.Room(); kept < 2*128 {
			t.Errorf("%d bytes are fetched: want the key's row and the field's", kept)
		}
		reads.release()
		const clients, rounds = 4, 50
		var group sync.WaitGroup
		for client := range clients {
			group.Go(func() {
				for round := range rounds {
					mset := []string{"mset"}
					for _, key := range mget[1:] {
						mset = append(mset, key, fmt.Sprint(client, "-", round))
					}
					leader.replica.uncached.Store(true)
					leader.submit(request("hincrby", "h", "f", "1"), request(mset...))
					read := request(mget...)
					read.ReadStale = true
					leader.replica.Read(read)
					lines := strings.Fields(string(read.Reply.Buf))
					if slices.Sort(lines); len(slices.Compact(lines)) != 3 { // a count, a length and a value
						t.Errorf("MGET mixes writes: %q", read.Reply.Buf)
					}
				}
			})
		}
		group.Wait()
		if got := c.do("hget", "h", "f"); !strings.Contains(got, fmt.Sprint(clients*rounds)) {
			t.Errorf("the counter is %q", got)
		}
		c.released()
	})
}
