package datanode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/datanode/optimize"
	"github.com/zankv/zankv/cluster/datanode/scrub"
	"github.com/zankv/zankv/cluster/datanode/wallclock"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/resp/psync"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

// Listeners holds the node's open ports. The node closes them.
type Listeners struct {
	Redis, HTTP, GRPC, Raft net.Listener
	// Namespace and Cluster map namespaces to their ports.
	Namespace, Cluster map[string]net.Listener
}

// Options configures a Node. ClusterID, DataDir, Advertise, Listeners, Meta, OpenEngine and Logger
// are required.
type Options struct {
	ClusterID string
	DataDir   string
	// Advertise is the host under which clients and other nodes reach this one.
	Advertise string
	Tags      map[string]string
	Version   string
	Listeners Listeners
	Meta      meta.Store
	// OpenEngine opens or creates the database in a folder. EngineName is the engine's name and
	// version for INFO.
	OpenEngine func(dir string) (engine.Engine, error)
	EngineName string
	Logger     *slog.Logger
	// LogLevel is the variable that Logger takes its level from. With nil the HTTP API can't change it.
	LogLevel *slog.LevelVar

	Tick          time.Duration
	ElectionTicks int
	// Memory bounds the parts of the node's memory; a part of 0 has its usual size. Guard says when memory
	// is short, and EngineMemory returns the use of the engine's parts. Both may be nil.
	Memory       memory.Parts
	Guard        *memory.Guard
	EngineMemory func() memory.Parts
	// LogDiskBytes caps the log's disk space (default: a quarter of the disk, at most 16 GiB). It
	// overrides every reason to keep entries. A lack of free space lowers it.
	LogDiskBytes int64
	// LogSegmentBytes is the size of each of the log's files (default 64 MiB, less on a small disk).
	LogSegmentBytes int64
	Retention       partition.Retention
	// Limits bounds the arguments of commands (command.DefaultLimits for fields that are 0).
	Limits command.Limits
	// Changefeeds configures the node's part in changefeeds.
	Changefeeds Changefeeds
	// SyncRole is nil for a node that holds data. It needs Changefeeds.Registry.
	SyncRole *SyncRole
	// SyncerOnly is the role of partitions that were never switched: see partition.Options.
	SyncerOnly bool
	// StartClosed shuts clients out after the cluster was down: see partition.Options.
	StartClosed bool
	// Replication configures how changes from other clusters are applied. Its Policy is taken from
	// each namespace.
	Replication partition.Replication
	// ClockOffset is added to the wall clock wherever it determines versions and expiries. It is
	// for tests of clusters whose clocks disagree.
	ClockOffset time.Duration
	// Clock is the wall clock; nil means time.Now. Timeouts don't use it.
	Clock func() time.Time
	// LogFS is the file system of the log; nil means the operating system's.
	LogFS wal.FS
	// ProbeDisk makes an idle node sync a small file twice a second, to notice a disk that hangs.
	ProbeDisk bool
	// DiskSpace returns the free bytes and the size of a folder's disk, or zeros. nil asks the operating
	// system.
	DiskSpace func(dir string) (free, size uint64)
	// DiskReserveBytes is the space that should stay free on the data folder's disk. Below it the
	// node warns, and below a fifth of it clients can't write (a seventh of the disk, at
	// most 50 GiB).
	DiskReserveBytes int64
	// NodesInProcess is the number of nodes that share this process's file descriptors (1).
	NodesInProcess int
	// MaxScanJobs bounds the scans of tables that run at the same time (10).
	MaxScanJobs int
	// Allow lists the networks whose clients need no password, besides this machine and the cluster's
	// nodes. With nil the data folder decides: everybody, if an earlier version made it, else nobody.
	Allow []netip.Prefix
	// OperatorToken makes a caller the operator. If it isn't "", addresses don't.
	OperatorToken string
	// AuditFile is the audit log (audit.log in DataDir).
	AuditFile string
	// HandOver bounds the time in which a stopping node hands its leaderships over. 0 means that it
	// doesn't: use that if all nodes of the cluster stop together.
	HandOver time.Duration
	// LeaderReturn is the pause after which this node gives one partition back to its preferred leader.
	// 0 means never.
	LeaderReturn time.Duration
	// Snapshots configures how the files of partitions reach other nodes.
	Snapshots Snapshots
	// Scrub configures how replicas are compared in the background.
	Scrub scrub.Settings
	// Dial connects to the nodes of this cluster and of others; nil means TCP. Sinks and rsync make
	// their own connections.
	Dial direct.Dial
	// TLS holds the certificate and the authorities; nil means clear text only. TLSMode holds for clients
	// and nodes while metadata has no modes, and a new cluster stores it; "" means secure.Accept.
	TLS     *secure.Keys
	TLSMode secure.Mode
}

