package nodeapi

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/writestats"
)

// Info is the answer to GET /info.
type Info struct {
	Version   string      `json:"version"`
	RocksDB   string      `json:"rocksdb"`
	ClusterID string      `json:"cluster_id"`
	NodeID    meta.NodeID `json:"node_id"`
	UpTime    int64       `json:"up_time"` // seconds
	GRPC      int         `json:"grpc_port"`
}

// Stats is the answer to GET /stats.
type Stats struct {
	Disk    Disk     `json:"disk"`
	Stats   Sections `json:"stats"`
	UpTime  int64    `json:"up_time"` // seconds
	Version string   `json:"version"`
	// RoundTrips are those to the nodes that share partitions with this one, and answer.
	RoundTrips map[meta.NodeID]float64 `json:"round_trip_seconds,omitempty"`
}

// Disk describes the file system of the data directory, in bytes.
type Disk struct {
	Free uint64 `json:"free"`
	Size uint64 `json:"size"`
	// Reclaimable is the space that the log gives up when the stores need it.
	Reclaimable uint64 `json:"reclaimable,omitempty"`
	// Holder names the consumer that holds the most log, if consumers limit optional copies to Spare bytes.
	Holder string `json:"holder,omitempty"`
	Spare  int64  `json:"spare,omitempty"`
}

// Sections holds the statistics of a node's parts. Each part defines its untyped section itself.
type Sections struct {
	CDC        any              `json:"cdc"`
	FrontEnd   any              `json:"front_end"`
	Log        any              `json:"log"`
	Partitions []PartitionStats `json:"ns_stats"`
	Replay     any              `json:"replay"`
	RowCache   any              `json:"row_cache"`
}

// PartitionStats is a replica's entry in Stats.
type PartitionStats struct {
	Name     string `json:"name"`
	IsLeader bool   `json:"is_leader"`
	Position string `json:"position"`
	Keys     int64  `json:"keys"`
	Expiring int64  `json:"expiring_keys"`
	Events   uint64 `json:"events"`
	// SyncerWriteOnly is the role as of Position. RolePosition is the position of the last switch,
	// if there was one.
	SyncerWriteOnly bool   `json:"syncer_write_only"`
	RolePosition    string `json:"role_position,omitempty"`
	Backlog         int64  `json:"backlog_bytes"`
	// DiskBytes is the size of the store's files, and MemtableBytes that of the data that isn't flushed.
	// IncomingBytes is what has arrived of a snapshot that the replica is receiving.
	DiskBytes     uint64   `json:"disk_bytes_usage"`
	MemtableBytes uint64   `json:"memtable_bytes"`
	IncomingBytes int64    `json:"incoming_bytes,omitempty"`
	Log           LogStats `json:"log"`
	// Consumers are the registered readers that the log is kept for, within the limits in Log.
	Consumers []json.RawMessage `json:"cdc_consumers,omitempty"`
	// Replication is set once the partition receives changes from other clusters, or sends them.
	Replication *ReplicationStats `json:"replication,omitempty"`
	// Stored counts the changes that the replica has stored, Answered the writes that it has answered.
	Stored   writestats.Stats `json:"db_write_stats"`
	Answered writestats.Stats `json:"cluster_write_stats"`
	KeyStats
}

// LogStats describes a replica's raft log.
type LogStats struct {
	First uint64 `json:"first_index"`
	Last  uint64 `json:"last_index"`
	Bytes uint64 `json:"bytes"`
	// Oldest is the position of the event before the oldest one left. The feed can be read after
	// it.
	Oldest string `json:"oldest_position"`
	// of the oldest entry left, in seconds since 1970
	OldestTime int64 `json:"oldest_time,omitempty"`
	// LimitBytes and LimitSeconds bound how much of the log consumers can hold back, and for how
	// long.
	LimitBytes   uint64 `json:"consumer_limit_bytes"`
	LimitSeconds int64  `json:"consumer_limit_seconds"`
}

// ReplicationStats holds a partition's replication figures in /stats.
type ReplicationStats struct {
	Replicates bool  `json:"replicates"`
	Watermark  int64 `json:"watermark"` // ns since 1970
	// Senders lists other clusters' partitions that send changes here. Peers lists the clusters
	// that receive this partition's changes.
	Senders       []SenderStats `json:"senders,omitempty"`
	Peers         []LogPeer     `json:"peers,omitempty"`
	ConflictRows  uint64        `json:"conflict_log_rows"`
	ConflictBytes uint64        `json:"conflict_log_bytes"`
	Diverged      uint64        `json:"diverged_keys"`
	// by reason, since this replica leads
	Conflicts map[string]uint64 `json:"conflicts,omitempty"`
}

// SenderStats is the progress of another cluster's partition that sends changes here.
type SenderStats struct {
	Sender    string `json:"sender"`
	Reached   string `json:"reached"`
	Time      int64  `json:"time"` // ns since 1970
	Syncing   bool   `json:"syncing"`
	NeedsSync bool   `json:"needs_sync"`
}

// ConsumerJSON returns a consumer as the HTTP API writes it: the given members, then the figures in
// whole seconds, without the history.
func ConsumerJSON(c event.Consumer, members ...any) json.RawMessage {
	c.Lag, c.Headroom, c.History = c.Lag.Truncate(time.Second), c.Headroom.Truncate(time.Second), 0
	c.TimeLeft = c.TimeLeft.Truncate(time.Second)
	return c.JSON(members...)
}

// HeldFor returns the ID, Lost and TimeLeft of each consumer.
func (p *PartitionStats) HeldFor() (all []event.Consumer) {
	for _, raw := range p.Consumers {
		var c struct {
			ID       string   `json:"id"`
			Lost     bool     `json:"lost"`
			Headroom float64  `json:"headroom_seconds"`
			Left     *float64 `json:"seconds_left"` // earlier releases lack it
		}
		if json.Unmarshal(raw, &c) == nil {
			left := time.Duration(*cmp.Or(c.Left, &c.Headroom)) * time.Second
			all = append(all, event.Consumer{ID: c.ID, Lost: c.Lost, TimeLeft: left})
		}
	}
	return all
}
