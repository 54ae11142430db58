//go:build cgo

package store

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/cluster/engine/rocks/powercut"
)

// cut is what a loss of power has left, and the index up to which a flush had returned.
type cut struct {
	image   powercut.Image
	flushed uint64
}

// The power fails before each sync, link and removal of a bulk load with an index and expiries. The store
// then has exactly the rows of some entry, no earlier than the last flush, and the log leads on from there.
//
//zankv:test system
func TestPowerCutsDuringABulkLoad(t *testing.T) {
	const definition = "by-city ON HASH SCHEMA city TAG"
	shared, dir := rocks.NewShared(rocks.SharedOptions{}), filepath.Join(t.TempDir(), "db")
	defer func() { must(t, shared.Close()) }()
	options := rocks.Options{MemtableBytes: 64 << 10}
	model := newIndexed(t, memEngine(t), definition)
	rows := map[uint64][]byte{model.pos.Index: rowsOf(t, model.s.engine)}
	var entries []entry
	for n := range 24 {
		model.begin()
		for i := n * 20; i < (n+1)*20; i += 2 {
			model.set(fmt.Sprintf("key:%05d", i), strings.Repeat("v", 400), 1e6+int64(i*7919%1000))
			model.field(fmt.Sprintf("key:%05d", i+1), "city", fmt.Sprint("city", i%7))
		}
		if n > 0 { // a client's change of rows that lie in an earlier file
			model.del(fmt.Sprintf("key:%05d", n/2*20+n%2))
		}
		entries = append(entries, model.end())
		gather(t, model.a, entries[n])
		must(t, model.a.Commit())
		rows[model.pos.Index] = rowsOf(t, model.s.engine)
	}

	e, err := rocks.Open(dir, shared, options)
	must(t, err)
	x := newIndexed(t, e, definition)
	var flushed atomic.Uint64
	flush := func() {
		at, err := x.s.Flush()
		must(t, err)
		flushed.Store(at.Index)
	}
	flush()
	cuts, unfinished := map[string]cut{}, false
	must(t, powercut.Watch(dir, func() {
		for n, en := range entries {
			if n == 2 { // the memtable has rows when the load begins
				x.s.bulk.credit = 2 * bulkCredit
			}
			gather(t, x.a, en)
			if must(t, x.a.Commit()); n == 16 {
				flush()
			}
		}
		flush()
		must(t, e.Close())
	}, func(m powercut.Image) {
		name := ""
		for _, file := range slices.Sorted(maps.Keys(m)) {
			name += fmt.Sprintln(file, len(m[file]))
		}
		cuts[name], unfinished = cut{m, flushed.Load()}, unfinished || strings.Contains(name, "ingest-")
	}))

	reached := map[uint64]bool{}
	for name, c := range cuts {
		left := filepath.Join(t.TempDir(), "left")
		must(t, c.image.Write(left))
		e, err := rocks.Open(left, shared, options)
		if err != nil {
			t.Fatalf("%v, with the files\n%s", err, name)
		}
		s := openStore(t, e, nil)
		applied, a := s.State().Applied.Index, s.NewApply()
		if reached[applied] = true; applied < c.flushed || !bytes.Equal(rowsOf(t, e), rows[applied]) {
			t.Errorf("the rows aren't those of entry %d, or %d were flushed; the files:\n%s", applied, c.flushed, name)
		}
		if stale, _ := filepath.Glob(filepath.Join(left, "ingest-*")); len(stale) > 0 {
			t.Errorf("opening has left %q", stale)
		}
		for _, en := range entries {
			if en.pos.Index > applied {
				gather(t, a, en)
			}
		}
		if must(t, a.Commit()); !bytes.Equal(rowsOf(t, e), rows[model.pos.Index]) {
			t.Errorf("from entry %d on, the log leads to other rows", applied)
		}
		must(t, e.Close())
		must(t, os.RemoveAll(left))
	}
	t.Logf("%d images at %d positions", len(cuts), len(reached))
	if !unfinished || len(reached) < 5 {
		t.Errorf("the cuts have met %d positions, and an ingestion: %t", len(reached), unfinished)
	}
}
