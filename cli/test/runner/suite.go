package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// shortSuite has the tests of the first tier that are outside of cli/test, and lets them skip.
const shortSuite = "short"

// parts divides the last tier by directories. A package belongs to the part with its longest prefix.
var parts = map[string][]string{
	"node":    {"cluster", "wal"},
	"streams": {"backupfmt", "cdc", "conflict", "deployments", "replay", "cli/test/kafkatest", "cli/test/states"},
	"tools":   {"cli"},
	"clients": {
		"cli/test/commands", "cli/test/conformance", "cli/test/costs", "cli/test/importtest", "cli/test/psynctest",
		"cli/test/sentinel",
	},
	"e2e":     {"cli/test/e2e"},
	"crashes": {"cli/test/bound", "cli/test/mainjob", "cli/test/processes", "cli/test/robustness"},
	"faults":  {"cli/test/addresses", "cli/test/drills", "cli/test/faults", "cli/test/shapes"},
	"formats": {"cli/test/matrix", "cli/test/released"},
	"install": {"cli/test/bench", "cli/test/console", "cli/test/install", "cli/test/manual"},
}

func partOf(p *pkg) (part string) {
	longest := 0
	for name, dirs := range parts {
		for _, dir := range dirs {
			if len(dir) > longest && p.within(dir) {
				part, longest = name, len(dir)
			}
		}
	}
	return part
}

// suite selects the tests of one run. Its name is that of a tier, of a part, or shortSuite.
type suite struct {
	name string
	race bool // for all tests that don't declare norace
}

func newSuite(name string, race bool) (suite, error) {
	names := append([]string{mainTier, systemTier, checkTier, shortSuite}, slices.Sorted(maps.Keys(parts))...)
	if !slices.Contains(names, name) {
		return suite{}, fmt.Errorf("got suite %q, want one of %s", name, strings.Join(names, ", "))
	}
	return suite{name, race || parts[name] != nil}, nil
}

// runs reports whether the suite runs a test of a package, with the race detector or without it.
func (s suite) runs(p *pkg, t traits, raced bool) bool {
	switch {
	case s.name == t.tier, s.name == partOf(p), s.name == shortSuite && t.tier == mainTier && !p.within("cli/test"):
		return raced == (s.race && !t.noRace)
	case s.name == systemTier && t.tier == mainTier:
		return raced && t.concurrent && !t.noRace
	}
	return false
}
