package faults

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/placedriver"
)

// Namespace is the name of the cluster's namespace.
const Namespace = "default"

const clusterID = "sim"

// Options describes a cluster. A zero value means the default in parentheses.
type Options struct {
	ID         string // (sim)
	Nodes      int    // (3)
	Partitions int    // (1)
	Replicas   int    // (3, or Nodes if that is less)
	// Tags holds the tags of the first nodes.
	Tags []map[string]string
	// Rocks selects RocksDB in place of the engine in memory.
	Rocks bool
	// Misses makes the engine in memory miss at random. It may be nil.
	Misses *mem.Disk
	// NoDriver leaves the placement driver stopped.
	NoDriver bool
	// Node changes a node's options before each start, Driver the driver's, and Namespace the
	// namespace before its creation. Each may be nil.
	Node      func(*Node, *datanode.Options)
	Driver    func(*placedriver.Options)
	Namespace func(*meta.Namespace)
	// ClientKeys returns the first argument of UseTLS. It may be nil.
	ClientKeys func() *secure.Keys
}

// Cluster is a simulated cluster.
type Cluster struct {
	T      *testing.T
	Etcd   *Etcd
	Driver *Driver
	Sinks  *Sinks
	// Nodes holds all nodes in the order in which they were added, whether they run or not.
	Nodes   []*Node
	Network *memnet.Network
	// Host is the machine of the clients and the operator. Web is their HTTP client.
	Host *memnet.Host
	Web  *http.Client

	keys    atomic.Pointer[secure.Keys]
	opts    Options
	dir     string
	ports   int // added to the ports of its processes
	beside  int // the number of clusters that Beside has started
	drivers []*Driver
	journal *journal
	log     *slog.Logger
}

// Run starts a cluster in a bubble, waits until all replicas serve, and calls scene. If the test fails,
// Run prints the logs of all processes.
func Run(t *testing.T, o Options, scene func(c *Cluster)) {
	t.Helper()
	testkit.Bubble(t, func(t *testing.T) {
		c := &Cluster{T: t, Network: memnet.New(), dir: scratch(t), journal: newJournal(t)}
		// The clock stops when the test ends, and some goroutines of libraries end only after a pause.
		t.Cleanup(func() { time.Sleep(2 * time.Minute) })
		scene(c.start(o))
	})
}

// Beside starts another cluster on the network of the one that Run has started. o needs an ID.
func (c *Cluster) Beside(o Options) *Cluster {
	c.beside++
	other := &Cluster{T: c.T, Network: c.Network, dir: scratch(c.T), journal: c.journal, ports: 1000 * c.beside}
	return other.start(o)
}

func (c *Cluster) start(o Options) *Cluster {
	o.Nodes, o.Partitions = cmp.Or(o.Nodes, 3), cmp.Or(o.Partitions, 1)
	o.Replicas = cmp.Or(o.Replicas, min(3, o.Nodes))
	o.ID = cmp.Or(o.ID, clusterID)
	c.opts = o
	c.log, c.Host = c.journal.logger("TEST"), c.Network.Host()
	c.Web = direct.HTTP(2, c.dial)
	if o.ClientKeys != nil {
		c.UseTLS(o.ClientKeys())
	}
	c.Etcd = newEtcd(c)
	c.Driver, c.Sinks = c.newDriver(c.Network.Host()), newSinks(c)
	c.T.Cleanup(c.end)
	for i := range o.Nodes {
		var tags map[string]string
		if i < len(o.Tags) {
			tags = o.Tags[i]
		}
		c.Add(tags)
	}
	c.createNamespace()
	if !o.NoDriver {
		c.Driver.Start()
	}
	c.Await("all replicas", c.Settled)
	return c
}

// UseTLS makes Web and new Redis connections use TLS, or clear text with nil.
func (c *Cluster) UseTLS(keys *secure.Keys) {
	c.keys.Store(keys)
	c.Web.CloseIdleConnections()
}

func (c *Cluster) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.Host.Dial(ctx, address)
	if keys := c.keys.Load(); err == nil && keys != nil {
		return secure.Ring{keys}.Client(ctx, conn, address)
	}
	return conn, err
}

func (c *Cluster) dialOption() grpc.DialOption { return direct.Dial(c.dial).Option() }

// scratch returns a directory for the test. It prefers one in memory, where an fsync costs nothing.
func scratch(t *testing.T) string {
	const memory, needed = "/dev/shm", 1 << 30
	var fs syscall.Statfs_t
	if syscall.Statfs(memory, &fs) != nil || fs.Bavail*uint64(fs.Frsize) < needed {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(memory, "zankv-faults-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (c *Cluster) createNamespace() {
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = Namespace, c.opts.Partitions, c.opts.Replicas
	if c.opts.Namespace != nil {
		c.opts.Namespace(&ns)
	}
	ctx, cancel := context.WithTimeout(c.T.Context(), testkit.Patience)
	defer cancel()
	_, err := admin.CreateNamespace(ctx, c.Etcd.Store(), admin.CreateOptions{Namespace: ns, MinNodes: c.opts.Nodes})
	c.Must(err)
}

// end kills all processes and waits for them.
func (c *Cluster) end() {
	c.journal.end()
	for _, d := range c.drivers {
		d.Kill()
	}
	for _, n := range c.Nodes {
		n.end()
	}
	c.Etcd.close()
	c.Web.CloseIdleConnections()
}

// Must ends the test if err isn't nil.
func (c *Cluster) Must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// Logf adds a line to the logs that a failed test prints. Any goroutine may call it.
func (c *Cluster) Logf(format string, args ...any) { c.log.Info(fmt.Sprintf(format, args...)) }

// Logs returns what all processes have logged so far.
func (c *Cluster) Logs() string { return c.journal.String() }

// Sleep lets virtual time pass.
func (c *Cluster) Sleep(d time.Duration) { time.Sleep(d) }

// Await is Within with a limit of testkit.Patience.
func (c *Cluster) Await(what string, ask func() error) {
	c.T.Helper()
	c.Within(testkit.Patience, what, ask)
}

// Within calls ask until it returns nil, and ends the test if that takes longer than limit. The pauses
// grow from 50 ms to a fiftieth of the limit.
func (c *Cluster) Within(limit time.Duration, what string, ask func() error) {
	c.T.Helper()
	began := time.Now()
	for {
		err := ask()
		if err == nil {
			return
		}
		waited := time.Since(began)
		if waited >= limit {
			c.Logf("gave up waiting for %s", what)
			c.T.Fatalf("waiting %v for %s: %v", limit, what, err)
		}
		time.Sleep(max(50*time.Millisecond, min(waited/4, limit/50)))
	}
}

// Running returns the nodes whose processes run.
func (c *Cluster) Running() (running []*Node) {
	for _, n := range c.Nodes {
		if n.Running() {
			running = append(running, n)
		}
	}
	return running
}

// Node returns the node that has an id, or nil.
func (c *Cluster) Node(id meta.NodeID) *Node {
	for _, n := range c.Nodes {
		if n.ID() == id {
			return n
		}
	}
	return nil
}

// Partition returns the id of a partition of the namespace.
func Partition(number int) meta.PartitionID {
	return meta.PartitionID{Namespace: Namespace, Number: number}
}
