package app

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// pushing pushes to a list without a pause, until stop is called or the cluster is closed. stop returns the number
// of acknowledged pushes.
func pushing(t *testing.T, s *pairtest.Side, key string) (stop func() int) {
	return writing(t, s, func(n int) []any { return []any{"rpush", key, n} })
}

func writing(t *testing.T, s *pairtest.Side, command func(n int) []any) (stop func() int) {
	var writer sync.WaitGroup
	end, first, acknowledged := make(chan struct{}), make(chan struct{}), 0
	began := sync.OnceFunc(func() { close(first) })
	writer.Go(func() {
		defer began()
		for {
			select {
			case <-end:
				return
			default:
			}
			if err := s.Client.Do(t.Context(), command(acknowledged)...).Err(); err != nil {
				if !apply.Closed(err) && pairtest.Context(t).Err() == nil {
					t.Error(err)
				}
				return
			}
			acknowledged++
			began()
		}
	})
	<-first
	stop = sync.OnceValue(func() int {
		close(end)
		writer.Wait()
		return acknowledged
	})
	t.Cleanup(func() { stop() })
	return stop
}

// Each way to choose keeps the open cluster's keys while clients write to them, and loses none of their writes.
func TestKeepUnderWrites(t *testing.T) {
	t.Parallel()
	keys := map[string]struct {
		unsent, count string
		busy          func(n int) []any
	}{
		"list": {"rpush list unsent", "llen list", func(n int) []any { return []any{"rpush", "list", n} }},
		"stream": {"xadd stream 1-1 f unsent", "xlen stream",
			func(n int) []any { return []any{"xadd", "stream", "*", "f", n} }},
		"zset": {"zadd zset 0.5 0", "zcard zset", func(n int) []any { return []any{"zadd", "zset", n, n} }},
		"hash": {"sadd hash unsent", "hlen hash", func(n int) []any { return []any{"hset", "hash", n, n} }},
		"set":  {"hset set f unsent", "scard set", func(n int) []any { return []any{"sadd", "set", n} }},
	}
	for _, way := range []string{"here", "there", "plan"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			pairtest.Bubble(t, func(t *testing.T) {
				w := failOver(t, "", "")
				for _, k := range keys {
					do(t, w.A, k.unsent)
				}
				w.A.SetClosed(t, true)
				stops := map[string]func() int{}
				for key, k := range keys {
					stops[key] = writing(t, w.B, k.busy)
				}
				w.link(t)
				for _, s := range []*pairtest.Side{w.A, w.B} {
					testkit.Eventually(t, "the keys have diverged in "+s.ID,
						func() bool { return divergedIn(t, s) == len(keys) })
				}
				undo := filepath.Join(t.TempDir(), "undo")
				switch all := "conflicts apply --all --no-confirm --undo " + undo + " --prefer " + way; way {
				case "here":
					must(t, all+" --nodes "+w.B.GRPC+" --other "+w.A.GRPC)
				case "there":
					must(t, all+" --nodes "+w.A.GRPC+" --other "+w.B.GRPC)
				default:
					command(t, "diff --prefer B --a "+w.A.GRPC+" --b "+w.B.GRPC+" --plan "+undo+".plan")
					if got := must(t, "apply --no-confirm --json --undo "+undo+" "+undo+".plan"); !strings.Contains(got,
						`"written":5`) {
						t.Error(got)
					}
				}
				if n := divergedIn(t, w.A) + divergedIn(t, w.B); n != 0 {
					t.Errorf("%d records are left", n)
				}
				want := map[string]string{}
				for key, k := range keys {
					want[k.count] = fmt.Sprint(stops[key]())
				}
				pairtest.AllArrives(t, w.B, w.A)
				w.wantInBoth(t, want)
				if got := command(t, "apply --print "+undo).stdout; got != "RPUSH \"list\" \"unsent\"\nXADD \"stream\" \"*\" \"f\" \"unsent\"\n" {
					t.Errorf("the lost entries are %q", got)
				}
			})
		})
	}
}