// dialOptions returns the options that make a gRPC client connect with Dial.
func (o *Options) dialOptions() []grpc.DialOption { return []grpc.DialOption{o.Dial.Option()} }

// grpcAddress returns the address under which others reach the node's gRPC port.
func (o *Options) grpcAddress() string {
	return net.JoinHostPort(o.Advertise, strconv.Itoa(port(o.Listeners.GRPC)))
}

func (o *Options) setDefaults() {
	o.Limits.SetDefaults()
	o.Memory = o.Memory.OrUsual()
	if o.Replication.ConflictBytes == 0 {
		o.Replication.ConflictBytes = 256 << 20
	}
	if o.DiskSpace == nil {
		o.DiskSpace = statfs
	}
}

// Node is one data node.
type Node struct {
	opts      Options
	id        meta.NodeID
	started   time.Time
	lock      *os.File
	known     *knownMeta // also opts.Meta
	log       *wal.Log
	cache     *store.Cache
	large     *partition.LargeWrites
	expiry    partition.ExpiryBudget
	transport *transport.Transport
	raft      *multiraft.Node
	clock     *wallclock.Guard
	front     *resp.Server
	copies    *psync.Source
	http      *http.Server
	grpc      *grpc.Server
	feed      *feed.Server
	cdc       changefeeds
	clusters  *clusters
	roles     *roles
	learner   *learner // nil without a SyncRole
	table     table
	refused   sync.Map // partitions and namespaces whose refusal has been logged
	announcer announcer
	scanner   scanner
	stores    stores
	access    *access.Rules
	audit     *audit.Log
	gate      *secure.Gate
	rejoin    rejoin
	rebuilds  rebuilds
	verifier  verifier
	monitor   monitor
	space     space
	logCap    logCap
	pace      diskPace
	removals  removals
	past      pastGroups
	optimizer *optimize.Optimizer
	builds    partition.BuildPace
	scrubber  *scrub.Scrubber
	surveys   surveys
	databases sync.Mutex // held while a database is created
	// routed is closed when the node knows the namespaces, placed when all partitions placed here at
	// the start are open.
	routed, placed chan struct{}
	fatal          chan error
}

