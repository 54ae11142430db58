package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// batch is one call of go test.
type batch struct {
	race, alone bool
	packages    []string
	tests       []testName
	runs        map[string]bool // by the names of all tests in the packages; false for those left out
}

// plan returns the batches that run each test of a suite once. Large packages begin early, so that
// none keeps a single core busy at the end.
func plan(packages []*pkg, s suite) (batches []*batch) {
	byTurn := func(a, b *pkg) int { return cmp.Or(a.turn()-b.turn(), len(b.tests)-len(a.tests)) }
	for _, p := range slices.SortedStableFunc(slices.Values(packages), byTurn) {
		for _, raced := range []bool{true, false} {
			own := &batch{race: raced, alone: p.alone, packages: []string{p.ImportPath}, runs: map[string]bool{}}
			for name, t := range p.tests {
				if own.runs[name] = s.runs(p, t, raced); own.runs[name] {
					own.tests = append(own.tests, testName{p.ImportPath, name})
				}
			}
			if len(own.tests) == 0 {
				continue
			}
			if i := slices.IndexFunc(batches, own.fits); i >= 0 {
				batches[i].add(own)
			} else {
				batches = append(batches, own)
			}
		}
	}
	return batches
}

func (p *pkg) turn() int {
	switch {
	case p.first:
		return 0
	case p.alone:
		return 2
	}
	return 1
}

// fits reports whether one call can run both batches. Its -skip holds for all packages, so they must
// agree on tests with the same name.
func (b *batch) fits(other *batch) bool {
	for name, runs := range b.runs {
		if also, ok := other.runs[name]; ok && also != runs {
			return false
		}
	}
	return b.race == other.race && !b.alone && !other.alone
}

func (b *batch) add(other *batch) {
	b.packages, b.tests = append(b.packages, other.packages...), append(b.tests, other.tests...)
	maps.Copy(b.runs, other.runs)
}

// args returns the arguments with which go test runs exactly the batch's tests.
func (b *batch) args() (args []string) {
	if b.race {
		args = append(args, "-race")
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(b.runs)), func(name string) bool { return b.runs[name] })
	if len(others) > 0 {
		args = append(args, "-skip=^("+strings.Join(others, "|")+")$")
	}
	return append(args, b.packages...)
}
