package datanode

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/conformance"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
)

// onDisk gives nodes a slow disk, and no cache of rows.
func onDisk(disk *mem.Disk) func(*Options) {
	return func(o *Options) {
		o.Memory.RowCache = -1
		o.OpenEngine = func(dir string) (engine.Engine, error) { return mem.Open(dir, mem.Options{Disk: disk}) }
	}
}

// TestRandomMissesLikeRedis compares replies and notifications while commands miss, are reverted, and run again.
//
//zankv:test system
func TestRandomMissesLikeRedis(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	disk := &mem.Disk{Chance: 0.2, Seed: seed}
	ours, oracle := onSockets(t).startCluster(1, 1, 1, 0, onDisk(disk)).nodes[0].bound, conformance.StartRedis(t)
	conformance.RunBrief(t, conformance.Dial(t, ours), conformance.Dial(t, oracle), seed)
	t.Run("in transactions", func(t *testing.T) {
		conformance.RunTransactions(t, conformance.Dial(t, ours), conformance.Dial(t, oracle), seed)
	})
	script := `eval "redis.call('incr', 'a') redis.call('hincrby', 'h', 'f', 1) return redis.call('lpush', 'l', 1)" 0`
	conformance.RunNotificationLines(t, conformance.DialListener(t, ours), conformance.DialListener(t, oracle),
		append([]string{"flushall"}, slices.Repeat([]string{script}, 50)...))
	if disk.Reads() < 1000 {
		t.Errorf("only %d reads have missed", disk.Reads())
	}
}

// Reads wait side by side on each node: the leader's, a follower's, and one that forwards them.
func TestColdReadsThroughEachNode(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const keys, read = 200, 10 * time.Millisecond
		disk := &mem.Disk{Read: read, Load: read}
		c := startTuned(t, 3, 1, 2, 0, onDisk(disk))
		for at, n := range c.nodes {
			client := redis.NewClient(&redis.Options{Addr: n.bound, PoolSize: keys,
				Dialer: func(ctx context.Context, _, addr string) (net.Conn, error) { return c.dial(ctx, addr) }})
			defer client.Close()
			for i := range keys {
				must(t, client.Set(t.Context(), fmt.Sprint(i), i, 0).Err())
			}
			for _, pipeline := range []int{keys, 4} {
				time.Sleep(time.Second)
				disk.Forget()
				var clients errgroup.Group
				for first := 0; first < keys; first += pipeline {
					p := client.Pipeline()
					for i := range pipeline {
						p.Get(t.Context(), fmt.Sprint(first+i))
					}
					clients.Go(func() error { _, err := p.Exec(t.Context()); return err })
				}
				what := fmt.Sprintf("node %d, pipelines of %d", at, pipeline)
				testkit.Within(t, 15*read, what, func() { must(t, clients.Wait()) })
			}
		}
	})
}
