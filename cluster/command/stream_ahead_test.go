package command_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestGroupsMissNothing compares what consumers get with a model, while entries come and go between their reads.
func TestGroupsMissNothing(t *testing.T) {
	e := newExecutor(t)
	draw := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	do := func(format string, args ...any) string {
		text, _ := shown(string(e.Do(words(fmt.Sprintf(format, args...))...)))
		return text
	}
	var entries []int // ids of the stream's entries
	last, read := 0, map[string]int{"g": 0, "h": 0}
	for group := range read {
		do("xgroup create s %s 0 mkstream", group)
	}
	for range 5000 {
		switch n := draw.IntN(20); {
		case n < 5 && len(entries) < 8:
			last++
			do("xadd s %d-0 f %d", last, last)
			entries = append(entries, last)
		case n < 8 && len(entries) > 0:
			i := max(0, len(entries)-1-draw.IntN(4))
			do("xdel s %d-0", entries[i])
			entries = slices.Delete(entries, i, i+1)
		case n < 10 && len(entries) > 0: // the newest entry goes, and comes again behind another one
			newest := entries[len(entries)-1]
			do("xdel s %d-0", newest)
			entries = entries[:len(entries)-1]
			if len(entries) == 0 || entries[len(entries)-1] < newest-1 {
				do("xsetid s %d-0 entriesadded 1000000 maxdeletedid 0-1", last) // else the id can't go back
				if got := do("xsetid s %d-0", newest-2); got == "OK" {
					do("xadd s %d-0 f %d", newest-1, newest-1)
					do("xadd s %d-0 f %d", newest, newest)
					entries, last = append(entries, newest-1, newest), newest
				}
			}
		case n == 10:
			read["g"] = 0
			do("xgroup setid s g 0")
		default:
			group, count := "g", 1+draw.IntN(2)
			if draw.IntN(16) == 0 {
				group = "h"
			}
			before, want := read[group], "nil"
			var next []string
			for _, id := range entries {
				if id > before && len(next) < count {
					next = append(next, fmt.Sprintf("[%d-0 [f %d]]", id, id))
					read[group] = id
				}
			}
			if next != nil {
				want = "[[s [" + strings.Join(next, " ") + "]]]"
			}
			if got := do("xreadgroup group %s c count %d streams s >", group, count); got != want {
				t.Fatalf("group %s after %d: %s, want %s", group, before, got, want)
			}
		}
	}
}