// Taking the closed cluster's side of a key that was written since leaves the key, and the exit code says so.
func TestLeftKeyIsNoSuccess(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		diverge(t, w, "busy", "calm")
		w.A.SetClosed(t, true)
		file := filepath.Join(t.TempDir(), "plan")
		command(t, "diff --prefer A --a "+w.A.GRPC+" --b "+w.B.GRPC+" --plan "+file)
		do(t, w.B, "rpush busy later")
		r := command(t, "apply --no-confirm "+file)
		if r.code != 6 || !strings.Contains(r.stdout, `"busy": it was changed since`) ||
			strings.Contains(r.stderr, "purge") {
			t.Errorf("%+v", r)
		}
		if got := do(t, w.B, "lrange busy 0 -1") + do(t, w.B, "lrange calm 0 -1"); got != "[from-dc-b later][from-dc-a]" ||
			divergedIn(t, w.B) != 1 {
			t.Error(got)
		}
	})
}

// Keeping a key changes nothing that clients see, whatever its type.
func TestKeepChangesNothing(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 2)
		doAll(t, s, "set string v pxat 4102444800001; set distant v pxat 9007199254740993; setbit bitmap 70000 1; pfadd hll a b;"+
			"json.set json $ {\"a\":[1,2.50]}; hset hash f v g v; hpexpireat hash 4102444800000 fields 1 f; zadd zset inf m;"+
			"xadd stream 1-1 f v; xadd stream 2-1 f v; xdel stream 1-1; xgroup create stream g 0; xreadgroup group g c streams stream >;"+
			"xgroup create empty g $ mkstream")
		read := make(chan error)
		go func() {
			read <- s.Client.XReadGroup(t.Context(),
				&redis.XReadGroupArgs{Group: "g", Consumer: "c", Streams: []string{"stream", ">"}}).Err()
		}()
		testkit.Eventually(t, "the reader is blocked",
			func() bool { return strings.Contains(do(t, s, "info clients"), "blocked_clients:1") })
		for _, key := range strings.Fields("string distant bitmap hll json hash zset stream empty absent") {
			before := dumped(t, s, key)
			now, err := apply.Read(pairtest.Context(t), s.Client, []byte(key))
			if err != nil {
				t.Fatal(err)
			}
			change := now[0].Keep([]byte(key))
			if err := errors.Join(apply.Write(pairtest.Context(t), s.Client, nil, change), change.Err); err != nil {
				t.Errorf("%s: %v", key, err)
			}
			if after := dumped(t, s, key); after != before {
				t.Errorf("%s was %s, and is %s", key, before, after)
			}
		}
		do(t, s, "xadd stream 3-1 f v")
		if err := <-read; err != nil {
			t.Errorf("the blocked reader: %v", err)
		}
	})
}

// A key above max_event_bytes is named and stays whole. One of its fields can still be settled.
func TestOversizedKeys(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		pairtest.Adopt(t, w.B, w.A)
		w.B.SetClosed(t, false)
		for _, s := range []*pairtest.Side{w.A, w.B} {
			doAll(t, s, "rpush large "+s.ID+"; rpush small "+s.ID+"; hset hash f "+s.ID)
		}
		for i := range 5 {
			part := strings.Repeat("x", 13<<20)
			err := errors.Join(w.B.Client.RPush(t.Context(), "large", part).Err(),
				w.B.Client.HSet(t.Context(), "hash", i, part).Err())
			if err != nil {
				t.Fatal(err)
			}
		}
		pairtest.Carry(t, w.A, w.B)
		pairtest.AllArrives(t, w.A, w.B)
		at := " --nodes " + w.B.GRPC
		r := command(t, "conflicts apply --all --prefer here --no-confirm --json --other "+w.A.GRPC+at+" --key large")
		if r.code != 6 || !strings.Contains(r.stdout, `"key":"large","left":"it is larger than max_event_bytes`) ||
			do(t, w.B, "llen large") != "6" {
			t.Errorf("%+v", r)
		}
		undo := filepath.Join(t.TempDir(), "undo")
		must(t, fmt.Sprint("conflicts apply --side there --undo ", undo, at, " ", rowOf(t, w.B, "hash", "")["id"]))
		if saved, _ := os.ReadFile(undo); do(t, w.B, "hget hash f") != "dc-a" ||
			!strings.Contains(string(saved), `HGET "hash" "f" was "dc-b"`) {
			t.Errorf("the field is %s, and the undo file has %.500s", do(t, w.B, "hget hash f"), saved)
		}
	})
}