// Open locks the data folder, recovers the log and prepares everything that Run starts.
func Open(ctx context.Context, opts Options) (_ *Node, err error) {
	opts.setDefaults()
	n := &Node{opts: opts, started: time.Now(), fatal: make(chan error, 1), routed: make(chan struct{}), placed: make(chan struct{})}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	if err := os.MkdirAll(opts.DataDir, 0o700); err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	if opts.LogSegmentBytes == 0 {
		_, size := opts.DiskSpace(opts.DataDir)
		n.opts.LogSegmentBytes = segmentBytesFor(size)
	}
	if n.lock, err = lockDir(opts.DataDir); err != nil {
		return nil, err
	}
	if err = checkRole(opts.DataDir, opts.roleName()); err != nil {
		return nil, err
	}
	if err := private.Tighten(opts.DataDir); err != nil {
		opts.Logger.Warn("other users of this machine may be able to read the data directory", "err", err)
	}
	if err = markEmptied(opts.DataDir); err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	if n.id, err = identify(ctx, opts.DataDir, opts.ClusterID, opts.Meta, opts.Logger); err != nil {
		return nil, err
	}
	if n.known, err = openKnownMeta(opts.Meta, n.id, opts.DataDir, opts.ClusterID, opts.Logger); err != nil {
		return nil, err
	}
	n.opts.Meta = n.known
	auditFile := cmp.Or(opts.AuditFile, filepath.Join(opts.DataDir, "audit.log"))
	if n.audit, err = audit.Open(auditFile, opts.Logger.Error); err != nil {
		return nil, err
	}
	if err := n.openGate(); err != nil {
		return nil, err
	}
	opts.Listeners, opts.Dial = n.opts.Listeners, n.opts.Dial
	n.known.audit = n.audit
	if err := n.openAccess(); err != nil {
		return nil, err
	}
	if err := n.openLog(); err != nil {
		return nil, err
	}
	n.openPastGroups()
	if err := n.resumeRemovals(); err != nil {
		return nil, fmt.Errorf("removed replicas: %w", err)
	}
	n.cache, n.large = store.NewCache(int(opts.Memory.RowCache)), partition.NewLargeWrites(opts.Guard)
	n.cache.LimitRankings(opts.Memory.Rankings)
	link := transport.Options{
		Self: transport.NodeID(n.id), Cluster: opts.ClusterID, Listener: n.access.Listener(opts.Listeners.Raft),
		Resolve: n.raftAddress, Dial: opts.Dial, Logger: opts.Logger, LogSyncs: n.logSyncs,
		Answer: func(question []byte) ([]byte, error) { return n.front.ReadPoints(question) },

		QueueBytes: opts.Memory.Queue,
	}
	opts.Snapshots.configure(&link, opts.DataDir, n.tlsModes)
	n.transport = transport.New(link, handler{n})
	n.raft = multiraft.New(multiraft.Options{
		Log: n.log, Transport: sender{n.transport, n}, Logger: opts.Logger, Tick: opts.Tick, ElectionTicks: opts.ElectionTicks,
		LostHistory: n.rejoin.asked, OnLostHistory: n.noteLostHistory, Space: n.space.now,
		MaxBacklog: opts.Memory.Writes / 2, MaxCatchUp: opts.Memory.Queue / 2, Memory: opts.Guard,
	})
	n.clock = n.newClock()
	n.table.init()
	n.stores.init(opts.OpenEngine)
	n.rebuilds.init()
	n.optimizer, n.builds.Work = n.newOptimizer(), n.work
	n.scrubber = n.openScrubber()
	n.surveys.init()
	n.announcer.init()
	n.monitor.init(n.id)
	n.lookAtSpace()
	n.feed = feed.NewServer(directory{n}, feed.Options{PeerDial: opts.dialOptions()})
	if err := n.openChangefeeds(); err != nil {
		return nil, fmt.Errorf("changefeeds: %w", err)
	}
	n.clusters = newClusters(&n.opts, &n.table, n.cdc.logSent, n.openDatabaseForPeer)
	n.clusters.dial = n.gate.DialAny(nil)
	n.roles = newRoles(n.id, n.opts.Meta, &n.table, opts.Dial)
	if opts.SyncRole != nil {
		n.learner = newLearner(&n.opts, n.id, &n.table, n.raft, n.cdc.source)
	}
	if opts.ClockOffset != 0 {
		opts.Logger.Error("THE CLOCK IS OFF ON PURPOSE: that is for tests; versions and expiries are wrong by this", "offset", opts.ClockOffset)
	}
	may := opts.connections()
	n.opts.Listeners.HTTP, n.opts.Listeners.GRPC = may.bounded(opts.Listeners.HTTP), may.bounded(opts.Listeners.GRPC)
	n.copies = psync.New(directory{n}, opts.DataDir, n.hasRoom, opts.Logger, opts.Dial.Option())
	n.front, err = resp.New(resp.Options{
		MaxClients: may.redis, MostClients: may.redis,
		MemoryBudget: opts.Memory.Clients, SearchBytes: opts.Memory.Searches,
		Memory: opts.Guard, MemoryBound: opts.Memory.Limit.Bytes,
		Backend: backend{n}, Feed: streams{n}, Guard: n.access, NodeID: uint64(n.id), Version: opts.Version,
		Source: n.copies, Audit: n.audit, Throttle: n.access.Throttle,
		Logger: opts.Logger, Limits: opts.Limits, MaxScanJobs: opts.MaxScanJobs, DialOptions: opts.dialOptions(),
		SetNotify: n.setNotify, OpenDatabase: n.openDatabase, ResetStats: n.resetStats, OpenLine: n.openLine,
		Unused: newUnused(n), Save: n.save, Glance: n.glance, OlderNodes: n.olderNodes,
		ChangeUsers: n.changeUsers, UsersRefusal: n.usersRefusal,
		OtherScanner: n.scanner.other, DiskHangs: n.hungLong,
	})
	if err != nil {
		return nil, fmt.Errorf("redis front end: %w", err)
	}
	n.http = &http.Server{Handler: n.unlessStuck(n.routes()), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute}
	n.http.Handler = n.gate.Labeled(n.http.Handler)
	n.grpc = n.services()
	return n, nil
}

// ID returns the node's id in metadata.
func (n *Node) ID() meta.NodeID { return n.id }

