//go:build cgo

package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/engine"
)

// A range is reported only if it is both slow and much larger than its live entries.
func TestLitterIsReportedRocks(t *testing.T) {
	e := rocksEngine(t)
	x := newIndexed(t, e, "i SCHEMA n NUMERIC")
	reports := func(step time.Duration) (n int) {
		s := x.prepare("FT.SEARCH", "i", "@n>=0")
		tick(s, step)
		s.OnLitter = func(engine.Range) { n++ }
		if a := x.search(s); a.Total != 1 {
			t.Fatalf("%d hits, want 1", a.Total)
		}
		return n
	}
	x.numbered(1)
	if n := reports(time.Millisecond); n != 0 {
		t.Errorf("%d reports of a slow range without deleted entries", n)
	}
	for i := range 20_000 {
		x.write(func() { x.field("a:0000", "n", fmt.Sprint(uint64(i)*0x9E3779B97F4A7C15)) })
	}
	must(t, e.Flush())
	if slow, quick := reports(time.Millisecond), reports(0); slow != 1 || quick != 0 || len(x.entries()) != 2 {
		t.Errorf("%d reports if slow, %d if quick, of %d rows; want 1, 0 and 2", slow, quick, len(x.entries()))
	}
}
