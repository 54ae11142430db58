package rocks

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine"
)

func newShared(t *testing.T) *Shared {
	s := NewShared(SharedOptions{})
	t.Cleanup(func() { check(t, s.Close()) })
	return s
}

func openGathering(t *testing.T, s *Shared) Gathering {
	t.Helper()
	e, err := Open(t.TempDir(), s, Options{})
	check(t, err)
	t.Cleanup(func() { check(t, e.Close()) })
	return Gathering{e}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func putOne(t *testing.T, e engine.Engine, key, value string) {
	t.Helper()
	var b engine.Batch
	b.Put([]byte(key), []byte(value))
	check(t, e.Write(&b))
}

// inserted reports whether RocksDB itself has the key.
func inserted(t *testing.T, e *Engine, key string) bool {
	t.Helper()
	_, ok, err := get(e, e.read, nil, []byte(key))
	check(t, err)
	return ok
}

// awkwardKey draws keys with long common beginnings, with zeros, and that begin with each other.
func awkwardKey(r *rand.Rand) string {
	key := strings.Repeat("k", r.IntN(3)*7)
	for range r.IntN(12) {
		key += string("\x00a\xff"[r.IntN(3)])
	}
	return key
}

func TestPileIsSorted(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	p, want := newPile(large), map[string]bool{}
	for range pileSizes[large].rows {
		key := awkwardKey(r)
		p.set([]byte(key), nil, false)
		want[key] = true
	}
	var got []string
	check(t, new(sorter).sorted(p).Each(func(key, _ []byte) { got = append(got, string(key)) }, nil, nil))
	if !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
		t.Errorf("got %d keys of %d, sorted: %t", len(got), len(want), slices.IsSorted(got))
	}
}

// TestManyPiles compares gets with a map while piles fill up, by rows and by bytes, and leave. Batches
// that can't be gathered come in between.
func TestManyPiles(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	e, model := openGathering(t, newShared(t)), map[string]string{}
	var b engine.Batch
	var recent []string
	for step := range 20_000 {
		b.Reset()
		for range r.IntN(8) {
			key, value := awkwardKey(r), strings.Repeat(fmt.Sprint(step), r.IntN(1+step/200))
			if len(recent) > 0 && r.IntN(4) == 0 {
				key = recent[r.IntN(len(recent))]
			}
			recent = append(recent[max(0, len(recent)-2*pileSizes[large].rows):], key)
			switch n := r.IntN(20_000); {
			case n == 0:
				b.DeleteRange([]byte(key), []byte("kl"))
				maps.DeleteFunc(model, func(k, _ string) bool { return k >= key && k < "kl" })
			case n < 4000:
				b.Delete([]byte(key))
				delete(model, key)
			case n == 4000:
				value = strings.Repeat("v", pileSizes[large].bytes)
				fallthrough
			default:
				b.Put([]byte(key), []byte(value))
				model[key] = value
			}
		}
		check(t, e.Write(&b))
		for range min(len(recent), 3) {
			key := recent[r.IntN(len(recent))]
			want, exists := model[key]
			if got, ok, err := e.Get([]byte(">"), []byte(key)); err != nil || ok != exists || string(got) != ">"+want {
				t.Fatalf("step %d: %q is %.20q, %t, %v; want %.20q, %t", step, key, got, ok, err, want, exists)
			}
		}
	}
	it, err := e.NewIterator(nil, nil)
	check(t, err)
	defer it.Close()
	got := map[string]string{}
	for ok := it.First(); ok; ok = it.Next() {
		got[string(it.Key())] = string(it.Value())
	}
	if !maps.Equal(got, model) {
		t.Errorf("an iterator finds %d rows that differ from the %d written", len(got), len(model))
	}
}

// TestGetsBesidePiles reads a counter while its piles come and go. It is never older than a write
// that has returned.
//
//zankv:test system
func TestGetsBesidePiles(t *testing.T) {
	e := openGathering(t, newShared(t))
	var written atomic.Int64
	var done atomic.Bool
	var readers sync.WaitGroup
	defer readers.Wait()
	defer done.Store(true)
	putOne(t, e, "counter", fmt.Sprintf("%08d", 0))
	for range 2 {
		readers.Go(func() {
			for !done.Load() {
				least := fmt.Appendf(nil, "%08d", written.Load())
				if got, _, err := e.Get(nil, []byte("counter")); err != nil || bytes.Compare(got, least) < 0 {
					t.Errorf("got %.8s, %v after %s was written", got, err, least)
					return
				}
			}
		})
	}
	for n := range int64(1000) {
		putOne(t, e, "counter", fmt.Sprintf("%08d%*s", n, pileSizes[large].bytes/16, ""))
		written.Store(n)
	}
}

