package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// ranged is a store with the model that makes its events.
type ranged struct {
	*world
	t     *testing.T
	s     *Store
	apply *Apply
}

func newRanged(t *testing.T) *ranged {
	s := openStore(t, memEngine(t), nil)
	return &ranged{world: newWorld(), t: t, s: s, apply: s.NewApply()}
}

// commit applies an event for each function, all in one write.
func (r *ranged) commit(events ...func()) {
	r.t.Helper()
	for _, change := range events {
		r.begin()
		change()
		e := r.end()
		must(r.t, r.apply.Event(e.pos, e.ev))
	}
	must(r.t, r.apply.Commit())
}

// A tally stays exact while keys come and go on both sides of its position, also by other ranges.
func TestTallyFollowsChanges(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	const keys = 400
	long := strings.Repeat("v", sliceBytes/100)
	key := func(i int) string { return fmt.Sprintf("t:%03d", i) }
	for _, expiries := range [][]int64{{0}, {5000}, {0, 5000}} {
		r := newRanged(t)
		set := func(i int, value string) { r.set(key(i), value, expiries[random.IntN(len(expiries))]) }
		r.commit(func() {
			for i := range keys {
				set(i, long)
			}
		})
		start, end, slices := key(20), key(380), 0
		for step := range 16 {
			got, ok, err := r.s.Tally([]byte(start), []byte(end), r.wall)
			if err != nil || !ok {
				t.Fatal(ok, err)
			}
			want := Tally{Complete: true}
			for k, m := range r.keys {
				if k >= start && k < end {
					want.Keys, want.Expiring = want.Keys+1, want.Expiring+min(m.ExpireAt, 1)
				}
			}
			if !got.Complete {
				slices++
			}
			if (got.Complete || step == 15) && got != want {
				t.Fatalf("expiries %v, step %d: %+v, want %+v", expiries, step, got, want)
			}
			r.commit(func() {
				for range 10 {
					if i := random.IntN(keys); random.IntN(2) == 0 {
						r.del(key(i))
					} else {
						set(i, long)
					}
				}
			}, func() {
				if from := map[int]int{1: 390, 2: 10, 8: 100}[step]; from != 0 {
					r.rangeDelete(key(from), key(from+20))
				}
			})
		}
		if slices < 4 {
			t.Fatalf("expiries %v: %d slices, want a count that takes several", expiries, slices)
		}
	}
}

func TestTalliesAreBounded(t *testing.T) {
	r := newRanged(t)
	r.commit(func() {
		for i := range 2 * skipKeys {
			r.set(fmt.Sprint("t:", i), strings.Repeat("v", sliceBytes/skipKeys), 0)
		}
	})
	for i := range maxTallies + 1 {
		_, ok, err := r.s.Tally([]byte("t"), fmt.Append(nil, "u", i), r.wall)
		if err != nil || ok != (i < maxTallies) {
			t.Fatalf("tally %d: %v, %v", i, ok, err)
		}
	}
	r.wall += tallyIdle + 1
	if r.commit(func() { r.del("t:0") }); len(r.s.tallies) != 0 {
		t.Fatalf("%d tallies are left", len(r.s.tallies))
	}
}

// An event that leaves out a long value finds it in the same write, also after a range beside its key.
func TestStoredValueAfterRange(t *testing.T) {
	r := newRanged(t)
	r.commit(func() { r.set("b:1", "v", 0) })
	r.commit(func() { r.set("a", "long", 0) }, func() { r.rangeDelete("b:", "b;") }, func() {
		r.expireAt("a", 5000)
		r.ev.Mutations[0].Before.Stored, r.ev.Mutations[0].Before.Value = true, nil
	})
	if m, _, _, err := r.s.Meta(nil, []byte("a")); err != nil || string(m.Value) != "long" || m.ExpireAt != 5000 {
		t.Fatalf("%+v, %v", m, err)
	}
}

// The index rows that a range leaves don't hold up one call of Expired, and only delay other keys.
func TestExpiredAfterLargeRange(t *testing.T) {
	r := newRanged(t)
	r.commit(func() {
		for i := range staleAtOnce + 1 {
			r.set(fmt.Sprint("b:", i), "v", 2000)
		}
		r.set("c", "v", 3000)
	}, func() { r.rangeDelete("b:", "b;") })
	expired := func() (keys []string) {
		must(t, r.s.Expired(4000, 10, func(key []byte, _ int64) bool {
			keys = append(keys, string(key))
			return true
		}))
		return keys
	}
	if got := expired(); got != nil {
		t.Fatalf("it has passed over all rows, to %q", got)
	}
	_, err := r.s.Clean(100)
	must(t, err)
	if got := expired(); len(got) != 1 || got[0] != "c" {
		t.Fatalf("after a slice of Clean: %q", got)
	}
}
