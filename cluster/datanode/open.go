package datanode

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/datanode/internal/admin"
	"github.com/zankv/zankv/cluster/datanode/internal/auth"
	"github.com/zankv/zankv/cluster/datanode/internal/databases"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/feedcache"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/datanode/internal/fitness"
	"github.com/zankv/zankv/cluster/datanode/internal/frontend"
	"github.com/zankv/zankv/cluster/datanode/internal/georep"
	"github.com/zankv/zankv/cluster/datanode/internal/growth"
	"github.com/zankv/zankv/cluster/datanode/internal/handover"
	"github.com/zankv/zankv/cluster/datanode/internal/lifecycle"
	"github.com/zankv/zankv/cluster/datanode/internal/linkhold"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/monitor"
	"github.com/zankv/zankv/cluster/datanode/internal/primary"
	"github.com/zankv/zankv/cluster/datanode/internal/reach"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/panics"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/peer/serve"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

// IsNew reports whether Open has to ask etcd for the id of the node in a data directory.
func IsNew(dataDir string) bool { return datadir.IsNew(dataDir) }

// The steps of Open, in its order. Each uses only the parts that earlier steps have made.

func (n *Node) openDataDir(ctx context.Context) (err error) {
	o := &n.opts
	if err := durable.MkdirAll(o.DataDir); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	if n.lock, err = datadir.Lock(o.DataDir); err != nil {
		return err
	}
	if err = datadir.CheckRole(o.DataDir, o.roleName()); err != nil {
		return err
	}
	if err := private.Tighten(o.DataDir); err != nil {
		o.Logger.Warn("other users of this machine may be able to read the data directory", "err", err)
	}
	if err = lifecycle.MarkEmptied(o.DataDir); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	allocate := func() (meta.NodeID, error) { return metacache.AllocateID(ctx, o.Meta, o.Logger) }
	n.id, err = datadir.Identify(o.DataDir, o.ClusterID, allocate)
	if o.NodesInProcess > 1 { // they share a log, in which the key "node" names whatever node a line is about
		o.Logger = o.Logger.With("self", uint64(n.id))
	}
	return err
}

func (n *Node) openMetadata() (err error) {
	o := &n.opts
	if n.known, err = metacache.Open(o.Meta, n.id, o.DataDir, o.ClusterID, o.Logger); err != nil {
		return err
	}
	if o.Changefeeds.Registry != nil {
		n.knownFeeds = feedcache.Open(o.Changefeeds.Registry, o.DataDir, o.Logger)
		o.Changefeeds.Registry = n.knownFeeds
	}
	n.audit, err = audit.Open(cmp.Or(o.AuditFile, filepath.Join(o.DataDir, "audit.log")), o.Logger.Error)
	n.known.Audit, n.known.FirstTLS = n.audit, o.TLSMode
	return err
}

func (n *Node) openAuth() (err error) {
	o := &n.opts
	n.auth, err = auth.Open(auth.Options{
		Meta: n.known, Table: n.table, Logger: o.Logger, Audit: n.audit, Registry: o.Changefeeds.Registry,
		ClusterID: o.ClusterID, DataDir: o.DataDir, Advertise: o.Advertise, Resolver: o.Resolver,
		OperatorToken: o.OperatorToken, Allow: o.Allow, DistrustLoopback: o.DistrustLoopback,
	})
	return err
}

