package datanode

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/resp"
)

// manyKeys are enough for a range delete, if they lie in one partition.
const manyKeys = command.RangePageKeys + 100

// setMany writes keys with a prefix.
func setMany(t *testing.T, client *redis.Client, prefix string, keys int, value string) {
	t.Helper()
	var pairs []any
	for i := range keys {
		pairs = append(pairs, fmt.Sprintf("%s%04d", prefix, i), value)
	}
	must(t, client.MSet(t.Context(), pairs...).Err())
}

// says runs commands, which are separated by "|", and compares the last one's reply or error.
func says(t *testing.T, client *redis.Client, lines, want string) {
	t.Helper()
	var got string
	for line := range strings.SplitSeq(lines, "|") {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		reply, err := client.Do(t.Context(), args...).Result()
		if got = fmt.Sprint(reply); err != nil {
			got = err.Error()
		}
	}
	if got != want {
		t.Fatalf("%s: %s, want %s", lines, got, want)
	}
}

// loggedRemovals checks what DELPREFIX has added to the first partition's log since the last check.
type loggedRemovals struct {
	c              *testCluster
	ranges, byName int
}

func (r *loggedRemovals) want(t *testing.T, ranges, byName int) {
	t.Helper()
	in, err := feed.Open(t.Context(), r.c.reading(feed.Earliest()))
	must(t, err)
	defer in.Close()
	ops := map[event.Op]int{}
	for {
		item, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
		for i := 0; item.Event != nil && i < len(item.Event.Mutations); i++ {
			if m := &item.Event.Mutations[i]; m.Command == "delprefix" {
				ops[m.Op]++
			}
		}
	}
	r.ranges, r.byName = r.ranges+ranges, r.byName+byName
	if ops[event.OpRange] != r.ranges || ops[event.OpDel] != r.byName {
		t.Fatalf("the log has %v, want %d ranges and %d keys by name", ops, r.ranges, r.byName)
	}
}

// wantCounts checks that all replicas of the first partition are equal, and that their counts
// are those of their rows.
func (c *testCluster) wantCounts(t *testing.T, keys, expiring int64) {
	t.Helper()
	leader, _ := c.leads(0)
	at, _ := leader.replica("default", 0).State()
	var sums []string
	for _, n := range c.nodes {
		r := n.replica("default", 0)
		testkit.Eventually(t, "the replica has caught up", func() bool {
			s, _ := r.State()
			return s.LastEvent == at.LastEvent
		})
		if s, _ := r.State(); s.Keys != keys || s.Expiring != expiring {
			t.Fatalf("node %d has %d keys, %d expiring; want %d and %d", n.id, s.Keys, s.Expiring, keys, expiring)
		}
		var answer struct{ Checksum json.RawMessage }
		must(t, json.Unmarshal([]byte(get(t, n, "/cluster/checksum/default-0")), &answer))
		sums = append(sums, string(answer.Checksum))
	}
	if len(slices.Compact(sums)) != 1 {
		t.Fatalf("checksums: %s", sums)
	}
	if all := c.client().Keys(t.Context(), "*").Val(); int64(len(all)) != keys {
		t.Fatalf("%d keys, want %d", len(all), keys)
	}
}