// Run serves until ctx ends, and then returns nil, or until the node can't continue. When ctx ends, the
// node hands its leaderships over while it still serves. Then it stops from the outside in: first the
// ports, so that a client that gets no answer notices it, then the raft loop, then the stores.
func (n *Node) Run(asked context.Context) error {
	inner, stopInner := context.WithCancel(context.WithoutCancel(asked))
	defer stopInner()
	core, inner := errgroup.WithContext(inner)
	n.verifier.ctx = inner
	core.Go(func() error { return n.raft.Run(inner) })
	core.Go(func() error { return n.transport.Run(inner) })
	core.Go(func() error { return n.watchPace(inner) })

	serving, stop := context.WithCancel(context.WithoutCancel(asked))
	defer stop()
	group, ctx := errgroup.WithContext(serving)
	member, leave := context.WithCancel(ctx) // ends before ctx, when the node is asked to stop
	defer context.AfterFunc(asked, leave)()
	defer context.AfterFunc(inner, func() { n.fail(context.Cause(inner)) })()
	group.Go(func() error {
		<-member.Done()
		n.leave(ctx)
		stop()
		return nil
	})
	group.Go(func() error {
		select {
		case err := <-n.fatal:
			return err
		case <-ctx.Done():
			return nil
		}
	})
	group.Go(func() error { return n.known.run(ctx) })
	group.Go(func() error { return n.known.correct(ctx) })
	group.Go(func() error { return n.known.correctTLS(ctx) })
	group.Go(func() error { return n.register(member) })
	group.Go(func() error { return n.returnLeaderships(member) })
	group.Go(func() error { return n.watchLeaders(ctx) })
	group.Go(func() error { return n.access.Watch(ctx) })
	group.Go(func() error { return n.gate.Run(ctx) })
	group.Go(func() error { return n.keepLog(ctx) })
	group.Go(func() error { return n.watchHealth(ctx) })
	group.Go(func() error { return n.watchEtcd(ctx) })
	group.Go(func() error { return n.watchClock(ctx) })
	group.Go(func() error { return n.watchSpace(ctx) })
	group.Go(func() error { return n.reclaimLog(ctx) })
	group.Go(func() error { return n.reclaimStores(ctx) })
	group.Go(func() error { return n.probeDisk(ctx) })
	group.Go(func() error { return n.followPlacement(ctx) })
	group.Go(func() error { return n.roles.inherit(ctx) })
	group.Go(func() error { return n.openLateStores(ctx) })
	group.Go(func() error { return n.deleteRemoved(ctx) })
	group.Go(func() error { return n.boundKept(ctx) })
	group.Go(func() error { n.optimizer.Run(ctx); return nil })
	group.Go(func() error { return n.runScrubber(ctx) })
	group.Go(func() error { return n.announcer.run(ctx, n.opts.Meta, n.opts.Logger) })
	group.Go(func() error { return n.runChangefeeds(ctx) })
	group.Go(func() error { return n.keepChildFeeds(ctx) })
	if n.learner != nil {
		group.Go(func() error { return n.learner.run(ctx, n.placed) })
	}
	n.serve(ctx, group)
	err := group.Wait()
	stopInner()
	if cerr := core.Wait(); cerr != nil {
		err = cerr // this is the cause if the ports stopped because of it
	}
	n.closePartitions()
	return err
}

// Serves returns nil when the node serves a namespace, or ctx's error. Metadata may show the
// namespace earlier.
func (n *Node) Serves(ctx context.Context, namespace string) error {
	return n.table.await(ctx, func() bool { return n.table.lookup(namespace) != nil })
}

// awaitRoutes waits until the node knows the namespaces, so that no client is told that they don't
// exist. Without metadata, clients get that answer after a while.
func (n *Node) awaitRoutes(ctx context.Context) {
	select {
	case <-n.routed:
	case <-time.After(2 * metaPatience):
	case <-ctx.Done():
	}
}

// serve runs the ports until ctx ends.
func (n *Node) serve(ctx context.Context, group *errgroup.Group) {
	l := n.opts.Listeners
	group.Go(func() error { return n.front.Run(ctx) })
	redis := func(ln net.Listener, kind resp.PortKind, namespace string) {
		if n.opts.SyncRole != nil {
			refuseClients(ctx, group, ln)
			return
		}
		group.Go(func() error {
			n.awaitRoutes(ctx)
			return n.front.Serve(ln, kind, namespace)
		})
	}
	redis(l.Redis, resp.SharedPort, "")
	for ns, ln := range l.Namespace {
		redis(ln, resp.NamespacePort, ns)
	}
	for ns, ln := range l.Cluster {
		redis(ln, resp.ClusterPort, ns)
	}
	group.Go(func() error { return ignoreClosed(n.http.Serve(l.HTTP)) })
	group.Go(func() error { return ignoreClosed(n.grpc.Serve(l.GRPC)) })
	group.Go(func() error {
		<-ctx.Done()
		if n.cdc.remote != nil {
			n.cdc.remote.Close() // its last messages must go out before the gRPC server stops
		}
		_ = n.front.Close() // answers what other nodes have forwarded here; it returns no error
		n.grpc.Stop()
		n.clusters.server.Wait()
		return n.http.Close()
	})
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) || errors.Is(err, http.ErrServerClosed) || errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// fail ends Run with an error.
func (n *Node) fail(err error) {
	select {
	case n.fatal <- err:
	default: // an earlier error is already pending
	}
}

