package datanode

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestStreamReadersEverywhere checks XREAD with + and the end of waits on each node, with streams in
// several partitions.
func TestStreamReadersEverywhere(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c, ctx := startCluster(t, 2, 2, 1, 0), t.Context()
		for _, n := range c.nodes {
			client := boundClient(n, 2)
			do := func(line string) string {
				var args []any
				for word := range strings.FieldsSeq(line) {
					args = append(args, word)
				}
				v, err := client.Do(ctx, args...).Result()
				if err != nil {
					return err.Error()
				}
				return fmt.Sprint(v)
			}
			check := func(line, want string, meanwhile ...string) {
				t.Helper()
				reply := make(chan string, 1)
				go func() { reply <- do(line) }()
				for _, change := range meanwhile {
					testkit.Eventually(t, "waiting: "+line, func() bool {
						return strings.Contains(do("info clients"), "blocked_clients:1\r")
					})
					do(change)
				}
				if got := <-reply; !strings.Contains(got, want) {
					t.Errorf("%s: %s, want %s", line, got, want)
				}
			}
			for _, key := range []string{"a", "b", "c", "d"} {
				check("xread block 0 streams a b c d + + + +", "[["+key+" [[2-0 [f v]]]]]",
					"set "+key+" x", "del "+key, "xadd "+key+" 2 f v")
				do("xgroup create " + key + " g $")
				check("xreadgroup group g c block 0 streams "+key+" >", "NOGROUP", "exists a", "flushdb")
			}
			for _, line := range []string{"xadd a 1 f v", "xadd a 2 f v", "xadd b 3 f v", "xadd d 4 f v", "xadd d 5 f v"} {
				do(line)
			}
			const want = "[[a [[2-0 [f v]]]] [b [[3-0 [f v]]]] [d [[5-0 [f v]]]]]"
			check("xread streams a b c d + + + +", want)
			check("xread block 0 streams a b c d + + + +", want)

			for _, key := range []string{events0, events1} {
				all := got(t, client.XRange(ctx, key, "-", "+"))
				last := got(t, client.XRead(ctx, &redis.XReadArgs{Streams: []string{key, "+"}}))
				if got, want := fmt.Sprint(last[0].Messages), fmt.Sprint(all[len(all)-1:]); got != want {
					t.Errorf("the last event: %s, want %s", got, want)
				}
			}
			do("xgroup create " + events0 + " g $")
			check("xreadgroup group g new streams "+events0+" >", redis.Nil.Error())
			check("xinfo consumers "+events0+" g", "name new")
			check("xackdel "+events0+" g ids 1 1", "can't be written")
			do("xgroup destroy " + events0 + " g")
			do("flushdb")
		}
	})
}
