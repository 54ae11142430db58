package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/datanode/config"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/placedriver"
	"github.com/zankv/zankv/replay/syncer"
)

// learnerDriver runs a placement driver for learners, and returns the address of its API.
func learnerDriver(t *testing.T, c *processes.Cluster) string {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	store, err := etcdmeta.Open(etcdmeta.Options{Endpoints: c.Nodes[0].Config.EtcdAddresses, ClusterID: c.ClusterID, DriverRole: meta.RoleLogSyncer, Logger: log})
	must(t, "metadata", err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, "listen", err)
	driver := placedriver.New(placedriver.Options{
		ClusterID: c.ClusterID, Meta: store, Drivers: store.Drivers(), Listener: l, Logger: log, LearnerRole: meta.RoleLogSyncer, Interval: 100 * time.Millisecond,
		Self: meta.Driver{ID: l.Addr().String(), BroadcastAddr: "127.0.0.1", HTTPPort: l.Addr().(*net.TCPAddr).Port},
	})
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- driver.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
		must(t, "close metadata", store.Close())
	})
	return l.Addr().String()
}

// learnerNode is a node of a cluster that sends its changes to another one.
type learnerNode struct {
	*processes.Process
	http string
}

func newLearnerNode(t *testing.T, name string, from *processes.Cluster, to string, normalInit bool) learnerNode {
	t.Helper()
	ports, err := freeport.Find(4)
	must(t, "ports", err)
	conf := *config.Default()
	conf.ClusterID, conf.EtcdAddresses, conf.BroadcastAddr = from.ClusterID, from.Nodes[0].Config.EtcdAddresses, "127.0.0.1"
	conf.RedisPort, conf.HTTPPort, conf.GRPCPort, conf.LocalRaftAddr = ports[0], ports[1], ports[2], net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[3]))
	dir := t.TempDir()
	conf.DataDir = filepath.Join(dir, "data")
	conf.LearnerRole, conf.RemoteSyncCluster = meta.RoleLogSyncer, configfile.Addresses{to}
	conf.SyncerNormalInit = normalInit
	b, err := json.Marshal(conf)
	must(t, "configuration", err)
	file := filepath.Join(dir, "node.json")
	must(t, "configuration", os.WriteFile(file, b, 0o600))
	n := learnerNode{processes.New(name, filepath.Join(dir, "log"), built.Zankv, "--config", file), net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[1]))}
	must(t, "start", n.Start())
	t.Cleanup(n.Kill)
	showLogs(t, n.LogTail)
	testkit.Await(t, name, func() error { return processes.GetJSON(t.Context(), n.http, "/ping", nil) })
	return n
}

// sends checks that the node sends this number of partitions.
func (n *learnerNode) sends(t *testing.T, want int) error {
	var all []any
	if jsonGet(t, "http://"+n.http+"/syncer/runnings", &all); len(all) != want {
		return fmt.Errorf("%s sends %d partitions, want %d", n.Name, len(all), want)
	}
	return nil
}

// TestLearnersReplicate sends one cluster's changes to another by two learners. The active one is
// killed, all are stopped, and the changes go on where they were: the lists have every item once.
// At last the direction is reversed, without a full sync.
func TestLearnersReplicate(t *testing.T) {
	t.Parallel()
	const partitions = 2
	from := ownCluster(t, processes.Options{Nodes: 1, Partitions: partitions, Replicas: 1, ClusterID: "dc-a"})
	to := ownCluster(t, processes.Options{Nodes: 1, Partitions: 3, Replicas: 1, ClusterID: "dc-b"})
	source, target := plain(t, from.Nodes[0].Bound("default")), plain(t, to.Nodes[0].Bound("default"))
	const lists = 8
	var items []string
	push := func(n int) {
		t.Helper()
		for range n {
			items = append(items, strconv.Itoa(len(items)))
			for i := range lists {
				must(t, "RPUSH", source.RPush(t.Context(), fmt.Sprint("list:", i), items[len(items)-1]).Err())
			}
		}
	}
	arrived := func(what string) {
		t.Helper()
		testkit.Await(t, what, func() error {
			for i := range lists {
				got, err := target.LRange(t.Context(), fmt.Sprint("list:", i), 0, -1).Result()
				if err != nil || !slices.Equal(got, items) {
					return fmt.Errorf("list %d has %v, want %d items: %v", i, got, len(items), err)
				}
			}
			return nil
		})
	}
	push(20)
	driver := learnerDriver(t, from)
	active := newLearnerNode(t, "first", from, to.Nodes[0].GRPC(), false)
	arrived("what was there before")
	if log, _ := active.Output(); strings.Contains(log, fmt.Sprint("memory_bytes=", syncer.MinMemory, "\n")) {
		t.Errorf("the syncer has the least memory, not the node's part for changefeeds:\n%s", log)
	}
	standby := newLearnerNode(t, "second", from, to.Nodes[0].GRPC(), false)
	testkit.Await(t, "the second node learns", func() error {
		var s struct{ Learners int }
		if jsonGet(t, "http://"+driver+"/learner/state", &s); s.Learners != 2*partitions {
			return fmt.Errorf("there are %d learners", s.Learners)
		}
		return nil
	})
	push(20)
	arrived("the first node's")
	active.Kill()
	push(20)
	arrived("the second node's")
	testkit.Await(t, "the second node takes over", func() error { return standby.sends(t, partitions) })
	post := func(path string) {
		t.Helper()
		resp, err := http.Post("http://"+path, "", nil)
		must(t, path, err)
		must(t, path, resp.Body.Close())
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", path, resp.Status)
		}
	}
	post(driver + "/learner/stop")
	testkit.Await(t, "the end", func() error { return standby.sends(t, 0) })
	push(20)
	post(driver + "/learner/start")
	arrived("what came meanwhile")

	post(from.Nodes[0].HTTP() + "/synceronly?enable=true")
	post(driver + "/learner/stop")
	testkit.Await(t, "the end", func() error { return standby.sends(t, 0) })
	learnerDriver(t, to)
	back := newLearnerNode(t, "back", to, from.Nodes[0].GRPC(), true)
	testkit.Await(t, "the way back", func() error { return back.sends(t, 3) })
	log, err := os.ReadFile(back.LogFile)
	must(t, "log", err)
	if !strings.Contains(string(log), "the clusters are equal") {
		t.Error("the clusters weren't compared, or differ")
	}
	source, target = target, source
	push(20)
	arrived("the other cluster's")
}
