package datanode

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/conformance"
)

// TestWritesAreSeenAsInRedis compares WATCH, client-side caching and notifications for all writes.
//
//zankv:test system norace
func TestWritesAreSeenAsInRedis(t *testing.T) {
	t.Parallel()
	c := onSockets(t).startCluster(1, 1, 1, 0, nil)
	ours, oracle := conformance.DialWatching(t, c.nodes[0].bound), conformance.DialWatching(t, conformance.StartRedis(t))
	conformance.RunNotifications(t, ours, oracle, testkit.Seed(t), 1)
}
