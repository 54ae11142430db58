package nodeapi

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
)

// RaftGroup is a replica's view of its raft group. GET /raft/stats answers with a list of them.
type RaftGroup struct {
	Partition string         `json:"partition"`
	GroupID   uint64         `json:"group_id"`
	Leader    meta.NodeID    `json:"leader_node_id"`
	Members   []RaftMember   `json:"members"`            // with a vote
	Learners  []RaftMember   `json:"learners,omitempty"` // without a vote
	Conf      *RaftConf      `json:"conf"`               // nil from a release that can't change groups
	Stat      RaftStat       `json:"raft_stat"`
	Known     *KnownMetadata `json:"known_metadata,omitempty"` // nil from earlier releases
	// Indexes is equal in replicas with the same definitions of secondary indexes, and empty if unknown.
	Indexes string `json:"index_digest,omitempty"`
	// KeepsStart says that the replica keeps its first state after a growth for a changefeed.
	KeepsStart bool `json:"keeps_first_state,omitempty"`
}

// RaftMember names a replica and its node.
type RaftMember struct {
	Replica uint64      `json:"raft_replica_id"`
	Node    meta.NodeID `json:"node_id"`
}

// RaftConf is a raft group's configuration.
type RaftConf struct {
	Index    uint64   `json:"index"`
	Voters   []uint64 `json:"voters"`
	Learners []uint64 `json:"learners"`
}

// RaftStat is a replica's raft state.
type RaftStat struct {
	ID        uint64              `json:"id"`
	Term      uint64              `json:"term"`
	Vote      uint64              `json:"vote"`
	Commit    uint64              `json:"commit"`
	Lead      uint64              `json:"lead"`
	RaftState string              `json:"raft_state"`
	Applied   uint64              `json:"applied"`
	Progress  map[uint64]Follower `json:"progress,omitempty"`
	Transfer  uint64              `json:"lead_transferee"`
}

// Follower is a replica's progress, as its leader sees it.
type Follower struct {
	Active bool   `json:"active"`
	Match  uint64 `json:"match"`
	Next   uint64 `json:"next"`
	State  string `json:"state"`
	Unfit  bool   `json:"unfit,omitempty"` // it refuses to lead
	// Outranked says that it would pass a leadership on, because another voter is placed better.
	Outranked bool `json:"outranked,omitempty"`
}

// KnownMetadata is a node's copy of a partition's metadata. A placement driver compares the store's
// with it.
type KnownMetadata struct {
	Settings  uint64         `json:"settings_version"`
	Placement meta.Placement `json:"placement"`
}

// MemberChange is the body of a request to change a raft group.
type MemberChange struct {
	Partition string      `json:"group_name"`
	Group     uint64      `json:"group_id"`
	Node      meta.NodeID `json:"node_id"`
	Replica   uint64      `json:"id"`
	// Term and ConfIndex are those of the configuration for which the change was decided.
	Term      uint64 `json:"term"`
	ConfIndex uint64 `json:"conf_index"`
}

// ReplicaEnd says how far a replica reaches. It is known even if the replica can't be opened.
type ReplicaEnd struct {
	Partition string      `json:"partition"`
	Node      meta.NodeID `json:"node_id"`
	Replica   uint64      `json:"raft_replica_id"` // 0: there is none
	Term      uint64      `json:"term"`
	// Last is the position of the last entry, and Time the time of the last event.
	Last   event.Position `json:"last"`
	Time   time.Time      `json:"last_time"`
	Commit uint64         `json:"commit"`
	// Applied is the position up to which the state is. It is "" if the replica isn't open.
	Applied     string `json:"applied,omitempty"`
	IsLeader    bool   `json:"is_leader"`
	LostHistory bool   `json:"lost_history"`
	// Members are the raft ids in the replica's configuration.
	Members []uint64 `json:"members,omitempty"`
}
