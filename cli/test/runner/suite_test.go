package main

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

func TestTiers(t *testing.T) {
	packages, err := module(t, map[string]string{
		"wal/w_test.go": "//zankv:test concurrent\npackage wal\nfunc TestA()\n//zankv:test system\nfunc TestB()\n" +
			"//zankv:test release\nfunc TestC()",
		"cli/test/e2e/e_test.go":  "//zankv:test release norace\npackage e2e\nfunc TestE()",
		"cli/test/e2e2/f_test.go": "package e2e2\nfunc TestF()",
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		mainTier:   "-skip=^(TestB|TestC)$ m/wal m/cli/test/e2e2",
		systemTier: "-race -skip=^(TestB|TestC)$ m/wal; -skip=^(TestA|TestC)$ m/wal",
		"node":     "-race m/wal",
		"e2e":      "m/cli/test/e2e",
		"tools":    "-race m/cli/test/e2e2",
	} {
		if got := calls(t, packages, name, false); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
	if _, err := newSuite("nodes", false); err == nil || !strings.Contains(err.Error(), " node,") {
		t.Errorf("an unknown part: got %v, want the list of parts", err)
	}
}

//zankv:test check
func TestLastTierHasEveryPackage(t *testing.T) {
	packages, err := load(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range packages {
		if partOf(p) == "" {
			t.Errorf("%s is in no part", p.ImportPath)
		}
	}
	for name, dirs := range parts {
		for _, dir := range dirs {
			if !slices.ContainsFunc(packages, func(p *pkg) bool { return p.within(dir) }) {
				t.Errorf("part %s: %s has no package", name, dir)
			}
		}
	}
}

// A part that one of these files forgets would never run. The drills are a script of their own.
//
//zankv:test check
func TestPartsAreListed(t *testing.T) {
	want := append(slices.Collect(maps.Keys(parts)), "containers", "arm64", "drills1", "drills2")
	slices.Sort(want)
	for file, pattern := range map[string]string{
		"Makefile":                         `\nPART := (.*)`,
		".github/workflows/nightly.yml":    `part: \[(.*)\]`,
		"deployments/manual/developing.md": "\\| `PART=(\\w+)` \\|",
	} {
		text, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
			got = append(got, strings.Fields(strings.ReplaceAll(match[1], ",", " "))...)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s: got the parts %v, want %v", file, got, want)
		}
	}
}
