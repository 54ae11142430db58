package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// TestCacheEqualsEngine: reads equal the model while the cache is on, off, on again and shared with
// another store.
func TestCacheEqualsEngine(t *testing.T) {
	cache := NewCache(1, 0)
	for seed := range testkit.Seeds(t, 5) {
		r := rand.New(rand.NewPCG(seed, 8))
		w := newWorld()
		w.replicates = seed%2 == 1
		s := openStore(t, memEngine(t), cache)
		s.SetCaching(true)
		a := s.NewApply()
		var buf []byte
		for range 400 {
			for range 1 + r.IntN(3) {
				gather(t, a, w.step(r))
			}
			must(t, a.Commit())
			for range 6 {
				buf = sameAsModel(t, s, w, buf, universe[r.IntN(len(universe))])
			}
			compareElements(t, s, w)
			compareTombstones(t, s, w)
			switch r.IntN(30) {
			case 0:
				s.SetCaching(false)
			case 1, 2:
				s.SetCaching(true)
			}
		}
	}
	if st := cache.Stats(); st.Gets == st.Misses || st.Misses == 0 {
		t.Fatalf("the cache wasn't tried: %+v", st)
	}
}

func sameAsModel(t *testing.T, s *Store, w *world, buf []byte, key string) []byte {
	t.Helper()
	m, buf, ok, err := s.LoadMeta(buf, []byte(key))
	must(t, err)
	want, exists := w.keys[key]
	if ok != exists || (ok && fmt.Sprintf("%+v", m) != fmt.Sprintf("%+v", want)) {
		t.Fatalf("key %q: got %+v, %v; want %+v, %v", key, m, ok, want, exists)
	}
	return buf
}

// TestLargeRowsAreNotCached: a row that is too large for the cache removes the older row from it.
func TestLargeRowsAreNotCached(t *testing.T) {
	w := newWorld()
	s := openStore(t, memEngine(t), NewCache(1, 0))
	s.SetCaching(true)
	a := s.NewApply()
	for _, size := range []int{10, 59 << 10, 61 << 10, 64 << 10, 1 << 20, 20} {
		w.begin()
		w.set("k", string(bytes.Repeat([]byte{byte(size >> 8)}, size)), 0)
		gather(t, a, w.end())
		must(t, a.Commit())
		for range 2 {
			sameAsModel(t, s, w, nil, "k")
		}
	}
}

// TestSmallThenLargeInOneCommit: the large row doesn't fit into the cache, so it must remove the
// small row that came before it.
func TestSmallThenLargeInOneCommit(t *testing.T) {
	w := newWorld()
	s := openStore(t, memEngine(t), NewCache(1, 0))
	s.SetCaching(true)
	a := s.NewApply()
	w.begin()
	w.set("k", "small", 0)
	w.set("k", string(make([]byte, 70<<10)), 0)
	gather(t, a, w.end())
	must(t, a.Commit())
	sameAsModel(t, s, w, nil, "k")
}

// TestDeletedKeyInLiveView reads a key after its deletion, when the cache knows that there is none.
func TestDeletedKeyInLiveView(t *testing.T) {
	w := newWorld()
	s := openStore(t, memEngine(t), NewCache(1, 0))
	s.SetCaching(true)
	a := s.NewApply()
	w.begin()
	w.set("k", "v", 0)
	gather(t, a, w.end())
	must(t, a.Commit())
	w.begin()
	w.del("k")
	gather(t, a, w.end())
	must(t, a.Commit())
	if _, _, there, err := s.Live(nil).Meta(nil, []byte("k")); there || err != nil {
		t.Errorf("the deleted key is there: %v, %v", there, err)
	}
}

// TestCachingFromBetween: a partition becomes leader after it collected an entry and before it
// commits it. A read of the key in between sees the old row, but after the commit the cache must
// not have that row.
func TestCachingFromBetween(t *testing.T) {
	w := newWorld()
	s := openStore(t, memEngine(t), NewCache(1, 0))
	a := s.NewApply()
	for range 2 {
		w.begin()
		w.set("k", fmt.Sprint("v", w.clock), 0)
		gather(t, a, w.end())
		s.SetCaching(true)
		_, _, _, err := s.Meta(nil, []byte("k"))
		must(t, err)
		must(t, a.Commit())
		sameAsModel(t, s, w, nil, "k")
		s.SetCaching(false)
	}
}

// TestReadsNeverGoBackward: while one goroutine applies, readers read one key through cache,
// engine, iterator and State. They must only see it grow, and never see less than a State that they
// have read before.
//
//zankv:test race
func TestReadsNeverGoBackward(t *testing.T) {
	s := openStore(t, memEngine(t), NewCache(1, 0))
	s.SetCaching(true)
	w := newWorld()
	a := s.NewApply()
	var done atomic.Bool
	var readers sync.WaitGroup
	for i := range 3 {
		readers.Go(func() {
			if err := watch(s, i, &done); err != nil {
				t.Error(err)
			}
		})
	}
	r := rand.New(rand.NewPCG(9, 9))
	var buf []byte
	for n := range 6000 {
		w.begin()
		w.set("k", string(binary.BigEndian.AppendUint64(nil, uint64(n)+1)), 0)
		gather(t, a, w.end())
		must(t, a.Commit())
		switch r.IntN(100) {
		case 0:
			s.SetCaching(r.IntN(2) == 0)
		case 1, 2, 3:
			var err error
			_, buf, _, err = s.Meta(buf, []byte("k"))
			must(t, err)
		}
	}
	done.Store(true)
	readers.Wait()
}

