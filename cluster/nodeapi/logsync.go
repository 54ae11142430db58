package nodeapi

import (
	"encoding/json"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/monitoring/writestats"
)

// LogSync is the answer to GET /logsync/stats on a node without a sync role.
type LogSync struct {
	Net    writestats.Stats `json:"sync_net_latency"`
	All    writestats.Stats `json:"sync_all_latency"`
	Synced []LogSynced      `json:"log_synced"`
	Peers  []LogPeer        `json:"log_confirmed"`
	// Consumers are the registered readers that the log is kept for. Syncers' consumers are named
	// sync-<namespace>-to-<cluster>.
	Consumers []json.RawMessage `json:"log_consumers"`
	Sent      []LogSent         `json:"log_sent"`
	// Learners counts the learners of syncer nodes in each namespace, whether these nodes run or not.
	Learners map[string]int `json:"syncer_learners"`
}

// LogPosition is a position in a partition's log, in ZanKV's format. Name is the partition in this
// cluster; Timestamp is in ns since 1970.
type LogPosition struct {
	Name      string `json:"name"`
	Term      uint64 `json:"term"`
	Index     uint64 `json:"index"`
	Timestamp int64  `json:"timestamp"`
	Leader    bool   `json:"is_leader"`
}

// LogSynced is how far a partition here has applied a partition of another cluster. Term, Index and
// Timestamp refer to the other partition's log.
type LogSynced struct {
	LogPosition
	Cluster string `json:"cluster"`
	Source  string `json:"source"` // the partition of the other cluster
	Reached string `json:"reached"`
	// LagSeconds is the age of the last applied change; -1 if there is none yet. ETASeconds is the
	// time until there is no lag: 0 if there is none, and -1 if the lag doesn't shrink or the time
	// isn't known. Only the leader that receives the changes knows it.
	LagSeconds float64 `json:"lag_seconds"`
	ETASeconds float64 `json:"eta_seconds"`
	NeedsSync  bool    `json:"needs_sync"`
	// Syncing means that a full sync is running. Through is the last key that it has copied.
	Syncing bool   `json:"syncing"`
	Through string `json:"through,omitempty"`
}

// LogPeer is the time up to which another cluster has this partition's changes. Its syncer reports
// that every 10 s.
type LogPeer struct {
	Name       string  `json:"name"`
	Leader     bool    `json:"is_leader"`
	Cluster    string  `json:"cluster"`
	Timestamp  int64   `json:"timestamp"`
	LagSeconds float64 `json:"lag_seconds"` // -1: the peer has confirmed nothing yet
}

// LogSent is the state of a partition that this node sends to another cluster, by a changefeed with
// a zankv:// sink.
type LogSent struct {
	LogPosition
	Changefeed string              `json:"changefeed"`
	State      changefeed.State    `json:"state"`
	Trouble    *changefeed.Trouble `json:"trouble,omitempty"`
	LagEntries uint64              `json:"lag_entries"`
	LagBytes   uint64              `json:"lag_bytes"`
	LagSeconds float64             `json:"lag_seconds"`
	ETASeconds float64             `json:"eta_seconds"`
}
