package shapes

import (
	"runtime/debug"
	"testing"
)

// TestMain collects garbage less often, because the heap is small and the nodes allocate all the
// time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}
