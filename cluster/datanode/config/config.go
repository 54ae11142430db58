// Package config reads and checks a data node's configuration file.
//
// The file is JSON. Its keys are those that ZanKV's operators know, either at the top level or, as
// in ZanKV's own files, within one object "server_conf". An unknown key is an error that names it,
// so that no setting is silently ignored. Keys of the original ZanKV that have no effect here are
// listed for a warning (original.go).
package config

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
	"github.com/zankv/zankv/cluster/partition"
)

// Config is a data node's configuration. Default has the defaults.
type Config struct {
	// ClusterID and EtcdAddresses identify the cluster and its metadata. Required.
	ClusterID     string               `json:"cluster_id"`
	EtcdAddresses configfile.Addresses `json:"etcd_cluster_addresses"`
	EtcdConfig
	// BroadcastAddr is the address by which clients and other nodes reach this node. Without it,
	// the first address of BroadcastInterface is used.
	BroadcastAddr      string `json:"broadcast_addr,omitempty"`
	BroadcastInterface string `json:"broadcast_interface,omitempty"`
	// DataDir holds all data of the node. Required.
	DataDir string `json:"data_dir"`
	// The node listens on these ports, on the addresses of Bind.
	RedisPort int `json:"redis_api_port"` // 12381
	HTTPPort  int `json:"http_api_port"`  // 12380
	GRPCPort  int `json:"grpc_api_port"`  // 12382
	// LocalRaftAddr is where the raft transport listens: host:port or http://host:port. Default:
	// http://0.0.0.0:12379.
	LocalRaftAddr string `json:"local_raft_addr"`
	// NamespacePorts and ClusterPorts map namespaces to ports of their own. Cluster ports speak
	// Redis Cluster's protocol. Port 0: none.
	NamespacePorts map[string]int `json:"namespace_ports,omitempty"`
	ClusterPorts   map[string]int `json:"cluster_ports,omitempty"`
	// SentinelPorts speak Redis Sentinel's protocol, and name ports of NamespacePorts.
	SentinelPorts map[string]int `json:"sentinel_ports,omitempty"`
	AccessConfig
	secure.Settings
	SyncRoleConfig
	ScrubConfig
	// StopSeconds bounds a planned stop (default 30). After that the process ends as it is.
	StopSeconds int64 `json:"stop_seconds"`
	// LeaderReturnSeconds is the pause after which a node gives one partition back to its preferred leader.
	// 0 means never. With nil, a node that has caught up gets all its partitions back within a minute.
	LeaderReturnSeconds *int64 `json:"leader_return_seconds,omitempty"`
	// LogLevel is the lowest level that is logged (default info).
	LogLevel loglevel.Level `json:"log_level,omitempty"`
	// Tags guide the placement of replicas; dc_info names the data centre.
	Tags map[string]string `json:"tags,omitempty"`
	// TickMS is a raft tick in milliseconds, 10 to 10000 (default 100). ElectionTick is the
	// election timeout in ticks, 5 to 1000 (default 10).
	TickMS       int `json:"tick_ms"`
	ElectionTick int `json:"election_tick"`
	// WALMaxDiskBytes caps the log's disk space and overrides every retention. 0 means a quarter
	// of the disk. A lack of free space lowers it.
	WALMaxDiskBytes int64 `json:"wal_max_disk_bytes,omitempty"`
	// WALRetainSeconds and WALRetainBytes (per partition) are how much of the log is kept for
	// consumers without a registered position: all entries younger than that, and at least the
	// newest ones of that size. 0 means 24 hours and 64 MiB. A namespace's own settings override
	// them.
	WALRetainSeconds int64 `json:"wal_retain_seconds,omitempty"`
	WALRetainBytes   int64 `json:"wal_retain_bytes,omitempty"`
	// WALConsumerSeconds and WALConsumerBytes (per partition) bound how much of the log consumers
	// with a registered position can hold back: by default entries up to 259200 seconds (72 h) old,
	// of any size. wal_max_disk_bytes overrides both.
	WALConsumerSeconds int64 `json:"wal_consumer_seconds"`
	WALConsumerBytes   int64 `json:"wal_consumer_bytes,omitempty"`
	// MemoryBytes bounds the node's memory. 0 means the container's limit, or else the machine's memory.
	MemoryBytes int64 `json:"memory_bytes,omitempty"`
	// RowCacheBytes bounds the cache of recently used keys. 0 means a share of MemoryBytes. It takes at
	// least 32 MiB.
	RowCacheBytes int64 `json:"row_cache_bytes,omitempty"`
	// RunChangefeeds says whether this node runs partitions of changefeeds (default true). If it
	// doesn't, it still answers requests about changefeeds and stores definitions.
	// ChangefeedMemoryBytes bounds the events on their way to sinks, over all changefeeds that the
	// node runs. 0 means a share of MemoryBytes.
	RunChangefeeds        bool  `json:"run_changefeeds"`
	ChangefeedMemoryBytes int64 `json:"changefeed_memory_bytes,omitempty"`
	// SyncerWriteOnly is the initial role of partitions that were never switched (POST
	// /synceronly). When this node first leads such a partition, only the syncer may write to it
	// from then on. Use the same value on all nodes of a cluster.
	SyncerWriteOnly bool `json:"syncer_write_only,omitempty"`
	// StartClosed lets only the syncer write after the whole cluster was down, until POST
	// /synceronly?enable=false.
	StartClosed bool `json:"start_closed,omitempty"`
	ReplicationConfig
	SnapshotConfig
	// DiskReserveBytes is the space that should stay free on the disk of data_dir. Below it the
	// node warns; below a fifth of it the alarm is critical and clients can only read and delete. 0
	// means a seventh of the disk, at most 50 GiB.
	DiskReserveBytes int64 `json:"disk_reserve_bytes,omitempty"`
	// MaxScanJob bounds the scans of tables that run at the same time (default 10). More are
	// refused.
	MaxScanJob int `json:"max_scan_job"`
	CommandLimits
	ClientConfig
	RocksDB RocksConfig `json:"rocksdb_opts"`
	// Ignored lists the keys of the file that have no effect.
	Ignored []string `json:"-"`
}

