package e2e

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	sdk "github.com/youzan/go-zanredisdb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// increment sends INCR through some library.
type increment func(key string) (reply any, err error)

// TestClientsThroughGrowth has each way to find a partition. The fourth node has clients, and no replica of default.
//
//zankv:test system
func TestClientsThroughGrowth(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 4, Partitions: 1, Replicas: 3, Drivers: 1, Sentinel: true})
	clients := redisIncrements(t, c)
	original := &sdkCluster{Cluster: c, lookup: c.Drivers[0].Address}
	original.createNamespaces(t, original.lookup, 2)
	namespaces := []string{sdkGateway, sdkRouted, sdkNoForward}
	for _, ns := range namespaces {
		client := original.client(t, ns, 3)
		clients["the SDK in "+ns] = func(name string) (any, error) {
			key := sdk.NewPKey(ns, "t", []byte(name))
			return client.DoRedis("INCR", key.ShardingKey(), true, key.RawKey)
		}
	}
	awaitRound := keepCounting(t, clients)
	awaitRound()
	for _, ns := range append(namespaces, "default") {
		grow := []string{"ctl", "namespace", "grow", ns, "--partitions", "4", "--driver", original.lookup}
		processes.Await(t, "the dry run", func(ctx context.Context) error {
			_, err := processes.Output(ctx, built.Driver, append(grow, "--dry-run")...)
			return err
		})
		succeeds(t, built.Driver, grow...)
		if n := len(original.leaders(t, ns)); n != 4 {
			t.Errorf("%s has %d partitions", ns, n)
		}
	}
	awaitRound()
}

// redisIncrements returns clients that repeat no command, except after a redirection.
func redisIncrements(t *testing.T, c *processes.Cluster) map[string]increment {
	all := map[string]increment{}
	add := func(name string, client redis.UniversalClient) {
		t.Cleanup(func() { client.Close() })
		testkit.Await(t, name, func() error { return client.Exists(t.Context(), name).Err() })
		all[name] = func(key string) (any, error) { return client.Incr(context.Background(), key).Result() }
	}
	for _, n := range c.Nodes {
		add(n.Name, redis.NewClient(&redis.Options{Addr: n.Bound("default"), MaxRetries: -1, ReadTimeout: testkit.Patience}))
	}
	add("Sentinel", redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "default", SentinelAddrs: c.Sentinels(), MaxRetries: -1, ReadTimeout: testkit.Patience,
	}))
	add("Redis Cluster", redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{c.Nodes[0].Cluster("default")}, ReadTimeout: testkit.Patience,
	}))
	return all
}

// keepCounting has each client increment its keys in turn, and expects exact counts. awaitRound waits until all of
// them have used each key again.
func keepCounting(t *testing.T, clients map[string]increment) (awaitRound func()) {
	const keys = 32
	var counting sync.WaitGroup
	t.Cleanup(counting.Wait)
	counts := map[string]*atomic.Int64{}
	for name, incr := range clients {
		count := new(atomic.Int64)
		counts[name] = count
		counting.Go(func() {
			for n := int64(0); wait.For(t.Context(), 5*time.Millisecond) == nil; n = count.Add(1) {
				if got, err := incr(name + strconv.FormatInt(n%keys, 10)); err != nil || got != n/keys+1 {
					t.Errorf("%s: got %v and %v, want %d", name, got, err, n/keys+1)
					return
				}
			}
		})
	}
	return func() {
		for name, count := range counts {
			want := count.Load() + keys
			testkit.Eventually(t, fmt.Sprint("a round of ", name), func() bool { return t.Failed() || count.Load() > want })
		}
	}
}
