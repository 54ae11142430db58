package app

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	metaadmin "github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// nodeCluster is a cluster of one real data node, with its data in memory. The embedded client uses
// the namespace default.
type nodeCluster struct {
	t     *testing.T
	id    string
	store *memmeta.Store
	grpc  string
	http  string
	end   func() // stops the node; further calls do nothing
	*redis.Client
}

func newNodeCluster(t *testing.T, id string, partitions int, tune ...func(*datanode.Options)) *nodeCluster {
	t.Helper()
	c := &nodeCluster{t: t, id: id, store: memmeta.New()}
	t.Cleanup(func() { _ = c.store.Close() })
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	l := datanode.Listeners{Redis: listen(), HTTP: listen(), GRPC: listen(), Raft: listen(), Namespace: map[string]net.Listener{"default": listen()}}
	c.grpc, c.http = l.GRPC.Addr().String(), l.HTTP.Addr().String()
	known := sink.All(sink.Options{Cluster: id, Nodes: []string{c.grpc}})
	o := datanode.Options{
		ClusterID: id, DataDir: t.TempDir(), Advertise: "127.0.0.1", Version: "test", Listeners: l, Meta: c.store,
		OpenEngine: func(dir string) (engine.Engine, error) { return mem.Open(dir, mem.Options{}) }, EngineName: "mem",
		Logger: slog.New(slog.DiscardHandler), Tick: 20 * time.Millisecond, ElectionTicks: 10, Memory: memory.Parts{RowCache: 1 << 20, Changefeeds: 16 << 20},
		LogDiskBytes: 1 << 30, LogSegmentBytes: 8 << 20, DiskSpace: testkit.EmptyDisk,
		Changefeeds: datanode.Changefeeds{
			Registry: c.store.Changefeeds(), Sinks: known.Open, Checks: known.Check, OpenArchive: known.OpenArchive, CloseSinks: known.Close,
		},
	}
	for _, change := range tune {
		change(&o)
	}
	node, err := datanode.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- node.Run(ctx) }()
	c.end = sync.OnceFunc(func() {
		stop()
		if err := <-over; err != nil {
			t.Errorf("node of %s: %v", id, err)
		}
		if err := node.Close(); err != nil {
			t.Errorf("node of %s: close: %v", id, err)
		}
	})
	t.Cleanup(c.end)
	c.namespace("default", partitions)
	c.Client = redis.NewClient(&redis.Options{Addr: l.Namespace["default"].Addr().String(), PoolSize: 4, ReadTimeout: time.Minute})
	t.Cleanup(func() { _ = c.Client.Close() })
	return c
}

// namespace creates a namespace and waits until its partitions have leaders.
func (c *nodeCluster) namespace(name string, partitions int) {
	c.t.Helper()
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = name, partitions, 1
	ctx, cancel := context.WithTimeout(c.t.Context(), testkit.Patience)
	defer cancel()
	if _, err := metaadmin.CreateNamespace(ctx, c.store, metaadmin.CreateOptions{Namespace: ns, MinNodes: 1}); err != nil {
		c.t.Fatal(err)
	}
	if err := metaadmin.WaitReady(ctx, c.store, name); err != nil {
		c.t.Fatal(err)
	}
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
	for v := range c.store.Changefeeds().Watch(ctx) {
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