// TestGathersOnlyWhereItPays writes with and without iterators in between.
func TestGathersOnlyWhereItPays(t *testing.T) {
	e := openGathering(t, newShared(t)).Engine
	for _, rowsPerView := range []int{viewCost / 2, 2 * viewCost, 1} {
		waiting := 0 // of the last ten rows before an iterator
		for view := range 100 {
			for row := range rowsPerView {
				putOne(t, e, fmt.Sprint(rowsPerView, view, row), "")
			}
			if view >= 90 && !inserted(t, e, fmt.Sprint(rowsPerView, view, rowsPerView-1)) {
				waiting++
			}
			it, err := e.NewIterator(nil, nil)
			check(t, err)
			it.Close()
		}
		if waiting > 0 != (rowsPerView > viewCost) {
			t.Errorf("%d rows for each iterator: %d of 10 were gathered", rowsPerView, waiting)
		}
	}
}

// TestPilesAreBounded lets a database write at once while others have all piles. Those give them back
// without another call.
func TestPilesAreBounded(t *testing.T) {
	s := newShared(t)
	first, second := openGathering(t, s), openGathering(t, s)
	most := int64(pileSizes[small].most)
	s.piles[small].Add(most)
	if putOne(t, first, "a", ""); !inserted(t, first.Engine, "a") {
		t.Error("a row was gathered although all piles are in use")
	}
	s.piles[small].Add(-most)
	putOne(t, second, "b", "")
	testkit.Eventually(t, "a quiet database to give up its pile", func() bool { return s.piles[small].Load() == 0 })
	if !inserted(t, second.Engine, "b") {
		t.Error("the pile is back, and RocksDB lacks its row")
	}
}

// TestBusyDatabaseGetsLargePiles writes small rows as fast as it can.
func TestBusyDatabaseGetsLargePiles(t *testing.T) {
	s := newShared(t)
	e := openGathering(t, s)
	if putOne(t, e, "first", ""); s.piles[large].Load() > 0 {
		t.Error("the first row has a large pile")
	}
	for n := 0; s.piles[large].Load() == 0; n++ {
		if putOne(t, e, fmt.Sprint(n), strings.Repeat("v", 1000)); n == 10_000 {
			t.Fatal("there is no large pile")
		}
	}
}

// TestStuckPile lets the engine fail with rows in a pile. Gets find them. A view would lack them, so
// it is refused.
func TestStuckPile(t *testing.T) {
	e := openGathering(t, newShared(t))
	putOne(t, e, "a", "1")
	e.gathered.changing.timer.Stop()
	failed := e.fail("flush", errors.New("the disk is gone"))
	if _, err := e.NewIterator(nil, nil); !errors.Is(err, failed) {
		t.Errorf("an iterator: got %v, want %v", err, failed)
	}
	snapshot := e.NewSnapshot()
	defer snapshot.Close()
	if _, _, err := snapshot.Get(nil, []byte("a")); !errors.Is(err, failed) {
		t.Errorf("a snapshot: got %v, want %v", err, failed)
	}
	if value, _, err := e.Get(nil, []byte("a")); err != nil || string(value) != "1" {
		t.Errorf("a get: %q, %v", value, err)
	}
}

// RocksDB gets only the last change of a row, whether a long batch is gathered or not.
func TestLongBatchesAreFolded(t *testing.T) {
	for _, credit := range []int64{-mostCredit, mostCredit} {
		e := openGathering(t, newShared(t)).Engine
		var b engine.Batch
		for i := range 4000 {
			b.Put([]byte{byte(i % 10)}, fmt.Append(nil, i))
		}
		e.gathered.credit.Store(credit)
		check(t, e.Write(&b))
		check(t, e.handOver())
		got, _, err := e.Get(nil, []byte{9})
		if rows := e.property("num-entries-active-mem-table"); rows != 10 || string(got) != "3999" {
			t.Errorf("credit %d: %d rows, the last is %q, %v", credit, rows, got, err)
		}
	}
}
