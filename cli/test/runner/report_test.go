package main

import (
	"fmt"
	"strings"
	"testing"
)

// TestBeginning checks that a reason which many lines of logs follow stands at the end of the report.
func TestBeginning(t *testing.T) {
	got := beginning("=== RUN   TestA\n" + strings.Repeat("é", 400) + "\n" + strings.Repeat("log\n", 100))
	if want := strings.Repeat("é", 300) + "…\n" + strings.Repeat("log\n", 11); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestShortCountsSkippedTests(t *testing.T) {
	const in = `{"Action":"pass","Package":"p","Test":"TestA"}
{"Action":"output","Package":"p","Test":"TestB","Output":"it needs another process\n"}
{"Action":"skip","Package":"p","Test":"TestB"}
`
	var out strings.Builder
	r := newReport(&out, true)
	err, ok := r.read(strings.NewReader(in), func() {}), r.finish()
	if want := "1 tests passed; 1 that need another process are left out\n"; err != nil || !ok || out.String() != want {
		t.Errorf("got %t, %v and %q, want %q", ok, err, out.String(), want)
	}
}

func TestMissingTestFails(t *testing.T) {
	const in = `{"Action":"pass","Package":"p","Test":"TestA"}
{"Action":"output","Package":"p","Output":"ok  \tp\t0.1s\n"}
`
	var out strings.Builder
	r := newReport(&out, false)
	r.expect(2, []testName{{"p", "TestA"}, {"q", "TestA"}})
	err, ok := r.read(strings.NewReader(in), func() {}), r.finish()
	if want := "ok  \tp\t0.1s\t[1/2]\ndidn't run: q TestA\n"; err != nil || ok || out.String() != want {
		t.Errorf("got %t, %v and %q, want %q", ok, err, out.String(), want)
	}
}

func TestReport(t *testing.T) {
	const passing = `{"Action":"output","Package":"p","Test":"TestA","Output":"noise\n"}
{"Action":"pass","Package":"p","Test":"TestA"}
{"Action":"output","Package":"p","Output":"ok  \tp\t0.1s\n"}
{"Action":"pass","Package":"p"}
{"Action":"output","Package":"q","Output":"?   \tq\t[no test files]\n"}
{"Action":"skip","Package":"q"}
`
	for _, c := range []struct {
		name, in, out string
		ok            bool
	}{
		{"all pass", passing, "ok  \tp\t0.1s\n?   \tq\t[no test files]\n", true},
		{"one fails", passing + `{"Action":"output","Package":"r","Test":"TestB","Output":"got 1, want 2\n"}
{"Action":"fail","Package":"r","Test":"TestB"}
{"Action":"output","Package":"r","Output":"FAIL\tr\t0.1s\n"}
{"Action":"fail","Package":"r"}
`, "ok  \tp\t0.1s\n?   \tq\t[no test files]\ngot 1, want 2\nFAIL\tr\t0.1s\nfailed: r TestB\ngot 1, want 2\n", false},
		{"one is skipped", passing + `{"Action":"output","Package":"r","Test":"TestB","Output":"no redis-server\n"}
{"Action":"skip","Package":"r","Test":"TestB"}
`, "ok  \tp\t0.1s\n?   \tq\t[no test files]\nno redis-server\nskipped: r TestB\n", false},
		{"a build fails", passing + `{"Action":"build-output","ImportPath":"r","Output":"r.go:1: syntax error\n"}
{"Action":"build-fail","ImportPath":"r"}
`, "ok  \tp\t0.1s\n?   \tq\t[no test files]\nr.go:1: syntax error\n", false},
		{"a package panics", passing + `{"Action":"output","Package":"r","Output":"panic: boom\n"}
{"Action":"fail","Package":"r"}
`, "ok  \tp\t0.1s\n?   \tq\t[no test files]\npanic: boom\n", false},
		{"a test never ends", passing + `{"Action":"output","Package":"r","Test":"TestB","Output":"panic: test timed out\n"}
{"Action":"output","Package":"r","Output":"FAIL\tr\t20s\n"}
{"Action":"fail","Package":"r"}
`, "ok  \tp\t0.1s\n?   \tq\t[no test files]\nFAIL\tr\t20s\npanic: test timed out\n", false},
		{"nothing ran", "", "no test ran\n", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			var out strings.Builder
			r := newReport(&out, false)
			err, ok := r.read(strings.NewReader(c.in), func() {}), r.finish()
			if err != nil {
				t.Fatal(err)
			}
			if ok != c.ok || out.String() != c.out {
				t.Errorf("got %t and %q, want %t and %q", ok, out.String(), c.ok, c.out)
			}
		})
	}
}

// A package may run in two batches, with and without the race detector.
func TestSlowestPackages(t *testing.T) {
	var out strings.Builder
	r := call{report: newReport(&out, false)}
	for i := range 12 {
		r.add(event{Action: "pass", Package: fmt.Sprint("p", i), Elapsed: float64(i)})
	}
	r.add(event{Action: "pass", Package: "p0", Test: "TestA", Elapsed: 99})
	r.add(event{Action: "fail", Package: "p1", Elapsed: 20})
	r.finish()
	got := out.String()
	if !strings.HasPrefix(got, "slowest packages:\n    21 s  p1\n    11 s  p11\n") || !strings.HasSuffix(got, " p3\n") {
		t.Errorf("got %q", got)
	}
}

// A package's batches with and without the race detector may overlap. One that passes must not take
// the other's panic with it.
func TestOverlappingCalls(t *testing.T) {
	const failing = `{"Action":"output","Package":"p","Output":"panic: early\n"}
{"Action":"pass","Package":"q","Test":"TestA"}
{"Action":"pass","Package":"q"}
{"Action":"fail","Package":"p"}
`
	var out strings.Builder
	r, ended := newReport(&out, false), 0
	err := r.read(strings.NewReader(failing), func() {
		ended++
		if err := r.read(strings.NewReader(`{"Action":"pass","Package":"p"}`), func() {}); err != nil {
			t.Error(err)
		}
	})
	if ok := r.finish(); err != nil || ok || ended != 2 || out.String() != "panic: early\n" {
		t.Errorf("got %t, %v, %d ended packages and %q", ok, err, ended, out.String())
	}
}
