package transport

import "testing"

// A thread that has moved a snapshot serves other goroutines with its old priority.
func TestStepBack(t *testing.T) {
	before := nice()
	resume := stepBack()
	if got, want := nice(), max(before, politeness); got != want {
		t.Errorf("nice value %d, want %d", got, want)
	}
	resume()
	if got := nice(); got != before && got != politeness { // only privileged users get it back
		t.Errorf("nice value %d, was %d", got, before)
	}
}