// Close releases the resources that Open acquired. Run must have returned.
func (n *Node) Close() error {
	var errs []error
	if n.cdc.remote != nil {
		n.cdc.remote.Close()
	}
	if n.cdc.source != nil {
		errs = append(errs, n.cdc.source.far.Close())
	}
	if n.opts.Changefeeds.CloseSinks != nil {
		errs = append(errs, n.opts.Changefeeds.CloseSinks())
	}
	if n.roles != nil {
		n.roles.close()
	}
	if n.transport != nil {
		n.transport.Close()
	}
	if n.log != nil {
		errs = append(errs, n.log.Close())
	}
	if n.lock != nil {
		errs = append(errs, n.lock.Close())
	}
	return errors.Join(errs...)
}

// register keeps the node registered in metadata until ctx ends.
func (n *Node) register(ctx context.Context) error {
	l := n.opts.Listeners
	node := meta.Node{
		ID: n.id, BroadcastAddr: n.opts.Advertise, RedisPort: port(l.Redis), HTTPPort: port(l.HTTP), GRPCPort: port(l.GRPC),
		RaftAddr: n.opts.raftAddress(), Version: n.opts.Version, Tags: n.opts.Tags,
		NamespacePorts: ports(l.Namespace), ClusterPorts: ports(l.Cluster), Role: n.opts.roleName(),
	}
	node.Hostname, _ = os.Hostname() // informational only
	node.EventFormat, node.Lines, node.SharesLibraries = event.IndexOptionsFormat, true, true
	node.Security = meta.SecurityLevel
	for ctx.Err() == nil {
		node.Lost = n.known.lostNames(ctx)
		if again, err := n.present(ctx, node); err != nil || !again {
			return err
		}
	}
	return nil
}

// present registers the node and holds the registration. It returns true if the node must be
// registered again with other content.
func (n *Node) present(ctx context.Context, node meta.Node) (again bool, err error) {
	var session meta.Session
	err = persist(ctx, n.opts.Logger, "this node isn't registered there yet, so that it gets no new partitions", func() (err error) {
		session, err = n.opts.Meta.RegisterNode(ctx, node)
		return err
	})
	if err != nil {
		if ctx.Err() != nil {
			return false, nil
		}
		return false, fmt.Errorf("register node %d: %w", n.id, err)
	}
	select {
	case <-ctx.Done():
	case <-n.known.lostChanged:
		again = true
	case <-session.Lost():
		return false, fmt.Errorf("node %d was registered by another process: two nodes share the id in %s", n.id, n.opts.DataDir)
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	return again, ignoreTimeout(session.Close(closing))
}

// ignoreTimeout drops the error if metadata couldn't be reached in time. The registration then
// expires by itself.
func ignoreTimeout(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, meta.ErrUnavailable) {
		return nil
	}
	return err
}

func port(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

func ports(ls map[string]net.Listener) map[string]int {
	m := make(map[string]int, len(ls))
	for ns, l := range ls {
		m[ns] = port(l)
	}
	return m
}

// raftAddress returns the address of a node's raft transport.
func (n *Node) raftAddress(id transport.NodeID) (string, bool) {
	addr := n.opts.Meta.View().RaftAddr(meta.NodeID(id))
	return addr, addr != ""
}

// handler passes the transport's messages to the raft groups.
type handler struct{ n *Node }

func (h handler) Deliver(from transport.NodeID, msgs []transport.Message) {
	h.n.receiveClocks(from, msgs)
	h.n.raft.Deliver(from, msgs)
}
func (h handler) Unreachable(to transport.NodeID) { h.n.raft.Unreachable(to) }

func (h handler) BeginSnapshot(_ transport.NodeID, s transport.SnapshotHeader) (string, bool, error) {
	dir, err := h.n.raft.IncomingDir(s.Group)
	return dir, err == nil, err
}

func (h handler) FinishSnapshot(_ transport.NodeID, s transport.SnapshotHeader, dir string) error {
	return h.n.takeCopy(s, dir)
}

func (h handler) AbortSnapshot(from transport.NodeID, s transport.SnapshotHeader, _ string, err error) {
	h.n.opts.Logger.Warn("a snapshot broke off", "from", uint64(from), "group", s.Group, "error", err)
}
