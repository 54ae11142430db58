package resp

import (
	"context"
	"iter"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/keyevent"
	"github.com/zankv/zankv/cluster/store"
)

// Executor is a partition replica of this node, as the front end uses it. All methods may be called
// concurrently.
type Executor interface {
	// Read answers a read-only request immediately, on the calling goroutine, if this replica may.
	// It may if it leads with a valid lease and has applied its own term's first entry, or if the
	// request has ReadStale. The reply is appended to req.Reply.Buf. False means that nothing was
	// done and the buffer is unchanged: use Submit.
	//
	// With req.Reply.Spill, a large reply is handed over in parts while the state is read. If that
	// fails half way, the outcome is Unknown and nothing more follows.
	Read(req *command.Request) bool
	// ReadPoint returns a point for reads that have arrived before the call, or false if this replica
	// doesn't lead with a valid lease.
	ReadPoint() (command.ReadPoint, bool)
	// Reach waits a moment until this replica is as far as the leader's read point. Read then answers
	// requests with AsOf. False means that the leader has to answer.
	Reach(command.ReadPoint) bool
	// Progress returns the term of this replica's leader and an index that covers all that reads
	// have found here. The term is 0 if the replica knows no leader or keeps no keys. Now isn't
	// set.
	Progress() command.ReadPoint
	// Size returns the number of keys in applied state, and of those with an expiry. It returns
	// false if the state isn't open.
	Size() (keys, expires int64, ok bool)
	// AverageTTL estimates how many ms the keys with an expiry have left.
	AverageTTL() (float64, error)
	// ExpectReads says that a client of this node uses the partition, which another node leads. The
	// replica may prepare for its reads.
	ExpectReads()
	// Prefetch adds the row of a key that is likely to be read next to p. It never waits.
	Prefetch(p *store.Prefetcher, key []byte)
	// Submit queues requests, which are evaluated in order; nothing later overtakes one that is
	// queued again. done is called exactly once, from another goroutine, when every request has an
	// Outcome. If one ends Elsewhere, every later one of the same Submit does too. The executor
	// owns reqs and everything it points to until then.
	Submit(reqs []*command.Request, done func())
	// Unblock ends the wait of a submitted blocking request, which then gets its outcome in the
	// usual way. It has no effect on a request that has been answered meanwhile or was never
	// submitted here.
	Unblock(req *command.Request, how command.UnblockHow)
	// Recall ends forwarded lanes, and returns a verdict for each. It fails unless this replica leads.
	Recall(ctx context.Context, q *command.Recall) ([]command.Verdict, error)
	// Leading reports whether this replica believes that it leads. It is a hint for routing, not a
	// promise.
	Leading() bool
	// LacksQuorum reports whether the replica has heard from no quorum for a while.
	LacksQuorum() bool
}

// Namespace is a namespace's configuration as the front end needs it. It is immutable: a change of
// configuration makes a new Namespace.
type Namespace struct {
	Name string
	// Database is the number under which clients of another namespace select this one (see package database).
	Database   int
	Partitions int
	Hash       string // store.HashCRC16 or store.HashMurmur3
	// Forward lets this node forward commands to the partition's leader. Without it clients get
	// ERR_CLUSTER_CHANGED.
	Forward bool
	// RefuseCrossSlot refuses transactions and blocking commands whose keys lie in several partitions.
	RefuseCrossSlot bool
	// Standalone refuses the commands of Redis Cluster, except on a cluster port.
	Standalone bool
	// MaxClients bounds its connections to this node, unless it is 0.
	MaxClients int
	// SDKRouting means that the SDK sends a table scan to all leaders (see scan_sdk.go).
	SDKRouting bool
	// ReadQuorum makes every read ask a quorum. The executors do that; the front end only reports
	// it.
	ReadQuorum bool
	// Unsynced means that writes are acknowledged before they are on disk (optimizedfsync). WAITAOF
	// reports it.
	Unsynced bool
	// Notify are the classes of keyspace notifications that its clients get.
	Notify keyevent.Classes
	// Indexes means that all nodes know secondary indexes, so that the namespace may have some.
	Indexes bool
	// IndexOptions says the same of INDEXMISSING and INDEXEMPTY.
	IndexOptions bool
	// FollowsPrimary means that it has Sentinel's peers in other clusters (see standby.go).
	FollowsPrimary bool
	// Grown means that it has had fewer partitions.
	Grown bool
	// Deleted means that its partitions refuse all commands, until it is brought back or purged.
	Deleted bool
	// Password is the password for AUTH, for password.Matches. If it is empty, none is needed and any is accepted.
	Password string
	// DefaultOff means that the namespace's own user is off. Password is then one that nobody knows.
	// OwnPassword says whether that user needs a password while it is on.
	DefaultOff, OwnPassword bool
	// FirstMagicCode tells the namespace from a deleted one of the same name. A growth doesn't change it.
	FirstMagicCode int64
	// Users are the ACL users by name, without acl.Default. A database has none: its clients are users of
	// its home namespace.
	Users map[string]*acl.User

	standIn *standIn // nil unless this is a database that doesn't exist (see database_absent.go)
}

// Node holds a data node's addresses. A port of 0 isn't open.
type Node struct {
	ID                            uint64
	Host                          string
	RedisPort, HTTPPort, GRPCPort int
	// NamespacePort and ClusterPort are the ports of the namespace in the query.
	NamespacePort, ClusterPort int
	// Lines says that Options.OpenLine may be called for the node.
	Lines bool
}

// Line carries questions to another node's Server.ReadPoints, one at a time.
type Line interface {
	// Ask returns the answer, which is valid until the next call.
	Ask(question []byte) ([]byte, error)
	Close()
}

// InfoField is one "name:value" line of INFO.
type InfoField struct{ Name, Value string }

// Backend gives the front end this node's replicas and the cluster's metadata. All methods may be
// called concurrently, and none may block.
type Backend interface {
	// Namespace looks a namespace up. The pointer stays the same until the configuration changes.
	Namespace(name string) (*Namespace, bool)
	// Namespaces iterates over all namespaces, in any order.
	Namespaces() iter.Seq[*Namespace]
	// Executor returns this node's replica of a partition, nil if it has none. It is called once
	// per command, so it must be O(1) and lock-free.
	Executor(ns *Namespace, partition int) Executor
	// Leader returns the node that leads a partition, as far as this node knows.
	Leader(ns *Namespace, partition int) (Node, bool)
	// Replicas returns the nodes with a replica of a partition, the leader included.
	Replicas(ns *Namespace, partition int) []Node
	// Nodes returns all nodes of the cluster, without the ports of a namespace.
	Nodes() []Node
	// Info returns the lines of INFO that the front end can't produce itself: the sections
	// "persistence", "replication", "keyspace", "raft" and "cdc", and additions to "server",
	// "memory" and "stats". ns is nil on an unbound connection. "keyspace" counts the partitions
	// that this node leads.
	Info(ns *Namespace, section string) []InfoField
}
