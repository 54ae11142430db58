package datanode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/datanode/optimize"
	"github.com/zankv/zankv/cluster/datanode/scrub"
	"github.com/zankv/zankv/cluster/datanode/wallclock"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/resp/psync"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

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

// Serves returns nil when the node serves a namespace, or ctx's error. Metadata may show the
// namespace earlier.
func (n *Node) Serves(ctx context.Context, namespace string) error {
	return n.table.await(ctx, func() bool { return n.table.lookup(namespace) != nil })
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