// A second replay recognises what the first one has sent. A client's later write is still named.
func TestReplayTwice(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := failOver(t, "rpush list a b; rpush popped a b; rpush emptied a; hset hash f 0 g 0; set removed 0; set expiry 0; sadd set a; zadd zset 1 a",
			"lpop list; rpush list c d; rpop popped; lpop emptied; hset hash f 1; hdel hash g; del removed; pexpireat expiry 4102444800000;"+
				"sadd set b; zincrby zset 1 a; incr string; setbit bitmap 9000 1; json.set json $ [1]; rpush later a")
		words := "loss --replay --by-key --no-confirm --nodes " + w.A.GRPC + " --survivor " + w.B.GRPC
		if r := command(t, words); r.code != 0 || !strings.Contains(r.stdout, `"list"  list, 2 writes`) ||
			!strings.HasSuffix(r.stdout, "sent the writes of 12 keys, and skipped those of 0\n") {
			t.Fatalf("%+v", r)
		}
		if r := command(t, words); r.code != 5 ||
			!strings.Contains(r.stderr, `not checked: "popped"`) || strings.Contains(r.stderr, `"list"`) ||
			!strings.HasSuffix(r.stdout,
				"of 0 keys, and skipped those of 0; dc-b already has those of 10; 2 lists couldn't be checked\n") {
			t.Errorf("%+v", r)
		}
		do(t, w.B, "rpush later a")
		if r := command(t, words); r.code != 1 || strings.Count(r.stdout, "has a later write") != 1 ||
			do(t, w.B, "lrange list 0 -1") != "[b c d]" {
			t.Errorf("%+v", r)
		}
	})
}

// One row is resolved like many. The winner's other members have reached the loser since the conflict.
func TestKeepOneKey(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := failOver(t, "", "zadd z 1 m; rpush l a")
		w.A.SetClosed(t, true)
		doAll(t, w.B, "zadd z 2 m; rpush l b")
		w.link(t)
		pairtest.AllArrives(t, w.B, w.A)
		testkit.Eventually(t, "the keys have diverged", func() bool { return divergedIn(t, w.B) == 2 })
		do(t, w.B, "zadd z 3 later")
		pairtest.AllArrives(t, w.B, w.A)
		must(t, fmt.Sprint("conflicts apply --side there --nodes ", w.A.GRPC, " --other ", w.B.GRPC, " ",
			rowOf(t, w.A, "z", "--diverged")["id"]))

		do(t, w.B, "rpush l later")
		id := fmt.Sprint(rowOf(t, w.B, "l", "--diverged")["id"])
		r := command(t, "conflicts apply --side there --nodes "+w.B.GRPC+" --other "+w.A.GRPC+" "+id)
		if r.code != 3 || strings.Contains(r.stderr, "purge") {
			t.Errorf("the open cluster's later write: %+v", r)
		}
		undo := undoFile.FindStringSubmatch(command(t, "conflicts apply --side here --nodes "+w.B.GRPC+" "+id).stderr)
		if undo == nil || command(t, "apply --print "+undo[1]).stdout != "RPUSH \"l\" \"a\"\n" {
			t.Errorf("without --other, the loser isn't saved: %q", undo)
		}
		w.wantInBoth(t, map[string]string{"zrange z 0 -1 withscores": "[m 2 later 3]", "lrange l 0 -1": "[b later]"})
	})
}
