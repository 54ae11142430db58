package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

// These files have the keys of the original ZanKV's examples.
const (
	originalNode = `{"server_conf": {
	"cluster_id": %q, "etcd_cluster_addresses": %q, "data_dir": %q,
	"broadcast_interface": "lo0", "broadcast_addr": "", "bind": "127.0.0.1", "tags": {"dc_info": "east", "ssd": ""},
	"redis_api_port": %d, "http_api_port": %d, "grpc_api_port": %d, "local_raft_addr": "http://127.0.0.1:%d",
	"profile_port": 0, "data_rsync_module": "kv", "tick_ms": 100, "election_tick": 5, "max_scan_job": 0,
	"keep_wal": 9, "default_snap_count": 9000, "default_snap_catchup": 900,
	"rocksdb_opts": {"use_shared_cache": true, "block_cache": 0, "max_manifest_file_size": 0,
		"rate_bytes_per_sec": 9000000}
}}`
	originalDriver = `# a placement driver
cluster_id = %q
cluster_leadership_addresses = %q
http_address = "127.0.0.1:%d"
broadcast_interface = "lo"
data_dir = ""
log_dir = "logs"
log_level = 2
profile_port = "0"
balance_ver = "v2"
balance_interval = ["1", "3"]
auto_balance_and_migrate = true
`
)

// TestOriginalFiles starts a cluster as the original's scripts do.
func TestOriginalFiles(t *testing.T) {
	t.Parallel()
	etcd, dir := sharedCluster(t).Nodes[0].Config.EtcdAddresses[0], t.TempDir()
	id := fmt.Sprint("from-files-", rand.Uint32()) // the etcd outlives a repetition of the test
	ports, err := freeport.Find(5)
	must(t, "ports", err)
	write := func(name, text string) string {
		file := filepath.Join(dir, name)
		must(t, name, os.WriteFile(file, []byte(text), 0o600))
		return file
	}
	nodeFile := func(data string) string {
		return write("zankv.conf", fmt.Sprintf(originalNode, id, etcd, data, ports[0], ports[1], ports[2], ports[3]))
	}

	write("myid", "7") // as the original writes it
	refused, err := processes.Run(t.Context(), built.Zankv, "-config", nodeFile(dir))
	must(t, "zankv", err)
	if err := refused.Err(); err == nil || !strings.Contains(err.Error(), "the data is the original ZanKV's") {
		t.Errorf("a node on the original's data: %v", err)
	}

	start := func(program, file, ignored string) {
		p := processes.New(filepath.Base(program), file+".log", program, "-config", file, "-stderrthreshold=1")
		t.Cleanup(p.Kill)
		showLogs(t, p.LogTail)
		must(t, "start", p.StartUntil(t.Context(), " started\""))
		log, err := p.Output()
		must(t, "log", err)
		if strings.Count(log, "ignored=") != 1 || !strings.Contains(log, "ignored="+ignored+",-stderrthreshold\n") {
			t.Errorf("%s: want one warning about %s", p.Name, ignored)
		}
	}
	start(built.Driver, write("placedriver.conf", fmt.Sprintf(originalDriver, id, etcd, ports[4])),
		"balance_ver,data_dir,log_dir,profile_port")
	start(built.Zankv, nodeFile(filepath.Join(dir, "data")), "profile_port,keep_wal,default_snap_count,"+
		"default_snap_catchup,rocksdb_opts.use_shared_cache,rocksdb_opts.max_manifest_file_size")

	create := fmt.Sprintf("http://127.0.0.1:%d/cluster/namespace/create", ports[4]) +
		"?namespace=n&partition_num=2&replicator=1&tags=ssd"
	testkit.Await(t, "a namespace", func() error {
		resp, err := http.Post(create, "", nil)
		if err != nil {
			return err
		}
		if must(t, "answer", resp.Body.Close()); resp.StatusCode != http.StatusOK {
			return fmt.Errorf("answer %s", resp.Status)
		}
		return nil
	})
	client := plain(t, fmt.Sprint("127.0.0.1:", ports[0]))
	ask := []any{"json.mkget"}
	for i, key := range []string{"n:t:a", "n:t:b", "n:t:c", "n:t:d"} {
		doc := fmt.Sprintf(`{"l":[%d]}`, i)
		testkit.Await(t, key, func() error { return client.Do(t.Context(), "json.set", key, "", doc).Err() })
		ask = append(ask, key)
	}
	got, err := client.Do(t.Context(), append(ask, "l.#(>0)")...).Result()
	if err != nil || fmt.Sprint(got) != "[<nil> 1 2 3]" {
		t.Errorf("json.mkget: %v, %v", got, err)
	}
}
