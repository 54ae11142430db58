package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
)

// Validate returns all errors in the configuration at once.
func (c *Config) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if c.ClusterID == "" {
		bad("cluster_id is missing")
	} else if err := meta.ValidateClusterID(c.ClusterID); err != nil {
		bad("cluster_id: %w", err)
	}
	if len(c.EtcdAddresses) == 0 {
		bad("etcd_cluster_addresses is missing: give etcd's client addresses, as in http://127.0.0.1:2379")
	}
	before := len(errs)
	for _, a := range c.EtcdAddresses {
		if _, _, err := hostPort("etcd_cluster_addresses", strings.TrimPrefix(a, "https://")); err != nil {
			errs = append(errs, err)
		}
	}
	if err := c.Access.Validate(c.EtcdAddresses); err != nil && len(errs) == before {
		errs = append(errs, err)
	}
	if err := c.Settings.Validate(); err != nil {
		errs = append(errs, err)
	}
	if c.DataDir == "" {
		bad("data_dir is missing")
	}
	if c.BroadcastAddr == "" && c.BroadcastInterface == "" {
		bad("broadcast_address is missing: " +
			"give the address by which the other nodes and clients reach this one (or broadcast_interface)")
	}
	if err := meta.ValidateHost(c.BroadcastAddr); err != nil && c.BroadcastAddr != "" {
		bad("broadcast_address %w", err)
	}
	between := func(key string, v, lo, hi int64) {
		if v < lo || v > hi {
			bad("%s is %d: want %d to %d", key, v, lo, hi)
		}
	}
	between("tick_ms", int64(c.TickMS), 10, 10000)
	between("election_tick", int64(c.ElectionTick), 5, 1000)
	between("stop_seconds", c.StopSeconds, 1, 3600)
	if c.LeaderReturnSeconds != nil {
		between("leader_return_seconds", *c.LeaderReturnSeconds, 0, 86400)
	}
	between("scrub_seconds", c.ScrubSeconds, 0, 365*86400)
	between("scrub_bytes_per_second", c.ScrubBytesPerSecond, 64<<10, 1<<40)
	if _, err := c.Allowed(); err != nil {
		errs = append(errs, err)
	}
	errs = append(errs, c.Bind.validate()...)
	errs = append(errs, c.SnapshotConfig.validate()...)
	const most = 1 << 60
	between("etcd_compact_seconds", c.CompactSeconds, 0, most/int64(time.Second))
	between("etcd_quota_bytes", c.QuotaBytes, 1<<20, most)
	between("wal_max_disk_bytes", c.WALMaxDiskBytes, 0, most)
	between("disk_reserve_bytes", c.DiskReserveBytes, 0, most)
	between("wal_retain_seconds", c.WALRetainSeconds, 0, most)
	between("wal_retain_bytes", c.WALRetainBytes, 0, most)
	between("wal_consumer_seconds", c.WALConsumerSeconds, 60, 10*365*24*3600)
	unsetOrFrom := func(key string, v, lo int64) {
		if v != 0 {
			between(key, v, lo, most)
		}
	}
	unsetOrFrom("wal_consumer_bytes", c.WALConsumerBytes, 1<<20)
	unsetOrFrom("memory_bytes", c.MemoryBytes, memory.Least)
	between("row_cache_bytes", c.RowCacheBytes, 0, 256<<30)
	between("rocksdb_opts.block_cache", c.RocksDB.BlockCache, 0, most)
	between("rocksdb_opts.write_buffer_size", c.RocksDB.WriteBufferSize, 0, most)
	between("rocksdb_opts.rate_bytes_per_sec", c.RocksDB.RateBytesPerSec, 0, most)
	between("max_key_bytes", int64(c.MaxKeyBytes), 0, limits.Key)
	between("max_subkey_bytes", int64(c.MaxSubKeyBytes), 0, limits.SubKey)
	between("max_value_bytes", int64(c.MaxValueBytes), 0, limits.Value)
	between("max_batch", int64(c.MaxBatch), 0, int64(limits.Elements(limits.MaxEvent)))
	between("max_pfadd", int64(c.MaxPFAdd), 0, int64(limits.Elements(limits.MaxEvent)))
	between("max_scan_count", int64(c.MaxScanCount), 1, 1_000_000)
	const leastValue = 8 << 20 // unless max_value_bytes asks for less
	between("max_event_bytes", int64(c.MaxEventBytes), 2*int64(cmp.Or(c.MaxValueBytes, leastValue)), limits.MaxEvent)
	between("max_bit_offset", c.MaxBitOffset, 0, 8*int64(c.Limits().Value)-1)
	between("max_script_seconds", c.MaxScriptSeconds, 0, 60)
	between("client_timeout_seconds", c.ClientTimeoutSeconds, 0, math.MaxInt32)
	between("max_clients", int64(c.MaxClients), 0, 10000)
	between("slowlog_log_slower_than", c.SlowlogSlowerThan, -1, most)
	between("slowlog_max_len", c.SlowlogMaxLen, 0, 1<<20)
	between("latency_monitor_threshold_ms", c.LatencyThresholdMS, 0, most)
	between("max_scan_job", int64(c.MaxScanJob), 0, 100_000)
	unsetOrFrom("changefeed_memory_bytes", c.ChangefeedMemoryBytes, 1<<20)
	const year = 365 * 24 * 3600
	between("max_clock_offset", c.MaxClockOffset, 1, year)
	between("tombstone_ttl", c.TombstoneTTL, 60, 10*year)
	between("conflict_log_seconds", c.ConflictLogSeconds, 60, 100*year)
	between("conflict_log_bytes", c.ConflictLogBytes, 1<<20, most)
	between("conflict_content_bytes", c.ConflictContentBytes, 64, 1<<20)
	unsetOrFrom("replay_memory_bytes", c.ReplayMemoryBytes, 1<<20)
	between("max_keys", int64(c.MaxKeys), 0, command.MostKeys)
	errs = append(errs, c.SyncRoleConfig.validate())
	return errors.Join(append(errs, c.validatePorts()...)...)
}

