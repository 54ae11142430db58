package testkit

import (
	"flag"
	"runtime"
	"strconv"
)

// MostlyWaiting lets three parallel tests run for each core. Call it in the TestMain of a package whose
// tests mostly wait for timers, disks or other processes. The flag -parallel overrides it.
func MostlyWaiting() {
	if err := flag.Set("test.parallel", strconv.Itoa(3*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
}
