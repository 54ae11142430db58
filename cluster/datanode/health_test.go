package datanode

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	clientv3 "go.etcd.io/etcd/client/v3"
	"gopkg.in/yaml.v2"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

const clusterAlertFile = "../../deployments/alerts/zankv-cluster.rules.yml"

// healthOf returns a node's answer to GET /health in short: the status and the code of each
// finding.
func healthOf(t *testing.T, n *testNode) string {
	t.Helper()
	resp, err := n.web.Get("http://" + n.http + "/health")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var report health.Report
	if err := json.NewDecoder(resp.Body).Decode(&report); err != nil || report.Ready != (resp.StatusCode == http.StatusOK) || report.Node != uint64(n.id) {
		t.Fatalf("%s: %+v, %v", resp.Status, report, err)
	}
	text := fmt.Sprint(resp.StatusCode)
	for _, f := range report.Findings {
		text += " " + string(f.Code)
	}
	return text + "."
}

func (c *testCluster) reports(n *testNode, want string) {
	c.t.Helper()
	eventuallyHas(c.t, fmt.Sprintf("node %d: /health", n.id), func() string { return healthOf(c.t, n) }, want)
}

// firing returns the alerts that Prometheus would fire for the nodes if the rules had no "for".
func firing(t *testing.T, nodes ...*testNode) (alerts []string) {
	t.Helper()
	series := map[string][]map[string]string{} // by metric; the label "" holds the value
	for _, n := range nodes {
		r := prometheus.NewRegistry()
		r.MustRegister(metric.Collectors{n.stats.Collect})
		families, err := r.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.Metric {
				labels := map[string]string{"": fmt.Sprint(m.GetGauge().GetValue()), "instance": n.http}
				for _, l := range m.Label {
					labels[l.GetName()] = l.GetValue()
				}
				if f.GetType() == dto.MetricType_GAUGE {
					series[f.GetName()] = append(series[f.GetName()], labels)
				}
			}
		}
	}
	for _, r := range clusterRules(t) {
		if matches(t, r.Expr, series) {
			alerts = append(alerts, strings.TrimPrefix(r.Alert, "ZanKV"))
		}
	}
	return alerts
}

func clusterRules(t *testing.T) []alertRule {
	t.Helper()
	text, err := os.ReadFile(clusterAlertFile)
	if err != nil {
		t.Fatal(err)
	}
	var file ruleFile
	if err := yaml.UnmarshalStrict(text, &file); err != nil {
		t.Fatal(err)
	}
	return file.Groups[0].Rules
}

var (
	condition = regexp.MustCompile(`^(?:(?:max|sum) by \(([a-z, ]+)\) \()?([a-z_]+)(?:\{([a-z]+)(=~?)"([^"]*)"\})?\)? (> 0|== 0)$`)
	joined    = regexp.MustCompile(` and on \(([a-z]+)\) `)
)

// matches evaluates the part of PromQL that the cluster's rules use: the largest value of each
// group compared with 0, and two such conditions joined by a label.
func matches(t *testing.T, expr string, series map[string][]map[string]string) bool {
	t.Helper()
	var kept []map[string]bool
	on := joined.FindStringSubmatch(expr)
	for _, part := range joined.Split(expr, 2) {
		c := condition.FindStringSubmatch(part)
		if c == nil {
			t.Fatalf("%s: this test can't evaluate %q", expr, part)
		}
		by := strings.Split(c[1], ", ")
		if on != nil {
			by = on[1:]
		}
		positive := map[string]bool{} // by group: whether any value is above 0
		for _, labels := range series[c[2]] {
			value, wanted := labels[c[3]], c[5]
			if c[3] != "" && value != wanted && (c[4] == "=" || !slices.Contains(strings.Split(wanted, "|"), value)) {
				continue
			}
			group := labels["instance"]
			if c[1] != "" {
				group = ""
				for _, l := range by {
					group += labels[l] + ","
				}
			}
			positive[group] = positive[group] || labels[""] != "0"
		}
		hits := map[string]bool{}
		for group, above := range positive {
			if above == (c[6] == "> 0") {
				hits[group] = true
			}
		}
		kept = append(kept, hits)
	}
	for group := range kept[0] {
		if len(kept) == 1 || kept[1][group] {
			return true
		}
	}
	return false
}

