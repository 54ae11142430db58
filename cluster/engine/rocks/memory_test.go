package rocks

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cluster/engine"
)

func openWithin(t *testing.T, s *Shared, dir string) *Engine {
	t.Helper()
	e, err := Open(dir, s, Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close() })
	return e
}

func sharedWithin(t *testing.T, o SharedOptions) *Shared {
	s := NewShared(o)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// Writers wait for flushes, although RocksDB's own budget sees no need for one.
func TestMostMemtableBytes(t *testing.T) {
	const most, writers = 4 << 20, 4
	s, dir := sharedWithin(t, SharedOptions{MostMemtableBytes: most}), t.TempDir()
	var engines []*Engine
	for i := range writers {
		engines = append(engines, openWithin(t, s, filepath.Join(dir, fmt.Sprint(i))))
	}
	value := make([]byte, memtableStep)
	for i := range 24 {
		var b engine.Batch
		b.Put(fmt.Append(nil, i), value)
		if err := engines[i%writers].Write(&b); err != nil {
			t.Fatal(err)
		}
		held := uint64(0) // the budget's own figure falls only when a background thread has freed a memtable
		for _, e := range engines {
			held += e.property("cur-size-all-mem-tables")
		}
		if held > most+(writers+1)*memtableStep {
			t.Fatalf("%d bytes in memtables after %d writes", held, i+1)
		}
	}
}

// Indexes and filters stop growing outside the cache, and files of both kinds stay readable.
func TestTableBytes(t *testing.T) {
	const files, rows = 3, 20_000
	s, dir := sharedWithin(t, SharedOptions{TableBytes: 32 << 10}), t.TempDir()
	e := openWithin(t, s, dir)
	key := func(file, row int) []byte { return fmt.Appendf(nil, "%d/%d", file, row) }
	var use []int64
	for file := range files {
		var b engine.Batch
		for row := range rows {
			b.Put(key(file, row), key(row, file))
		}
		if err := e.Write(&b); err != nil {
			t.Fatal(err)
		}
		if err := e.Flush(); err != nil {
			t.Fatal(err)
		}
		s.tendTables()
		use = append(use, s.Use().Tables)
	}
	if use[0] < rows || use[files-1] > use[0]*3/2 {
		t.Errorf("bytes of indexes and filters after each file: %v", use)
	}
	check := func(e *Engine) {
		for file := range files {
			if got, _, err := e.Get(nil, key(file, 77)); err != nil || !bytes.Equal(got, key(77, file)) {
				t.Errorf("file %d: %q, %v", file, got, err)
			}
		}
	}
	check(e)
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	check(openWithin(t, sharedWithin(t, SharedOptions{}), dir))
}

func TestGatheredBytes(t *testing.T) {
	s := sharedWithin(t, SharedOptions{GatheredBytes: 4 << 20})
	for size := range pileSizes {
		for s.takePile(pileSize(size)) != nil {
		}
	}
	if got := s.Use().Gathered; got != 4<<20 {
		t.Errorf("%d bytes of piles, want 4 MiB", got)
	}
}

func TestBlockCacheBorrows(t *testing.T) {
	const own, rows = 1 << 20, 8000
	s := sharedWithin(t, SharedOptions{BlockCacheBytes: own})
	e := openWithin(t, s, t.TempDir())
	flushRows(t, e, rows)
	for _, loan := range []int64{0, 4 << 20, 0} {
		s.Lend(loan)
		if got := s.Borrowed(); got > loan {
			t.Errorf("%d bytes of a loan of %d are kept", got, loan)
		}
		for row := range rows {
			if _, ok, err := e.Get(nil, fmt.Append(nil, row)); !ok || err != nil {
				t.Fatal(ok, err)
			}
		}
		if got := s.Borrowed(); got > loan || got < loan/2 {
			t.Errorf("%d bytes of a loan of %d are taken", got, loan)
		}
	}
}
