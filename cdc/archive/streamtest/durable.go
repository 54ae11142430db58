package streamtest

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// AwaitDurable waits until w has everything up to a position durably. It ends the test if w fails first.
func AwaitDurable(t testing.TB, w changefeed.Writer, at event.Position) {
	t.Helper()
	await(t, w, at.String(), func() bool { return w.Durable().Position.Compare(at) >= 0 })
}

// AwaitTime is AwaitDurable for the time of a heartbeat, which may not move the position.
func AwaitTime(t testing.TB, w changefeed.Writer, nanoseconds int64) {
	t.Helper()
	await(t, w, "a heartbeat", func() bool { return w.Durable().Time >= nanoseconds })
}

func await(t testing.TB, w changefeed.Writer, what string, durable func() bool) {
	t.Helper()
	testkit.Eventually(t, what+" to be durable", func() bool { return durable() || w.Err() != nil })
	if !durable() {
		t.Fatalf("durable up to %s, want %s: %v", w.Durable().Position, what, w.Err())
	}
}
