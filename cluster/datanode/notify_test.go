package datanode

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/conformance"
	"github.com/zankv/zankv/cluster/multiraft"
)

// TestNotificationsEverywhere checks that subscribers on all nodes get each notification once, also while the
// partitions change their leaders.
func TestNotificationsEverywhere(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const partitions = 4
		c := startCluster(t, 3, partitions, 3, 0)
		if err := c.client().ConfigSet(t.Context(), "notify-keyspace-events", "Eg$x").Err(); err != nil {
			t.Fatal(err)
		}
		var heard []<-chan *redis.Message
		for _, n := range c.nodes {
			client := c.connect(redis.Options{Addr: n.bound})
			testkit.Eventually(t, "the node knows the setting", func() bool {
				return client.ConfigGet(t.Context(), "notify-keyspace-events").Val()["notify-keyspace-events"] == "g$xE"
			})
			sub := client.PSubscribe(t.Context(), "__keyevent@0__:*")
			defer sub.Close()
			if _, err := sub.Receive(t.Context()); err != nil {
				t.Fatal(err)
			}
			heard = append(heard, sub.Channel(redis.WithChannelSize(10000)))
		}
		writer := c.anywhere(0)
		for round := range 3 {
			var want []string
			write := func(key string, expiry time.Duration) {
				testkit.Eventually(t, "the write succeeds", func() bool {
					return writer.Set(t.Context(), key, "v", expiry).Err() == nil
				})
				want = append(want, "set "+key)
				if expiry != 0 {
					want = append(want, "expire "+key, "expired "+key)
				}
			}
			for i := range 50 {
				write(fmt.Sprintf("k%d-%d", round, i), 0)
			}
			write(fmt.Sprintf("short%d", round), 10*time.Millisecond)
			slices.Sort(want)
			for i := range heard {
				if got := hear(t, heard[i], len(want)); !slices.Equal(got, want) {
					t.Fatalf("round %d, node %d: %q, want %q", round, i, got, want)
				}
			}
			leader, follower := c.leads(uint32(round))
			to := c.store.View().Namespaces["default"].Partitions[round].Placement.RaftIDs[follower.id]
			testkit.Eventually(t, "the follower has caught up, and leads", func() bool {
				err := leader.replica("default", uint32(round)).HandOver(t.Context(), to)
				if !errors.Is(err, multiraft.ErrNotNow) {
					must(t, err)
				}
				return err == nil
			})
		}
	})
}

// hear returns the next n messages, sorted.
func hear(t *testing.T, from <-chan *redis.Message, n int) (all []string) {
	t.Helper()
	late := time.After(limit)
	for range n {
		select {
		case m := <-from:
			all = append(all, strings.TrimPrefix(m.Channel, "__keyevent@0__:")+" "+m.Payload)
		case <-late:
			t.Fatalf("only %q", all)
		}
	}
	slices.Sort(all)
	return all
}

// TestNotificationsLikeRedis compares the notifications of commands that share an event with Redis's.
func TestNotificationsLikeRedis(t *testing.T) {
	t.Parallel()
	c := onSockets(t).startCluster(1, 1, 1, 0, nil)
	conformance.RunNotificationLines(t, conformance.DialListener(t, c.nodes[0].bound), conformance.DialListener(t, conformance.StartRedis(t)), []string{
		`mset a 1 b 2`, `multi`, `set a 3`, `set a 4 ex 100`, `rename a c`, `rename b d`, `rpush l 1 2 3 4`, `lmove l m left right`, `lmove l m left right`, `ltrim l 1 0`, `del c d none`, `exec`,
		`eval "redis.call('set', 'x', 1) redis.call('incr', 'x') redis.call('hset', 'h', 'f', 1) redis.call('hdel', 'h', 'f') return redis.call('sadd', 's', 1, 2)" 0`,
		`multi`, `pfadd p a`, `incrby x 0`, `pfadd p b`, `set z 1`, `pfadd p b`, `pfadd p c`, `append z ""`, `exec`,
		`sinterstore t s s`, `spop t 2`, `multi`, `set e 1`, `discard`, `eval "redis.call('set', 'y', 1) redis.call('nosuch')" 0`, `get y`,
		`multi`, `xadd q 1 f v`, `xgroup create q g 0`, `xreadgroup group g c streams q >`, `xack q g 1`, `exec`, `flushall`, `set x 1 px 100000`, `getdel x`,
	})
}

// TestKeyspaceFigures checks the figures of INFO that count keys.
func TestKeyspaceFigures(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		client := c.client()
		has := func(line string) bool { return strings.Contains(client.Info(t.Context(), "stats").Val(), line+"\r\n") }
		client.Set(t.Context(), "a", 1, 0)
		client.Set(t.Context(), "b", 1, 10*time.Millisecond)
		testkit.Eventually(t, "the key has expired", func() bool { return has("expired_keys:1") })
		client.MGet(t.Context(), "a", "b", "c")
		client.Incr(t.Context(), "a") // not a read
		_, err := client.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
			p.Get(t.Context(), "a")
			p.Exists(t.Context(), "a", "b")
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if !has("keyspace_hits:3") || !has("keyspace_misses:3") {
			t.Errorf("INFO stats: %s", client.Info(t.Context(), "stats").Val())
		}
		must(t, client.ConfigResetStat(t.Context()).Err())
		if !has("keyspace_hits:0") || !has("keyspace_misses:0") || !has("expired_keys:0") {
			t.Errorf("INFO stats after CONFIG RESETSTAT: %s", client.Info(t.Context(), "stats").Val())
		}
	})
}
