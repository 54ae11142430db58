package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/placedriver"
)

// shortRetention keeps only the entries that somebody holds.
func shortRetention(_ *Node, o *datanode.Options) {
	o.Retention = partition.Retention{Age: time.Second, Bytes: 1}
}

func logCap(bytes int64) func(*Node, *datanode.Options) {
	return func(_ *Node, o *datanode.Options) { o.LogDiskBytes = bytes }
}

// churn writes 60 KiB a second to partition 0.
func churn(c *Cluster, seconds int) {
	for range seconds {
		c.Leader(0).Must("SET", c.Key(0, "churn"), strings.Repeat("x", 60<<10))
		c.Sleep(time.Second)
	}
}

func replicaStats(n *Node, number int) *nodeapi.PartitionStats {
	var stats nodeapi.Stats
	n.c.Must(n.Call(http.MethodGet, "/stats?leader_only=false", &stats))
	return &stats.Stats.Partitions[number]
}

// createPaused creates the changefeed "f", which no worker runs until it is resumed.
func createPaused(c *Cluster) {
	c.Must(c.Nodes[0].Changefeeds(func(ctx context.Context, client *admin.Client) error {
		_, err := client.Create(ctx, changefeed.Spec{ID: "f", Namespace: Namespace, SinkURI: sinkScheme + "://f", Paused: true})
		return err
	}))
}

// resumeAndAwait waits until the write of KEY=VALUE arrives as a change, which a snapshot would prevent.
func resumeAndAwait(c *Cluster, write string) {
	c.T.Helper()
	c.Await("resume", func() error { return c.Leader(0).Changefeed("resume", "f") })
	c.Await(write, func() error {
		if c.Sinks.Changes(write) != 1 {
			return errors.New("it hasn't arrived")
		}
		return nil
	})
}

func TestChangefeedHoldsTheLogFromItsCreation(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, NoDriver: true, Node: shortRetention}, func(c *Cluster) {
		createPaused(c)
		c.Nodes[0].Must("SET", "first", "1")
		churn(c, 30)
		resumeAndAwait(c, "first=1")
	})
}

// TestQuietPartitionKeepsItsLogAtTheCap writes four times the cap to a partition whose consumer has stopped.
func TestQuietPartitionKeepsItsLogAtTheCap(t *testing.T) {
	t.Parallel()
	const most = 4 << 20
	Run(t, Options{Nodes: 1, Partitions: 2, NoDriver: true, Node: logCap(most)}, func(c *Cluster) {
		n, quiet := c.Nodes[0], c.Key(1, "quiet")
		createPaused(c)
		for i := range 28 {
			n.Must("SET", quiet, fmt.Sprint(i))
			n.Must("SET", quiet, strings.Repeat("q", 6<<10))
			churn(c, 10)
			if i == 20 {
				n.LosePower()
				n.Start()
				c.Await("a write", func() error { _, err := n.Do("SET", quiet, "x"); return err })
			}
		}
		var stats struct {
			Stats struct {
				Log struct{ DiskBytes, SideBytes int64 }
			}
		}
		c.Must(n.Call(http.MethodGet, "/stats", &stats))
		if log := stats.Stats.Log; log.DiskBytes > most+most/8 || log.SideBytes == 0 || !replicaStats(n, 0).HeldFor()[0].Lost {
			c.T.Errorf("the log is %+v, and the busy partition has %+v", log, replicaStats(n, 0).HeldFor())
		}
		resumeAndAwait(c, quiet+"=0")
		c.Sleep(time.Minute)
		c.Must(n.Changefeeds(func(ctx context.Context, client *admin.Client) error {
			s, err := client.Get(ctx, "f")
			if err == nil && (s.Progress[0].Gap == nil || s.Progress[1].Gap != nil) {
				err = fmt.Errorf("want a gap in the busy partition only: %+v", s.Progress)
			}
			return err
		}))
	})
}

func TestTimeLeftComesTrue(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, NoDriver: true, Node: logCap(16 << 20)}, func(c *Cluster) {
		n := c.Nodes[0]
		createPaused(c)
		churn(c, 120)
		promised, since := replicaStats(n, 0).HeldFor()[0].TimeLeft, time.Now()
		for !replicaStats(n, 0).HeldFor()[0].Lost && time.Since(since) < 10*time.Minute {
			churn(c, 2)
		}
		if took := time.Since(since); (took - promised).Abs() > promised/6 {
			c.T.Errorf("the consumer had %s left, and lost its position after %s", promised, took)
		}
	})
}

func TestDrainKeepsTheLastReplicaWithAPosition(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		createPaused(c)
		last := c.Nodes[2]
		last.Must("SET", "first", "1")
		etcdReplace(c, c.Nodes[0], c.Add(nil))
		etcdReplace(c, c.Nodes[1], c.Add(nil))
		c.Add(nil)
		c.Driver.Drain(last)
		c.Sleep(15 * time.Minute)
		awaitBlocked(c, `consumer "changefeed/f"`)
		resumeAndAwait(c, "first=1")
		c.Await("the drain", func() error {
			if p := c.Etcd.Placement(0); p.HasReplica(last.ID()) {
				return errors.New("the replica is still there")
			}
			return nil
		})
	})
}

