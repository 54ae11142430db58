package placement

import (
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// Picture is the cluster at one moment, as far as planning depends on it. The functions that take a
// picture only read it. The order of its slices doesn't change a plan, except that of Voters.
type Picture struct {
	Now time.Time
	// Nodes are all registered nodes that hold data, live or not. Leave out nodes with a learner's
	// role. A node that is missing here, but named by a partition, counts as gone for good.
	Nodes      []Node
	Namespaces []Namespace
	// Partitions of namespaces that aren't listed above are left alone.
	Partitions []Partition
	// Running are the steps that were begun and have neither finished nor been given up. Nothing else
	// is planned for their partitions.
	Running  []Step
	Settings Settings
}

// Settings are the operators' decisions and the cluster's rules.
type Settings struct {
	// Balancing allows the moves of healthy replicas that nobody asked for: those for
	// balance. It is true while the balance window is open and balancing is switched on.
	Balancing bool
	// Upgrading suspends everything that nobody asked for.
	Upgrading bool
	// StableNodes is the number of nodes that the cluster normally has. If half of them or more are
	// gone, only what operators asked for is planned.
	StableNodes int
	// Grace is how long a node has to be away until its replicas are rebuilt on other nodes.
	Grace time.Duration
}

// Node is a data node.
type Node struct {
	ID meta.NodeID
	// Tags are the node's own. dc_info names its data centre and rack its rack.
	Tags map[string]string
	// AwaySince is the time at which the node was last seen. It is zero while the node is live.
	AwaySince time.Time
	// BackSince is the time at which a live node came back. It is zero if the node was never away.
	BackSince time.Time
	// Draining asks to move everything away from the node.
	Draining bool
	// ReplaceBy asks for the same, and names the node that gets the replicas. Those that it can't take
	// go to other nodes. It is 0 if no node was named. Set it also if a node comes back with an empty
	// disk and a new id: the old id is then replaced by the new one, without a grace time.
	ReplaceBy meta.NodeID
	// Disk is the size of the data folder's disk, and Free its free space, both in bytes. If Disk is
	// 0, the size is unknown. Such a node counts like the smallest disk, and never as full.
	Disk, Free int64
	// Holder names a consumer that needs the node's log, or is "". Copies of more than Spare bytes would cost it its
	// position, which only a missing replica justifies.
	Holder string
	Spare  int64
}

// Namespace is what the replicas of a namespace's partitions should be like.
type Namespace struct {
	Name     string
	Replicas int
	// Tags are the node tags that the replicas require, as in meta.Namespace.
	Tags map[string]string
	// LeaderDCs are the data centres in which the leaders should be, or nil for any.
	LeaderDCs []string
}

// Partition is a raft group with its replicas.
type Partition struct {
	ID meta.PartitionID
	// Voters are the nodes with a voting replica. The first one is the preferred leader.
	Voters []meta.NodeID
	// Joining are the nodes with a learner that is to become a voter. Leave out learners that stay
	// learners.
	Joining []meta.NodeID
	// CaughtUp are the nodes whose replica, voter or learner, is close behind the leader, which is
	// one of them. Leave out replicas that rejoin, are damaged, or whose state is unknown. Only these
	// replicas count when a step removes one. So leave it empty if nothing is known about the group:
	// nothing is planned for it then.
	CaughtUp []meta.NodeID
	// Lost are the voters whose node runs, but no longer has the replica's data. They are removed in
	// this order, so put those first that have left the group.
	Lost []meta.NodeID
	// Left are the lost voters that have left the group. Its quorum doesn't count them.
	Left []meta.NodeID
	// Unfit are the nodes that avoid leading: they are faulty or slow, or another voter is placed better.
	Unfit []meta.NodeID
	// Leader is the node that leads the group, or 0.
	Leader meta.NodeID
	// Bytes is the size of one replica.
	Bytes int64
}

// Limits bound how much happens at the same time. Running steps count. A limit of 0 allows nothing.
type Limits struct {
	// Copies is the number of moves, additions and removals.
	Copies int
	// CopiesPerNode is the number of moves and additions to one node.
	CopiesPerNode int
	// Balancing is the number of moves for spread and balance. They are part of Copies.
	Balancing int
	// HandOvers is the number of steps that only hand over leadership.
	HandOvers int
}

// DefaultLimits are gentle enough for a cluster that serves clients.
func DefaultLimits() Limits {
	return Limits{Copies: 8, CopiesPerNode: 2, Balancing: 2, HandOvers: 2}
}

// Kind says what a step does.
type Kind string

// The kinds of steps. The values are stored and shown to people.
const (
	// Move creates a voter on To and then removes the replica on From, while To is caught up.
	Move Kind = "move"
	// Add creates a voter on To.
	Add Kind = "add"
	// Remove removes the replica on From, a voter or a learner.
	Remove Kind = "remove"
	// HandOver makes To the preferred leader and hands the leadership to it. From led, or was
	// preferred, before.
	HandOver Kind = "hand over"
)

// Cause says which rule a step serves. The rules are ordered by precedence. The values are stored
// and shown to people.
type Cause string

// The causes of steps, in order of precedence.
const (
	Repair  Cause = "repair"  // a replica was lost, or its node is away for too long
	Drain   Cause = "drain"   // an operator wants a node to be empty
	Count   Cause = "count"   // the partition has more or fewer replicas than wanted
	Spread  Cause = "spread"  // fewer replicas should share a data centre or a rack
	Balance Cause = "balance" // a node has more than its share of replicas or leaders
)

// Step is one change of one partition. It can be repeated after it was cut off anywhere, and given
// up anywhere: the next plan takes the partition as it finds it.
type Step struct {
	Kind      Kind             `json:"kind"`
	Cause     Cause            `json:"cause"`
	Partition meta.PartitionID `json:"partition"`
	From      meta.NodeID      `json:"from,omitempty"`
	To        meta.NodeID      `json:"to,omitempty"`
	// Leader is the preferred leader after the step. Put it first in the partition's nodes, and hand
	// the leadership to it if From leads.
	Leader meta.NodeID `json:"leader"`
	// Keep is the number of voters that the plan leaves when the replica on From has left the group.
	// If fewer would be left, the picture was out of date, and the replica stays. Usually the number
	// that the namespace wants by then decides instead: see the invariants of package placedriver.
	Keep int `json:"keep,omitempty"`
	// Reason tells people why: "node 7 is away for 17 minutes".
	Reason string `json:"reason"`
	// Bytes is what the step copies between nodes.
	Bytes int64 `json:"bytes"`
}
