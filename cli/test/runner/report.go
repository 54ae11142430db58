package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// event is a line of `go test -json`; see `go doc test2json`.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
}

type testName struct{ pkg, test string }

// summary is the state after the events so far.
type summary struct {
	out      io.Writer
	short    bool
	output   map[testName]*strings.Builder // of running tests
	skipped  []testName
	failures []failure
	failed   bool
	passed   int
}

// failure is a failed test with the beginning of its output. Tests report what went wrong before
// they print the logs of their servers.
type failure struct {
	testName
	beginning string
}

// The beginning of a failed test's output that is repeated at the end.
const beginningLines, beginningWidth = 12, 600

// report reads events from in and writes what matters to out at once. At the end it repeats how the
// output of each failed test begins, because the whole output is often too long to find the reason.
// It returns true if tests ran and none failed. Unless short is set, none may have been skipped.
func report(in io.Reader, out io.Writer, short bool) (bool, error) {
	s := summary{out: out, short: short, output: map[testName]*strings.Builder{}}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			fmt.Fprintln(out, lines.Text()) // not from test2json: a build message of the go command
			continue
		}
		s.add(e)
	}
	if err := lines.Err(); err != nil {
		return false, fmt.Errorf("read test events: %w", err)
	}
	for _, f := range s.failures {
		fmt.Fprintf(out, "failed: %s %s\n%s", f.pkg, f.test, f.beginning)
	}
	if short {
		fmt.Fprintf(out, "%d tests passed; %d that need another process are left to make test\n", s.passed, len(s.skipped))
		s.skipped = nil
	}
	for _, t := range s.skipped {
		fmt.Fprintf(out, "skipped: %s %s\n", t.pkg, t.test)
	}
	if s.passed == 0 && !s.failed {
		fmt.Fprintln(out, "no test ran")
	}
	return !s.failed && len(s.skipped) == 0 && s.passed > 0, nil
}

func (s *summary) add(e event) {
	t := testName{e.Package, e.Test}
	switch e.Action {
	case "output":
		s.keep(t, e.Output)
	case "build-output":
		fmt.Fprint(s.out, e.Output)
	case "fail", "build-fail":
		s.failed = true
		s.tell(t)
		if kept := s.output[t]; t.test != "" && kept != nil {
			s.failures = append(s.failures, failure{t, beginning(kept.String())})
		}
		if t.test == "" {
			s.tellUnfinished(t.pkg)
		}
	case "skip":
		if e.Test != "" { // a package without tests isn't a skipped test
			s.skipped = append(s.skipped, t)
			if !s.short {
				s.tell(t)
			}
		}
	case "pass":
		if e.Test != "" {
			s.passed++
		}
	}
	if e.Action == "pass" || e.Action == "fail" || e.Action == "skip" {
		delete(s.output, t)
	}
}

// keep prints a package's closing line at once, and buffers a test's output until the test's result
// is known. A package's output outside of tests, such as a panic, is printed if the package fails.
func (s *summary) keep(t testName, text string) {
	if t.test == "" && closing(text) {
		fmt.Fprint(s.out, text)
		return
	}
	if s.output[t] == nil {
		s.output[t] = &strings.Builder{}
	}
	s.output[t].WriteString(text)
}

func closing(line string) bool {
	for _, prefix := range []string{"ok  \t", "FAIL\t", "?   \t", "---\t"} {
		if strings.HasPrefix(line, prefix) {
			return true
		}
	}
	return false
}

func (s *summary) tell(t testName) {
	if kept := s.output[t]; kept != nil {
		fmt.Fprint(s.out, kept.String())
	}
}

// tellUnfinished prints the output of tests that a panic or a timeout cut off.
func (s *summary) tellUnfinished(pkg string) {
	for t := range s.output {
		if t.pkg == pkg && t.test != "" {
			s.tell(t)
			delete(s.output, t)
		}
	}
}

// beginning returns the first lines of a test's output, without those that only say that it runs.
func beginning(output string) string {
	var b strings.Builder
	n := 0
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "=== ") {
			continue
		}
		if n++; n > beginningLines {
			break
		}
		if len(line) > beginningWidth {
			line = strings.ToValidUTF8(line[:beginningWidth], "") + "…\n"
		}
		b.WriteString(line)
	}
	return b.String()
}