func (c *testCluster) fires(want string, nodes ...*testNode) {
	c.t.Helper()
	eventuallyHas(c.t, "alerts", func() string { return fmt.Sprint(firing(c.t, nodes...)) }, want)
}

// TestClusterAlerts checks that every rule for the cluster is valid and uses exported metrics.
func TestClusterAlerts(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		// causes a finding
		c := startTuned(t, 1, 1, 1, 0, func(o *Options) { o.DiskReserveBytes = 1 << 60 })
		c.reports(c.nodes[0], "200 disk-full.")
		metrics := exported(t, c.nodes[0])
		metrics["up"] = []string{"job", "instance"} // exported by Prometheus itself
		checkAlerts(t, clusterAlertFile, metrics)
	})
}

// TestMonitoringManual checks that all metrics of the manual exist.
func TestMonitoringManual(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		b, err := os.ReadFile("../../deployments/manual/monitoring.md")
		if err != nil {
			t.Fatal(err)
		}
		text := string(b)
		c := startCluster(t, 2, 1, 2, 0)
		leader, _ := c.leading(0, nil)
		c.reports(leader, "200.")
		ask(t, leader, "PING")
		eventuallyHas(t, "metrics of the manual that no node exports", func() string {
			metrics, missing := exported(t, leader), []string{}
			for _, name := range regexp.MustCompile(`zankv_[a-z_]*[a-z]`).FindAllString(text, -1) {
				ofDrivers := strings.HasPrefix(name, "zankv_placedriver_") // their package checks those
				ofImports := strings.HasPrefix(name, "zankv_import_")      // cli/test/importtest checks those
				family := regexp.MustCompile(`_seconds_(bucket|sum|count)$`).ReplaceAllString(name, "_seconds")
				if !has(metrics, family) && name != "zankv_health_finding" && !ofDrivers && !ofImports {
					missing = append(missing, name)
				}
			}
			return fmt.Sprintf("missing: %d %s", len(missing), missing)
		}, "missing: 0")
	})
}

// TestHealthWithoutFollowerAndWithoutMajority stops a follower of a healthy cluster, then the
// majority. The other nodes report it. The last node is no longer ready, but stays alive.
func TestHealthWithoutFollowerAndWithoutMajority(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 2, 3, 0)
		for _, n := range c.nodes {
			c.reports(n, "200.")
			if got := get(t, n, "/ping"); got != "OK" {
				t.Errorf("/ping: %q", got)
			}
		}
		if got := firing(t, c.nodes...); len(got) > 0 {
			t.Errorf("all is well, and there are alerts: %v", got)
		}
		leader, follower := c.leading(0, nil)
		follower.end(t)
		c.reports(leader, "200 node-down replica-silent")
		rest := slices.DeleteFunc(slices.Clone(c.nodes), func(n *testNode) bool { return n == follower })
		c.fires("[NodeDown ReplicaSilent]", rest...)
		if got := get(t, leader, "/ping"); got != "OK" {
			t.Errorf("two of three are there, and /ping says %q", got)
		}
		leader.end(t)
		last := rest[0]
		if last == leader {
			last = rest[1]
		}
		c.reports(last, "503 no-leader no-leader node-down node-down.")
		c.fires("[PartitionWithoutLeader NodeNotReady NodeDown]", last)
		if got := get(t, last, "/ping"); !strings.HasPrefix(got, "not ready: node ") || !strings.Contains(got, "knows no leader of default-") {
			t.Errorf("one of three is there, and /ping says %q", got)
		}
		// A second node restores the majority.
		c.start(leader.opts.DataDir, false)
		c.reports(last, "200 node-down.")
	})
}

