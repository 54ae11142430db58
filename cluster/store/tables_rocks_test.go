//go:build cgo

package store

import (
	"fmt"
	"testing"

	"github.com/zankv/zankv/cluster/monitoring/tablestats"
)

func TestTableEstimatesRocks(t *testing.T) { testTableEstimates(t, rocksEngine(t)) }

// BenchmarkTablesRocks counts a table of 100,000 keys, and lists 1000 tables of 10 keys.
func BenchmarkTablesRocks(b *testing.B) {
	e := rocksEngine(b)
	s := newTableStore(b, e)
	s.fill("z:", 100_000, 128)
	for i := range 1000 {
		s.fill(fmt.Sprint("t", i, ":"), 10, 128)
	}
	must(b, e.Flush())
	for name, q := range map[string]tablestats.Query{"count": {Table: "z", Limit: 1}, "list": {Limit: 1000}} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				s.list(q, patient)
			}
		})
	}
}
