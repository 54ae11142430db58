// Package virtual runs real clusters of one node inside a testkit.Bubble, for tests of replication.
package virtual

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/memmeta"
)

// Namespace is the one that a cluster begins with.
const Namespace = "default"

// Cluster has one node, which keeps its data and its ports from one Start to the next. ID, Host and Partitions
// are required.
type Cluster struct {
	ID           string
	Host         *memnet.Host
	GRPC, HTTP   string // Start fills in those that are empty
	Partitions   int
	Hash, Policy string
	Clock        time.Duration // how far it is ahead
	StartClosed  bool
	Logger       *slog.Logger
	// Peers are the Sentinel peers of new namespaces. With them, Namespace has a Sentinel port.
	Peers string

	dir                 string
	store               *memmeta.Store
	node                *datanode.Node
	shared, bound, raft string
	sentinel            string
	clients             []*redis.Client
	stop                func()
}

// Start returns when the node serves Namespace. It stops with the test at the latest.
func (c *Cluster) Start(t *testing.T) {
	first := c.store == nil
	if first {
		c.dir, c.store = t.TempDir(), memmeta.New()
		t.Cleanup(func() {
			c.Stop()
			must(t, c.store.Close())
		})
	}
	node, err := datanode.Open(t.Context(), c.options(t))
	must(t, err)
	ctx, cancel := context.WithCancel(direct.WithNetwork(context.Background(), c.Host.Dial))
	ended := make(chan error)
	go func() { ended <- node.Run(ctx) }()
	c.node, c.stop = node, func() {
		cancel()
		must(t, errors.Join(<-ended, node.Close()))
	}
	if first {
		c.CreateNamespace(t, Namespace)
	}
	must(t, node.Serves(t.Context(), Namespace))
}

// CreateNamespace returns when the node serves a new namespace.
func (c *Cluster) CreateNamespace(t *testing.T, name string) {
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas, ns.SentinelPeers = name, c.Partitions, 1, c.Peers
	ns.PartitionHash, ns.ConflictPolicy = cmp.Or(c.Hash, ns.PartitionHash), cmp.Or(c.Policy, ns.ConflictPolicy)
	_, err := admin.CreateNamespace(t.Context(), c.store, admin.CreateOptions{Namespace: ns, MinNodes: 1})
	must(t, err)
	must(t, admin.WaitReady(t.Context(), c.store, name))
	must(t, c.node.Serves(t.Context(), name))
}

// Stop stops the node if it runs, and closes its clients.
func (c *Cluster) Stop() {
	for _, client := range c.clients {
		_ = client.Close()
	}
	stop := c.stop
	if c.clients, c.stop = nil, nil; stop != nil {
		stop()
	}
}

// Client returns a new client for a database of Namespace. It never repeats a command.
func (c *Cluster) Client(database int) *redis.Client {
	client := redis.NewClient(&redis.Options{
		Addr: c.bound, DB: database, Protocol: 2, ReadTimeout: testkit.Patience, MaxRetries: -1,
		ConnMaxIdleTime: time.Minute, // without a socket, the pool can't see that the node has closed a connection
		Dialer:          func(ctx context.Context, _, addr string) (net.Conn, error) { return c.Host.Dial(ctx, addr) },
	})
	c.clients = append(c.clients, client)
	return client
}

// Bound returns the address of Namespace's own port.
func (c *Cluster) Bound() string { return c.bound }

// Sentinel returns the address of its Sentinel port.
func (c *Cluster) Sentinel() string { return c.sentinel }

func (c *Cluster) options(t *testing.T) datanode.Options {
	listen := func(address *string) net.Listener {
		l, err := c.Host.Listen(cmp.Or(*address, "127.0.0.1:0"))
		must(t, err)
		*address = l.Addr().String()
		return l
	}
	ports := datanode.Listeners{
		Redis: listen(&c.shared), HTTP: listen(&c.HTTP), GRPC: listen(&c.GRPC), Raft: listen(&c.raft),
		Namespace: map[string]net.Listener{Namespace: listen(&c.bound)},
	}
	if c.Peers != "" {
		ports.Sentinel = map[string]net.Listener{Namespace: listen(&c.sentinel)}
	}
	dial := direct.Dial(c.Host.Dial)
	sinks := sink.All(sink.Options{Cluster: c.ID, Nodes: []string{c.GRPC}, Dial: []grpc.DialOption{dial.Option()}})
	return datanode.Options{
		ClusterID: c.ID, DataDir: c.dir, Advertise: "127.0.0.1", Version: "test", Listeners: ports, Meta: c.store,
		OpenEngine: func(dir string) (engine.Engine, error) { return mem.Open(dir, mem.Options{}) }, EngineName: "mem",
		Logger: cmp.Or(c.Logger, slog.New(slog.DiscardHandler)), Dial: dial, ClockOffset: c.Clock,
		Tick: time.Second, ElectionTicks: 10, // a lone node needs few ticks, and each costs CPU time
		Memory:       memory.Parts{RowCache: 1 << 20, Changefeeds: 8 << 20},
		LogDiskBytes: 1 << 30, LogSegmentBytes: 1 << 20, DiskSpace: testkit.EmptyDisk, StartClosed: c.StartClosed,
		Changefeeds: datanode.Changefeeds{
			Registry: c.store.Changefeeds(),
			Sinks:    sinks.Open, Checks: sinks.Check, OpenArchive: sinks.OpenArchive, CloseSinks: sinks.Close,
		},
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
