// Package realpair starts the clusters of package pairtest with etcd, RocksDB and the real clock. It is a package of
// its own, because a test binary with etcd's server takes longer to link.
package realpair

import (
	"log/slog"
	"testing"

	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cluster/local"
)

// Use makes pairtest start real clusters in this test, but not in its subtests.
func Use(t testing.TB) {
	pairtest.StartWith(t, func(id string, partitions int) pairtest.Running { return start(t, id, partitions) })
}

func start(t testing.TB, id string, partitions int) pairtest.Running {
	t.Helper()
	c, err := local.Start(t.Context(), local.Options{
		ClusterID: id, DataDir: t.TempDir(), Nodes: 1, Partitions: partitions, Replicas: 1, FreePorts: true,
		Logger: slog.New(slog.DiscardHandler), OptimizedFsync: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	stop := func() {
		if err := c.Close(); err != nil {
			t.Errorf("%s: %v", id, err)
		}
	}
	at := c.Addresses()[0]
	return pairtest.Running{GRPC: at.GRPC, Redis: at.Redis, Stop: stop}
}
