package testkit

import "testing"

// NeedsProcess leaves a test that starts another program out of `go test -short`, which `make quick`
// uses. Call it in the function that starts the program.
func NeedsProcess(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("it needs another process")
	}
}