func TestDelPrefix(t *testing.T) {
	t.Parallel()
	for _, size := range []struct{ strings, ranges int }{{3, 0}, {manyKeys, 1}} {
		testkit.Bubble(t, func(t *testing.T) {
			c := startCluster(t, 3, 1, 3, 0)
			_, follower := c.leads(0)
			client, ctx := c.connect(redis.Options{Addr: follower.bound}), t.Context()
			says(t, client, "CONFIG SET notify-keyspace-events Eg", "OK")
			setMany(t, client, "t:p\xff", size.strings, "v")
			const kinds = "HSET t:ph a 1 b 2|HEXPIRE t:ph 900 FIELDS 1 a|RPUSH t:pl a|SADD t:ps a|ZADD t:pz 1 a|" +
				"SETBIT t:pb 9000 1|JSON.SET t:pj $ 1|XGROUP CREATE t:px g $ MKSTREAM|SET t:p a EX 900|"
			says(t, client, kinds+"SET t:o a EX 900|HSET t:q a 1|SET t: a|EXPIRE t:pl 900", "1")

			heard := client.PSubscribe(ctx, "__keyevent@0__:*")
			defer heard.Close()
			_, err := heard.Receive(ctx)
			must(t, err)
			watching := client.Conn()
			defer watching.Close()
			must(t, watching.Do(ctx, "WATCH", "t:ph").Err())
			blocked := make(chan error, 1)
			go func() {
				blocked <- client.Do(ctx, "XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "t:px", ">").Err()
			}()
			testkit.Eventually(t, "the client waits", func() bool {
				return strings.Contains(client.Info(ctx, "clients").Val(), "blocked_clients:1")
			})
			says(t, client, "GET t:p", "a") // into the row cache

			says(t, client, "DELPREFIX t:p", fmt.Sprint(size.strings+8))
			(&loggedRemovals{c: c}).want(t, size.ranges, (1-size.ranges)*(size.strings+8))
			c.wantCounts(t, 3, 1)
			says(t, client, "GET t:p", "redis: nil")
			if err := <-blocked; err == nil || !strings.Contains(err.Error(), "NOGROUP") {
				t.Errorf("XREADGROUP: %v", err)
			}
			must(t, watching.Do(ctx, "MULTI").Err())
			if err := watching.Do(ctx, "EXEC").Err(); !errors.Is(err, redis.Nil) {
				t.Errorf("EXEC after WATCH: %v", err)
			}
			says(t, client, "HSET t:ph a 3|HGETALL t:ph", "map[a:3]")
			says(t, client, "HTTL t:ph FIELDS 1 a", "[-1]")
			says(t, client, "XADD t:px 1-1 f v|XINFO GROUPS t:px", "[]")
			says(t, client, "DEL t:q", "1")
			if got := hear(t, heard.Channel(), 1); got[0] != "del t:q" {
				t.Errorf("the first notification is %q", got)
			}

			setMany(t, client, "n", size.strings, "v")
			says(t, client, "SET n 1", "OK")
			caching := newCachingClient(t, follower)
			c.settle()
			caching.fill()
			says(t, client, "DELPREFIX n", fmt.Sprint(size.strings+1))
			fmt.Fprint(caching.conn, "GET n\r\n")
			if got := caching.line(); caching.cached != 1 || got != ">2" {
				t.Errorf("a client with %d in its cache gets %q, want an invalidation", caching.cached, got)
			}
		})
	}
}

// Between the steps of a count, keys come and go in the range, and the leader changes.
//
//zankv:test system
func TestDeleteRangeBesideWriters(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 3, 0)
		client := c.client()
		setMany(t, client, "t:a", manyKeys, "v")
		setMany(t, client, "t:b", 10, strings.Repeat("v", 1<<20))
		says(t, client, "SET u:1 v EX 900", "OK")
		rounds, last := 0, resp.RangeProgress{}
		between := func(p resp.RangeProgress) {
			if last = p; p.Partitions == 1 {
				return
			}
			rounds++
			const writes = "DEL t:a%04d|SET t:a-%[1]d v EX 900|SADD t:c%[1]d v|SET v:%[1]d v"
			says(t, client, fmt.Sprintf(writes, rounds), "OK")
			if leader, follower := c.leads(0); rounds == 2 {
				to := c.store.View().Namespaces["default"].Partitions[0].Placement.RaftIDs[follower.id]
				testkit.Eventually(t, "the follower leads", func() bool {
					return !errors.Is(leader.replica("default", 0).HandOver(t.Context(), to), multiraft.ErrNotNow)
				})
			}
		}
		n := c.nodes[0]
		keys, err := n.front.DeleteRange(t.Context(), &n.table.Lookup("default").Config,
			resp.Range{Start: []byte("t:"), End: []byte("t;"), Report: between})
		want := resp.RangeProgress{Keys: int64(manyKeys + 10 + rounds), Partitions: 1}
		if err != nil || keys != want.Keys || last != want || rounds < 5 {
			t.Fatalf("%d keys, %v; %+v after %d rounds, want %+v", keys, err, last, rounds, want)
		}
		(&loggedRemovals{c: c}).want(t, 1, 0)
		c.wantCounts(t, int64(1+rounds), 1)
	})
}

// Some cases need the name of each key in the log.
func TestDelPrefixByName(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 1, 1, 2)
		client, log, ctx := c.client(), &loggedRemovals{c: c}, t.Context()
		remove := func(ranges, byName int) {
			t.Helper()
			setMany(t, client, "t:", manyKeys, "v")
			says(t, client, "DELPREFIX t:", fmt.Sprint(manyKeys))
			log.want(t, ranges, byName)
		}

		setMany(t, client, "t:", manyKeys, "v")
		replies, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Set(ctx, "t:own", "v", 0)
			p.Do(ctx, "DELPREFIX", "t:")
			p.Set(ctx, "t:later", "v", 0)
			return nil
		})
		if must(t, err); replies[1].(*redis.Cmd).Val() != int64(manyKeys+1) {
			t.Fatal(replies)
		}
		says(t, client, `EVAL return(redis.call('delprefix','t:')) 0`, "1")
		log.want(t, 0, manyKeys+2)

		leader, _ := c.leads(0)
		other := c.nodes[1-slices.Index(c.nodes, leader)]
		replica, err := c.dial(ctx, other.bound)
		must(t, err)
		_, err = io.WriteString(replica, "PSYNC ? -1\r\n")
		must(t, err)
		stream := bufio.NewScanner(replica)
		if !stream.Scan() {
			t.Fatal(stream.Err())
		}
		go func() { _, _ = io.Copy(io.Discard, replica) }()
		remove(0, manyKeys)
		must(t, replica.Close())
		testkit.Eventually(t, "the replica is gone", func() bool { return !leader.namesKeys("default") })
		remove(1, 0)

		filtered := spec("f")
		filtered.Filter.Ops = []string{"set", "del"}
		_, err = c.admin(leader).Create(ctx, filtered)
		must(t, err)
		testkit.Eventually(t, "the leader knows the changefeed", func() bool { return leader.namesKeys("default") })
		remove(0, manyKeys)
	})
}

// Replicas of the last release must not get a range.
func TestDelPrefixInEarlierFormat(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 1)
		n := c.nodes[0]
		settings := replicaHost{n.Node}.Settings(&n.table.Lookup("default").Meta)
		settings.EventFormat = event.FieldExpiryFormat
		n.replica("default", 0).Configure(settings)
		setMany(t, c.client(), "t:", manyKeys, "v")
		says(t, c.client(), "DELPREFIX t:", fmt.Sprint(manyKeys))
		(&loggedRemovals{c: c}).want(t, 0, manyKeys)
	})
}
