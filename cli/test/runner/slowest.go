package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
)

// slowestShown is the number of packages that a run lists at its end.
const slowestShown = 10

// durations has the seconds that each package's tests took, over all batches.
type durations map[string]float64

// printSlowest lists the packages that took longest. Packages run side by side, so their times overlap.
func (d durations) printSlowest(out io.Writer) {
	if len(d) < slowestShown {
		return
	}
	fmt.Fprintln(out, "slowest packages:")
	slower := func(a, b string) int { return cmp.Or(cmp.Compare(d[b], d[a]), cmp.Compare(a, b)) }
	for _, name := range slices.SortedFunc(maps.Keys(d), slower)[:slowestShown] {
		fmt.Fprintf(out, "%6.0f s  %s\n", d[name], name)
	}
}
