package pairtest_test

import (
	"context"
	"log/slog"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/replay/syncer"
)

// A cluster is lost and set up anew, with its old id and at the old addresses. The syncer that carried
// its changes away continues without a restart.
func TestRebuiltSource(t *testing.T) {
	t.Parallel()
	base, err := freeport.Range(10)
	if err != nil {
		t.Fatal(err)
	}
	start := func() (*local.Cluster, *redis.Client) {
		c, err := local.Start(t.Context(), local.Options{
			ClusterID: "dc-a", DataDir: t.TempDir(), Nodes: 1, Partitions: 2, Replicas: 1, EtcdPort: base, RedisPort: base + 2, HTTPPort: base + 3, GRPCPort: base + 4, RaftPort: base + 5,
			Logger: slog.New(slog.DiscardHandler), OptimizedFsync: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		return c, redis.NewClient(&redis.Options{Addr: c.Addresses()[0].Redis, Username: local.Namespace, Password: "none", Protocol: 2, DisableIdentity: true})
	}
	b := pairtest.NewSide(t, "dc-b", 3)
	a, client := start()
	age(t, base)
	s, err := syncer.Open(t.Context(), syncer.Options{
		Source: []string{net.JoinHostPort("127.0.0.1", strconv.Itoa(base+4))}, Target: []string{b.GRPC}, LookEvery: 100 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	for _, value := range []string{"before", "after"} {
		if err := client.Set(t.Context(), "k", value, 0).Err(); err != nil {
			t.Error(err)
		}
		pairtest.Arrives(t, b, "k", value)
		client.Close()
		if err := a.Close(); err != nil {
			t.Error(err)
		}
		if value == "before" {
			a, client = start()
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// age gives a cluster the many revisions of metadata that one has after a while. The syncer knows by them
// that the next cluster is a new one.
func age(t *testing.T, etcdPort int) {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{net.JoinHostPort("127.0.0.1", strconv.Itoa(etcdPort))}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 100 {
		if _, err := c.Put(t.Context(), "/test/age", ""); err != nil {
			t.Fatal(err)
		}
	}
}
