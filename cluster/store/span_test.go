package store

import (
	"fmt"
	"slices"
	"testing"
)

func TestSpansAgreeWithRouting(t *testing.T) {
	for _, hash := range []string{HashCRC16, HashMurmur3} {
		for i := range 300 {
			var spans Spans
			from, broken := uint32(1+i%3), map[uint32]bool{}
			for call := range 2 {
				keys, span := [][]byte{}, Span{Hash: hash}
				for n := range 2 + i%2 {
					keys = append(keys, fmt.Append(nil, n*i*7919, call, i))
					span.Add(keys[n])
				}
				apart := func(count uint32) bool {
					of := Partitioning{hash, count}.PartitionOf
					return slices.ContainsFunc(keys, func(k []byte) bool { return of(k) != of(keys[0]) })
				}
				spans.Note("mset", span, from)
				for to := 2 * from; to < 20; to += from {
					broken[to] = broken[to] || apart(to) && !apart(from)
					if got := spans.BrokenBy(to); (len(got) > 0) != broken[to] {
						t.Fatalf("%s from %d to %d, after %q: got %v", hash, from, to, keys, got)
					}
				}
				if n := testing.AllocsPerRun(1, func() { spans.Note("mset", span, from) }); n > 0 {
					t.Fatalf("known keys cost %v allocations", n)
				}
			}
		}
	}
}
