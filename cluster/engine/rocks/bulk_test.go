package rocks

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine"
)

const loadedRows = 50

// tinyMemtable makes a layer so small that one batch of a load is enough for files.
const tinyMemtable = 32 << 10

var stateKey = []byte("\x01state")

func loadedKey(family byte, row int) []byte { return fmt.Appendf([]byte{family}, "%08d", row) }

// loadBatch returns the n-th batch of a load: ascending keys in two families, and a state row.
func loadBatch(n int) *engine.Batch {
	var b engine.Batch
	value, noise := make([]byte, 400), rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)})
	for row := n * loadedRows; row < (n+1)*loadedRows; row++ {
		_, _ = noise.Read(value)
		b.Put(loadedKey(0x10, row), value)
		b.Put(loadedKey(0x12, row), value)
	}
	b.Put(stateKey, strconv.AppendInt(nil, int64(n+1), 10))
	b.MarkBulk()
	return &b
}

func openForLoad(t *testing.T, s *Shared, memtable uint64) *Engine {
	t.Helper()
	e, err := Open(filepath.Join(t.TempDir(), "db"), s, Options{MemtableBytes: memtable})
	check(t, err)
	t.Cleanup(func() { _ = e.Close() })
	return e
}

func countFamily(r engine.Reader, family byte) (int, error) {
	it, err := r.NewIterator([]byte{family}, []byte{family + 1})
	if err != nil {
		return 0, err
	}
	defer it.Close()
	it.First()
	return int(it.Skip(1<<40, nil)), it.Err()
}

// Files that overlap nothing enter the last level, so no compaction has a reason to rewrite them. That
// holds although batches overtake each other, and the memtable had rows of both families before.
func TestBulkLoadOverlapsNothing(t *testing.T) {
	const batches = 201
	s := sharedWithin(t, SharedOptions{})
	e := openForLoad(t, s, 1<<20)
	before := loadBatch(0)
	var plain engine.Batch
	check(t, before.Each(plain.Put, nil, nil))
	check(t, e.Write(&plain))
	check(t, e.Flush())
	check(t, e.Compact(t.Context(), engine.Range{Lower: []byte{0}, Upper: []byte{0xff}}))
	check(t, e.db.SetOptions([]string{"disable_auto_compactions"}, []string{"true"}))
	for n := 1; n < batches; n++ {
		check(t, e.Write(loadBatch(n+1-(n+1)%2*2))) // 2, 1, 4, 3 …
	}
	check(t, e.Flush())
	var all, last uint64
	for _, f := range e.db.GetLiveFilesMetaData() {
		if all += uint64(f.Size); f.Level == levelCount-1 {
			last += uint64(f.Size)
		}
	}
	if e.bulk.mu.stored < 3 || last < all*9/10 {
		t.Errorf("after %d layers, the last level has %d of %d bytes", e.bulk.mu.stored, last, all)
	}
	if passed := (&upkeep{Shared: s}).Written(); passed < all*9/10 {
		t.Errorf("%d of %d bytes have passed the rate limiter", passed, all)
	}
}

// Each view has exactly the batches that its state row counts, while layers are filled and ingested.
func TestViewsDuringABulkLoad(t *testing.T) {
	e := openForLoad(t, sharedWithin(t, SharedOptions{}), 64<<10)
	var written atomic.Int64
	var done atomic.Bool
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			for !done.Load() {
				least, snap := int(written.Load()), e.NewSnapshot()
				state, _, err := snap.Get(nil, stateKey)
				n, _ := strconv.Atoi(string(state))
				rows, counted := countFamily(snap, 0x12)
				snap.Close()
				if err = errors.Join(err, counted); err != nil || n < least || rows != n*loadedRows {
					t.Errorf("after %d batches, a view has state %d and %d rows: %v", least, n, rows, err)
					return
				}
			}
		})
	}
	for n := range 100 {
		check(t, e.Write(loadBatch(n)))
		written.Add(1)
	}
	check(t, e.Flush())
	done.Store(true)
	readers.Wait()
}

