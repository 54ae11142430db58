// Package local runs a whole cluster in one process: etcd, data nodes, a placement driver and a
// namespace. It is for trying ZanKV out and for tests.
//
// The nodes communicate over sockets like separate processes, without any short cut. They share
// only the bound on memory and RocksDB's resources in the process: the block cache, the memtable
// budget and the background threads.
//
// Concurrency: Start, Wait and Close are for one goroutine. Crash safety: that of the parts. After
// the process is killed, a start on the same folder finds every acknowledged write.
package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cdc/sink/registry"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/cluster/local/process"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/placedriver"
	"github.com/zankv/zankv/cluster/placedriver/console"
	_ "github.com/zankv/zankv/replay"          // the sink zankv://
	_ "github.com/zankv/zankv/replay/viakafka" // the definitions of links through Kafka
)

// Namespace is the name of a local cluster's namespace.
const Namespace = "default"

// portStep is the distance of one node's ports from the next node's.
const portStep = 10

// Options configures a cluster. Ports are those of the first node; node i adds 10·i. With FreePorts
// the system chooses all ports.
type Options struct {
	ClusterID                     string
	DataDir                       string
	Nodes, Partitions, Replicas   int
	EtcdPort                      int
	RedisPort, HTTPPort, GRPCPort int
	RaftPort                      int
	NamespacePort, ClusterPort    int // 0: none
	SentinelPort                  int // 0: none
	// DriverPort is the port of the placement driver, 0: none. If another process has the port, the
	// system chooses one (see DriverAddress).
	DriverPort              int
	FreePorts               bool
	PartitionHash, ReadMode string
	OptimizedFsync          bool
	Version                 string
	Logger                  *slog.Logger
	// TLS makes an authority and certificates in DataDir/tls, and requires TLS on the ports of the nodes and
	// the placement driver. See Cluster.Operator.
	TLS bool
	// SDKRouting is the setting sdk_routing of a new namespace. It makes murmur3 the default hash.
	SDKRouting                          bool
	RowCacheBytes                       int
	BlockCacheBytes, MemtableTotalBytes uint64
	ChangefeedMemoryBytes               int64 // per node; 0: a share of MemoryBytes
	ConflictPolicy                      string
	ExpirationPolicy                    string                // "": the default, or what the namespace has
	Replication                         partition.Replication // see datanode.Options
	ReplayMemoryBytes                   int64                 // per node; 0: a share of MemoryBytes
	ClockOffset                         time.Duration         // for tests: see datanode.Options
	SyncerOnly, StartClosed             bool                  // see datanode.Options
	LogLevel                            *slog.LevelVar        // see datanode.Options

	// Host is the address on which the nodes and the placement driver listen; "" means 127.0.0.1. etcd
	// always stays on loopback.
	Host string
	// Advertise is the address or name under which clients and the nodes themselves reach these ports. It
	// must belong to this machine. "" means Host, or 127.0.0.1 if Host stands for all addresses.
	Advertise string
	// Allow lists the addresses and networks whose clients need no password, besides this machine. They are
	// separated by commas; "all" and "none" stand alone. Without TLS they also have the operator's rights.
	Allow string

	// MemoryBytes is the memory from which the nodes derive their caches and buffers together. 0 means
	// the container's limit, or else the machine's memory.
	MemoryBytes int64
	// Doctor checks the changefeeds and links for the web console. It may be nil.
	Doctor console.Doctor
	// OwnsProcess says that the process runs nothing but this cluster. Then the cluster also sets Go's
	// memory limit, and watches the size of the process.
	OwnsProcess bool
}

// Cluster is a running cluster.
type Cluster struct {
	opts   Options
	etcd   *etcdserver.Server
	shared *process.Memory
	metas  []*etcdmeta.Store
	nodes  []*datanode.Node
	addrs  []Addresses
	driver string // address of the placement driver
	stop   context.CancelFunc
	group  *errgroup.Group

	host       net.IP // to listen on
	advertised string
	allow      []netip.Prefix
	partitions int

	server, operator secure.Files // empty without TLS
}

// Addresses holds the addresses of one node's ports. An address is empty if the port isn't open.
type Addresses struct {
	Redis, HTTP, GRPC, Raft, Namespace, Cluster, Sentinel string
}

