package console

import (
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// Cluster is a placement driver's picture of its cluster.
type Cluster struct {
	Verdict    *health.Report
	Nodes      []Node
	Partitions []Partition // by namespace and number
	Steps      []Step
}

// Node describes a data node.
type Node struct {
	ID                meta.NodeID
	Address           string // of the HTTP API
	DC, Rack, Version string
	State             string // ok, silent, away, draining or empty
	Replicas, Leaders int
	Disk, Free        int64                   // bytes; 0 if they aren't known
	RoundTrips        map[meta.NodeID]float64 // to other nodes, in seconds
}

// Farthest returns the longest of the RoundTrips. There must be one.
func (n Node) Farthest() float64 { return slices.Max(slices.Collect(maps.Values(n.RoundTrips))) }

// Used returns the bytes in use on the node's disk.
func (n Node) Used() int64 { return n.Disk - n.Free }

// Partition describes a partition.
type Partition struct {
	ID       meta.PartitionID
	Leader   meta.NodeID // 0 if none answers
	Quorum   bool
	Closed   bool  // to clients: only syncers write
	Bytes    int64 // in files and memtables
	Replicas []Replica
	Problem  string // "" if it is healthy
}

// Level returns ok, warning or critical.
func (p Partition) Level() string {
	switch {
	case p.Leader == 0 || !p.Quorum:
		return string(health.Critical)
	case p.Problem != "":
		return string(health.Warning)
	}
	return "ok"
}

// Replica describes a replica, as its leader sees it.
type Replica struct {
	Node  meta.NodeID
	Role  string // voter, joining, or a learner's role
	State string // leader, ok, behind, away or unknown
	Lag   uint64 // entries
}

// Step describes a change of a partition's replicas that is under way.
type Step struct {
	Partition, Kind, Reason string
	From, To                meta.NodeID
	Began                   time.Time
	// Only the elected driver knows the rest. Copied and Remaining are -1 if they aren't known.
	Doing, Error  string
	Bytes, Copied int64
	Remaining     float64 // seconds
}
