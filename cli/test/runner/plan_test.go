package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// module loads a module m with these files.
func module(t *testing.T, files map[string]string) ([]*pkg, error) {
	t.Helper()
	tree, dir := fstest.MapFS{"go.mod": {Data: []byte("module m\n")}}, t.TempDir()
	for name, source := range files {
		tree[name] = &fstest.MapFile{Data: []byte(source)}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return load(dir)
}

// calls returns the arguments of a suite's calls of go test.
func calls(t *testing.T, packages []*pkg, name string, race bool) string {
	t.Helper()
	s, err := newSuite(name, race)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, b := range plan(packages, s) {
		all = append(all, strings.Join(b.args(), " "))
	}
	return strings.Join(all, "; ")
}

func TestPlan(t *testing.T) {
	packages, err := module(t, map[string]string{
		"a/a_test.go": "package a\nfunc TestMain()\nfunc Testify()\nfunc FuzzA()\n//zankv:test system\nfunc TestS3()\n" +
			"func Example() {\n// Output: 1\n}\nfunc ExampleSilent() {}",
		"b/b_test.go":            "//zankv:test first norace\npackage b\nfunc TestB()\n//zankv:test race\nfunc TestRacy()",
		"b/chart_test.go":        "//go:build containers\n\npackage b\nfunc TestChart()",
		"cli/test/e2e/doc.go":    "// Package e2e.\n//\n//zankv:test system alone norace\npackage e2e",
		"cli/test/e2e/e_test.go": "package e2e_test\nfunc TestPHP()\n//zankv:test main\nfunc TestTail()",
		"namesake/n_test.go":     "package namesake\nfunc TestS3()",
		"untested/u.go":          "package untested",
	})
	if err != nil {
		t.Fatal(err)
	}
	const tail, php = "-skip=^(TestPHP)$ m/cli/test/e2e", "-skip=^(TestTail)$ m/cli/test/e2e"
	for _, c := range []struct {
		suite string
		race  bool
		want  string
	}{
		{mainTier, false, "-skip=^(TestS3)$ m/b m/a; m/namesake; " + tail},
		{mainTier, true, "-race -skip=^(TestB|TestS3)$ m/b m/a; -skip=^(TestRacy)$ m/b; -race m/namesake; " + tail},
		{systemTier, true, "-race -skip=^(Example|FuzzA)$ m/a; " + php},
		{shortSuite, false, "-skip=^(TestS3)$ m/b m/a; m/namesake"},
		{checkTier, false, ""},
	} {
		if got := calls(t, packages, c.suite, c.race); got != c.want {
			t.Errorf("%s, race %t:\n got %s\nwant %s", c.suite, c.race, got, c.want)
		}
	}
}

func TestEveryTestNeedsASuite(t *testing.T) {
	for source, want := range map[string]string{
		"//go:build slow\n\npackage a\nfunc TestA()":   "the tests of a/a_test.go are in no suite",
		"package a\n//zankv:test sytsem\nfunc TestA()": `m/a: TestA: got "sytsem"`,
		"//zankv:test short\npackage a":                `m/a: a_test.go: got "short"`,
		"package a\n//zankv:test alone\nfunc TestA()":  `m/a: TestA: got "alone"`,
	} {
		_, err := module(t, map[string]string{"m.go": "package m", "a/a_test.go": source})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", source, err, want)
		}
	}
}
