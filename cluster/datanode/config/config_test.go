package config

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
)

const least = `"cluster_id":"c","etcd_cluster_addresses":"http://127.0.0.1:2379","data_dir":"d","broadcast_addr":"10.0.0.1"`

func TestDefaults(t *testing.T) {
	for _, text := range []string{"{" + least + "}", `{"server_conf":{` + least + "}}"} {
		got, err := Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		want := &Config{
			ClusterID: "c", EtcdAddresses: configfile.Addresses{"http://127.0.0.1:2379"}, DataDir: "d",
			BroadcastAddr: "10.0.0.1",
			RedisPort:     12381, HTTPPort: 12380, GRPCPort: 12382, LocalRaftAddr: "http://0.0.0.0:12379", StopSeconds: 30, TickMS: 100, ElectionTick: 10, MaxScanJob: 10, RunChangefeeds: true, CommandLimits: defaultLimits(),
			ClientConfig:       ClientConfig{SlowlogSlowerThan: 10000, SlowlogMaxLen: 128},
			WALConsumerSeconds: 259200, EtcdConfig: EtcdConfig{CompactSeconds: 3600, QuotaBytes: 2147483648},
			ReplicationConfig: ReplicationConfig{
				MaxClockOffset: 60, TombstoneTTL: 864000, ConflictLogSeconds: 2592000, ConflictLogBytes: 268435456, ConflictContentBytes: 16384,
			},
			SnapshotConfig: SnapshotConfig{SnapshotTransfer: "builtin", DataRsyncModule: "zanredisdb", DataRsyncPort: 873, RsyncLimit: 51200},
			ScrubConfig:    ScrubConfig{ScrubSeconds: 86400, ScrubBytesPerSecond: 16777216},
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
		if got.RaftListen() != "0.0.0.0:12379" {
			t.Fatalf("raft listens on %s", got.RaftListen())
		}
		n, err := got.Node()
		if err != nil || n.RaftAddr != "10.0.0.1:12379" || n.BroadcastAddr != "10.0.0.1" {
			t.Fatalf("node %+v, %v", n, err)
		}
	}
}

func TestEverything(t *testing.T) {
	file := filepath.Join(t.TempDir(), "node.json")
	text := `{` + least + `,
		"redis_api_port":1,"http_api_port":2,"grpc_api_port":3,"local_raft_addr":"127.0.0.1:4",
		"namespace_ports":{"default":5,"none":0},"cluster_ports":{"default":6},
		"bind":{"http_api_port":"127.0.0.1,::1"},"allow":["10.1.0.0/16","10.2.0.1"],"stop_seconds":7,"leader_return_seconds":8,
		"tags":{"ssd":"","dc_info":"dc1"},"tick_ms":200,"election_tick":30,
		"wal_max_disk_bytes":1000,"wal_retain_seconds":60,"wal_retain_bytes":500,"wal_consumer_seconds":3600,"wal_consumer_bytes":2000000,
		"max_key_bytes":20,"max_subkey_bytes":21,"max_value_bytes":22,"max_batch":23,"max_pfadd":24,"max_scan_count":25,"max_bit_offset":26,"max_keys":27,"max_event_bytes":33554432,"max_scan_job":28,"disk_reserve_bytes":29,"run_changefeeds":false,"changefeed_memory_bytes":2097152,"syncer_write_only":true,
		"max_clock_offset":5,"tombstone_ttl":3600,"conflict_log_seconds":7200,"conflict_log_bytes":3000000,"conflict_content_bytes":100,"replay_memory_bytes":110000000,
		"snapshot_transfer":"rsync","data_rsync_module":"m","data_rsync_port":31,"rsync_limit":64,"scrub_seconds":60,"scrub_bytes_per_second":70000,
		"etcd_user":"u","etcd_password_file":"f","etcd_compact_seconds":0,"etcd_quota_bytes":8589934592,
		"rocksdb_opts":{"block_cache":1,"write_buffer_size":2,"rate_bytes_per_sec":3}}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	n, err := c.Node()
	if err != nil || n.RaftAddr != "127.0.0.1:4" || !reflect.DeepEqual(n.NamespacePorts, map[string]int{"default": 5}) || n.Tags["dc_info"] != "dc1" {
		t.Fatalf("node %+v, %v", n, err)
	}
	if l := c.Limits(); l != (command.Limits{Key: 20, SubKey: 21, Value: 22, Batch: 23, PFAdd: 24, ScanCount: 25, BitOffset: 26, Keys: 27, Event: 33554432}) {
		t.Errorf("limits %+v", l)
	}
	if c.WALConsumerSeconds != 3600 || c.WALConsumerBytes != 2000000 {
		t.Errorf("consumers hold %d s, %d bytes", c.WALConsumerSeconds, c.WALConsumerBytes)
	}
	if c.EtcdConfig != (EtcdConfig{Access: meta.Access{User: "u", PasswordFile: "f"}, QuotaBytes: 8 << 30}) {
		t.Errorf("etcd %+v", c.EtcdConfig)
	}
	if c.SnapshotConfig != (SnapshotConfig{SnapshotTransfer: "rsync", DataRsyncModule: "m", DataRsyncPort: 31, RsyncLimit: 64}) || c.Module() != "m" {
		t.Errorf("snapshots %+v", c.SnapshotConfig)
	}
	if !c.SyncerWriteOnly {
		t.Error("syncer_write_only isn't read")
	}
	if c.RunChangefeeds || c.ChangefeedMemoryBytes != 2<<20 {
		t.Errorf("changefeeds %v, %d bytes", c.RunChangefeeds, c.ChangefeedMemoryBytes)
	}
	if r := c.Replication(); r != (partition.Replication{
		MaxClockOffset: 5 * time.Second, TombstoneTTL: time.Hour, ConflictAge: 2 * time.Hour, ConflictBytes: 3000000, ContentLimit: 100,
	}) || c.ReplayMemoryBytes != 110000000 {
		t.Errorf("replication %+v, %d bytes", r, c.ReplayMemoryBytes)
	}
	if c.MaxScanJob != 28 || c.DiskReserveBytes != 29 {
		t.Errorf("scan jobs %d, reserve %d", c.MaxScanJob, c.DiskReserveBytes)
	}
	if l := Default().Limits(); l != command.DefaultLimits {
		t.Errorf("default limits %+v", l)
	}
	b, err := json.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	again, err := Parse(b)
	if err != nil || !reflect.DeepEqual(again, c) {
		t.Fatalf("written and read again: %+v, %v", again, err)
	}
}

// TestLimitsThatAreNotSet checks that they follow the others, also after the file was written again.
func TestLimitsThatAreNotSet(t *testing.T) {
	type follow struct{ value, batch, bit int }
	for keys, want := range map[string]follow{
		``:                             {32 << 20, 2 << 20, 256<<20 - 1},
		`,"max_event_bytes":16777216`:  {8 << 20, 512 << 10, 64<<20 - 1},
		`,"max_event_bytes":268435456`: {32 << 20, 8 << 20, 256<<20 - 1},
		`,"max_value_bytes":10`:        {10, 2 << 20, 79},
		`,"max_value_bytes":8388608,"max_batch":5000,"max_bit_offset":16777216`: {8 << 20, 5000, 16 << 20},
	} {
		text := []byte(`{` + least + keys + `}`)
		for range 2 {
			c, err := Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			if l := c.Limits(); (follow{l.Value, l.Batch, int(l.BitOffset)}) != want {
				t.Errorf("%s: %+v, want %+v", keys, l, want)
			}
			if text, err = json.Marshal(c); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestPathsInTheHomeDirectory(t *testing.T) {
	t.Setenv("HOME", "/home/ada")
	c, err := Parse([]byte(`{"cluster_id":"c","etcd_cluster_addresses":"http://127.0.0.1:2379","data_dir":"~/d",` +
		`"broadcast_address":"127.0.0.1","audit_log_file":"~/audit"}`))
	if err != nil || c.DataDir != "/home/ada/d" || c.AuditLogFile != "/home/ada/audit" {
		t.Errorf("got %+v, %v", c, err)
	}
}

// TestErrors checks that each error names its key, so that an operator finds it.
func TestErrors(t *testing.T) {
	for text, want := range map[string]string{
		`{`:                              "line 1",
		`{}`:                             "cluster_id is missing",
		`{"cluster_id":"c"}`:             "etcd_cluster_addresses is missing",
		`{` + least + `,"redis_prot":1}`: `unknown key "redis_prot"`,
		`{` + least + `,"keep_wall":80}`: `unknown key "keep_wall"`,
		`{` + least + `,"rocksdb_opts":{"blocks":1}}`:                      `unknown key "blocks"`,
		"{" + least + ",\n\"tick_ms\":\"fast\"}":                           "line 2: key tick_ms",
		`{` + least + `,"data_dri":"d"}`:                                   `unknown key "data_dri": did you mean "data_dir"?`,
		`{` + least + `,"rocksdb_opts":{"blok_cache":1}}`:                  `did you mean "block_cache"?`,
		"{" + least + ",\n// the tick\n\"tick_ms\":50}":                    "line 2: JSON has no comments",
		"{" + least + ",\n\"allow\":[\"all\",\n]}":                         "line 2: JSON has no comma before ]",
		`{` + least + `,"tick_ms":1}`:                                      "tick_ms is 1: want 10 to 10000",
		`{` + least + `,"namespace_ports":{"a":null}}`:                     "key namespace_ports.a has a null",
		`{` + least + `,"redis_api_port":null}`:                            "key redis_api_port has a null",
		`{` + least + `,"allow":["10.1.0.1",null]}`:                        "key allow[] has a null",
		`{` + least + `,"tick_ms":50,"TICK_MS":60}`:                        "key TICK_MS stands there twice",
		`{` + least + `,"tags":null,"local_raft_addr":"a/b:1"}`:            `host "a/b": want a host name`,
		`{"broadcast_addr":"127.0.0.1:15667"}`:                             `broadcast_address "127.0.0.1:15667": want a host name`,
		`{"broadcast_addr":"http://db1"}`:                                  `broadcast_address "http://db1"`,
		`{` + least + `,"election_tick":4}`:                                "election_tick is 4",
		`{` + least + `,"redis_api_port":70000}`:                           "redis_api_port is 70000",
		`{` + least + `,"redis_api_port":12380}`:                           "redis_api_port has that port",
		`{` + least + `,"namespace_ports":{"a-b":1}}`:                      `"a-b"`,
		`{` + least + `,"namespace_ports":{"a":12381}}`:                    "namespace_ports.a is 12381",
		`{` + least + `,"local_raft_addr":"x"}`:                            `local_raft_addr "x"`,
		`{` + least + `,"local_raft_addr":"http://x:y"}`:                   `port "y"`,
		`{` + least + `,"row_cache_bytes":-1}`:                             "row_cache_bytes is -1",
		`{` + least + `,"wal_retain_bytes":-1}`:                            "wal_retain_bytes is -1",
		`{` + least + `,"wal_consumer_seconds":0}`:                         "wal_consumer_seconds is 0: want 60 to",
		`{` + least + `,"wal_consumer_bytes":1}`:                           "wal_consumer_bytes is 1: want 1048576 to",
		`{` + least + `,"max_key_bytes":-1}`:                               "max_key_bytes is -1: want 0 to 65536",
		`{` + least + `,"max_subkey_bytes":-1}`:                            "max_subkey_bytes is -1",
		`{` + least + `,"max_value_bytes":99999999}`:                       "max_value_bytes is 99999999: want 0 to 33554432",
		`{` + least + `,"max_batch":-1}`:                                   "max_batch is -1",
		`{` + least + `,"max_pfadd":-1}`:                                   "max_pfadd is -1",
		`{` + least + `,"max_scan_count":0}`:                               "max_scan_count is 0",
		`{` + least + `,"max_value_bytes":10,"max_bit_offset":80}`:         "max_bit_offset is 80: want 0 to 79",
		`{` + least + `,"changefeed_memory_bytes":1000}`:                   "changefeed_memory_bytes is 1000: want 1048576 to",
		`{` + least + `,"max_clock_offset":0}`:                             "max_clock_offset is 0: want 1 to",
		`{` + least + `,"snapshot_transfer":"cp"}`:                         `snapshot_transfer is "cp": want "builtin" or "rsync"`,
		`{` + least + `,"data_rsync_module":"a b"}`:                        `data_rsync_module is "a b"`,
		`{` + least + `,"rsync_limit":63}`:                                 "rsync_limit is 63 KiB/s: want 64 to",
		`{` + least + `,"tombstone_ttl":59}`:                               "tombstone_ttl is 59: want 60 to",
		`{` + least + `,"conflict_log_seconds":1}`:                         "conflict_log_seconds is 1",
		`{` + least + `,"conflict_log_bytes":1}`:                           "conflict_log_bytes is 1: want 1048576 to",
		`{` + least + `,"conflict_content_bytes":2000000}`:                 "conflict_content_bytes is 2000000: want 64 to 1048576",
		`{` + least + `,"replay_memory_bytes":1000}`:                       "replay_memory_bytes is 1000: want 1048576 to",
		`{` + least + `,"max_keys":-1}`:                                    "max_keys is -1",
		`{` + least + `,"etcd_password_file":"f"}`:                         "no effect without etcd_user",
		`{` + least + `,"etcd_ca_file":"f"}`:                               "begin etcd's addresses with https://",
		`{` + least + `,"etcd_key_file":"f"}`:                              "belong together",
		`{` + least + `,"etcd_compact_seconds":-1}`:                        "etcd_compact_seconds is -1",
		`{` + least + `,"allow":["all","10.1.0.1"]}`:                       `allow: "all"`,
		`{` + least + `,"allow":"10.1/16"}`:                                `"10.1/16": want an address`,
		`{` + least + `,"bind":"localhost"}`:                               `bind: "localhost": want an address`,
		`{` + least + `,"bind":["10.1.0.1","10.1.0.1"]}`:                   "10.1.0.1 stands there twice",
		`{` + least + `,"bind":{"raft":"10.1.0.1"}}`:                       `unknown port "raft": want one of redis_api_port`,
		`{` + least + `,"stop_seconds":0}`:                                 "stop_seconds is 0",
		`{"server_conf":{` + least + `},"other":1}`:                        "keys beside server_conf: other",
		`{"cluster_id":"a b"}`:                                             `cluster id "a b"`,
		`{"etcd_cluster_addresses":["nope"]}`:                              `etcd_cluster_addresses "nope"`,
		`{"cluster_id":"c","etcd_cluster_addresses":"h:1","data_dir":"d"}`: "broadcast_address is missing",
	} {
		_, err := Parse([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s:\ngot  %v\nwant %s", text, err, want)
		}
	}
	if _, err := Load(filepath.Join(t.TempDir(), "none.json")); err == nil {
		t.Error("a file that isn't there was loaded")
	}
}

func TestBroadcastInterface(t *testing.T) {
	c := &Config{BroadcastInterface: "no such interface"}
	if _, err := c.Broadcast(); err == nil || !strings.Contains(err.Error(), "broadcast_interface") {
		t.Fatalf("got %v", err)
	}
}

func TestAddressHasTwoNames(t *testing.T) {
	c, err := Parse([]byte("{" + strings.Replace(least, "broadcast_addr", "broadcast_address", 1) + "}"))
	if err != nil || c.BroadcastAddr != "10.0.0.1" {
		t.Errorf("got %+v, %v", c, err)
	}
	_, err = Parse([]byte("{" + least + `,"broadcast_address":"10.0.0.2"}`))
	if err == nil || !strings.Contains(err.Error(), "the same key") {
		t.Errorf("two different addresses: %v", err)
	}
}
