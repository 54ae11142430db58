//zankv:test system
package diff

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// load writes keys of every type.
func load(t testing.TB, c *redis.Client, keys int) {
	t.Helper()
	const batch = 1000
	for from := 0; from < keys; from += batch {
		_, err := c.Pipelined(pairtest.Context(t), func(p redis.Pipeliner) error {
			for i := from; i < min(from+batch, keys); i++ {
				write(pairtest.Context(t), p, i, fmt.Sprintf("%0100d", i))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func keyOf(i int) string { return fmt.Sprintf("%s:%d", types[i%len(types)], i) }

var types = []string{"string", "string", "string", "hash", "string", "set", "string", "zset", "string", "list", "string", "bitmap", "string", "expiring"}

// write writes key i with content that depends on value.
func write(ctx context.Context, p redis.Cmdable, i int, value string) {
	key := keyOf(i)
	switch types[i%len(types)] {
	case "hash":
		p.HSet(ctx, key, "name", value, "age", i)
	case "set":
		p.SAdd(ctx, key, value, "member")
	case "zset":
		p.ZAdd(ctx, key, redis.Z{Score: float64(len(value)) + 0.5, Member: "one"}, redis.Z{Score: 2, Member: value})
	case "list":
		p.RPush(ctx, key, value, "item")
	case "bitmap":
		p.SetBit(ctx, key, int64(len(value)), 1)
	case "expiring":
		p.Set(ctx, key, "value", time.Hour+time.Duration(len(value))*time.Minute)
	default:
		p.Set(ctx, key, value, 0)
	}
}

func sides(t testing.TB, w *pairtest.Pair) (a, b *contents.Live) {
	t.Helper()
	a, err := contents.Open(pairtest.Context(t), w.A.Peer, pairtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	if b, err = contents.Open(pairtest.Context(t), w.B.Peer, pairtest.Namespace); err != nil {
		t.Fatal(err)
	}
	return a, b
}

func compare(t testing.TB, w *pairtest.Pair) (keys []string) {
	t.Helper()
	keys, _, _ = compareSides(t, w)
	return keys
}

func compareSides(t testing.TB, w *pairtest.Pair) (keys []string, a, b *contents.Live) {
	t.Helper()
	a, b = sides(t, w)
	r, err := Run(t.Context(), Options{A: a, B: b, Found: func(d *Difference) error {
		keys = append(keys, string(d.Key))
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	if r.Busy > 0 {
		t.Errorf("%d keys are busy", r.Busy)
	}
	return keys, a, b
}

// settle waits until all changes have arrived, so that only n keys differ.
func settle(t testing.TB, w *pairtest.Pair, n int) {
	t.Helper()
	testkit.Eventually(t, "the changes to arrive", func() bool { return len(compare(t, w)) == n })
}

func TestPlanted(t *testing.T) {
	keys := testkit.Rounds(t, 4000)
	w := pairtest.New(t)
	stop := pairtest.Carry(t, w.A, w.B)
	load(t, w.A.Client, keys)
	settle(t, w, 0)
	w.B.SetClosed(t, false)
	order, planted := rand.New(rand.NewPCG(testkit.Seed(t), 0)).Perm(keys), 0
	var want []string
	for _, k := range []int{0, 1, 10, 1000} {
		t.Run(fmt.Sprint(k), func(t *testing.T) {
			stop()
			for ; planted < k; planted++ {
				write(t.Context(), w.B.Client, order[planted], "planted")
				want = append(want, keyOf(order[planted]))
			}
			slices.Sort(want)
			pairtest.AdoptDiffering(t, w.A, w.B)
			pairtest.AdoptDiffering(t, w.B, w.A)
			stopA, stopB := pairtest.Carry(t, w.A, w.B), pairtest.Carry(t, w.B, w.A)
			defer stopA()
			defer stopB()
			var ended atomic.Bool
			done := make(chan struct{})
			go func() {
				defer close(done)
				// The pause leaves the syncers time, so that no key is on its way all the time.
				for i := 0; !ended.Load() && wait.For(t.Context(), 2*time.Millisecond) == nil; i++ {
					w.A.Client.Set(t.Context(), fmt.Sprint("live:", i%1000), i, 0)
					w.B.Client.HIncrBy(t.Context(), fmt.Sprint("count:", i%100), "n", 1)
				}
			}()
			got, a, _ := compareSides(t, w)
			t.Logf("%d keys, read %d B", len(got), a.Read())
			ended.Store(true)
			<-done
			settle(t, w, len(want)) // the last writes must arrive before the syncers stop
			if !slices.Equal(got, want) {
				t.Errorf("found %d, want %d", len(got), len(want))
				for _, key := range got {
					if _, ok := slices.BinarySearch(want, key); !ok {
						t.Errorf("%s doesn't differ", key)
					}
				}
			}
		})
	}
}

// A comparison in small ranges reports each key once and in order, also if it is interrupted and goes
// on behind the last range.
func TestRanges(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		w.B.SetClosed(t, false)
		load(t, w.A.Client, 1000)
		a, b := sides(t, w)
		for _, size := range []uint32{7, 100} {
			var got []string
			var through []byte
			limit := errors.New("interrupted")
			for range 10_000 {
				ranges := 0
				_, err := Run(pairtest.Context(t), Options{A: a, B: b, From: through, Keys: size, Patience: time.Millisecond, To: []byte("list:3"), Found: func(d *Difference) error {
					got = append(got, string(d.Key))
					return nil
				}, Through: func(key []byte) error {
					through = key
					if ranges++; ranges > 20 && key != nil && string(key) != "list:3" {
						return limit
					}
					return nil
				}})
				if err == nil {
					break
				}
				if !errors.Is(err, limit) {
					t.Fatal(err)
				}
			}
			var want []string
			for i := range 1000 {
				if key := keyOf(i); key < "list:3" {
					want = append(want, key)
				}
			}
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("in ranges of %d: found %d, want %d", size, len(got), len(want))
			}
		}
	})
}

// A field that differs is found in a hash whose other fields are written all the time, and a hash
// without such a field isn't reported.
func TestBusyKeys(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		w.B.SetClosed(t, false)
		w.A.Client.HSet(t.Context(), "differs", "old", "a", "same", 1)
		w.B.Client.HSet(t.Context(), "differs", "old", "b", "same", 1)
		pairtest.AdoptDiffering(t, w.A, w.B)
		pairtest.AdoptDiffering(t, w.B, w.A)
		pairtest.Carry(t, w.A, w.B)
		pairtest.Carry(t, w.B, w.A)
		ctx, stop := context.WithCancel(pairtest.Context(t))
		var writers sync.WaitGroup
		for _, key := range []string{"differs", "follows", "text"} {
			writers.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					if key == "text" {
						w.A.Client.Set(ctx, key, i, 0)
					} else {
						w.A.Client.HSet(ctx, key, "busy", i, "n"+fmt.Sprint(i%10), i)
					}
				}
			})
		}
		a, b := sides(t, w)
		var got []string
		r, err := Run(pairtest.Context(t), Options{A: a, B: b, Found: func(d *Difference) error {
			got = append(got, string(d.Key))
			return nil
		}})
		stop()
		writers.Wait()
		if err != nil || !slices.Equal(got, []string{"differs"}) {
			t.Errorf("%q, %+v, %v", got, r, err)
		}
		t.Logf("%+v", r)
	})
}

// Keys that differ only in their expiry are differences while the syncer's stop is too recent to be
// noticed, and not keys that are written all the time.
func TestExpiryOnly(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := &pairtest.Pair{A: pairtest.NewSide(t, "dc-a", 1), B: pairtest.NewSide(t, "dc-b", 1)}
		pairtest.Adopt(t, w.A, w.B)
		stop := pairtest.Carry(t, w.A, w.B)
		ctx, c := pairtest.Context(t), w.A.Client
		err := errors.Join(c.HSet(ctx, "hash", "f", 1).Err(), c.Set(ctx, "k", 1, 0).Err(),
			c.Set(ctx, "p", 1, time.Hour).Err())
		pairtest.AllArrives(t, w.A, w.B)
		stop()
		err = errors.Join(err, c.Expire(ctx, "hash", time.Hour).Err(), c.Expire(ctx, "k", time.Hour).Err(),
			c.Persist(ctx, "p").Err())
		if err != nil {
			t.Fatal(err)
		}
		a, b := sides(t, w)
		var got []string
		r, err := Run(ctx, Options{A: a, B: b, Patience: busyAfter + time.Second, Found: func(d *Difference) error {
			got = append(got, string(d.Key))
			return nil
		}})
		if err != nil || r.Busy > 0 || !slices.Equal(got, []string{"hash", "k", "p"}) {
			t.Errorf("%q, %+v, %v", got, r, err)
		}
	})
}