// openRaft recovers the log, and makes the raft loop with the parts that judge the disk and the clock for it.
func (n *Node) openRaft() (err error) {
	o := &n.opts
	volumes := disk.FindVolumes(o.DataDir, o.DiskSpace, o.DiskReserveBytes)
	o.LogSegmentBytes = cmp.Or(o.LogSegmentBytes, volumes.SegmentBytes())
	n.log, n.rejoin, err = lifecycle.OpenLog(lifecycle.LogOptions{
		ID: n.id, DataDir: o.DataDir, Meta: n.known, Logger: o.Logger,
		WAL: wal.Options{
			SegmentBytes: o.LogSegmentBytes, CacheBytes: o.Memory.LogCache, IndexBytes: o.Memory.LogIndex,
			Logger: o.Logger, FS: o.LogFS, FreeBytes: volumes.LackingForStart(o.LogSegmentBytes),
			OnSync: o.Disk.NoteSync, Step: o.Disk.Step,
		},
	})
	if err != nil {
		return err
	}
	n.space = disk.OpenSpace(disk.SpaceOptions{
		Volumes: volumes, Log: n.log, Logger: o.Logger,
		LogDiskBytes: o.LogDiskBytes, LogSegmentBytes: o.LogSegmentBytes,
		LogFiles: o.logFiles(), LogIndexBytes: o.Memory.LogIndex, NodesInProcess: o.NodesInProcess,
	})
	n.transport = n.newTransport()
	n.raft = multiraft.New(multiraft.Options{
		Log: n.log, Transport: &lifecycle.Sender{Transport: n.transport, Table: n.table}, Logger: o.Logger,
		Tick: o.Tick, ElectionTicks: o.ElectionTicks, Space: n.space.Now,
		LostHistory: n.rejoin.Asked, OnLostHistory: n.rejoin.NoteLostHistory,
		MaxBacklog: o.Memory.Writes / 2, MaxCatchUp: o.Memory.Queue / 2, Memory: o.Guard,
	})
	n.latency = disk.NewLatency(disk.LatencyOptions{
		ID: n.id, DataDir: o.DataDir, Meta: n.known, Table: n.table, Log: n.log, Raft: n.raft, Space: n.space,
		Logger: o.Logger, ProbeDisk: o.ProbeDisk, LogFS: o.LogFS,
	})
	n.fitness = fitness.New(fitness.Options{
		ID: n.id, Meta: n.known, Table: n.table, Raft: n.raft, Transport: n.transport, Latency: n.latency,
		Logger: o.Logger,
	})
	n.clocks = monitor.NewClocks(monitor.ClockOptions{
		ID: n.id, Meta: n.known, Table: n.table, Raft: n.raft, Transport: n.transport, Now: o.clock(), Logger: o.Logger,
	})
	if o.ClockOffset != 0 {
		o.Logger.Error("THE CLOCK IS OFF ON PURPOSE: that is for tests; versions and expiries are wrong by this",
			"offset", o.ClockOffset)
	}
	return nil
}

// openStreams makes the parts through which changes leave the node, and those of other clusters arrive.
func (n *Node) openStreams() (err error) {
	o := &n.opts
	o.Panics = cmp.Or(o.Panics, panics.Default(o.Logger))
	var stopLinks func(context.Context, string, uint32) error
	if n.knownFeeds != nil {
		// It asks the partitions' leaders, so it needs the gate's Dial, which speaks TLS.
		n.links = linkhold.New(linkhold.Options{
			Registry: n.knownFeeds, Meta: n.known, Table: n.table, Address: o.grpcAddress(), Dial: o.dialOptions(),
			Logger: o.Logger,
		})
		o.Changefeeds.Registry, stopLinks = n.links, n.links.Stop
	}
	n.feeds, err = feeds.New(feeds.Options{
		ClusterID: o.ClusterID, DataDir: o.DataDir, Address: o.grpcAddress(), LogOnly: o.SyncRole != nil,
		Meta: n.known, Table: n.table, Space: n.space, Latency: n.latency, Guard: o.Guard, Dial: o.dialOptions(),
		Changefeeds: o.Changefeeds, MemoryBytes: o.Memory.Changefeeds, Logger: o.Logger,
		Sessions: n.auth.Sessions(o.Changefeeds.Registry), IsOperator: n.auth.IsOperator,
		MayUse: n.auth.MayUse, Holder: n.auth.Holder, Fitness: n.fitness,
		CutOff: func(namespace string, number uint32) bool { return n.front.Contact().Lost(namespace, int(number)) },
	})
	if err != nil {
		return fmt.Errorf("changefeeds: %w", err)
	}
	n.peers = direct.PinTo(o.ClusterID).HTTP(georep.RolesAtOnce, o.Dial)
	n.roles = georep.NewRoles(n.id, o.ClusterID, n.known, n.table, n.peers)
	n.users = &auth.Users{ID: n.id, Meta: n.known, Table: n.table, Peers: n.peers}
	n.databases = &databases.Catalog{
		ID: n.id, ClusterID: o.ClusterID, Meta: n.known, Table: n.table, Peers: n.peers, Clock: n.clocks.Wall,
		Limits: &o.Limits, Roles: n.roles, SyncerOnly: o.SyncerOnly,
		Logger: o.Logger, Panics: o.Panics, ScriptHost: replicaHost{n}.scriptHost, Creating: semaphore.NewWeighted(1),
	}
	n.clusters = georep.NewClusters(georep.Options{
		ID: n.id, ClusterID: o.ClusterID, Address: o.grpcAddress(), Meta: n.known, Table: n.table, Raft: n.raft,
		Latency: n.latency, Feeds: n.feeds, SyncRole: o.SyncRole, Dial: n.gate.DialAny(nil),
		ConflictBytes: o.Replication.ConflictBytes, Now: o.clock(), Logger: o.Logger,
		Control: georep.Control{Etcd: o.Etcd, Drivers: o.Drivers}, Auth: n.auth,
		Serve: serve.Options{
			MemoryBytes: o.replayMemory(), MaxEventBytes: o.Limits.Event, Clock: o.clock(), Logger: o.Logger,
			OpenDatabase: n.databases.CreateForPeer, Catalog: n.known, StopLinks: stopLinks,
			Profiles: &georep.Profiles{
				ClusterID: o.ClusterID, Table: n.table, Meta: n.known, Registry: o.Changefeeds.Registry,
				Roles: n.roles, Users: n.users, Logger: o.Logger,
			},
		},
	})
	return nil
}

