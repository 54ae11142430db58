package partition

import (
	"cmp"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/iobudget"
	"github.com/zankv/zankv/cluster/monitoring/panics"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

// Replication configures how changes from other clusters are taken.
type Replication = intake.Replication

// Options configure a Replica. All are required, except those with a default.
type Options struct {
	Cluster   string
	Namespace string
	Partition uint32
	// Cut says how the namespace is divided into partitions. It decides which partitions of other
	// clusters share keys with this one. Without it, all of them may.
	Cut     store.Partitioning
	Group   uint64
	Replica uint64 // this replica's raft id
	// Members are the nodes of the group's replicas, by raft id. SetMembers replaces them.
	Members map[uint64]transport.NodeID
	// Voters are the first voters of a new group. Without them, an empty replica joins a group that
	// exists: it waits for a snapshot from the leader, who adds it to the group.
	Voters    []uint64
	Preferred bool // this replica stands for election at once when the group is new
	// Founding is set if the namespace has grown to its partitions. It goes before Voters.
	Founding *Founding
	// KeepStart says that a changefeed needs the state with which Founding begins.
	KeepStart bool
	// LogOnly reports whether a replica of the group, maybe this one, keeps only the log, without
	// keys. It serves the feed, and never gets a vote. nil means that none does.
	LogOnly func(replica uint64) bool

	Dir        string // used by this replica alone; created if missing
	OpenEngine func(dir string) (engine.Engine, error)
	// StoreTurns lets Open return before the store is open. A replica that neither leads nor is read
	// opens it when it receives from the channel. Then an error goes to Fatal. nil: Open opens it.
	// It must be nil if the log may have lost something.
	StoreTurns <-chan struct{}
	Cache      *store.Cache
	Log        *wal.Log
	Node       *multiraft.Node
	Logger     *slog.Logger
	Clock      func() time.Time // measures ages and waits (default time.Now)
	Wall       WallClock        // default: Clock, which counts as checked
	// RecoverIn makes this replica the only one of a group that has lost its quorum, from this term on
	// (see multiraft.Recovery). Repeating that changes nothing. 0: no.
	RecoverIn uint64
	// OnLeadership is called with each change of leader or term. The replica's goroutine calls it,
	// so it must not block.
	OnLeadership func(multiraft.Leadership)
	// Fatal is called when the replica can't continue, except for damage. It should end the process.
	Fatal func(error)
	// Panics records the panics of commands, which then get an error. With nil, such a panic ends the process.
	Panics *panics.Recorder
	// OnDamage is called when Damage or Retired changes (replica_damage.go). Replaceable reports whether another
	// replica can take over. Neither may block. Without them, damage goes to Fatal.
	OnDamage    func()
	Replaceable func() bool
	// DiskFull returns the error text for writes that this node's disk has no space for. The
	// replica asks for it when its group is short of space; "" means that other nodes are.
	// Default: always "".
	DiskFull func() string
	// Disk slows down clients that write more than the disk takes. It may be nil.
	Disk *iobudget.Budget

	Observer   Observer   // may be nil
	ScriptHost ScriptHost // nil: scripts can't ask about the node, and their messages count no subscribers
	Cursors    Cursors    // nil: scripts can't scan
	Compactor  Compactor  // may be nil
	// BuildPace is shared by the replicas of a node. It may be nil.
	BuildPace *BuildPace
	// TopKeysOff stops the tracking of hot keys and large collections while it is true. Call
	// ResetTopKeys after each change. nil: they are always tracked.
	TopKeysOff *atomic.Bool
	// NamesKeys reports whether a reader of the feed needs the name of each key that is removed by prefix
	// (default: no). It must not block.
	NamesKeys func() bool

	// Settings can be replaced with Configure.
	Settings
	// SyncerOnly is the initial role of a partition whose role was never switched (see Switch).
	SyncerOnly bool
	// HomeRole is nil unless the partition belongs to a database of another namespace. It returns that
	// namespace's role, which goes before SyncerOnly. It must not block, and its result may change only
	// once, from HomeUnknown. Until then a partition that was never switched admits no write.
	HomeRole func() HomeRole
	// HomeOrder returns the order that goes with a known HomeRole. It may be nil, and its Revision 0.
	HomeOrder func() primacy.Order
	// StartClosed lets only the syncer write after the partition was down. The first leader since then
	// switches the role. A replica that restarts while others serve changes nothing.
	StartClosed bool
	// Fence holds or refuses clients' writes while another cluster may be the primary (default: never).
	Fence Fence
	// Limits bound the arguments and effects of commands (default command.DefaultLimits).
	// SinglePartition says that this is the namespace's only partition, HashTags that keys with the
	// same hash tag are in the same partition.
	Limits          *command.Limits
	SinglePartition bool
	HashTags        bool
	// Database is the number under which clients select the namespace.
	Database int
	// MaxEventBytes bounds one event (default 64 MiB). QueuedRequests bounds the requests that
	// aren't answered yet (default 65536).
	MaxEventBytes  int
	QueuedRequests int
	// BlockedRequests bounds, separately, the requests in lanes that a blocking command holds up
	// (default 65536).
	BlockedRequests int
	// FlightBytes bounds the batches that are proposed but not applied (default 128 MiB).
	FlightBytes int
	// LargeWrites is shared by all partitions of a node. Nil: no bound for them together.
	LargeWrites *LargeWrites
	// ExpiryBudget is shared by all partitions of a node (default: one for this partition).
	ExpiryBudget *ExpiryBudget
	// ProposalTimeout is the time after which a client is told that the outcome of its write is
	// unknown (default 4 s). A large event has a tenth of a second more for each MiB.
	ProposalTimeout time.Duration
}

func (o *Options) setDefaults() {
	o.FlightBytes = cmp.Or(o.FlightBytes, flightBytes)
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Wall == nil {
		o.Wall = trustedClock(o.Clock)
	}
	if o.Observer == nil {
		o.Observer = noObserver{}
	}
	if o.Fence == nil {
		o.Fence = noFence{}
	}
	if o.LogOnly == nil {
		o.LogOnly = func(uint64) bool { return false }
	}
	o.MaxEventBytes = cmp.Or(o.MaxEventBytes, 64<<20)
	o.QueuedRequests = cmp.Or(o.QueuedRequests, 1<<16)
	o.BlockedRequests = cmp.Or(o.BlockedRequests, 1<<16)
	o.ProposalTimeout = cmp.Or(o.ProposalTimeout, 4*time.Second)
	if o.ExpiryBudget == nil {
		o.ExpiryBudget = new(ExpiryBudget)
	}
	if o.DiskFull == nil {
		o.DiskFull = func() string { return "" }
	}
	o.Retention.setDefaults()
}
