// Package virtual runs clusters of real nodes whose metadata and stores are in memory. Their place is a
// testkit.Bubble. For a test that needs another process, they also run on loopback and the real clock.
package virtual

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/testnode"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/partition"
)

// Namespace is the one that a cluster begins with.
const Namespace = "default"

// Cluster keeps its data and its ports from one Start to the next. ID and Partitions are required.
type Cluster struct {
	ID           string
	Host         *memnet.Host // of the first node; the others and the clients are its neighbours. nil means loopback
	GRPC, HTTP   string       // of the first node; Start fills in those that are empty
	Nodes        int          // each has a replica of every partition; 0 means 1
	Partitions   int
	Hash, Policy string
	Expiration   string
	Unsynced     bool          // namespaces have optimized_fsync
	Clock        time.Duration // how far it is ahead
	StartClosed  bool
	Logger       *slog.Logger
	// Peers are the Sentinel peers of new namespaces. With them, Namespace has a Sentinel port.
	Peers string
	// Disk makes the stores miss. With it, the nodes have no cache of rows.
	Disk *mem.Disk
	// AllowFullSync lets Grow go on although links are stopped or behind.
	AllowFullSync bool
	// Tune changes the options of each node. It may be nil.
	Tune func(*datanode.Options)

	retention partition.Retention
	store     *memmeta.Store
	nodes     []*node
	clients   []*redis.Client
}

// Start starts the nodes that are down, and returns when all serve Namespace. They stop with the test at the latest.
func (c *Cluster) Start(t testing.TB) {
	first := c.store == nil
	if first {
		c.store = memmeta.New()
		for range max(c.Nodes, 1) {
			c.nodes = append(c.nodes, &node{machine: machine{c.Host}.neighbour(), dir: t.TempDir()})
		}
		c.nodes[0].host, c.nodes[0].grpc, c.nodes[0].http = c.Host, c.GRPC, c.HTTP
		t.Cleanup(func() {
			c.Stop()
			must(t, c.store.Close())
		})
	}
	for _, n := range c.nodes {
		if n.stop == nil {
			n.Node, n.stop = testnode.Start(t, n.options(t, c))
		}
	}
	c.GRPC, c.HTTP = c.nodes[0].grpc, c.nodes[0].http
	if first {
		c.CreateNamespace(t, Namespace)
	}
	for _, n := range c.nodes {
		must(t, n.Serves(t.Context(), Namespace))
	}
}

// CreateNamespace returns when all nodes serve a new namespace. changes may alter its settings.
func (c *Cluster) CreateNamespace(t testing.TB, name string, changes ...func(*meta.Namespace)) {
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas, ns.SentinelPeers = name, c.Partitions, len(c.nodes), c.Peers
	ns.PartitionHash, ns.ConflictPolicy = cmp.Or(c.Hash, ns.PartitionHash), cmp.Or(c.Policy, ns.ConflictPolicy)
	ns.Expiration, ns.OptimizedFsync = cmp.Or(c.Expiration, ns.Expiration), c.Unsynced
	for _, change := range changes {
		change(&ns)
	}
	var nodes []*datanode.Node
	for _, n := range c.nodes {
		nodes = append(nodes, n.Node)
	}
	testnode.CreateNamespace(t, c.store, ns, nodes...)
}

// Meta returns the cluster's metadata.
func (c *Cluster) Meta() *memmeta.Store { return c.store }

// DropLog restarts the cluster, and makes it truncate its log as far as it can.
func (c *Cluster) DropLog(t testing.TB) {
	for _, n := range c.nodes {
		for _, e := range n.engines.Range {
			_ = e.(*mem.Engine).Flush() // those of former partitions are closed
		}
	}
	c.update(t, func(ns *meta.Namespace) { ns.RetainSeconds, ns.RetainBytes = 0, 0 })
	c.Stop()
	c.retention = partition.Retention{Age: 1, Bytes: 1, MaxBytes: 1}
	c.Start(t)
	c.retention = partition.Retention{}
	must(t, wait.For(t.Context(), 11*time.Second))
	c.update(t, func(ns *meta.Namespace) { ns.RetainSeconds, ns.RetainBytes = 24*3600, 64<<20 })
}

// SetPassword gives Namespace a password.
func (c *Cluster) SetPassword(t testing.TB, password string) {
	c.update(t, func(ns *meta.Namespace) { ns.Password = password })
}

func (c *Cluster) update(t testing.TB, change func(*meta.Namespace)) {
	_, err := c.store.Update(t.Context(), Namespace, func(ns *meta.Namespace) error { change(ns); return nil })
	must(t, err)
}

// Stop closes the clients, and stops all nodes.
func (c *Cluster) Stop() {
	for _, client := range c.clients {
		_ = client.Close()
	}
	c.clients = nil
	c.StopAllBut(0)
}

// StopAllBut leaves only the first few nodes running.
func (c *Cluster) StopAllBut(few int) {
	for _, n := range c.nodes[few:] {
		if n.stop != nil {
			n.stop()
			n.stop = nil
		}
	}
}

// Freeze suspends the nodes, as far as others can tell: requests wait in their sockets. Goroutines can't be
// suspended, so the nodes are isolated. Only a node with Peers looks for a stall: its clock jumps forward at the thaw.
// It needs Host.
func (c *Cluster) Freeze() (thaw func()) {
	set := func(frozen bool) {
		for _, n := range c.nodes {
			n.behind.Store(frozen && c.Peers != "")
			n.host.Isolate(frozen)
		}
	}
	set(true)
	return func() { set(false) }
}

// Client returns a new client of the first node for a database of Namespace. It never repeats a command.
func (c *Cluster) Client(database int) *redis.Client { return c.ClientOf(0, database) }

// ClientOf is Client for any node.
func (c *Cluster) ClientOf(node, database int) *redis.Client {
	o := &redis.Options{
		Addr: c.nodes[node].bound, DB: database, Protocol: 2, ReadTimeout: testkit.Patience, MaxRetries: -1,
		ConnMaxIdleTime: time.Minute, // without a socket, the pool can't see that the node has closed a connection
	}
	if dial := c.nodes[0].neighbour().dialer(); dial != nil {
		o.Dialer = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	}
	client := redis.NewClient(o)
	c.clients = append(c.clients, client)
	return client
}

// Shared returns the address of the first node's Redis port for all namespaces.
func (c *Cluster) Shared() string { return c.nodes[0].shared }

// Bound returns each node's address of Namespace's own port.
func (c *Cluster) Bound() (all []string) {
	for _, n := range c.nodes {
		all = append(all, n.bound)
	}
	return all
}

// Hosts returns each node's host. It needs Host.
func (c *Cluster) Hosts() (all []*memnet.Host) {
	for _, n := range c.nodes {
		all = append(all, n.host)
	}
	return all
}

// Sentinel returns the address of the first node's Sentinel port.
func (c *Cluster) Sentinel() string { return c.nodes[0].sentinel }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