// The batches after the last marked one stay behind it, and the load's memory is given back.
func TestBulkLoadEnds(t *testing.T) {
	for _, batches := range []int{1, 20, 100} { // the last layer is left over, sealed and inserted, or ingested
		testkit.Bubble(t, func(t *testing.T) {
			s := sharedWithin(t, SharedOptions{})
			e := openForLoad(t, s, 4<<20)
			for n := range batches {
				check(t, e.Write(loadBatch(n)))
			}
			var later engine.Batch
			later.Delete(loadedKey(0x10, 0))
			check(t, e.Write(&later))
			if s.loads.Load() != 1 || s.layered.Load() == 0 {
				t.Fatalf("%d loads with %d bytes", s.loads.Load(), s.layered.Load())
			}
			time.Sleep(bulkPause + time.Millisecond)
			rows, err := countFamily(e, 0x10)
			if s.loads.Load() != 0 || s.layered.Load() != 0 || err != nil || rows != batches*loadedRows-1 {
				t.Errorf("after the pause: %d loads with %d bytes, %d rows, %v", s.loads.Load(), s.layered.Load(), rows, err)
			}
			check(t, e.Close())
		})
	}
}

// A layer that overlaps nothing in the memtable still becomes durable only after it.
func TestBulkLoadFollowsTheMemtable(t *testing.T) {
	s := sharedWithin(t, SharedOptions{})
	e := openForLoad(t, s, tinyMemtable)
	var earlier engine.Batch
	earlier.Put(loadedKey(0x20, 0), nil)
	check(t, errors.Join(e.Write(&earlier), e.Write(loadBatch(0)), e.bulk.flush(), e.Close()))
	e, err := Open(e.dir, s, Options{})
	check(t, err)
	defer e.Close()
	for family, want := range map[byte]int{0x20: 1, 0x10: loadedRows} {
		if rows, err := countFamily(e, family); rows != want || err != nil {
			t.Errorf("family %x has %d rows, want %d: %v", family, rows, want, err)
		}
	}
}

// Loads share the budget of the memtables. Further ones use their memtables, instead of tiny layers.
func TestBulkLoadsShareTheBudget(t *testing.T) {
	const budget = 16 << 20
	s := sharedWithin(t, SharedOptions{MemtableBytes: budget})
	var engines []*Engine
	for range 4 {
		e := openForLoad(t, s, 0)
		check(t, e.Write(loadBatch(0)))
		engines = append(engines, e)
	}
	if loads := s.loads.Load(); loads != 2 || engines[0].layerBytes(loads) != budget/4 {
		t.Errorf("%d loads with layers of %d bytes", loads, engines[0].layerBytes(loads))
	}
	for _, e := range engines {
		check(t, e.Close())
	}
	if s.loads.Load() != 0 || s.layered.Load() != 0 {
		t.Errorf("without databases: %d loads with %d bytes", s.loads.Load(), s.layered.Load())
	}
}

// RocksDB doesn't hold up an ingestion for its compactions. So a load that fills level 0 has to end.
func TestBulkLoadYieldsToCompactions(t *testing.T) {
	e := openForLoad(t, sharedWithin(t, SharedOptions{}), tinyMemtable)
	check(t, e.db.SetOptions([]string{"disable_auto_compactions"}, []string{"true"}))
	for range 2 * usualFiles {
		check(t, e.Write(loadBatch(0)))
		check(t, e.Flush())
	}
	if e.bulk.mu.stored > usualFiles || e.bulk.stack() != nil {
		t.Errorf("%d layers were ingested, and level 0 has %d files", e.bulk.mu.stored, e.filesAt(0))
	}
}

// After a failed ingestion nothing more is written, and readers still see all batches.
func TestFailedIngestionIsFinal(t *testing.T) {
	e := openForLoad(t, sharedWithin(t, SharedOptions{}), tinyMemtable)
	check(t, e.Write(loadBatch(0)))
	// The third file can't be created.
	check(t, os.MkdirAll(filepath.Join(e.dir, unfinishedTable+"2", "in the way"), 0o700))
	failed := e.Flush()
	if failed == nil || !errors.Is(e.Write(loadBatch(1)), failed) {
		t.Fatalf("the flush returns %v, and a write doesn't repeat that", failed)
	}
	if rows, err := countFamily(e, 0x12); rows != loadedRows || err != nil {
		t.Errorf("%d rows, %v", rows, err)
	}
	if left, _ := filepath.Glob(filepath.Join(e.dir, unfinishedTable+"*")); len(left) != 1 {
		t.Errorf("files that are left: %q", left)
	}
}