// TestHealthOfPartitionsWithoutNode checks that nodes also report partitions that they don't hold
// themselves if none of the partitions' nodes is running.
func TestHealthOfPartitionsWithoutNode(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 2, 1, 0)
		c.nodes[0].end(t)
		c.reports(c.nodes[1], "200 no-replica node-down.")
		c.fires("[PartitionWithoutNode NodeDown]", c.nodes[1])
	})
}

// TestHealthOfADisk checks the findings about the disk with different reserves.
func TestHealthOfADisk(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		for want, reserve := range map[string]func(free uint64) uint64{
			"200 disk-full.": func(free uint64) uint64 { return 10 * free },
			"200 disk-low.":  func(free uint64) uint64 { return 2 * free },
		} {
			c := startTuned(t, 1, 1, 1, 0, func(o *Options) {
				const free = 100 << 30
				o.DiskSpace = func(string) (uint64, uint64) { return free, 20 * free }
				o.DiskReserveBytes = int64(reserve(free))
			})
			c.reports(c.nodes[0], want)
			refused := strings.HasPrefix(ask(t, c.nodes[0], "SET", "default:t:k", "v"), "-MISCONF the disk of "+c.nodes[0].opts.DataDir+" is full: ")
			if got := ask(t, c.nodes[0], "GET", "default:t:k"); refused != (want == "200 disk-full.") || got != map[bool]string{true: "", false: "v"}[refused] {
				t.Errorf("%s: a write is refused: %v; then the key is %q", want, refused, got)
			}
			c.fires(map[string]string{"200 disk-full.": "[DiskFull]", "200 disk-low.": "[DiskLow]"}[want], c.nodes[0])
		}
	})
}

func TestHealthOfANodeThatRefusesClients(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 1, 1, 1, 0, func(o *Options) { o.Memory.Clients = 32 << 10 })
		c.reports(c.nodes[0], "200.")
		if got := ask(t, c.nodes[0], "ECHO", strings.Repeat("x", 100<<10)); !strings.Contains(got, "buffers are full") {
			t.Fatalf("got %.80q", got)
		}
		c.reports(c.nodes[0], "200 client-memory.")
		c.fires("[ClientMemory]", c.nodes[0])
	})
}

// TestHealthOfANodeThatHangs checks that a node whose loops have stopped reports it, though its
// last check found nothing.
func TestHealthOfANodeThatHangs(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		n := c.nodes[0]
		c.reports(n, "200.")
		n.end(t)
		if !n.health.Look(t.Context()).Stalled {
			t.Error("a new look doesn't see it")
		}
		eventuallyHas(t, "health", func() string { return fmt.Sprintf("%+v", n.health.Report()) }, "Status:critical Ready:false Findings:[{Code:stalled")
		c.fires("[NodeNotReady NodeStalled]", n)
	})
}

