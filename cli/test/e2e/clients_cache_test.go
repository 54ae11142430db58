package e2e

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/store"
)

// TestRedisPyCache checks that redis-py's client-side cache has hits and is invalidated, at the
// leader of a key's partition and at another node.
func TestRedisPyCache(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	libraries := "PYTHONPATH=" + filepath.Join(installedClients(t), "python")
	script := filepath.Join("testdata", "clients", "python", "cache.py")
	const key = "redis-py:cached"
	leader := leaderOf(t, c, "default", int(store.Slot([]byte(key))))
	follower := c.Nodes[slices.IndexFunc(c.Nodes, func(n *processes.Node) bool { return n != leader })]
	for _, reader := range []*processes.Node{leader, follower} {
		succeeds(t, "env", libraries, "python3", script, leader.Bound("default"), reader.Bound("default"), key)
	}
}