// Ingested files keep their indexes and filters in the cache, when flushed ones do.
func TestTableBytesDuringABulkLoad(t *testing.T) {
	const rows = 20_000
	s := sharedWithin(t, SharedOptions{TableBytes: 32 << 10})
	e := openForLoad(t, s, 2<<20)
	var use []int64
	for file := range 3 {
		var b engine.Batch
		for row := range rows {
			b.Put(loadedKey(0x10, file*rows+row), []byte("value"))
		}
		b.MarkBulk()
		check(t, errors.Join(e.Write(&b), e.Flush()))
		s.tendTables()
		use = append(use, s.Use().Tables)
	}
	if p := e.db.GetProperty("rocksdb.aggregated-table-properties"); !strings.Contains(p, "# index partitions") {
		t.Errorf("no file has its index in small blocks: %s", p)
	}
	value, _, err := e.Get(nil, loadedKey(0x10, 3*rows-1))
	if use[0] < rows || use[2] > use[0]*3/2 || err != nil || !bytes.Equal(value, []byte("value")) {
		t.Errorf("bytes of indexes and filters after each file: %v; the last row: %q, %v", use, value, err)
	}
}

// Bursts that fill no file pass through the memtable, whether a pause or a flush ends them.
func TestBurstsLeaveFewFiles(t *testing.T) {
	const bursts, batches = 12, 4
	for _, flushes := range []bool{false, true} {
		e := openForLoad(t, sharedWithin(t, SharedOptions{}), 1<<20)
		for burst := range bursts {
			for n := range batches {
				check(t, e.Write(loadBatch(burst*batches+n)))
			}
			if flushes {
				check(t, e.Flush())
			} else {
				check(t, e.bulk.finish())
			}
		}
		// Up to three files wait in level 0, and each family has one below.
		testkit.Eventually(t, "the files are merged", func() bool { return len(e.db.GetLiveFilesMetaData()) <= 3+3 })
		if rows, err := countFamily(e, 0x12); rows != bursts*batches*loadedRows || err != nil {
			t.Errorf("%d rows, %v", rows, err)
		}
	}
}

// A small layer in the memtable becomes durable before the large one after it, although they don't overlap.
func TestIngestionFollowsAnInsertedLayer(t *testing.T) {
	s := sharedWithin(t, SharedOptions{})
	e := openForLoad(t, s, 64<<10)
	large := func(n int) error {
		return errors.Join(e.Write(loadBatch(n)), e.Write(loadBatch(n+1)), e.bulk.flush())
	}
	check(t, large(0))
	for row := range 2 { // the first one is ingested
		var b engine.Batch
		b.Put(loadedKey(0x20, row), nil)
		check(t, errors.Join(e.Write(&b), e.bulk.flush()))
	}
	check(t, errors.Join(large(2), e.Close()))
	if rows, err := countFamily(openWithin(t, s, e.dir), 0x20); rows != 2 || err != nil {
		t.Errorf("got %d rows, want 2: %v", rows, err)
	}
}

// Each reader keeps the layers of its moment. Their memory is counted and bounded, and loads go on when it is free.
func TestReadersKeepFewLayers(t *testing.T) {
	const budget, readers, batches = 1 << 20, 40, 4
	for name, open := range map[string]func(*Engine) func(){
		"snapshot": func(e *Engine) func() { return e.NewSnapshot().Close },
		"iterator": func(e *Engine) func() {
			snap := e.NewSnapshot()
			defer snap.Close()
			it, err := snap.NewIterator(nil, nil)
			check(t, err)
			return it.Close
		},
	} {
		s := sharedWithin(t, SharedOptions{MemtableBytes: budget})
		e := openForLoad(t, s, 1<<20)
		var ends []func()
		shown := 0 // readers that have got layers
		for reader := range readers {
			for n := range batches {
				check(t, e.Write(loadBatch(reader*batches+n)))
			}
			if ends = append(ends, open(e)); e.bulk.stack() != nil {
				shown++
			}
		}
		check(t, e.bulk.finish())
		// The load goes on until it has retired the budget. It may have five more layers of half that size then.
		kept := s.retired.Load()
		if kept < budget || kept > 5*budget || shown > readers/2 || s.Use().Memtables < kept {
			t.Errorf("%d readers with a %s keep %d bytes, and %d count", shown, name, kept, s.Use().Memtables)
		}
		for _, end := range ends {
			end()
		}
		// Whether a load begins depends on level 0 too.
		check(t, e.Compact(t.Context(), engine.Range{Lower: []byte{0}, Upper: []byte{0xff}}))
		if check(t, e.Write(loadBatch(0))); s.retired.Load() != 0 || e.bulk.stack() == nil {
			t.Errorf("after each %s is closed: %d bytes, and %d loads", name, s.retired.Load(), s.loads.Load())
		}
	}
}
