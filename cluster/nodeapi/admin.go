package nodeapi

import "github.com/zankv/zankv/cluster/store"

// Checksum is the checksum of a partition's content.
type Checksum struct {
	Partition string         `json:"partition"`
	Cluster   string         `json:"cluster_id"`
	Checksum  store.Checksum `json:"checksum"`
	// IsLeader says whether this replica led before the checksum was made. The fields below are
	// from the same moment. LastEvent is the last event, so the checksum is of that position or a
	// later one. Clock is the hybrid clock (ns), Now the wall clock (ns).
	IsLeader  bool   `json:"is_leader"`
	LastEvent string `json:"last_event"`
	Clock     int64  `json:"clock"`
	Now       int64  `json:"now"`
}

// RangeRequest is the body of /kv/delrange, as the original ZanKV has it. The bounds are keys without
// their table, in base64.
type RangeRequest struct {
	Table     string `json:"table,omitempty"` // the path's counts
	StartFrom []byte `json:"start_from"`
	EndTo     []byte `json:"end_to"`
	DeleteAll bool   `json:"delete_all"`
	DryRun    bool   `json:"dryrun"`
	NoReplay  bool   `json:"noreplay_to_remote_cluster,omitempty"`
}

// RangeReply is the answer to /kv/delrange, and a line of its progress.
type RangeReply struct {
	// Message says why the request has failed. Done says that it has succeeded.
	Message string `json:"message,omitempty"`
	Done    bool   `json:"done"`
	DryRun  bool   `json:"dryrun"`
	// Keys have been removed, or would be. Counted are about to be removed.
	Keys           int64           `json:"keys"`
	Counted        int64           `json:"counted,omitempty"`
	Partitions     int             `json:"partitions"`
	PartitionsDone int             `json:"partitions_done"`
	Databases      []RangeDatabase `json:"databases"`
}

// RangeDatabase has the keys of one database.
type RangeDatabase struct {
	Database int   `json:"database"`
	Keys     int64 `json:"keys"`
}

// TimeRepair is the effect of one request on a partition. See partition.TimeRepair.
type TimeRepair struct {
	Partition     string  `json:"partition"`
	Complete      bool    `json:"complete"`
	SetBack       float64 `json:"set_back_seconds"`
	Moved         int     `json:"deadlines_moved"`
	Returned      bool    `json:"keys_returned"`
	VersionsAhead float64 `json:"versions_ahead_seconds"`
	// Error is the reason why the repair can't go on.
	Error string `json:"error,omitempty"`
}

// TimeRepairs is the answer for several partitions. Without Complete, the request has to be repeated.
type TimeRepairs struct {
	Complete   bool         `json:"complete"`
	Message    string       `json:"message,omitempty"`
	Partitions []TimeRepair `json:"partitions"`
}