// watch reads until done is set, in another way each time.
func watch(s *Store, way int, done *atomic.Bool) error {
	var buf []byte
	var seen uint64
	for n := way; !done.Load(); n++ {
		floor := s.State().Applied.Index
		var got uint64
		number := func(m *event.Meta) { got = binary.BigEndian.Uint64(m.Value) }
		var err error
		switch n % 4 {
		case 0:
			err = s.Keys(nil, func(_ []byte, m *event.Meta) bool { number(m); return true })
		case 1:
			snap := s.Snapshot()
			var st State
			st, err = snap.State()
			_ = snap.Keys(nil, func(_ []byte, m *event.Meta) bool { number(m); return true })
			if err == nil && st.Applied.Index != got {
				err = fmt.Errorf("snapshot: state at %d, row %d", st.Applied.Index, got)
			}
			snap.Close()
		default:
			var m event.Meta
			var ok bool
			if m, buf, ok, err = s.LoadMeta(buf, []byte("k")); ok {
				number(&m)
			}
		}
		if err != nil {
			return err
		}
		if got < seen || got < floor {
			return fmt.Errorf("read %d, way %d, after %d and state %d", got, n%4, seen, floor)
		}
		seen = got
	}
	return nil
}

// TestCacheIsNotAskedDuringWrite walks through the interleaving that could make a read go backward:
// one reader gets the new row from the engine before the commit has updated the cache, and then
// another reads the cache.
func TestCacheIsNotAskedDuringWrite(t *testing.T) {
	e := &writes{Engine: memEngine(t)}
	s := openStore(t, e, NewCache(1, 0))
	s.SetCaching(true)
	w := newWorld()
	a := s.NewApply()
	for range 3 {
		w.begin()
		w.set("k", "v", 0)
		gather(t, a, w.end())
		must(t, a.Commit())
		key := appendCacheKey(nil, s.epoch.Load(), appendMetaKey(nil, []byte("k")))
		if _, ok := s.cache.rows.Get(nil, key); !ok {
			t.Fatal("the row isn't in the cache after its commit")
		}
		gets := s.cache.Stats().Gets
		e.before = func() {
			if _, _, ok, err := s.Meta(nil, []byte("k")); !ok || err != nil {
				t.Errorf("read while a row is written: %v, %v", ok, err)
			}
			if s.cache.Stats().Gets != gets {
				t.Error("the cache is asked while a new row is being written")
			}
		}
	}
}

// afterGet calls then once, when the next Get has read its row.
type afterGet struct {
	engine.Engine
	then func()
}

func (e *afterGet) Get(dst, key []byte) ([]byte, bool, error) {
	value, ok, err := e.Engine.Get(dst, key)
	if then := e.then; then != nil {
		e.then = nil
		then()
	}
	return value, ok, err
}

// TestReadsLoadTheCache: a read adds its row to the cache, but not over that of a later commit.
func TestReadsLoadTheCache(t *testing.T) {
	e := &afterGet{Engine: memEngine(t)}
	s := openStore(t, e, NewCache(1, 0))
	w, a := newWorld(), s.NewApply()
	set := func(value string) {
		w.begin()
		w.set("k", value, 0)
		gather(t, a, w.end())
		must(t, a.Commit())
	}
	set("first")
	s.SetCaching(true)
	sameAsModel(t, s, w, nil, "k")
	e.then = func() { t.Error("the second read asked the engine") }
	sameAsModel(t, s, w, nil, "k")

	s.SetCaching(true) // empty again
	e.then = func() { set("second") }
	if m, _, _, err := s.LoadMeta(nil, []byte("k")); err != nil || string(m.Value) != "first" {
		t.Fatalf("the overtaken read: %q, %v", m.Value, err)
	}
	sameAsModel(t, s, w, nil, "k")
}

// TestMetaDoesNotAllocate checks that neither Meta nor the projection allocates.
func TestMetaDoesNotAllocate(t *testing.T) {
	s := openStore(t, memEngine(t), NewCache(1, 0))
	s.SetCaching(true)
	w := newWorld()
	a := s.NewApply()
	w.begin()
	w.set("table:key", "value", 0)
	gather(t, a, w.end())
	must(t, a.Commit())
	buf, key := make([]byte, 0, 256), []byte("table:key")
	if n := testing.AllocsPerRun(100, func() { _, buf, _, _ = s.Meta(buf, key) }); n != 0 {
		t.Errorf("Meta: %v allocations", n)
	}
	if _, err := s.Checksum(context.Background(), nil); err != nil {
		t.Error(err)
	}
}