// damageLogged changes a value in the segments of a stopped node.
func damageLogged(n *Node, value string) {
	names, err := filepath.Glob(filepath.Join(n.Dir(), "wal", "*.wal"))
	n.c.Must(err)
	for _, name := range names {
		b, err := os.ReadFile(name)
		n.c.Must(err)
		n.c.Must(os.WriteFile(name, bytes.ReplaceAll(b, []byte(value), bytes.ToUpper([]byte(value))), 0o600))
	}
}

func TestDamagedOldSegmentCostsNoReplica(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		n := c.Followers(0)[0]
		createPaused(c)
		n.Must("SET", "first", "1")
		churn(c, 5)
		n.Must("SET", "k", "precious")
		churn(c, 35)
		n.Kill()
		damageLogged(n, "precious")
		n.Start()
		c.Red(health.LogDamaged)
		churn(c, 3)
		if log := replicaStats(n, 0).Log; log.First < 5 || log.First > 35 || strings.Contains(c.Logs(), "snapshot installed") {
			c.T.Errorf("the log is %+v; want it to begin after the damage, without a rebuild", log)
		}
		resumeAndAwait(c, "first=1")
	})
}

// TestStalledReaderHoldsTheLog stands for tail --snapshot --follow and a Redis replica. Both connect when their
// snapshot begins, and read the changes much later.
func TestStalledReaderHoldsTheLog(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, NoDriver: true, Node: shortRetention}, func(c *Cluster) {
		const writes = 100 // more than the connection buffers
		n := c.Nodes[0]
		r, err := feed.Open(c.T.Context(), feed.Config{Nodes: []string{n.GRPCAddress()}, Namespace: Namespace,
			From: feed.Latest(), Follow: true, Uncompressed: true, Dial: []grpc.DialOption{c.dialOption()}})
		c.Must(err)
		defer r.Close()
		c.Must(r.Connect())
		for range writes {
			n.Must("SET", "k", strings.Repeat("x", 1<<20))
		}
		churn(c, 600)
		for got := 0; got < writes; {
			item, err := r.Next()
			if c.Must(err); item.Event != nil {
				got++
			}
		}
		c.Must(r.Close())
		churn(c, 20)
		if log := replicaStats(n, 0).Log; log.Bytes > 2<<20 {
			c.T.Errorf("the log is %+v without a reader", log)
		}
	})
}

// TestSlowFollowerKeepsItsPosition lets a follower fall behind for minutes, and then catch up from the log.
func TestSlowFollowerKeepsItsPosition(t *testing.T) {
	t.Parallel()
	narrow := func(_ *Node, o *datanode.Options) {
		o.Retention, o.Memory.Queue = partition.Retention{Age: 10 * time.Second, Bytes: 1}, 256<<10
	}
	Run(t, Options{Node: narrow}, func(c *Cluster) {
		slow, leader := c.Followers(0)[0], c.Leader(0)
		slow.Stop()
		for range 400 {
			leader.Must("SET", "k", strings.Repeat("x", 50<<10))
		}
		slow.Start()
		slow.Disk.Slow(Log, 100*time.Millisecond)
		for range 1000 {
			leader.Must("SET", "k", strings.Repeat("x", 50<<10))
			c.Sleep(100 * time.Millisecond)
		}
		var report string
		c.Must(leader.Call(http.MethodGet, "/health", &report))
		slow.Disk.Thaw()
		c.Green()
		if !strings.Contains(report, "catch up: it reads") || strings.Contains(c.Logs(), "snapshot installed") {
			c.T.Errorf("want both rates and no snapshot; the leader reported %s", report)
		}
	})
}

// TestWaitingMoveIsNotRepeated checks that rebalancing doesn't copy or compare a partition again and again while
// its only replica has to stay.
func TestWaitingMoveIsNotRepeated(t *testing.T) {
	t.Parallel()
	balancing := func(o *placedriver.Options) { o.Balance = true }
	Run(t, Options{Nodes: 1, Partitions: 4, Driver: balancing}, func(c *Cluster) {
		createPaused(c)
		for p := range 4 {
			c.Nodes[0].Must("SET", c.Key(p, "first"), "1")
		}
		c.Add(nil)
		c.Sleep(20 * time.Minute)
		copies, comparisons := strings.Count(c.Logs(), "snapshot installed"), strings.Count(c.Logs(), "is compared")
		if copies != 2 || comparisons > 2 {
			c.T.Errorf("%d copies and %d comparisons for 2 moves", copies, comparisons)
		}
		for p := range 4 {
			resumeAndAwait(c, c.Key(p, "first")+"=1")
		}
		c.Green()
	})
}
