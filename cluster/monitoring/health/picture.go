package health

import (
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/catchup"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/monitoring/slowness"
)

// Picture is a node's view of itself and its cluster at one moment. Unknown values are zero.
type Picture struct {
	Node uint64
	Now  time.Time
	// Election is the raft groups' election timeout.
	Election time.Duration
	// Opening means that some partitions placed on this node aren't open yet.
	Opening bool
	// Stalled means that the raft loop didn't answer. The replicas' figures are then older.
	Stalled  bool
	Replicas []Replica
	// Missing lists the partitions that should have a voting replica here, and aren't in Replicas.
	Missing []string
	Driver  Driver
	Nodes   []Node
	// Comparisons lists the partitions whose replicas differ, or weren't compared for too long.
	Comparisons []Comparison
	// Unserved lists partitions none of whose nodes is running.
	Unserved []string
	// Exposed lists partitions whose replicas should be spread better.
	Exposed []Exposure
	// LostNamespaces lists namespaces that have data on this node but are unknown to etcd.
	LostNamespaces []string
	Damaged        []Damaged
	// StaleNamespaces lists namespaces of which etcd has older metadata than this node.
	StaleNamespaces []string
	LateBackups     []LateBackup
	Restores        []Restore
	FullSyncs       []FullSync
	Imports         []Import // of the namespaces whose first partition is led here
	Disk, LogDisk   Disk     // usually the same
	Etcd            Etcd
	Clock           Clock
	Pace            Pace
	Lag             slowness.Lag
	Verdict         slowness.Verdict
	Cut             []uint64 // nodes that others reach, but this one doesn't
	Displaced       []Displacement
	Reach           Reach
	// LogCutTo is the log's cap if a lack of space has cost it entries lately, or else 0.
	LogCutTo uint64
	// LogDamaged names the last file of the log in which damage was found, at LogDamagedAt.
	LogDamaged   string
	LogDamagedAt time.Time
	// ReadsWaiting and ReadLatency are Waiting and Latency of engine.ReadStats.
	ReadsWaiting float64
	ReadLatency  time.Duration
	Saturation   Saturation
	// ClientsRefused is when a client last lacked memory.
	ClientsRefused time.Time
	// Panics has the commands that have ever panicked here.
	Panics []Panic
	// Tenants share the node's MaxClients connections.
	Tenants    []Tenant
	MaxClients int
	// Unresolved lists the host names of live nodes that can't be looked up.
	Unresolved []string
	// Certificate is nil if the node has none.
	Certificate *secure.Certificate
	Lifetimes   []secure.Lifetime // of its other certificates, the first to expire first
}

// node returns a node's name for people, who know it by its address.
func (p *Picture) node(id uint64) string {
	for _, n := range p.Nodes {
		if n.ID == id {
			return n.name()
		}
	}
	return Node{ID: id}.name()
}

// Replica is a partition's replica on this node.
type Replica struct {
	Namespace, Partition string // Partition is namespace-number
	// Leader is the partition's leader, or 0 if this replica knows of none.
	Leader uint64
	// Last is the index of the log's last entry, Commit of the last committed one, Applied of the
	// last applied one, as far as this replica knows.
	Last, Commit, Applied uint64
	LostHistory           bool
	// WriteStopped means that the store waits for compaction. EngineErrors counts the store's
	// background errors.
	WriteStopped bool
	EngineErrors uint64
	// Long is a write that holds up the partition, or has just done so. Its Name is empty if there is none.
	Long LongCommand
	// Followers are the other replicas, if this one leads.
	Followers []Follower
}

// Follower is a follower's state as its leader sees it.
type Follower struct {
	Node uint64
	// Heard is the time at which the last message that it answered was sent; zero if it has
	// answered nothing since this leader began.
	Heard time.Time
	// Entries and Bytes are what the follower lacks, Age is the age of the oldest missing entry.
	Entries, Bytes uint64
	Age            time.Duration
	Rates          catchup.Rates
	// DiskFull means that the follower's node has no space for further entries.
	DiskFull bool
}

// Node is a node that should hold replicas.
type Node struct {
	ID      uint64
	Address string // of its HTTP port
	Up      bool
}

func (n Node) name() string {
	if n.ID == 0 {
		return "the cluster"
	}
	if n.Address == "" {
		return fmt.Sprintf("node %d", n.ID)
	}
	return fmt.Sprintf("node %d (%s)", n.ID, n.Address)
}

// Disk is the file system of the data directory, or of the log.
type Disk struct {
	Folder     string
	Free, Size uint64
	// Reserve is the space that should stay free. 0 means a seventh of the disk, at most 50 GiB.
	Reserve uint64
	// Unreadable means that the node has tried to read the sizes, and failed. They are older then, or 0.
	Unreadable bool
	// WritesNeed is the free space at which writes are taken again, or 0 if they aren't refused.
	WritesNeed uint64
	Refused    RefusedCopy
}

// RefusedCopy is a snapshot, or a copy for a growth, that a disk has no room for. The zero value is none.
type RefusedCopy struct {
	Partition string
	Bytes     uint64
}

const (
	defaultReserve = 50 << 30
	// The disk counts as full when less than 1/fullShare of the reserve is free.
	fullShare = 5
	// leastFull is the free space below which a disk counts as full, whatever its size, unless a
	// reserve is configured. It holds several segments of the log and a flush of each partition.
	// Of a small disk it is a quarter.
	leastFull = 1 << 30
)

// LowBelow returns the free space below which the disk is reported as low.
func (d *Disk) LowBelow() uint64 {
	if d.Reserve != 0 {
		return d.Reserve
	}
	return min(d.Size/7, defaultReserve)
}

// Full returns the free space below which the disk counts as full. The node takes no new content
// then.
func (d *Disk) Full() uint64 {
	if d.Reserve != 0 {
		return d.Reserve / fullShare
	}
	return max(d.LowBelow()/fullShare, min(d.Size/4, leastFull))
}
