// Command runner reads `go test -json` and prints only what matters: the closing line of each
// package, the whole output of failed tests, and at the end once more how each of these outputs
// begins, and the names of skipped tests. It exits with 1 if a test failed or was skipped. Where
// everything that tests need is installed, nobody ever runs a skipped test.
//
// With -short, which `make quick` gives to go test as well, it only counts skipped tests.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	short := flag.Bool("short", false, "accept skipped tests")
	flag.Parse()
	ok, err := report(os.Stdin, os.Stdout, *short)
	if err != nil {
		fmt.Fprintln(os.Stderr, "verdict:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}