// Start starts a cluster. It returns when each partition of Namespace has a leader that accepts commands, and all
// nodes know it. If a partition of an earlier run gets no such leader within a minute, Start logs a warning and
// returns the cluster, so that an operator can repair it.
func Start(ctx context.Context, opts Options) (_ *Cluster, err error) {
	if opts.Replicas > opts.Nodes {
		return nil, fmt.Errorf("%d replicas need as many nodes; there are %d", opts.Replicas, opts.Nodes)
	}
	if opts.SentinelPort != 0 && opts.NamespacePort == 0 {
		return nil, errors.New("a Sentinel port names the namespace's port: give both")
	}
	c := &Cluster{opts: opts}
	if err := c.resolveHosts(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	if c.shared, err = process.Start(opts.memory()); err != nil {
		return nil, err
	}
	if opts.TLS {
		if err := c.makeCertificates(); err != nil {
			return nil, fmt.Errorf("certificates: %w", err)
		}
	}
	c.etcd, err = etcdserver.Start(ctx, etcdserver.Options{DataDir: filepath.Join(opts.DataDir, "etcd"), ClientPort: c.port(opts.EtcdPort, 0)})
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	c.stop = stop
	c.group, running = errgroup.WithContext(running)
	for i := range opts.Nodes {
		if err := c.startNode(ctx, running, i); err != nil {
			return nil, fmt.Errorf("the node in %s: %w", c.nodeDir(i), err)
		}
	}
	// If a node fails immediately, the wait must end.
	waiting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(running, func() { cancel(context.Cause(running)) })()
	if err := c.namespace(waiting); err != nil {
		return nil, errors.Join(err, context.Cause(running))
	}
	if opts.DriverPort != 0 {
		if err := c.startDriver(running); err != nil {
			return nil, fmt.Errorf("placement driver: %w", err)
		}
		if err := c.awaitDriver(waiting); err != nil {
			return nil, errors.Join(err, context.Cause(running))
		}
	}
	// This comes last, because the partitions of an interrupted growth may need the driver.
	if err := c.awaitLeaders(waiting); err != nil {
		return nil, errors.Join(err, context.Cause(running))
	}
	return c, nil
}

// awaitLeaders waits until the leaders serve. It fails only if ctx ends.
func (c *Cluster) awaitLeaders(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err := datanode.AwaitLeaders(bounded, Namespace, c.nodes...)
	if err != nil && ctx.Err() == nil {
		c.opts.Logger.Warn("the cluster starts with an unavailable partition", "error", err)
		return nil
	}
	return err
}

func (o *Options) memory() process.Options {
	fixed := memory.Parts{
		RowCache: int64(o.RowCacheBytes), BlockCache: int64(o.BlockCacheBytes),
		Changefeeds: o.ChangefeedMemoryBytes, Replay: o.ReplayMemoryBytes,
	}
	return process.Options{
		Settings: memory.Settings{Bytes: o.MemoryBytes, Fixed: fixed, Event: limits.DefaultEvent, Nodes: o.Nodes},
		Guest:    !o.OwnsProcess, MemtableBytes: o.MemtableTotalBytes, Logger: o.Logger,
	}
}

// startDriver starts the placement driver.
func (c *Cluster) startDriver(running context.Context) error {
	changes, err := audit.Open(filepath.Join(c.opts.DataDir, "placedriver-audit.log"), c.opts.Logger.Error)
	if err != nil {
		return err
	}
	keys, err := secure.Load(c.server)
	if err != nil {
		return err
	}
	listener, address, err := c.open(c.port(c.opts.DriverPort, 0))
	if errors.Is(err, syscall.EADDRINUSE) { // another local cluster's driver has it
		listener, address, err = c.open(0)
	}
	if err != nil {
		return err
	}
	c.driver = address
	driver := placedriver.New(placedriver.Options{
		ClusterID: c.opts.ClusterID, Meta: c.metas[0], Drivers: c.metas[0].Drivers(), Listener: listener, Logger: c.opts.Logger.With("component", "placedriver"),
		Self:   meta.Driver{ID: c.driver, BroadcastAddr: c.advertised, HTTPPort: listener.Addr().(*net.TCPAddr).Port, Version: c.opts.Version},
		Window: placedriver.Window{From: 0, To: 23}, LogLevel: c.opts.LogLevel, Audit: changes,
		TLS: keys, TLSMode: c.tlsMode(), Allow: c.allow, SampleEvery: placedriver.UsualSampling, Doctor: c.opts.Doctor,
	})
	c.group.Go(func() error { return driver.Run(running) })
	return nil
}

// awaitDriver waits until all nodes know the placement driver, because tools ask them for its address.
func (c *Cluster) awaitDriver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, store := range c.metas {
		known := false
		for view := range store.Drivers().Watch(ctx) {
			if known = slices.ContainsFunc(view.Drivers, func(d meta.Driver) bool { return d.ID == c.driver }); known {
				break
			}
		}
		if !known {
			return fmt.Errorf("the placement driver didn't register in etcd: %w", ctx.Err())
		}
	}
	return nil
}

