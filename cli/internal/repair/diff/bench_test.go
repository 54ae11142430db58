package diff

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
)

// BenchmarkDiff compares clusters of a million keys that differ in 10 of them:
//
//	go test -run - -bench Diff -benchtime 1x -timeout 30m ./cli/internal/repair/diff
func BenchmarkDiff(b *testing.B) {
	const keys, differences = 1_000_000, 10
	realpair.Use(b)
	w := pairtest.New(b)
	stop := pairtest.Carry(b, w.A, w.B)
	began := time.Now()
	load(b, w.A.Client, keys)
	settle(b, w, 0)
	b.Logf("%d keys were loaded in %s", keys, time.Since(began))
	stop()
	w.B.SetClosed(b, false)
	for range differences {
		write(b.Context(), w.B.Client, rand.IntN(keys), "planted")
	}
	pairtest.AdoptDiffering(b, w.A, w.B)
	pairtest.AdoptDiffering(b, w.B, w.A)
	pairtest.Carry(b, w.A, w.B)
	pairtest.Carry(b, w.B, w.A)
	for b.Loop() {
		got, a, to := compareSides(b, w)
		if len(got) != differences {
			b.Errorf("found %d, want %d", len(got), differences)
		}
		b.ReportMetric(float64(a.Read()+to.Read())/1e6, "MB-read")
	}
}