// validatePorts checks the ports' range, and that none is used twice.
func (c *Config) validatePorts() (errs []error) {
	takenBy := map[int]string{}
	take := func(key string, port int) {
		if port < 1 || port > 65535 {
			errs = append(errs, fmt.Errorf("%s is %d: want 1 to 65535", key, port))
		} else if other, taken := takenBy[port]; taken {
			errs = append(errs, fmt.Errorf("%s is %d: %s has that port", key, port, other))
		}
		takenBy[port] = key
	}
	take("redis_api_port", c.RedisPort)
	take("http_api_port", c.HTTPPort)
	take("grpc_api_port", c.GRPCPort)
	if _, port, err := hostPort("local_raft_addr", c.LocalRaftAddr); err != nil {
		errs = append(errs, err)
	} else {
		take("local_raft_addr", port)
	}
	for key, ports := range map[string]map[string]int{
		"namespace_ports": c.NamespacePorts, "cluster_ports": c.ClusterPorts, "sentinel_ports": c.SentinelPorts,
	} {
		for _, ns := range slices.Sorted(maps.Keys(ports)) {
			if err := meta.ValidateNamespaceName(ns); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", key, err))
			}
			if ports[ns] != 0 {
				take(key+"."+ns, ports[ns])
			}
			if key == "sentinel_ports" && ports[ns] != 0 && c.NamespacePorts[ns] == 0 {
				errs = append(errs, fmt.Errorf("%s.%s: Sentinel names the port in namespace_ports: add one there",
					key, ns))
			}
		}
	}
	return errs
}

// RaftListen returns the raft transport's listen address as host:port.
func (c *Config) RaftListen() string {
	host, port, _ := hostPort("local_raft_addr", c.LocalRaftAddr) // Validate has checked it
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// Broadcast returns the address by which clients and other nodes reach this node: broadcast_addr,
// or the first address of broadcast_interface.
func (c *Config) Broadcast() (string, error) {
	if c.BroadcastAddr != "" {
		return c.BroadcastAddr, nil
	}
	return configfile.AddressOf(c.BroadcastInterface)
}

// Node returns the node's registration, without id, hostname and version.
func (c *Config) Node() (meta.Node, error) {
	broadcast, err := c.Broadcast()
	if err != nil {
		return meta.Node{}, err
	}
	host, port, err := hostPort("local_raft_addr", c.LocalRaftAddr)
	if err != nil {
		return meta.Node{}, err
	}
	if ip := net.ParseIP(host); host == "" || (ip != nil && ip.IsUnspecified()) {
		host = broadcast
	}
	return meta.Node{
		BroadcastAddr: broadcast, RedisPort: c.RedisPort, HTTPPort: c.HTTPPort, GRPCPort: c.GRPCPort,
		RaftAddr:       net.JoinHostPort(host, strconv.Itoa(port)),
		NamespacePorts: withoutZero(c.NamespacePorts), ClusterPorts: withoutZero(c.ClusterPorts),
		SentinelPorts: withoutZero(c.SentinelPorts), Tags: c.Tags,
	}, nil
}

func withoutZero(ports map[string]int) map[string]int {
	some := maps.Clone(ports)
	maps.DeleteFunc(some, func(_ string, port int) bool { return port == 0 })
	return some
}