// Setting returns a setting of the namespace as text, by its name in the placement driver's HTTP API. It
// returns "" for an unknown name and for the password.
func (c *Cluster) Setting(name string) string {
	o, ns := meta.FindOption(name), c.metas[0].View().Namespaces[Namespace]
	if o == nil || ns == nil || name == meta.SharedPassword {
		return ""
	}
	return o.Text(&ns.Namespace)
}

// DriverAddress returns the address of the placement driver's HTTP API, or "" if there is none.
func (c *Cluster) DriverAddress() string { return c.driver }

// port returns a node's port, or 0 to let the system choose.
func (c *Cluster) port(base, node int) int {
	if c.opts.FreePorts || base == 0 {
		return 0
	}
	return base + node*portStep
}

func (c *Cluster) nodeDir(i int) string { return filepath.Join(c.opts.DataDir, "node"+strconv.Itoa(i)) }

func (c *Cluster) startNode(ctx, running context.Context, i int) error {
	keys, err := secure.Load(c.server)
	if err != nil {
		return err
	}
	listeners, addrs, err := c.listen(i)
	if err != nil {
		return err
	}
	store, err := etcdmeta.Open(etcdmeta.Options{
		Endpoints: []string{c.etcd.Endpoint()}, ClusterID: c.opts.ClusterID, Logger: c.opts.Logger,
	})
	if err != nil {
		return err
	}
	c.metas = append(c.metas, store)
	var node *datanode.Node
	known := sink.All(registry.Options{
		Cluster: c.opts.ClusterID, Nodes: []string{addrs.GRPC}, Logger: c.opts.Logger,
		TLS: datanode.TLSOf(&node),
	})
	node, err = datanode.Open(ctx, datanode.Options{
		ClusterID: c.opts.ClusterID, DataDir: c.nodeDir(i), Advertise: c.advertised,
		Version: c.opts.Version, Listeners: listeners, Meta: store, Logger: c.opts.Logger,
		Etcd: []string{c.etcd.Endpoint()}, Drivers: store.Drivers(),
		OpenEngine: c.openEngine, EngineName: rocks.Library(),
		Memory: c.shared.Parts, Guard: c.shared.Guard, Gauge: c.shared.Gauge, EngineMemory: c.shared.Rocks.Use,
		EngineReads: c.shared.Rocks.ReadStats, Disk: c.shared.Disk,
		Limits:      command.Limits{Batch: c.shared.Parts.Elements(command.DefaultLimits.Batch)},
		Replication: c.opts.Replication, ClockOffset: c.opts.ClockOffset, SyncerOnly: c.opts.SyncerOnly, StartClosed: c.opts.StartClosed,
		NodesInProcess: c.opts.Nodes, LogLevel: c.opts.LogLevel,
		TLS: keys, TLSMode: c.tlsMode(), Allow: c.allow,
		Changefeeds: datanode.Changefeeds{
			Registry: store.Changefeeds(), Sinks: known.Open, Checks: known.Check, OpenArchive: known.OpenArchive, CloseSinks: known.Close,
		},
	})
	if err != nil {
		return err
	}
	c.nodes = append(c.nodes, node)
	c.addrs = append(c.addrs, addrs)
	c.group.Go(func() error {
		if err := node.Run(running); err != nil {
			return fmt.Errorf("node %d: %w", node.ID(), err)
		}
		return nil
	})
	return nil
}

