package enginetest

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/zankv/zankv/cluster/engine"
)

// testSize measures a range of a few large rows beside one of many small rows, in memory and in files.
func testSize(t *testing.T, target Target) {
	e, _ := open(t, target)
	noise := rand.NewChaCha8([32]byte{})
	var b engine.Batch
	for prefix, rows := range map[string]struct{ n, bytes int }{"a": {40, 10_000}, "b": {1000, 95}} {
		for i := range rows.n {
			value := make([]byte, rows.bytes)
			_, _ = noise.Read(value) // it never fails
			b.Put(fmt.Appendf(nil, "%s%04d", prefix, i), value)
		}
	}
	must(t, e.Write(&b))
	for _, where := range []string{"memory", "files"} {
		for _, c := range []struct {
			lower, upper string
			least, most  uint64
		}{{"a", "b", 350_000, 450_000}, {"b", "c", 85_000, 130_000}, {"c", "d", 0, 0}, {"b", "a", 0, 0}} {
			got, err := e.Size([]byte(c.lower), []byte(c.upper))
			must(t, err)
			if got < c.least || got > c.most {
				t.Errorf("%s to %s in %s: %d bytes, want %d to %d", c.lower, c.upper, where, got, c.least, c.most)
			}
		}
		must(t, e.Flush())
	}
}
