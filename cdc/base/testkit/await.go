package testkit

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Patience is how long a test waits for a state. It only ends tests that would hang, so it is far
// above the time that a busy machine needs.
const Patience = 2 * time.Minute

var errFalse = errors.New("the condition is false")

// Await calls ask until it returns nil. After Patience it ends the test with ask's last error.
func Await(t testing.TB, what string, ask func() error) {
	t.Helper()
	// t.Context has ended when cleanups run, and they may have to wait, too.
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if err := wait.Until(ctx, func(context.Context) error { return ask() }); err != nil {
		t.Fatalf("waiting for %s: %v", what, err)
	}
}

// Eventually is Await for a condition that has no error to report.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Await(t, what, func() error {
		if holds() {
			return nil
		}
		return errFalse
	})
}
