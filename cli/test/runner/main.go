// Command runner runs a suite of tests, and prints only what matters: the closing line of each
// package, the slowest packages, and the output of failed tests. It exits with 1 if a test of the
// suite failed, was skipped or didn't run.
//
//	runner [-race] main|system|check   the tests of make test, make test-system or make check
//	runner PART                        all tests of some packages, for make test-release
//	runner short                       the tests of make quick, which may skip
//	runner -                           report the output of a `go test -json` on standard input
//
// Each test is in exactly one tier: main, unless a directive names another. The words of directives
// are in declare.go, and deployments/manual/developing.md says when to use them.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
)

func main() {
	race := flag.Bool("race", false, "use the race detector, except for tests that declare norace")
	flag.Parse()
	r := newReport(os.Stdout, flag.Arg(0) == shortSuite)
	var err error
	if flag.Arg(0) == "-" {
		err = r.read(os.Stdin, func() {})
	} else {
		err = runSuite(flag.Arg(0), *race, r)
	}
	ok := r.finish()
	if err != nil {
		fmt.Fprintln(os.Stderr, "runner:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}

// runSuite runs all batches of a suite, even if one fails.
func runSuite(name string, race bool, r *report) error {
	selected, err := newSuite(name, race)
	if err != nil {
		return err
	}
	packages, err := load(".")
	if err != nil {
		return err
	}
	batches := plan(packages, selected)
	for _, b := range batches {
		r.expect(len(b.packages), b.tests)
	}
	fmt.Printf("compiling and running %d tests\n", len(r.pending))
	s, errs := newSchedule(runtime.GOMAXPROCS(0)), make([]error, len(batches))
	for i, b := range batches {
		s.start(b, func(ended func()) { errs[i] = run(goTest(name, b), r, ended) })
	}
	s.wait()
	return errors.Join(errs...)
}

// goTest returns a batch's command. It runs two packages for each core, because many wait for disks
// and other programs. It leaves vet to make check.
func goTest(suite string, b *batch) *exec.Cmd {
	const timeout = "-timeout=20m" // a large package needs more than the default on a slow machine
	cmd := exec.Command("go", "test", "-json", "-vet=off", timeout, "-p", strconv.Itoa(2*runtime.GOMAXPROCS(0)))
	switch suite {
	case shortSuite:
		cmd.Args = append(cmd.Args, "-short")
	case checkTier:
		cmd.Args = append(cmd.Args, "-count=1") // the cache of results misses the files that go commands read
	}
	cmd.Args = append(cmd.Args, b.args()...)
	switch {
	case b.race:
		// By default the detector maps new pages for each allocation above 64 KiB, which doubles the time
		// in the kernel, and sleeps for a second at the end.
		cmd.Env = []string{"GOGC=200", "GORACE=clear_shadow_mmap_threshold=16777216 atexit_sleep_ms=0"}
	case !b.alone: // those measure the memory of nodes, which would inherit the variable
		cmd.Env = []string{"GOGC=400"}
	}
	cmd.Env = append(append(cmd.Env, os.Environ()...), "ZANKV_SUITE="+suite)
	return cmd
}

func run(cmd *exec.Cmd, r *report, ended func()) error {
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := errors.Join(r.read(events, ended), events.Close(), cmd.Wait()); err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	return nil
}