// openFrontEnd makes the Redis front end. It gets n.stats by address, because wireMonitor fills that later.
func (n *Node) openFrontEnd() (err error) {
	o := &n.opts
	may := o.connections()
	o.Listeners.HTTP, o.Listeners.GRPC = may.bounded(o.Listeners.HTTP), may.bounded(o.Listeners.GRPC)
	for namespace, l := range o.Listeners.Sentinel {
		o.Listeners.Sentinel[namespace] = may.bounded(l)
	}
	n.reach = reach.New(reach.Options{ID: n.id, Meta: n.known, Table: n.table, Fitness: n.fitness, Nodes: n.peers})
	n.primary = primary.New(primary.Options{
		ID: n.id, ClusterID: o.ClusterID, Meta: n.known, Table: n.table, Roles: n.roles, Logger: o.Logger,
		Nodes: n.peers, Peers: direct.HTTP(1, n.gate.DialAny(nil)), Ports: o.Listeners.Sentinel, Now: o.clock(),
		Avoids: n.fitness.Avoids, StepsAside: n.reach.StepsAside,
	})
	n.backend = &frontend.Backend{
		ID: n.id, Meta: n.known, Table: n.table, Latency: n.latency, Transport: n.transport, Stats: &n.stats,
	}
	n.front, err = resp.New(resp.Options{
		NodeID: uint64(n.id), Version: o.Version, Logger: o.Logger, Panics: o.Panics, DialOptions: o.dialOptions(),
		ClusterID: o.ClusterID, CutOffAfter: 4 * max(time.Second, n.raft.ElectionTimeout()),
		MaxClients: min(cmp.Or(o.MaxClients, may.redis), may.redis), MostClients: may.redis,
		IdleTimeout: o.IdleTimeout, Slow: o.SlowCommands, Limits: o.Limits, MaxScanJobs: o.MaxScanJobs,
		MemoryBudget: o.Memory.Clients, SearchBytes: o.Memory.Searches,
		Memory: o.Guard, MemoryBound: o.Memory.Limit.Bytes,
		Backend: n.backend, SetNotify: n.backend.SetNotify, OpenLine: n.backend.OpenLine, Save: n.backend.Save,
		OlderNodes: n.backend.OlderNodes, OtherScanner: n.backend.Scanner.Other, DiskHangs: n.latency.HungLong,
		Guard: n.auth.Rules, Throttle: n.auth.Rules.Throttle, Audit: n.audit,
		ChangeUsers: n.users.Change, UsersRefusal: n.users.Refusal,
		OpenDatabase: n.databases.Create, Unused: n.databases.NewUnused(), Standby: n.primary.Standby,
		LacksQuorum: n.primary.LacksQuorum, SlowNode: n.fitness.Slow,
		LastLeader: n.backend.LastLeader, Absent: n.backend.Absent,
		Feed: n.feeds, Source: n.feeds.Copies, ResetStats: n.stats.Reset, Glance: n.stats.Glance,
	})
	if err != nil {
		return fmt.Errorf("redis front end: %w", err)
	}
	n.primary.Front, n.reach.Contact = n.front, n.front.Contact()
	return nil
}

