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
	Elapsed float64
}

type testName struct{ pkg, test string }

// report turns the events of go test into the lines that matter.
type report struct {
	out      io.Writer
	short    bool
	output   map[testName]*strings.Builder // of running tests
	skipped  []testName
	failures []failure
	failed   bool
	passed   int
	took     durations

	pending        map[testName]bool // expected tests without a result
	done, packages int
}

// failure is a failed test with the beginning of its output. Tests report what went wrong before
// they print the logs of their servers.
type failure struct {
	testName
	beginning string
}

// The beginning of a failed test's output that is repeated at the end.
const beginningLines, beginningWidth = 12, 600

// newReport returns a report that writes to out. With short it accepts skipped tests.
func newReport(out io.Writer, short bool) *report {
	return &report{
		out: out, short: short, output: map[testName]*strings.Builder{}, pending: map[testName]bool{},
		took: durations{},
	}
}

// expect adds tests that must run, and the number of their packages.
func (r *report) expect(packages int, tests []testName) {
	r.packages += packages
	for _, t := range tests {
		r.pending[t] = true
	}
}

// read takes events until in ends, and prints results at once.
func (r *report) read(in io.Reader) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			fmt.Fprintln(r.out, lines.Text()) // not from test2json: a build message of the go command
			continue
		}
		r.add(e)
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("read test events: %w", err)
	}
	return nil
}

// finish repeats how the output of each failed test begins, because the whole output is often too
// long to find the reason. It returns true if tests ran, and none failed, was skipped or is missing.
func (r *report) finish() bool {
	r.took.printSlowest(r.out)
	for _, f := range r.failures {
		fmt.Fprintf(r.out, "failed: %s %s\n%s", f.pkg, f.test, f.beginning)
	}
	if r.short {
		fmt.Fprintf(r.out, "%d tests passed; %d that need another process are left out\n", r.passed, len(r.skipped))
		r.skipped = nil
	}
	for _, t := range r.skipped {
		fmt.Fprintf(r.out, "skipped: %s %s\n", t.pkg, t.test)
	}
	if !r.failed { // a panic or a failed build explains missing tests
		for t := range r.pending {
			fmt.Fprintf(r.out, "didn't run: %s %s\n", t.pkg, t.test)
		}
	}
	if r.passed == 0 && !r.failed {
		fmt.Fprintln(r.out, "no test ran")
	}
	return !r.failed && len(r.skipped) == 0 && len(r.pending) == 0 && r.passed > 0
}

func (r *report) add(e event) {
	t := testName{e.Package, e.Test}
	switch e.Action {
	case "output":
		r.keep(t, e.Output)
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "fail", "build-fail":
		r.failed = true
		r.tell(t)
		if kept := r.output[t]; t.test != "" && kept != nil {
			r.failures = append(r.failures, failure{t, beginning(kept.String())})
		}
		if t.test == "" {
			r.tellUnfinished(t.pkg)
		}
	case "skip":
		if e.Test != "" { // a package without tests isn't a skipped test
			r.skipped = append(r.skipped, t)
			if !r.short {
				r.tell(t)
			}
		}
	case "pass":
		if e.Test != "" {
			r.passed++
		}
	}
	if e.Action == "pass" || e.Action == "fail" || e.Action == "skip" {
		delete(r.output, t)
		delete(r.pending, t)
		if e.Test == "" {
			r.took[e.Package] += e.Elapsed
		}
	}
}

// keep prints a package's closing line at once, and buffers a test's output until the test's result
// is known. A package's output outside of tests, such as a panic, is printed if the package fails.
func (r *report) keep(t testName, text string) {
	if t.test == "" && closing(text) {
		if r.done++; r.packages > 0 {
			text = fmt.Sprintf("%s\t[%d/%d]\n", strings.TrimSuffix(text, "\n"), r.done, r.packages)
		}
		fmt.Fprint(r.out, text)
		return
	}
	if r.output[t] == nil {
		r.output[t] = &strings.Builder{}
	}
	r.output[t].WriteString(text)
}

func closing(line string) bool {
	for _, prefix := range []string{"ok  \t", "FAIL\t", "?   \t", "---\t"} {
		if strings.HasPrefix(line, prefix) {
			return true
		}
	}
	return false
}

func (r *report) tell(t testName) {
	if kept := r.output[t]; kept != nil {
		fmt.Fprint(r.out, kept.String())
	}
}

// tellUnfinished prints the output of tests that a panic or a timeout cut off.
func (r *report) tellUnfinished(pkg string) {
	for t := range r.output {
		if t.pkg == pkg && t.test != "" {
			r.tell(t)
			delete(r.output, t)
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