// EtcdConfig configures how the node uses etcd.
type EtcdConfig struct {
	meta.Access
	// CompactSeconds is how much of its history etcd keeps (default 3600). The nodes compact the
	// rest, but only if etcd holds no other applications' keys. 0 leaves compaction to etcd.
	CompactSeconds int64 `json:"etcd_compact_seconds"`
	// QuotaBytes must equal etcd's --quota-backend-bytes (default 2147483648, as in etcd). Displays
	// and alerts use it.
	QuotaBytes int64 `json:"etcd_quota_bytes"`
}

func defaultEtcd() EtcdConfig { return EtcdConfig{CompactSeconds: 3600, QuotaBytes: 2 << 30} }

// ReplicationConfig configures how changes from other clusters are applied. Use the same values on
// all nodes of a cluster.
type ReplicationConfig struct {
	// MaxClockOffset is how many seconds a change from another cluster may be ahead of this node's
	// clock (default 60). One that is further ahead stops its sender.
	MaxClockOffset int64 `json:"max_clock_offset"`
	// TombstoneTTL is the longest time in seconds for which deletions are remembered for other
	// clusters (default 864000, 10 days). A cluster that was away for longer needs a full sync.
	TombstoneTTL int64 `json:"tombstone_ttl"`
	// ConflictLogSeconds and ConflictLogBytes (per partition) bound the age and the size of the
	// conflict log (default 2592000, 30 days, and 268435456). ConflictContentBytes bounds how much
	// of a value a row shows (default 16384). Of a longer value the row also has the size and a
	// digest.
	ConflictLogSeconds   int64 `json:"conflict_log_seconds"`
	ConflictLogBytes     int64 `json:"conflict_log_bytes"`
	ConflictContentBytes int64 `json:"conflict_content_bytes"`
	// ReplayMemoryBytes bounds the memory for changes from other clusters. 0 means a share of
	// MemoryBytes. The node uses at least three times max_event_bytes, because a range of one event
	// must fit, packed and unpacked.
	ReplayMemoryBytes int64 `json:"replay_memory_bytes,omitempty"`
}

func defaultReplication() ReplicationConfig {
	return ReplicationConfig{
		MaxClockOffset: 60, TombstoneTTL: 10 * 24 * 3600, ConflictLogSeconds: 30 * 24 * 3600, ConflictLogBytes: 256 << 20, ConflictContentBytes: 16 << 10,
	}
}

// Replication returns the settings in the form that partitions need.
func (r *ReplicationConfig) Replication() partition.Replication {
	return partition.Replication{
		MaxClockOffset: time.Duration(r.MaxClockOffset) * time.Second, TombstoneTTL: time.Duration(r.TombstoneTTL) * time.Second,
		ConflictAge: time.Duration(r.ConflictLogSeconds) * time.Second, ConflictBytes: r.ConflictLogBytes, ContentLimit: int(r.ConflictContentBytes),
	}
}