// openReplicas makes the parts that open replicas and look after them.
func (n *Node) openReplicas() (err error) {
	o := &n.opts
	n.admin = admin.Open(admin.Options{
		ID: n.id, ClusterID: o.ClusterID, DataDir: o.DataDir, Meta: n.known, Table: n.table, Log: n.log, Raft: n.raft,
		Transport: n.transport, Space: n.space, Front: n.front, Auth: n.auth, Databases: n.databases,
		Clock: n.clocks.Wall, Now: o.clock(), Limits: &o.Limits, Scrub: o.Scrub, Peers: n.peers,
		Logger: o.Logger, LogLevel: o.LogLevel, Fitness: n.fitness,
	})
	n.keeper, err = lifecycle.Open(lifecycle.Options{
		ID: n.id, DataDir: o.DataDir, LogOnly: o.SyncRole != nil, Meta: n.known, Table: n.table, Log: n.log,
		Raft: n.raft, Space: n.space, Rejoin: n.rejoin, Host: replicaHost{n}, Front: n.front,
		OpenEngine: o.OpenEngine, Logger: o.Logger,
	})
	if err != nil {
		return err
	}
	n.growth = growth.New(growth.Options{
		ID: n.id, DataDir: o.DataDir, LogOnly: o.SyncRole != nil, Meta: n.known, Table: n.table, Front: n.front,
		Feeds: n.feeds, Space: n.space, Logger: o.Logger,
	})
	n.cache = store.NewCache(int(o.Memory.RowCache), int(o.Memory.Loans.RowCache))
	n.large = partition.NewLargeWrites(o.Guard)
	n.cache.LimitRankings(o.Memory.Rankings)
	n.builds.Work = n.admin.Work
	n.reclaimer = &disk.Reclaimer{Table: n.table, Space: n.space, RangeDeleted: n.admin.Optimizer.RangeDeleted}
	n.logKeeper = &disk.LogKeeper{Table: n.table, Log: n.log, Space: n.space, Repairs: n.keeper.Rebuilds}
	n.handover = &handover.Mover{
		ID: n.id, Meta: n.known, Table: n.table, Raft: n.raft, Fitness: n.fitness, Logger: o.Logger,
		Differs: n.admin.Scrubs.Scrubber.Differs, HandOver: o.HandOver, LeaderReturn: o.LeaderReturn,
	}
	return nil
}

func (n *Node) wireMonitor(started time.Time) {
	o := &n.opts
	n.self = o.registration(n.id)
	n.health = monitor.NewHealth(monitor.HealthOptions{
		Self: n.self, Meta: n.known, Table: n.table, Log: n.log, Raft: n.raft, Space: n.space, Latency: n.latency,
		Front: n.front, Gate: n.gate, Keeper: n.keeper, Scrubs: n.admin.Scrubs, Clocks: n.clocks, Feeds: n.knownFeeds,
		EngineReads: o.engineReads, Disk: o.Disk, Auth: n.auth, Fitness: n.fitness, Panics: o.Panics, Reach: n.reach,
	})
	n.stats = monitor.Stats{
		Self: n.self, ClusterID: o.ClusterID, Started: started, Now: o.clock(), Meta: n.known, Table: n.table,
		Log: n.log, Transport: n.transport, Space: n.space, Latency: n.latency, Front: n.front, Cache: n.cache,
		Feeds: n.feeds, Clusters: n.clusters, Surveys: n.admin.Surveys, Health: n.health, Auth: n.auth,
		Guard: o.Guard, Memory: o.Memory, EngineName: o.EngineName, EngineMemory: o.EngineMemory,
		EngineReads: o.engineReads,
		Parts:       metric.Collectors{n.admin.Scrubs.Collect, n.clusters.Collect, n.feeds.Collect, n.fitness.Collect},
	}
}
