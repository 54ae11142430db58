package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// single returns a client with one connection, so that settings of the connection, such as
// READONLY, apply to all its commands.
func single(t *testing.T, addr string) *redis.Client {
	c := redis.NewClient(&redis.Options{
		Addr: addr, MaxRetries: -1, PoolSize: 1, ReadTimeout: testkit.Patience, WriteTimeout: testkit.Patience,
	})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// TestEveryNodeAnswers checks that any node accepts any write, and that all nodes return an
// acknowledged write at once.
func TestEveryNodeAnswers(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	for i, n := range c.Nodes {
		in := plain(t, n.Bound("default"))
		for j, key := range spread("routes:every", 16) {
			value := fmt.Sprint(i, " ", j)
			must(t, "SET", in.Set(t.Context(), key, value, 0).Err())
			for k, m := range c.Nodes {
				for _, out := range []struct{ addr, key string }{{m.Bound("default"), key}, {m.Redis(), "default:" + key}} {
					if got, err := plain(t, out.addr).Get(t.Context(), out.key).Result(); err != nil || got != value {
						t.Fatalf("written through node %d, read from node %d as %s: %q, %v; want %q", i, k, out.key, got, err, value)
					}
				}
			}
		}
	}
	shared := plain(t, c.Nodes[2].Redis())
	must(t, "SET", shared.Set(t.Context(), "default:routes:there", "v", 0).Err())
	if got, err := plain(t, c.Nodes[0].Bound("default")).Get(t.Context(), "routes:there").Result(); err != nil || got != "v" {
		t.Errorf("written on the shared port, read on the bound one: %q, %v", got, err)
	}
}

// TestClusterPortMoves checks that a cluster port serves the partitions that its node leads, and
// redirects other commands to the leader's cluster port.
func TestClusterPortMoves(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	ctx := bounded(t)
	for _, key := range spread("routes:moved", 12) {
		slot := int(plain(t, c.Nodes[0].Bound("default")).ClusterKeySlot(ctx, key).Val())
		leader := leaderOf(t, c, "default", slot)
		must(t, "SET on the leader", plain(t, leader.Cluster("default")).Set(ctx, key, "v", 0).Err())
		want := fmt.Sprintf("MOVED %d %s", slot, leader.Cluster("default"))
		for _, n := range c.Nodes {
			if n == leader {
				continue
			}
			conn := single(t, n.Cluster("default"))
			for _, args := range [][]any{{"SET", key, "w"}, {"GET", key}, {"DEL", key}} {
				if err := conn.Do(ctx, args...).Err(); err == nil || err.Error() != want {
					t.Errorf("%v on a follower's cluster port: %v, want %s", args, err, want)
				}
			}
			must(t, "READONLY", conn.Do(ctx, "READONLY").Err())
			testkit.Await(t, "GET after READONLY", func() error { return conn.Get(ctx, key).Err() })
			if err := conn.Set(ctx, key, "w", 0).Err(); err == nil || err.Error() != want {
				t.Errorf("SET after READONLY: %v, want %s", err, want)
			}
			must(t, "READWRITE", conn.Do(ctx, "READWRITE").Err())
			if err := conn.Get(ctx, key).Err(); err == nil || err.Error() != want {
				t.Errorf("GET after READWRITE: %v, want %s", err, want)
			}
			stale := plain(t, n.Bound("default"))
			testkit.Await(t, "stale.get", func() error { return stale.Do(ctx, "stale.get", key).Err() })
		}
	}
}

// TestNoForward checks that a namespace that doesn't forward returns the errors on which ZanKV's
// SDKs retry, and has cluster ports.
func TestNoForward(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	namespace2(t, c, nsNoForward, "--partitions", "1", "--replicas", "3", "--no-forward")
	ctx := bounded(t)
	leader := leaderOf(t, c, nsNoForward, 0)
	key := nsNoForward + ":t:k"
	must(t, "SET on the leader", plain(t, leader.Redis()).Set(ctx, key, "v", 0).Err())
	for _, n := range c.Nodes {
		if n == leader {
			continue
		}
		stale := plain(t, n.Bound(nsNoForward))
		testkit.Await(t, "a replica on "+n.Name, func() error { return stale.Do(ctx, "stale.get", "t:k").Err() })
		err := plain(t, n.Redis()).Get(ctx, key).Err()
		want := "ERR_CLUSTER_CHANGED: partition of the namespace is not leader on the node : Err handle command get : ERR handle command get, " + key
		if err == nil || err.Error() != want {
			t.Errorf("GET on a follower: %v, want %s", err, want)
		}
		if err := plain(t, n.Redis()).Set(ctx, key, "w", 0).Err(); err == nil || !strings.HasPrefix(err.Error(), "ERR_CLUSTER_CHANGED") {
			t.Errorf("SET on a follower: %v", err)
		}
	}
	if got, err := plain(t, leader.Redis()).Get(ctx, key).Result(); err != nil || got != "v" {
		t.Errorf("GET on the leader: %q, %v", got, err)
	}
}

// namespace2 creates a namespace in which not every node answers DBSIZE. It waits until every node knows a leader:
// its cluster port then answers a read, or redirects it.
func namespace2(t *testing.T, c *processes.Cluster, name string, flags ...string) {
	t.Helper()
	_, err := c.CreateNamespace(t.Context(), name, flags...)
	must(t, "namespace", err)
	testkit.Await(t, "a leader of "+name+" on every node", func() error {
		for _, n := range c.Nodes {
			err := plain(t, n.Cluster(name)).Exists(t.Context(), "t:k").Err()
			if err != nil && !strings.HasPrefix(err.Error(), "MOVED") {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
		}
		return nil
	})
}
