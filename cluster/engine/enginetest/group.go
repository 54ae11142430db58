package enginetest

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/engine"
)

// testPack compares Pack with a model, while the rows of each group spread over several files. Iterators must still
// cross groups.
func testPack(t *testing.T, target Target) {
	e, _ := open(t, target)
	r := rand.New(rand.NewPCG(1, 1))
	prefix := func(n int) string { // two share a group
		return fmt.Sprintf("%c%d\x00\xff\x01\x00\x01%d", engine.GroupFamily, n/2, n%2)
	}
	const prefixes, rest, header = 20, 3, 4
	model, refused := map[string]string{}, 0
	for range 300 {
		key := fmt.Sprintf("%s\x00\x01%d", prefix(r.IntN(prefixes)), r.IntN(4))
		switch r.IntN(20) {
		case 0:
			must(t, e.Flush())
		case 1:
			end := prefix(r.IntN(prefixes))
			write(t, e, "!"+key+".."+end)
			maps.DeleteFunc(model, func(k, _ string) bool { return key <= k && k < end })
		case 2, 3, 4:
			write(t, e, "-"+key)
			delete(model, key)
		default:
			model[key] = strings.Repeat("v", []int{0, 1, 300, engine.MostPacked - rest - header}[r.IntN(4)])
			write(t, e, "+"+key+"="+model[key])
		}
		from, later := prefix(r.IntN(prefixes)), 0
		want := engine.Packed("dst")
		for _, key := range slices.Sorted(maps.Keys(model)) {
			if rest, ok := strings.CutPrefix(key, from); ok {
				want = want.Append([]byte(rest), []byte(model[key]))
			}
			if key >= from {
				later++
			}
		}
		fits := len(want)-len("dst") <= engine.MostPacked
		if !fits {
			want, refused = engine.Packed("dst"), refused+1
		}
		snap := e.NewSnapshot()
		write(t, e, "+"+from+"later=")
		got, ok, err := engine.Pack(snap, append(make([]byte, 0, r.IntN(600)), "dst"...), []byte(from))
		snap.Close()
		write(t, e, "-"+from+"later")
		if err != nil || ok != fits || !bytes.Equal(got, want) {
			t.Fatalf("pack %q: %.80q, %t, %v: want %.80q", from, got, ok, err, want)
		}
		if got := strings.Count(content(t, e, from, ""), "="); got != later {
			t.Fatalf("an iterator from %q finds %d rows: want %d", from, got, later)
		}
	}
	if refused == 0 {
		t.Error("no group was too long")
	}
}