func (c *Cluster) listen(i int) (l datanode.Listeners, a Addresses, err error) {
	var open []net.Listener
	listen := func(base int) (net.Listener, string) {
		if err != nil {
			return nil, ""
		}
		var ln net.Listener
		var address string
		if ln, address, err = c.open(c.port(base, i)); err != nil {
			return nil, ""
		}
		open = append(open, ln)
		return ln, address
	}
	l.Redis, a.Redis = listen(c.opts.RedisPort)
	l.HTTP, a.HTTP = listen(c.opts.HTTPPort)
	l.GRPC, a.GRPC = listen(c.opts.GRPCPort)
	l.Raft, a.Raft = listen(c.opts.RaftPort)
	if c.opts.NamespacePort != 0 {
		var ln net.Listener
		ln, a.Namespace = listen(c.opts.NamespacePort)
		l.Namespace = map[string]net.Listener{Namespace: ln}
	}
	if c.opts.ClusterPort != 0 {
		var ln net.Listener
		ln, a.Cluster = listen(c.opts.ClusterPort)
		l.Cluster = map[string]net.Listener{Namespace: ln}
	}
	if c.opts.SentinelPort != 0 {
		var ln net.Listener
		ln, a.Sentinel = listen(c.opts.SentinelPort)
		l.Sentinel = map[string]net.Listener{Namespace: ln}
	}
	if err != nil {
		for _, ln := range open {
			err = errors.Join(err, ln.Close())
		}
	}
	return l, a, err
}

// startTimeout bounds the wait for the nodes, the namespace and its leaders.
const startTimeout = 60 * time.Second

// namespace creates the namespace if it doesn't exist, and waits until etcd names its leaders.
func (c *Cluster) namespace(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = Namespace, c.opts.Partitions, c.opts.Replicas
	ns.OptimizedFsync, ns.ReadMode = c.opts.OptimizedFsync, c.opts.ReadMode
	ns.ConflictPolicy, ns.Expiration, ns.SDKRouting = c.opts.ConflictPolicy, c.opts.ExpirationPolicy, c.opts.SDKRouting
	ns.ImplyHash()
	if c.opts.PartitionHash != "" {
		ns.PartitionHash = c.opts.PartitionHash
	}
	_, err := admin.CreateNamespace(ctx, c.metas[0], admin.CreateOptions{Namespace: ns, MinNodes: c.opts.Nodes})
	if errors.Is(err, meta.ErrExists) && c.opts.ConflictPolicy+c.opts.ExpirationPolicy != "" {
		_, err = c.metas[0].Update(ctx, Namespace, func(ns *meta.Namespace) error {
			ns.ConflictPolicy = cmp.Or(c.opts.ConflictPolicy, ns.ConflictPolicy)
			ns.Expiration = cmp.Or(c.opts.ExpirationPolicy, ns.Expiration) // refused if it is another policy
			return nil
		})
	}
	if err != nil && !errors.Is(err, meta.ErrExists) {
		return fmt.Errorf("namespace %s: %w", Namespace, err)
	}
	if err := admin.WaitReady(ctx, c.metas[0], Namespace); err != nil {
		return fmt.Errorf("namespace %s: %w", Namespace, err)
	}
	if ns := c.metas[0].View().Namespaces[Namespace]; ns != nil {
		c.partitions = len(ns.Partitions)
	}
	return nil
}

// Addresses returns the nodes' addresses, in the nodes' order.
func (c *Cluster) Addresses() []Addresses { return c.addrs }

// NodeID returns the id of the node that has Addresses()[i]. The tools and the logs name a node by it.
func (c *Cluster) NodeID(i int) uint64 { return uint64(c.nodes[i].ID()) }

// Partitions returns the number of the namespace's partitions. If the namespace comes from an earlier
// start, that may differ from Options.Partitions.
func (c *Cluster) Partitions() int { return c.partitions }

// EtcdEndpoint returns etcd's client address.
func (c *Cluster) EtcdEndpoint() string { return c.etcd.Endpoint() }

// Wait returns nil when ctx ends, or the error of a node that can't continue. Call Close
// afterwards.
func (c *Cluster) Wait(ctx context.Context) error {
	failed := make(chan error, 1)
	go func() { failed <- c.group.Wait() }()
	select {
	case <-ctx.Done():
		return nil
	case err := <-failed:
		return err
	case <-c.etcd.Stopped():
		return errors.New("etcd stopped")
	}
}

// Close stops the nodes, then their metadata clients, then etcd.
func (c *Cluster) Close() error {
	var errs []error
	if c.stop != nil {
		c.stop()
		errs = append(errs, c.group.Wait())
	}
	for _, n := range c.nodes {
		errs = append(errs, n.Close())
	}
	for _, m := range c.metas {
		errs = append(errs, m.Close())
	}
	if c.etcd != nil {
		c.etcd.Close()
	}
	if c.shared != nil {
		c.shared.Close()
	}
	return errors.Join(errs...)
}

func (c *Cluster) openEngine(dir string) (engine.Engine, error) {
	e, err := rocks.Open(dir, c.shared.Rocks, rocks.Options{})
	if err != nil {
		return nil, err
	}
	return e, nil
}
