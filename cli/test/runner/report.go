package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
)

// event is a line of `go test -json`; see `go doc test2json`.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
	Elapsed float64
}

func (e event) isResult() bool { return e.Action == "pass" || e.Action == "fail" || e.Action == "skip" }

type testName struct{ pkg, test string }

// report turns the events of go test into the lines that matter.
type report struct {
	mu       sync.Mutex // orders the events of concurrent calls of read
	out      io.Writer
	short    bool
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
	return &report{out: out, short: short, pending: map[testName]bool{}, took: durations{}}
}

// expect adds tests that must run, and the number of their packages.
func (r *report) expect(packages int, tests []testName) {
	r.packages += packages
	for _, t := range tests {
		r.pending[t] = true
	}
}

// read takes events until in ends, and prints results at once. It calls ended after each package.
func (r *report) read(in io.Reader, ended func()) error {
	c := call{r, map[testName]*strings.Builder{}}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			e = event{Action: "build-output", Output: lines.Text() + "\n"} // a message of the go command
		}
		if c.add(e); e.isResult() && e.Test == "" {
			ended()
		}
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

// call adds the events of one go test to a report. Two calls may run tests of one package at once.
type call struct {
	*report
	output map[testName]*strings.Builder // of running tests
}

func (c call) add(e event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := testName{e.Package, e.Test}
	switch e.Action {
	case "output":
		c.keep(t, e.Output)
	case "build-output":
		fmt.Fprint(c.out, e.Output)
	case "fail", "build-fail":
		c.failed = true
		c.tell(t)
		if kept := c.output[t]; t.test != "" && kept != nil {
			c.failures = append(c.failures, failure{t, beginning(kept.String())})
		}
		if t.test == "" {
			c.tellUnfinished(t.pkg)
		}
	case "skip":
		if e.Test != "" { // a package without tests isn't a skipped test
			c.skipped = append(c.skipped, t)
			if !c.short {
				c.tell(t)
			}
		}
	case "pass":
		if e.Test != "" {
			c.passed++
		}
	}
	if e.isResult() {
		delete(c.output, t)
		delete(c.pending, t)
		if e.Test == "" {
			c.took[e.Package] += e.Elapsed
		}
	}
}

// keep prints a package's closing line at once, and buffers a test's output until the test's result
// is known. A package's output outside of tests, such as a panic, is printed if the package fails.
func (c call) keep(t testName, text string) {
	if t.test == "" && closing(text) {
		if c.done++; c.packages > 0 {
			text = fmt.Sprintf("%s\t[%d/%d]\n", strings.TrimSuffix(text, "\n"), c.done, c.packages)
		}
		fmt.Fprint(c.out, text)
		return
	}
	if c.output[t] == nil {
		c.output[t] = &strings.Builder{}
	}
	c.output[t].WriteString(text)
}

func closing(line string) bool {
	for _, prefix := range []string{"ok  \t", "FAIL\t", "?   \t", "---\t"} {
		if strings.HasPrefix(line, prefix) {
			return true
		}
	}
	return false
}

func (c call) tell(t testName) {
	if kept := c.output[t]; kept != nil {
		fmt.Fprint(c.out, kept.String())
	}
}

// tellUnfinished prints the output of tests that a panic or a timeout cut off.
func (c call) tellUnfinished(pkg string) {
	for t := range c.output {
		if t.pkg == pkg && t.test != "" {
			c.tell(t)
			delete(c.output, t)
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
