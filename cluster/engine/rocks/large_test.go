package rocks

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cluster/engine"
)

const rowBytes = 1000

// flushRows writes a file of rows that can be compressed, and returns the growth of the table files.
func flushRows(t *testing.T, e *Engine, rows int) int {
	t.Helper()
	before := e.property("live-sst-files-size")
	var b engine.Batch
	r := rand.New(rand.NewPCG(1, 2))
	for row := range rows {
		var value []byte
		for len(value) < rowBytes {
			value = fmt.Appendf(value, `{"quantity":%d}`, r.IntN(1000))
		}
		b.Put(fmt.Append(nil, row), value)
	}
	if err := e.Write(&b); err != nil {
		t.Fatal(err)
	}
	if err := e.Flush(); err != nil {
		t.Fatal(err)
	}
	return int(e.property("live-sst-files-size") - before)
}

// Whether a database has the options of a large one shows in the size of its next file.
func TestLargeDatabases(t *testing.T) {
	const rows, from = 500, 50_000
	s := sharedWithin(t, SharedOptions{MemtableBytes: largeFactor * usualMemtable})
	isLarge := func(e *Engine) bool { return flushRows(t, e, rows) > rows*rowBytes }
	fixed, err := Open(t.TempDir(), s, Options{MemtableBytes: usualMemtable})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = fixed.Close() }()
	flushRows(t, fixed, rows)
	first, second := openWithin(t, s, t.TempDir()), openWithin(t, s, t.TempDir())
	flushRows(t, first, rows)
	s.tendLarge(from)
	if !isLarge(first) || isLarge(second) || isLarge(fixed) {
		t.Error("want the options of a large database for the large one alone, unless its memtables are set")
	}
	s.tendLarge(from)
	if isLarge(first) || isLarge(second) {
		t.Error("two databases have large memtables, although the budget holds only one")
	}
}

// The compression of the last level may change from one start to the next.
func TestLastLevelCompression(t *testing.T) {
	const rows = 2000
	s, dir := sharedWithin(t, SharedOptions{}), t.TempDir()
	var sizes []uint64
	for i, zstd := range []bool{true, false, true} {
		e, err := Open(dir, s, Options{Zstd: zstd})
		if err != nil {
			t.Fatal(err)
		}
		if _, ok, err := e.Get(nil, []byte("77")); ok != (i > 0) || err != nil {
			t.Errorf("start %d: found %t, %v", i, ok, err)
		}
		for range 2 { // a single file would only be moved
			flushRows(t, e, rows)
		}
		e.db.CompactRange(grocksdb.Range{})
		sizes = append(sizes, e.property("live-sst-files-size"))
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if max(sizes[0], sizes[2]) > sizes[1]*3/4 || sizes[1] > rows*rowBytes*3/4 {
		t.Errorf("bytes with zstd, lz4 and zstd: %v", sizes)
	}
}
