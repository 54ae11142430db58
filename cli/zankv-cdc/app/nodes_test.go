package app

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/test/virtual"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// nodeCluster is a cluster of one real data node, with its data in memory. The embedded client uses
// the namespace default.
type nodeCluster struct {
	t     *testing.T
	id    string
	nodes *virtual.Cluster
	grpc  string
	http  string
	end   func() // stops the node; further calls do nothing
	*redis.Client
}

func newNodeCluster(t *testing.T, id string, partitions int, tune ...func(*datanode.Options)) *nodeCluster {
	t.Helper()
	nodes := &virtual.Cluster{ID: id, Partitions: partitions, Tune: func(o *datanode.Options) {
		o.Tick, o.ElectionTicks, o.Memory.Changefeeds, o.LogSegmentBytes = 20*time.Millisecond, 10, 16<<20, 8<<20
		for _, change := range tune {
			change(o)
		}
	}}
	nodes.Start(t)
	c := &nodeCluster{t: t, id: id, nodes: nodes, grpc: nodes.GRPC, http: nodes.HTTP, end: nodes.Stop}
	c.Client = redis.NewClient(&redis.Options{Addr: nodes.Bound()[0], PoolSize: 4, ReadTimeout: time.Minute})
	t.Cleanup(func() { _ = c.Client.Close() })
	return c
}

// namespace creates a namespace and waits until its partitions have leaders.
func (c *nodeCluster) namespace(name string, partitions int) {
	c.t.Helper()
	c.nodes.CreateNamespace(c.t, name, func(ns *meta.Namespace) { ns.Partitions = partitions })
}

// write sets the keys t:from to t:(to-1). For each it also increments one of seven counters.
func (c *nodeCluster) write(from, to int) {
	c.t.Helper()
	for i := from; i < to; i++ {
		if err := c.Set(c.t.Context(), fmt.Sprintf("t:%d", i), i, 0).Err(); err != nil {
			c.t.Fatal(err)
		}
		if err := c.Incr(c.t.Context(), fmt.Sprintf("count:%d", i%7)).Err(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// written returns the keys that write(from, to) sets, without the counters.
func written(from, to int) (all []string) {
	for i := from; i < to; i++ {
		all = append(all, fmt.Sprintf("t:%d", i))
	}
	return all
}

// same waits until this cluster has everything that write(0, to) writes. It fails if a counter is too
// high, because then a change was applied twice.
func (c *nodeCluster) same(to int) {
	c.t.Helper()
	testkit.Eventually(c.t, fmt.Sprintf("the same as %d writes", to), func() bool {
		for i := range 7 {
			n, err := c.Get(c.t.Context(), fmt.Sprintf("count:%d", i)).Int()
			if want := (to + 6 - i) / 7; err != nil && err != redis.Nil || n != want {
				if n > want {
					c.t.Fatalf("count:%d is %d, want %d: something was carried twice", i, n, want)
				}
				return false
			}
		}
		// Each partition is replicated by itself, so no single key shows that the others have come.
		return c.Exists(c.t.Context(), written(0, to)...).Val() == int64(to)
	})
}

// owners waits until ok accepts the owners of a changefeed's partitions.
func (c *nodeCluster) owners(id, what string, ok func(map[uint32]changefeed.Owner) bool) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), testkit.Patience)
	defer cancel()
	for v := range c.nodes.Meta().Changefeeds().Watch(ctx) {
		if f := v.Feeds[id]; f != nil && ok(f.Owners) {
			return
		}
	}
	c.t.Fatalf("changefeed %s: never %s", id, what)
}

// adopt makes b adopt a's present positions, so that b needs no full sync. Both clusters must be
// equal.
func adopt(t *testing.T, a, b *nodeCluster) {
	t.Helper()
	var clusters []*equal.Cluster
	for _, c := range []*nodeCluster{a, b} {
		one, err := equal.Dial([]string{c.grpc})
		if err != nil {
			t.Fatal(err)
		}
		defer one.Close()
		clusters = append(clusters, one)
	}
	if _, err := equal.Adopt(t.Context(), clusters[0], clusters[1], "default", equal.AdoptOptions{}); err != nil {
		t.Fatal(err)
	}
}
