package datanode

import (
	"cmp"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cluster/auth/hostnames"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/datanode/internal/georep"
	"github.com/zankv/zankv/cluster/datanode/internal/handover"
	"github.com/zankv/zankv/cluster/datanode/scrub"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/iobudget"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/panics"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/wal"
)

// Listeners holds the node's open ports. The node closes them.
type Listeners struct {
	Redis, HTTP, GRPC, Raft net.Listener
	// These map namespaces to their ports.
	Namespace, Cluster, Sentinel map[string]net.Listener
}

// ReturnInWaves is the Options.LeaderReturn with which a node that has caught up gets all its partitions back within
// a minute.
const ReturnInWaves = handover.InWaves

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
	// Etcd and Drivers let tools that know only a node's address find etcd and the placement drivers.
	Etcd    []string
	Drivers meta.Drivers
	// OpenEngine opens or creates the database in a folder. EngineName is the engine's name and
	// version for INFO.
	OpenEngine func(dir string) (engine.Engine, error)
	EngineName string
	Logger     *slog.Logger
	// Panics records the panics of clients' commands. Nil means panics.Default(Logger).
	Panics *panics.Recorder
	// LogLevel is the variable that Logger takes its level from. With nil the HTTP API can't change it.
	LogLevel *slog.LevelVar

	Tick          time.Duration
	ElectionTicks int
	// Memory bounds the parts of the node's memory; a part of 0 has its usual size. Guard says when memory
	// is short, Gauge whether the row cache may borrow, and EngineMemory returns the use of the engine's
	// parts. They may be nil.
	Memory       memory.Parts
	Guard        *memory.Guard
	Gauge        memory.Gauge
	EngineMemory func() memory.Parts
	// EngineReads describes the reads of the engines. It may be nil.
	EngineReads func() engine.ReadStats
	// Disk is the budget that the engines use, too. It may be nil.
	Disk *iobudget.Budget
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
	// Clock is the wall clock; nil means time.Now. Timeouts don't use it. A jump ahead counts as a stall.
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
	// MaxClients, IdleTimeout and SlowCommands are as in resp.Options. A lack of file descriptors lowers MaxClients.
	MaxClients   int
	IdleTimeout  time.Duration
	SlowCommands *resp.SlowCommands
	// Allow lists the networks whose clients need no password, besides this machine and the cluster's
	// nodes. With nil the data folder decides: everybody, if an earlier version made it, else nobody.
	Allow []netip.Prefix
	// DistrustLoopback treats this machine's addresses like any others.
	DistrustLoopback bool
	// OperatorToken makes a caller the operator. If it isn't "", addresses don't.
	OperatorToken string
	// AuditFile is the audit log (audit.log in DataDir).
	AuditFile string
	// HandOver bounds the time in which a stopping node hands its leaderships over. 0 means that it
	// doesn't: use that if all nodes of the cluster stop together.
	HandOver time.Duration
	// LeaderReturn is the pause after which this node gives one partition back to its preferred leader.
	// 0 means never. See also ReturnInWaves.
	LeaderReturn time.Duration
	// Snapshots configures how the files of partitions reach other nodes.
	Snapshots Snapshots
	// Scrub configures how replicas are compared in the background.
	Scrub scrub.Settings
	// Dial connects to the nodes of this cluster and of others; nil means TCP. Sinks and rsync make
	// their own connections.
	Dial direct.Dial
	// Resolver looks up the host names of the cluster's nodes; nil means the system's.
	Resolver hostnames.Resolver
	// TLS holds the certificate and the authorities; nil means clear text only. TLSMode holds for clients
	// and nodes while metadata has no modes, and a new cluster stores it; "" means secure.Accept.
	TLS     *secure.Keys
	TLSMode secure.Mode
	// OtherCertificates returns the further certificates whose expiry is reported. It may be nil.
	OtherCertificates func() []secure.Lifetime
}

func (o *Options) setDefaults() {
	o.Limits.SetDefaults()
	o.Memory = o.Memory.OrUsual()
	o.Replication.ConflictBytes = cmp.Or(o.Replication.ConflictBytes, 256<<20)
	if o.DiskSpace == nil {
		o.DiskSpace = disk.Statfs
	}
}

// GRPCAddress returns the address under which others reach the node's gRPC port.
func (o *Options) grpcAddress() string {
	return net.JoinHostPort(o.Advertise, strconv.Itoa(port(o.Listeners.GRPC)))
}

// registration returns the node's record for metadata.
func (o *Options) registration(id meta.NodeID) meta.Node {
	l := o.Listeners
	node := meta.Node{
		ID: id, BroadcastAddr: o.Advertise, RedisPort: port(l.Redis), HTTPPort: port(l.HTTP), GRPCPort: port(l.GRPC),
		RaftAddr: net.JoinHostPort(o.Advertise, strconv.Itoa(port(l.Raft))), Version: o.Version, Tags: o.Tags,
		NamespacePorts: ports(l.Namespace), ClusterPorts: ports(l.Cluster), SentinelPorts: ports(l.Sentinel),
		Role: o.roleName(),
	}
	node.Hostname, _ = os.Hostname() // informational only
	node.EventFormat, node.Lines, node.SharesLibraries = meta.NewestFormat, true, true
	node.Security = meta.SecurityLevel
	return node
}

// roleName returns the node's learner role, "" if it holds data.
func (o *Options) roleName() string {
	if o.SyncRole == nil {
		return ""
	}
	return o.SyncRole.Name
}

// replayMemory returns the memory for changes from other clusters. It must fit a range of one
// event, packed and unpacked.
func (o *Options) replayMemory() int64 {
	return max(o.Memory.Replay, limits.Replay(o.Limits.Event))
}

// clock returns the wall clock for times that are stored. Tests can give it an offset.
func (o *Options) clock() func() time.Time {
	now := time.Now
	if o.Clock != nil {
		now = o.Clock
	}
	if o.ClockOffset == 0 {
		return now
	}
	return func() time.Time { return now().Add(o.ClockOffset) }
}

func port(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

func ports(ls map[string]net.Listener) map[string]int {
	m := make(map[string]int, len(ls))
	for ns, l := range ls {
		m[ns] = port(l)
	}
	return m
}

// Changefeeds configures the node's part in changefeeds.
type Changefeeds = feeds.Changefeeds

// These make a node a learner that sends changes to another cluster.
type (
	SyncRole   = georep.SyncRole
	SyncSource = georep.SyncSource
	Syncer     = georep.Syncer
)

func (o *Options) engineReads() engine.ReadStats {
	if o.EngineReads == nil {
		return engine.ReadStats{}
	}
	return o.EngineReads()
}
