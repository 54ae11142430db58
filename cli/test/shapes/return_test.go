package shapes

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cluster/meta"
)

// pair starts two clusters. The second one's clock is ahead by skew.
func (w *world) pair(skew time.Duration) (a, b *cluster) {
	s := setup{partitions: 1, hash: meta.HashCRC16, policy: meta.DefaultNamespace().ConflictPolicy}
	a = w.add(s)
	s.clock = skew
	return a, w.add(s)
}

// script runs commands that commas separate, and returns the last reply.
func (w *world) script(c *cluster, commands string) (last string) {
	w.t.Helper()
	for line := range strings.SplitSeq(commands, ",") {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		reply, err := c.client.Do(w.t.Context(), args...).Result()
		if !errors.Is(err, redis.Nil) {
			w.must(err)
		}
		last = fmt.Sprint(reply)
	}
	return last
}

// unmergeable has keys with the writes that both clusters know, those of a, and the later ones of b.
var unmergeable = map[string][3]string{
	"list":    {"rpush K x", "rpush K a", "rpush K b"},
	"stream":  {"xadd K 1 f x,xgroup create K g 0", "xadd K 2 f a,xreadgroup group g c streams K >", "xadd K 3 f b"},
	"zset":    {"zadd K 1 x", "zadd K 2 x", "zadd K 3 x"},
	"removed": {"zadd K 1 x 1 y", "zadd K 2 x", "zrem K x"},
	"types":   {"ping", "hset K f a", "sadd K b"},
	"mixed":   {"ping", "rpush K a", "hset K f b"},
	"empty-a": {"rpush K x", "lpop K", "rpush K b"},
	"empty-b": {"rpush K x", "rpush K a", "lpop K"},
	"zz-last": {"rpush K x", "rpush K a", "lpop K"},
}

// A primary returns with unsent writes. Both clusters keep and list their contents, however the links
// start, and although tombstones are forgotten in between.
func TestReturnKeepsBothContents(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"a", "b", "both"} {
		for _, full := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s first, two full syncs %v", first, full), func(t *testing.T) {
				inWorld(t, func(w *world) { w.returnOfPrimary(first, full) })
			})
		}
	}
}

func (w *world) returnOfPrimary(first string, full bool) {
	a, b := w.pair(0)
	write := func(c *cluster, step int) map[string]string {
		dumps := map[string]string{}
		for key, steps := range unmergeable {
			dumps[key] = w.script(c, strings.ReplaceAll(steps[step]+",dump K", "K", key))
		}
		pass(5 * time.Second)
		return dumps
	}
	there := w.link(a, b, 0)
	pass(5 * time.Second)
	write(a, 0)
	there.stop()
	want := map[*cluster]map[string]string{a: write(a, 1), b: write(b, 2)}
	if full {
		w.forget(b, a)
	}
	switch first {
	case "a":
		w.start(there)
		pass(time.Minute)
		w.link(b, a, 0)
	case "b":
		w.link(b, a, 0)
		pass(time.Minute)
	default:
		w.link(b, a, 0)
	}
	w.start(there)
	pass(15 * time.Second)
	check := func(diverged int) {
		w.t.Helper()
		for c, dumps := range want {
			for key, dump := range dumps {
				if got := w.script(c, "dump "+key); got != dump {
					w.t.Errorf("%s has %s as %.40q, want %.40q", c, key, got, dump)
				}
			}
			_, info, _ := strings.Cut(w.script(c, "info replication"), "diverged_keys:")
			if got := strings.Fields(info)[0]; got != fmt.Sprint(diverged) {
				w.t.Errorf("%s lists %s diverged keys, want %d", c, got, diverged)
			}
		}
	}
	check(len(unmergeable))
	for key := range unmergeable {
		want[a][key] = w.script(b, "set "+key+" chosen,dump "+key)
	}
	want[b] = want[a]
	pass(5 * time.Second)
	check(0)
}
