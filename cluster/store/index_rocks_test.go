//go:build cgo

package store

import (
	"fmt"
	"testing"

	"github.com/zankv/zankv/cluster/engine"
)

// Deleted entries count in memtables as in files. They are reported when they have cost enough, and are gone
// after the compaction of the reported range.
//
//zankv:test system
func TestLitterIsReportedRocks(t *testing.T) {
	const overwrites = 1 << 14
	for _, flushed := range []bool{false, true} {
		e := rocksEngine(t)
		x := newIndexed(t, e, "i SCHEMA n NUMERIC")
		reports := func(searches int) (all []engine.Range) {
			for range searches {
				s := x.prepare("FT.SEARCH", "i", "@n>=0")
				s.OnLitter = func(rows engine.Range) { all = append(all, rows) }
				if a := x.search(s); a.Total != 1 {
					t.Fatalf("%d hits, want 1", a.Total)
				}
			}
			return all
		}
		x.numbered(1)
		held := e.NewSnapshot() // keeps RocksDB's own compactions from removing the deleted entries
		for i := range overwrites {
			x.write(func() { x.field("a:0000", "n", fmt.Sprint(i+1)) })
		}
		if flushed {
			must(t, e.Flush())
		}
		if early := reports(litterBudget/overwrites - 1); len(early) != 0 {
			t.Fatalf("flushed %v: %d reports before the deleted entries have cost a compaction", flushed, len(early))
		}
		due := reports(2)
		if len(due) != 1 {
			t.Fatalf("flushed %v: %d reports, want 1", flushed, len(due))
		}
		held.Close()
		must(t, e.Compact(t.Context(), due[0]))
		if later := reports(2 * litterBudget / overwrites); len(later) != 0 {
			t.Errorf("flushed %v: %d reports after the compaction", flushed, len(later))
		}
	}
}