// TestHealthOfEtcd fills etcd up to its quota, where it stops taking writes.
//
//zankv:test system
func TestHealthOfEtcd(t *testing.T) {
	t.Parallel()
	const quota = 64 << 20 // etcd's file grows by 16 MiB at a time
	server, err := etcdserver.Start(t.Context(), etcdserver.Options{DataDir: t.TempDir(), QuotaBytes: quota})
	must(t, err)
	defer server.Close()
	store, err := etcdmeta.Open(etcdmeta.Options{Endpoints: []string{server.Endpoint()}, ClusterID: "dc-a", QuotaBytes: quota, RequestTimeout: time.Second})
	must(t, err)
	defer store.Close()
	c := onSockets(t).newCluster(func(o *Options) {
		o.Meta, o.Changefeeds = store, feeds.Changefeeds{}
		o.Tick, o.ElectionTicks = 2*time.Millisecond, 10 // it has no replicas, and asks etcd every askEtcdEvery timeouts
	})
	n := c.start(t.TempDir(), true)
	defer n.end(t)
	c.reports(n, "200.")
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{server.Endpoint()}})
	must(t, err)
	defer client.Close()
	put := func(i int) error {
		_, err := client.Put(t.Context(), fmt.Sprint("k", i), strings.Repeat("x", 1<<20))
		return err
	}
	i := 0
	for u := (meta.Usage{}); u.Bytes < quota*3/4; i++ {
		must(t, put(i))
		testkit.Await(t, "etcd's size", func() error { u, err = store.Usage(t.Context()); return err })
	}
	c.reports(n, "200 etcd-low.")
	c.fires("[EtcdLow]", n)
	for ; put(i) == nil; i++ {
	}
	c.reports(n, "200 etcd-full.")
	c.fires("[EtcdFull]", n)
	server.Close()
	c.reports(n, "200 etcd-away.")
	c.fires("[EtcdAway]", n)
}

// TestHealthOfLostHistory checks a node that lost its log and can't recover it completely while
// another node is away.
func TestHealthOfLostHistory(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 3, 0)
		c.fill(c.nodes[0], 0, 5)
		lost := c.nodes[2]
		lost.end(t)
		c.nodes[1].end(t)
		must(t, os.RemoveAll(filepath.Join(lost.opts.DataDir, datadir.LogFolder)))
		must(t, os.WriteFile(filepath.Join(lost.opts.DataDir, datadir.RejoinFile), nil, 0o600))
		back := c.start(lost.opts.DataDir, false)
		c.reports(back, " lost-history ")
		c.fires("ReplicaLostHistory", back)
	})
}

// slowEngine takes writes only while nobody else holds its gate.
type slowEngine struct {
	engine.Engine
	gate chan struct{} // unlike a mutex, it lets a bubble's clock advance
	ill  *atomic.Bool
}

func (e slowEngine) Write(b *engine.Batch) error {
	e.gate <- struct{}{}
	defer func() { <-e.gate }()
	return e.Engine.Write(b)
}

func (e slowEngine) Metrics() engine.Metrics {
	m := e.Engine.Metrics()
	if e.ill.Load() {
		m.WriteStopped, m.BackgroundErrors = true, 1
	}
	return m
}

// TestHealthOfStoresThatStandStill blocks the stores of both followers. Once their backlog is full,
// no follower confirms the leader's writes.
//
//zankv:test system
func TestHealthOfStoresThatStandStill(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var gates []chan struct{}
		ills := make([]atomic.Bool, 3)
		c := startTuned(t, 3, 1, 3, 0, func(o *Options) {
			open, gate, ill := o.OpenEngine, make(chan struct{}, 1), &ills[len(gates)]
			gates = append(gates, gate)
			o.LogSegmentBytes = 8 << 20
			o.OpenEngine = func(dir string) (engine.Engine, error) {
				e, err := open(dir)
				return slowEngine{e, gate, ill}, err
			}
		})
		leader, follower := c.leading(0, nil)
		for i, n := range c.nodes {
			if n != leader {
				gates[i] <- struct{}{}
				defer func() { <-gates[i] }()
			} else {
				ills[i].Store(true)
			}
		}
		value := strings.Repeat("x", 2<<20)
		for got := "+OK"; got == "+OK"; { // until multiraft's MaxBacklog is reached
			got = ask(t, leader, "SET", "default:t:k", value)
		}
		if !leader.replica("default", 0).Leading() {
			t.Fatal("another node leads")
		}
		c.reports(follower, "200 apply-stuck")
		c.fires("ApplyStuck", follower)
		c.reports(leader, "200 commit-stuck write-stopped engine-error replica-behind replica-behind.")
		c.fires("[ReplicaBehind CommitsStuck StoreTrouble]", leader)
	})
}