// CommandLimits bounds the arguments of one command. A command must satisfy the limits of the node
// that its client is connected to and those of its partition's leader. Limits on reading the state,
// as of KEYS or a scan, are the leader's. So nodes may differ, but raise a limit on all of them
// before clients rely on it. After a limit is lowered, stored data stays readable.
//
// A limit of 0 isn't set. It follows from MaxEventBytes then: see command.Limits.SetDefaults.
type CommandLimits struct {
	// MaxKeyBytes is the longest key without its namespace, MaxSubKeyBytes the longest field or
	// member, MaxValueBytes the longest string, field's value or list item.
	MaxKeyBytes    int `json:"max_key_bytes,omitempty"`
	MaxSubKeyBytes int `json:"max_subkey_bytes,omitempty"`
	MaxValueBytes  int `json:"max_value_bytes,omitempty"`
	// MaxBatch is the largest number of keys, fields, members or items in a command, MaxPFAdd the
	// same for PFADD.
	MaxBatch int `json:"max_batch,omitempty"`
	MaxPFAdd int `json:"max_pfadd,omitempty"`
	// MaxScanCount is the largest COUNT of a scan (default 5000). A larger COUNT is reduced to it.
	MaxScanCount int `json:"max_scan_count"`
	// MaxBitOffset is the highest offset of a bit.
	MaxBitOffset int64 `json:"max_bit_offset,omitempty"`
	// MaxKeys is how many keys KEYS examines.
	MaxKeys int `json:"max_keys,omitempty"`
	// MaxEventBytes is the size of the largest change event, and so bounds the changes of one
	// command (default 64 MiB).
	MaxEventBytes int `json:"max_event_bytes"`
	// MaxScriptSeconds is how long a script may run. 0 means 5.
	MaxScriptSeconds int64 `json:"max_script_seconds,omitempty"`
}

func defaultLimits() CommandLimits {
	return CommandLimits{MaxScanCount: command.DefaultLimits.ScanCount, MaxEventBytes: command.DefaultLimits.Event}
}

// Limits returns the limits that are in force, including those that aren't set.
func (l *CommandLimits) Limits() command.Limits {
	all := command.Limits{
		Key: l.MaxKeyBytes, SubKey: l.MaxSubKeyBytes, Value: l.MaxValueBytes, Batch: l.MaxBatch, PFAdd: l.MaxPFAdd,
		ScanCount: l.MaxScanCount, BitOffset: l.MaxBitOffset, Keys: l.MaxKeys, Event: l.MaxEventBytes,
		Script: time.Duration(l.MaxScriptSeconds) * time.Second,
	}
	all.SetDefaults()
	return all
}

// RocksConfig configures RocksDB. 0 stands for the engine's default.
type RocksConfig struct {
	BlockCache      int64 `json:"block_cache,omitempty"`       // bytes, shared by all partitions
	WriteBufferSize int64 `json:"write_buffer_size,omitempty"` // bytes, per partition
	Zstd            bool  `json:"zstd,omitempty"`              // for the last level, instead of lz4
	// limits flushes and compactions, shared by all partitions
	RateBytesPerSec int64 `json:"rate_bytes_per_sec,omitempty"`
}

// Load reads and checks a configuration file.
func Load(file string) (*Config, error) {
	b, err := configfile.Read(file)
	if err != nil {
		return nil, err
	}
	c, err := Parse(b)
	if err != nil {
		return nil, fmt.Errorf("config: %s: %w", file, err)
	}
	return c, nil
}

// Default returns a configuration with every default. Required keys are empty.
func Default() *Config {
	return &Config{
		RedisPort: 12381, HTTPPort: 12380, GRPCPort: 12382, LocalRaftAddr: "http://0.0.0.0:12379", StopSeconds: 30,
		WALConsumerSeconds: 72 * 3600,
		TickMS:             100, ElectionTick: 10, MaxScanJob: 10, RunChangefeeds: true, CommandLimits: defaultLimits(),
		ReplicationConfig: defaultReplication(), EtcdConfig: defaultEtcd(), SnapshotConfig: defaultSnapshots(),
		ScrubConfig: defaultScrub(), ClientConfig: defaultClients(),
	}
}

// Parse parses a configuration, fills in the defaults and checks it.
func Parse(b []byte) (c *Config, err error) {
	c = Default()
	file := struct {
		*Config
		Alias string `json:"broadcast_address"`
	}{Config: c}
	if c.Ignored, err = configfile.Decode(b, &file, originalKeys); err != nil {
		return nil, err
	}
	if c.BroadcastAddr, err = configfile.OneAddress(c.BroadcastAddr, file.Alias); err != nil {
		return nil, err
	}
	c.defaultsForZero()
	return c, c.Validate()
}

// hostPort removes an address's scheme and checks the rest.
func hostPort(key, addr string) (host string, port int, err error) {
	bare := strings.TrimSuffix(strings.TrimPrefix(addr, "http://"), "/")
	host, p, err := net.SplitHostPort(bare)
	if err != nil {
		return "", 0, fmt.Errorf("%s %q: want host:port or http://host:port: %w", key, addr, err)
	}
	if err := meta.ValidateHost(host); err != nil && host != "" {
		return "", 0, fmt.Errorf("%s %q: host %w", key, addr, err)
	}
	port, err = strconv.Atoi(p)
	if err != nil || port < 1 || port > 65535 {
		return "", 0, fmt.Errorf("%s %q: port %q: want 1 to 65535", key, addr, p)
	}
	return host, port, nil
}
