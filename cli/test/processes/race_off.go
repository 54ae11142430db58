//go:build !race

package processes

// Race is true if this test runs with the race detector. Then the processes should, too.
const Race = false
