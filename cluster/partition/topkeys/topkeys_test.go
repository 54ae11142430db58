package topkeys

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

func (t *Tracker) note(index uint64, m event.Mutation) {
	t.Note(&event.Event{Mutations: []event.Mutation{m}}, index)
}

func (t *Tracker) set(key string) { t.note(0, event.Mutation{Op: event.OpSet, Key: []byte(key)}) }

// Three keys with 4, 2 and 1 % of the writes stand out among keys that are written once.
func TestHotKeys(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var tracker Tracker
	written := map[string]uint64{}
	for i := range 100_000 {
		key := fmt.Sprint("cold", i)
		if n := r.IntN(100); n < 7 {
			key = []string{"a", "a", "a", "a", "b", "b", "c"}[n]
			written[key]++
		}
		tracker.set(key)
	}
	hot := tracker.Hot()
	if len(hot) != 3 {
		t.Fatalf("got %+v, want %v", hot, written)
	}
	for i, name := range []string{"a", "b", "c"} {
		if k := hot[i]; k.Name != name || k.Count > written[name] || k.Count < written[name]*8/10 {
			t.Errorf("got %+v, want %s with almost %d writes", k, name, written[name])
		}
	}
}

func TestHotKeysAge(t *testing.T) {
	var tracker Tracker
	now := time.Unix(1e9, 0)
	for _, step := range []struct {
		later  time.Duration
		writes int
		want   string
	}{{0, 2, "[{k 1 2 none}]"}, {window - 1, 2, "[{k 1 4 none}]"}, {1, 3, "[{k 1 7 none}]"},
		{window, 0, "[{k 1 3 none}]"}, {-time.Hour, 0, "[]"}} {
		now = now.Add(step.later)
		tracker.Age(now)
		for range step.writes {
			tracker.set("k")
			tracker.note(0, event.Mutation{Op: event.OpExpire, Key: []byte("k")})
			tracker.note(0, event.Mutation{Op: event.OpRange, Key: []byte("k")})
			tracker.note(0, event.Mutation{Op: event.OpHDel, Expired: true, Key: []byte("k")})
		}
		if got := fmt.Sprint(tracker.Hot()); got != step.want {
			t.Errorf("%+v: got %s", step, got)
		}
	}
}

// rows are meta rows by key.
type rows map[string]event.Meta

func (r rows) Meta(buf, key []byte) (event.Meta, []byte, bool, error) {
	m, ok := r[string(key)]
	return m, buf, ok, nil
}

func (r rows) Keys(from []byte, visit func([]byte, *event.Meta) bool) error {
	for _, key := range slices.Sorted(maps.Keys(r)) {
		if key >= string(from) && !visit([]byte(key), new(r[key])) {
			break
		}
	}
	return nil
}

// TestLargest changes collections with and without telling the tracker, between the steps of its
// searches.
func TestLargest(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var tracker Tracker
	store := rows{"bits": {Type: event.TypeBitmap, Count: 1 << 20}}
	state := State{Rows: store, Now: 1000}
	long := make([]byte, stepBytes/20) // so that a search takes several steps
	check := func() bool {
		var want []Key
		for key, m := range store {
			if m.Type == event.TypeSet && m.Count >= leastElements && m.ExpireAt == 0 {
				want = append(want, Key{key, len(key), m.Count, m.Type})
			}
		}
		got, complete, err := tracker.Largest(&state, func() bool { return true })
		if err != nil || len(tracker.large.known) > kept {
			t.Fatalf("%d collections are known: %v", len(tracker.large.known), err)
		}
		for _, k := range got {
			if !slices.Contains(want, k) {
				t.Fatalf("%+v is reported, and the store has %+v", k, store[k.Name])
			}
		}
		if want = top(want); complete && !slices.EqualFunc(got, want, func(a, b Key) bool { return a.Count == b.Count }) {
			t.Fatalf("got %v, want %v", got, want)
		}
		return complete
	}
	for range testkit.Rounds(t, 300) {
		for range r.IntN(30) {
			state.Index++
			key, count := fmt.Sprint(r.IntN(100)), r.Uint64N(200)
			store[key] = event.Meta{Type: event.TypeSet, Count: count, Value: long}
			tracker.note(state.Index, event.Mutation{Op: event.OpSAdd, Type: event.TypeSet, Key: []byte(key), Count: count})
		}
		switch above := r.Uint64N(200); r.IntN(10) {
		case 0:
			maps.DeleteFunc(store, func(_ string, m event.Meta) bool { return m.Type == event.TypeSet && m.Count > above })
		case 1:
			store[fmt.Sprint(r.IntN(100))] = event.Meta{Type: event.TypeSet, Count: 500, ExpireAt: state.Now}
		case 2:
			tracker.Reset(false)
		case 3:
			for steps := 0; !check(); steps++ {
				if steps == 20 {
					t.Fatal("the search doesn't end")
				}
			}
		}
		check()
	}
}

// A state that is older than a write doesn't undo it.
func TestLargestOfAnOlderState(t *testing.T) {
	var tracker Tracker
	tracker.Reset(true)
	tracker.note(8, event.Mutation{Op: event.OpSAdd, Type: event.TypeSet, Key: []byte("k"), Count: 50})
	got, complete, err := tracker.Largest(&State{Rows: rows{}, Index: 7}, func() bool { return false })
	if fmt.Sprint(got) != "[{k 1 50 set}]" || !complete || err != nil {
		t.Errorf("%v, complete: %t, %v", got, complete, err)
	}
}
