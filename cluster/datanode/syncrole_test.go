package datanode

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/placedriver"
)

// testSyncer only reports that it runs.
type testSyncer struct {
	from SyncSource
	runs chan *testSyncer
	over chan struct{}
}

func (s *testSyncer) Run(ctx context.Context) error {
	s.runs <- s
	<-ctx.Done()
	close(s.over)
	return nil
}
func (s *testSyncer) Close() error                  { return nil }
func (s *testSyncer) LogSync(string) map[string]any { return map[string]any{"name": s.from.Process} }
func (s *testSyncer) Runnings() any                 { return []string{s.from.Process} }

// Describe and Collect export nothing.
func (s *testSyncer) Describe(chan<- *prometheus.Desc) {}
func (s *testSyncer) Collect(chan<- prometheus.Metric) {}

// running waits for the next syncer that runs.
func running(t *testing.T, runs chan *testSyncer) *testSyncer {
	t.Helper()
	select {
	case s := <-runs:
		return s
	case <-time.After(limit):
		t.Fatal("no syncer runs")
		return nil
	}
}

// startLearning adds a node that keeps the log, and a placement driver that places its replicas.
func startLearning(t *testing.T, c *testCluster) (n *testNode, driver *placedriver.Driver, runs chan *testSyncer) {
	t.Helper()
	l := c.listen()
	driver = placedriver.New(placedriver.Options{
		ClusterID: "dc-a", Meta: c.store, Drivers: c.store.Drivers(), Listener: l, Logger: slog.New(slog.DiscardHandler), LearnerRole: meta.RoleLogSyncer,
		Self: meta.Driver{ID: l.Addr().String(), BroadcastAddr: "127.0.0.1", HTTPPort: l.Addr().(*net.TCPAddr).Port}, Interval: 20 * time.Millisecond,
		Dial: c.dial,
	})
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- driver.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	runs = make(chan *testSyncer, 8)
	c.tune = func(o *Options) {
		o.SyncRole = &SyncRole{Name: meta.RoleLogSyncer, Open: func(_ context.Context, from SyncSource) (Syncer, error) {
			return &testSyncer{from: from, runs: runs, over: make(chan struct{})}, nil
		}}
	}
	return c.start(t.TempDir(), false), driver, runs
}

// A node with a learner role gets the log of every partition. Its syncer reads the cluster from
// the first event on, and returns to the node's own log as soon as that has the next event.
//
//zankv:test system
func TestSyncRole(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const partitions = 2
		c := startCluster(t, 1, partitions, 1, 0)
		c.fill(c.nodes[0], 0, 50)
		n, _, runs := startLearning(t, c)
		s := running(t, runs)
		testkit.Eventually(t, "it has the log", func() bool {
			for i := range uint32(partitions) {
				if r := n.replica("default", i); r == nil || r.Applied() < c.applied(i).Index {
					return false
				}
			}
			return true
		})
		events := 0
		for i := range uint32(partitions) {
			stream, err := s.from.Feed.Open(t.Context(), "default", i, changefeed.Place{From: "earliest"})
			if err != nil {
				t.Fatal(err)
			}
			own := stream.(localStream)
			read := func(end uint64, pause time.Duration) {
				t.Helper()
				for at := uint64(0); at < end; {
					if !own.Local() {
						time.Sleep(pause)
					}
					item, err := stream.Next(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					if at = item.Position.Index; item.Event != nil {
						events++
					}
				}
			}
			read(c.applied(i).Index, 0)
			if own.Local() {
				t.Error("it read events from before the node joined in the node's own log")
			}
			c.fill(c.nodes[0], 50*int(i+1), 50*int(i+2))
			read(c.applied(i).Index, feeds.HomeEvery+tick)
			if head, err := s.from.Feed.Head(t.Context(), "default", i); err != nil || head.Oldest.Index >= n.replica("default", i).FirstIndex()-1 {
				t.Errorf("the oldest event is at %s, %v; the node's own log begins at %d", head.Oldest, err, n.replica("default", i).FirstIndex())
			}
			if !own.Local() {
				t.Error("it doesn't return to the node's own log")
			}
			if err := stream.Close(); err != nil {
				t.Error(err)
			}
		}
		if want := int(c.events(0) + c.events(1)); events < want-50 || events > want {
			t.Errorf("%d events came of %d", events, want)
		}
		if got := ask(t, n, "GET", "default:t:1"); !strings.HasPrefix(got, "-ERR this node only sends") {
			t.Errorf("it answers clients: %s", got)
		}
		if got := get(t, n, "/syncer/runnings"); !strings.Contains(got, n.grpc) {
			t.Errorf("the syncer's state is %s", got)
		}
		if got := get(t, n, "/logsync/stats"); !strings.Contains(got, `"default-1": {`) {
			t.Errorf("the source's state is %s", got)
		}
	})
}

// events returns the number of a partition's events.
func (c *testCluster) events(number uint32) uint64 {
	leader, _ := c.leads(number)
	s, _ := leader.replica("default", number).State()
	return s.Events
}

// The syncer ends with the node's last learner, and begins with the next one. A data folder stays
// with its role.
func TestSyncRoleEnds(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		n, _, runs := startLearning(t, c)
		s := running(t, runs)
		if s.from.NormalInit || s.from.Process != n.grpc || fmt.Sprint(s.from.Nodes) != fmt.Sprint([]string{c.nodes[0].grpc}) {
			t.Errorf("it was opened with %+v", s.from)
		}
		if status, text := postJSON(t, n, "/syncer/normalinit?enable=true", nil); status != http.StatusOK {
			t.Fatal(status, text)
		}
		<-s.over
		if s = running(t, runs); !s.from.NormalInit {
			t.Error("it doesn't compare the clusters")
		}
		n.end(t)
		<-s.over
		c.tune = nil
		if err := datadir.CheckRole(n.opts.DataDir, ""); err == nil || !strings.Contains(err.Error(), `learner_role "role_log_syncer"`) {
			t.Errorf("a data node may use its folder: %v", err)
		}
		if err := datadir.CheckRole(c.nodes[0].opts.DataDir, meta.RoleLogSyncer); err == nil {
			t.Error("it may use a data node's folder")
		}
	})
}
