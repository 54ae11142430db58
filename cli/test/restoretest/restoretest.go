// Package restoretest fills namespaces with keys of all types, and compares their content.
package restoretest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// Fill writes random keys of all types: binary names, expiries, and collections that need several
// pieces.
func Fill(t *testing.T, r *rand.Rand, c *redis.Client) {
	t.Helper()
	ctx, pipe := t.Context(), c.Pipeline()
	name := func(i int) string {
		return []string{"users:", "a b/%:", "", ":", "\xff\x00\n:", "x:y:"}[r.IntN(6)] + fmt.Sprint(i)
	}
	for i := range 600 {
		key := name(i)
		many := 1 + r.IntN(20)
		if i < 4 {
			many = 8300 // a first, a middle and a last piece of each type
		}
		for from := 0; from < many; from += 4000 {
			var args []any
			for j := from; j < min(many, from+4000); j++ {
				element := fmt.Sprintf("\xfe%d%s", j, strings.Repeat("e", r.IntN(40)))
				switch i % 4 {
				case 0, 3:
					args = append(args, element)
				case 1:
					args = append(args, element, strings.Repeat("v", r.IntN(60)))
				case 2:
					args = append(args, (r.Float64()-0.5)*1e6, element)
				}
			}
			pipe.Do(ctx, append([]any{[]string{"RPUSH", "HSET", "ZADD", "SADD"}[i%4], key}, args...)...)
		}
		if r.IntN(3) == 0 {
			pipe.PExpire(ctx, key, time.Hour+time.Duration(i)*time.Millisecond)
		}
	}
	for i := range 600 {
		expiry := time.Duration(0)
		if r.IntN(3) == 0 {
			expiry = time.Hour + time.Duration(i)*time.Millisecond
		}
		pipe.Set(ctx, "s"+name(i), strings.Repeat("v", r.IntN(100)), expiry)
	}
	pipe.Set(ctx, "large", strings.Repeat("l", 5<<20), 0)
	pipe.SetBit(ctx, "bits:1", 300_000, 1)
	pipe.PFAdd(ctx, "visitors:1", "a", "b", "c")
	fillStreams(ctx, r, pipe)
	pipe.FunctionLoadReplace(ctx, "#!lua name=tests\nredis.register_function('one', function() return 1 end)")
	pipe.Set(ctx, "short:1", "expires before it is restored", 500*time.Millisecond)
	if _, err := pipe.Exec(ctx); err != nil && !errors.Is(err, redis.Nil) { // a group found no entry
		t.Fatal(err)
	}
}

// fillStreams writes a stream of several pieces, a small one, and one without entries. They have
// consumer groups with pending entries, some of which are deleted.
func fillStreams(ctx context.Context, r *rand.Rand, pipe redis.Pipeliner) {
	// A piece has 4096 rows. One ends among the entries, and one among the pending entries.
	for i, entries := range []int{4800, 5, 0} {
		key := fmt.Sprintf("jobs:%d", i)
		pipe.XGroupCreateMkStream(ctx, key, "a group", "0")
		for j := range entries {
			pipe.XAdd(ctx, &redis.XAddArgs{Stream: key, ID: fmt.Sprintf("%d-%d", 1+j/3, j), Values: []any{"f\xff", strings.Repeat("v", r.IntN(60)), "", j}})
		}
		for _, consumer := range []string{"ann", "bob", "ann"} {
			pipe.Do(ctx, "XREADGROUP", "GROUP", "a group", consumer, "COUNT", 1+entries/4, "BLOCK", 1, "STREAMS", key, ">")
		}
		pipe.XDel(ctx, key, "1-0", "1-2", fmt.Sprintf("%d-%d", 1+entries/3, entries))
		pipe.XAck(ctx, key, "a group", "1-1")
		pipe.XGroupCreate(ctx, key, "idle", "$")
		pipe.XGroupCreateConsumer(ctx, key, "idle", "nobody")
		if i > 0 {
			pipe.PExpire(ctx, key, time.Hour)
		}
	}
}

// Between returns a time that is after every earlier write and before every later one.
func Between(t *testing.T) time.Time {
	t.Helper()
	const gap = time.Millisecond
	at := time.Now().Add(gap)
	testkit.Eventually(t, "the clock to pass the moment", func() bool { return time.Since(at) > gap })
	return at
}

// Content returns each key's value and expiry, except for keys that begin with "load". A half-restored stream has
// no value.
func Content(t *testing.T, c *redis.Client) map[string]string {
	t.Helper()
	all, ctx := map[string]string{}, t.Context()
	var cursor uint64
	for {
		keys, next, err := c.Scan(ctx, cursor, "*", 1000).Result()
		if err != nil {
			t.Fatal(err)
		}
		pipe := c.Pipeline()
		for _, key := range keys {
			pipe.Dump(ctx, key)
			pipe.Do(ctx, "PEXPIRETIME", key)
		}
		answers, err := pipe.Exec(ctx)
		half := func(err error) bool { return redis.HasErrorPrefix(err, "the stream is incomplete") }
		if err != nil && !errors.Is(err, redis.Nil) && !half(err) {
			t.Fatal(err)
		}
		for i, key := range keys {
			if err := answers[2*i].Err(); !strings.HasPrefix(key, "load") && (err == nil || half(err)) {
				all[key] = answers[2*i].(*redis.StringCmd).Val() + fmt.Sprint(answers[2*i+1].(*redis.Cmd).Val())
			}
		}
		if cursor = next; cursor == 0 {
			return all
		}
	}
}

// Same fails the test unless two results of Content are the same.
func Same(t *testing.T, what string, got, want map[string]string) {
	t.Helper()
	wrong := 0
	for key, value := range want {
		if got[key] != value {
			if wrong++; wrong < 5 {
				t.Errorf("%s: %.60q has %d bytes, %.80q, want %d, %.80q", what, key, len(got[key]), got[key], len(value), value)
			}
		}
	}
	for key := range got {
		if _, ok := want[key]; !ok {
			if wrong++; wrong < 5 {
				t.Errorf("%s: there is %.60q", what, key)
			}
		}
	}
	if wrong > 0 {
		t.Errorf("%s: %d of %d keys are wrong", what, wrong, len(want))
	}
}
