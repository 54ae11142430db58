package resp

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/auth/password"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/monitoring/panics"
)

// PortKind is the kind of a listener.
type PortKind uint8

const (
	// SharedPort takes keys of the form namespace:table:key until AUTH binds the connection to a
	// namespace.
	SharedPort PortKind = 1
	// NamespacePort is bound to one namespace, and its keys are logical keys.
	NamespacePort PortKind = 2
	// ClusterPort is bound to one namespace and speaks Redis Cluster: MOVED instead of forwarding.
	ClusterPort PortKind = 3
)

func (k PortKind) String() string {
	switch k {
	case SharedPort:
		return "shared"
	case NamespacePort:
		return "namespace"
	case ClusterPort:
		return "cluster"
	}
	return "unknown"
}

// Guard says who a client is. *access.Rules has these methods, and describes them.
type Guard interface {
	OfConn(from, to net.Addr) access.Caller
	OfCall(ctx context.Context) access.Caller
	IsToken(ctx context.Context, c access.Caller, given string) bool
	Refusal(c access.Caller) string
	LogRefusal(c access.Caller, why string)
	NoOperator() error
}

// Options configures a Server. Zero values stand for the defaults in parentheses.
type Options struct {
	// Backend is required.
	Backend Backend
	// NodeID is this node's ID in Backend.
	NodeID uint64
	// Version is ZanKV's own version, reported by INFO.
	Version string
	Logger  *slog.Logger
	// Panics records the panics of the front end, which then cost one connection. With nil, they end the process.
	Panics *panics.Recorder
	// DiskHangs reports whether the node's disk has hung for a while (never). It must not block.
	DiskHangs func() bool

	// MaxClients is the number of connections over all ports (10000). A further one displaces a
	// connection that has yet to log in, or else gets an error and is closed.
	MaxClients int
	// MostClients is the largest value that CONFIG SET takes for MaxClients (no bound). The process
	// must have file descriptors for so many.
	MostClients int
	// IdleTimeout closes connections after this time without a command (never). The listeners' TCP
	// keepalive ends those of dead clients.
	IdleTimeout time.Duration
	// Slow says which commands are recorded as slow (DefaultSlowCommands).
	Slow *SlowCommands
	// OutputTimeout closes a connection if its client takes less than 256 KiB of a reply in this
	// time, and sends less than that (30 seconds).
	OutputTimeout time.Duration
	// MaxBulk is the largest argument in bytes that the parser accepts (Limits.Event).
	MaxBulk int
	// MaxQuery is the largest command in bytes, and bounds a connection's query buffer (1 MiB more
	// than Limits.Event).
	MaxQuery int
	// MemoryBudget bounds the query and reply buffers of all connections together, in bytes (512
	// MiB). The first few KiB of each connection don't count, since MaxClients bounds those.
	MemoryBudget int64
	// Memory says when the process's memory is short; then a quarter of MemoryBudget holds. It may be
	// nil. MemoryBound is the process's bound in bytes, for maxmemory.
	Memory      *memory.Guard
	MemoryBound int64
	// SearchBytes bounds the results of large index queries together (128 MiB). One can always run.
	SearchBytes int64
	// RetryFor is how long a command is retried while its partition has no reachable leader (4
	// seconds). It is twice that during elections, if CutOffAfter is set.
	RetryFor time.Duration
	// CutOffAfter is how long a partition's leader must be out of reach until nothing waits for it (contact.go).
	// 0 means for ever.
	CutOffAfter time.Duration
	// SlowNode reports whether a node is known to answer, but slowly. It may be nil.
	SlowNode func(node uint64) bool
	// LastLeader returns the node that has led a partition last, for the times when Backend.Leader knows none. If
	// none has led yet, it returns the one that should. It must not block, and may be nil.
	LastLeader func(ns *Namespace, partition int) (Node, bool)
	// Absent reports whether a node's registration has ended, which is the first step of a planned stop. It must
	// not block, and may be nil.
	Absent func(node uint64) bool
	// ClusterID is the id of the node's cluster.
	ClusterID string
	// ForwardTimeout is how long the node waits for the answer to a forwarded command (10 seconds, or twice
	// the time of a script). Commands with much work get a multiple of it.
	ForwardTimeout time.Duration
	// DialOptions are used for connections to other nodes' gRPC ports. Without any, the connections
	// are plain text.
	DialOptions []grpc.DialOption
	// OpenLine connects to a node whose Node.Lines is set. The line must break when ctx ends.
	OpenLine func(ctx context.Context, node uint64) (Line, error)
	// MaxScanJobs bounds the scans of tables that run at the same time on this node (10). More are
	// refused.
	MaxScanJobs int
	// OtherScanner returns the node that answers the SDK's table scans, and the partition whose
	// leadership gives it that job. Node 0 means that this node has to answer. It must not block.
	// It may be nil.
	OtherScanner func(namespace string) (node uint64, partition int)
	// Limits bounds the arguments of commands (command.DefaultLimits for fields that are 0). The
	// node of the client's connection checks them, and the leader's node checks its own again.
	Limits command.Limits
	// Feed provides the partitions' change events. If it is nil, XREAD and XRANGE are refused.
	Feed Feed
	// Source copies namespaces to replicas of Redis. If it is nil, SYNC and PSYNC are refused.
	Source Source
	// SetNotify changes the classes of keyspace notifications of a namespace, on all nodes. It returns when
	// this node has them. If it is nil, clients can't change them.
	SetNotify func(ctx context.Context, namespace, classes string) error
	// ChangeUsers applies change to the stored users of a namespace. change may run several times. If it is nil,
	// clients can't change users.
	ChangeUsers func(ctx context.Context, namespace string, change func(*acl.Directory) error) (Applied, error)
	// UsersRefusal returns an error while ACL SETUSER is refused, because a node knows no users. It may be nil.
	UsersRefusal func() error
	// OpenDatabase creates a database of a namespace, unless it exists, and returns when this node can serve
	// it. If it is nil, clients have database 0 only.
	OpenDatabase func(ctx context.Context, namespace string, number int) error
	// Standby returns the state of a namespace with FollowsPrimary. It must not block, and is required if
	// there is such a namespace.
	Standby func(namespace string) Standby
	// LacksQuorum reports whether this node has lost the leaders of all of a namespace's partitions, for longer
	// than an election takes. It must not block, and may be nil.
	LacksQuorum func(namespace string) bool
	// Unused answers for databases that don't exist yet. If it is nil, their first command creates them.
	Unused Unused
	// OlderNodes reports whether a node of the cluster finds libraries of functions only in the selected
	// database. FUNCTION stores them there as long as that holds. It may be nil.
	OlderNodes func() bool
	// Glance is Backend.Info for a script, for the sections "replication", "raft", "cdc" and "keyspace". A
	// partition's goroutine calls it, so it must not wait for any partition. It may be nil.
	Glance func(ns *Namespace, section string) []InfoField
	// Save makes everything durable that the node's replicas have applied. It fails if stop is closed
	// first. If it is nil, SAVE and BGSAVE are refused.
	Save func(stop <-chan struct{}) error
	// ResetStats sets the counters in Backend.Info to 0, for CONFIG RESETSTAT. It may be nil.
	ResetStats func()
	// Guard derives a client's role from its address, certificate or token. If it is nil, every
	// client has the operator's role and may use any namespace that has no password.
	Guard Guard
	// Throttle slows and logs wrong passwords. Audit records changes of the cluster. Both may be nil.
	Throttle *password.Throttle
	Audit    *audit.Log
}

func (o Options) withDefaults() Options {
	o.MaxClients = cmp.Or(o.MaxClients, 10000)
	o.Slow = cmp.Or(o.Slow, &DefaultSlowCommands)
	o.OutputTimeout = cmp.Or(o.OutputTimeout, 30*time.Second)
	o.MemoryBudget = cmp.Or(o.MemoryBudget, 512<<20)
	o.SearchBytes = cmp.Or(o.SearchBytes, 2*largeAnswers)
	o.RetryFor = cmp.Or(o.RetryFor, 4*time.Second)
	o.ForwardTimeout = cmp.Or(o.ForwardTimeout, max(10*time.Second, 2*o.Limits.ScriptTime()))
	o.MaxScanJobs = cmp.Or(o.MaxScanJobs, 10)
	o.Limits.SetDefaults()
	o.MaxBulk = cmp.Or(o.MaxBulk, limits.Argument(o.Limits.Event))
	o.MaxQuery = cmp.Or(o.MaxQuery, limits.Query(o.Limits.Event))
	o.Logger = cmp.Or(o.Logger, slog.Default())
	o.Version = cmp.Or(o.Version, "dev")
	return o
}
