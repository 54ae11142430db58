package faults

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/placedriver/growth"
	"github.com/zankv/zankv/cluster/store"
)

func order(c *Cluster) meta.Growing {
	if ns := c.Etcd.Store().View().Namespaces[Namespace]; ns != nil {
		return ns.Growing
	}
	return meta.Growing{}
}

// mayGrow returns the obstacles that a dry run of a growth finds.
func mayGrow(c *Cluster, partitions int) error {
	var report growth.Report
	err := c.Driver.Call(http.MethodPost, growPath(partitions)+"&dry_run=true", &report)
	if err == nil && len(report.Obstacles) > 0 {
		err = fmt.Errorf("obstacles: %v", report.Obstacles)
	}
	return err
}

// awaitGrowable waits until the driver has seen all replicas follow. Right after the first election it may not have.
func awaitGrowable(c *Cluster, partitions int) {
	c.T.Helper()
	c.Await("a growth without obstacles", func() error { return mayGrow(c, partitions) })
}

// awaitGrown waits until all replicas of so many partitions serve, and the nodes have no copies left.
func awaitGrown(c *Cluster, partitions int) {
	c.T.Helper()
	c.Within(10*time.Minute, fmt.Sprintf("%d partitions", partitions), func() error {
		if got := len(c.Groups()); got != partitions {
			var health string
			return errors.Join(c.Driver.Call(http.MethodGet, "/cluster/health", &health), fmt.Errorf("%d: %s", got, health))
		}
		for _, n := range c.Running() {
			if left, _ := os.ReadDir(filepath.Join(n.Dir(), "growth.copies")); len(left) > 0 {
				return fmt.Errorf("%s has copies", n)
			}
		}
		return c.Settled()
	})
}

func connectToDatabase(n *Node, database int) *Conn {
	conn, err := n.Connect(time.Second)
	n.c.Must(err)
	n.c.T.Cleanup(func() { _ = conn.Close() })
	if database != 0 {
		expect(n.c, conn, "OK", "SELECT", strconv.Itoa(database))
	}
	return conn
}

func expect(c *Cluster, conn *Conn, want string, command ...string) {
	c.T.Helper()
	if got, err := conn.Do(requestTimeout, command...); got != want || err != nil {
		c.T.Fatalf("%.100s: got %.200q, %v: want %q", strings.Join(command, " "), got, err, want)
	}
}

// fill writes enough keys that their copy takes several slices.
func fill(c *Cluster, conn *Conn, prefix string, keys int) {
	c.T.Helper()
	for from := 0; from < keys; from += 500 {
		command := []string{"MSET"}
		for i := from; i < from+500; i++ {
			command = append(command, prefix+strconv.Itoa(i), "v")
		}
		expect(c, conn, "OK", command...)
	}
}

// checkChanges fails unless each acknowledged write has reached a sink as one change.
func checkChanges(c *Cluster, w *Writer) {
	c.T.Helper()
	c.Await("each write as one change", func() error {
		for _, value := range w.mu.values {
			if n := c.Sinks.Changes(value); n != 1 {
				return fmt.Errorf("%d events have written %s", n, value)
			}
		}
		return nil
	})
}

func startFeed(c *Cluster) {
	c.T.Helper()
	c.Must(c.Nodes[0].Changefeed("create", "feed"))
	c.Sleep(10 * time.Second)
}

// TestGrowthIsInvisible lets a namespace grow twice, with a second database that is flushed meanwhile. Then etcd goes
// back to before both.
//
//zankv:test race
func TestGrowthIsInvisible(t *testing.T) {
	for hash, rocks := range map[string]bool{store.HashCRC16: true, store.HashMurmur3: false} {
		t.Run(hash, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{Nodes: 4, Rocks: rocks, Namespace: func(ns *meta.Namespace) { ns.PartitionHash = hash }}, func(c *Cluster) {
				startFeed(c)
				second := connectToDatabase(c.Nodes[0], 1)
				fill(c, second, "flushed", 5000)
				older := c.Etcd.Backup()
				w, h := c.WriteLoad(Load{Every: 20 * time.Millisecond, TTL: time.Second}), record(c)
				for _, partitions := range []int{2, 8} {
					h.progress("before the growth")
					began := time.Now()
					c.Driver.Grow(partitions)
					expect(c, second, "OK", "FLUSHDB")
					fill(c, second, "kept", 3000)
					awaitGrown(c, partitions)
					expect(c, second, "3000", "DBSIZE")
					h.progress("after the growth")
					if gap := w.LongestGap(0, began); gap > time.Second {
						c.T.Errorf("no write for %s", gap)
					}
				}
				c.Must(errors.Join(w.TakeFailures()...))
				c.Etcd.Restore(older, false)
				awaitGrown(c, 8)
				for _, n := range c.Nodes {
					n.Restart()
					awaitGrown(c, 8)
				}
				h.progress("after the restore")
				h.check()
				w.Check()
				checkChanges(c, w)
				expect(c, connectToDatabase(c.Nodes[1], 1), "3000", "DBSIZE")
				c.Green()
			})
		})
	}
}

// TestGrowthSurvivesADeathAtEachStep has its deaths some milliseconds after the attempt has begun, or after the commit.
func TestGrowthSurvivesADeathAtEachStep(t *testing.T) {
	for name, die := range map[string]func(c *Cluster, leader, follower *Node) (back func()){
		"leader":   func(_ *Cluster, leader, _ *Node) func() { leader.LosePower(); return leader.Start },
		"follower": func(_ *Cluster, _, follower *Node) func() { follower.Kill(); return follower.Start },
		"driver":   func(c *Cluster, _, _ *Node) func() { c.Driver.Kill(); return c.Driver.Start },
		"etcd":     func(c *Cluster, _, _ *Node) func() { c.Etcd.SetDown(true); return func() { c.Etcd.SetDown(false) } },
		"all nodes": func(c *Cluster, _, _ *Node) func() {
			for _, n := range c.Nodes {
				n.LosePower()
			}
			return func() {
				for _, n := range c.Nodes {
					n.Start()
				}
			}
		},
	} {
		for step, reached := range map[string]func(*Cluster) bool{
			"copy":   func(c *Cluster) bool { return order(c).Partitions != 0 },
			"hold":   func(c *Cluster) bool { return order(c).Sealing },
			"seal":   sealed,
			"commit": func(c *Cluster) bool { return order(c).Partitions == 0 },
		} {
			t.Run(name+" at "+step, func(t *testing.T) {
				t.Parallel()
				Run(t, Options{Rocks: true}, func(c *Cluster) {
					startFeed(c)
					w, leader, follower := c.WriteLoad(Load{Every: 50 * time.Millisecond}), c.Leader(0), c.Followers(0)[0]
					w.Progress()
					c.Driver.Grow(2)
					for deadline := time.Now().Add(time.Minute); !reached(c); c.Sleep(time.Millisecond) {
						if time.Now().After(deadline) {
							c.T.Fatal("the step isn't reached")
						}
					}
					back := die(c, leader, follower)
					if c.Sleep(15 * time.Second); name != "all nodes" && (name != "etcd" || step != "seal" && step != "hold") {
						w.Progress()
					}
					back()
					awaitGrown(c, 2)
					w.Progress()
					w.Check()
					checkChanges(c, w)
					c.Green()
				})
			})
		}
	}
}

func sealed(c *Cluster) bool { return strings.Contains(c.Logs(), "a partition is sealed for a growth") }

// TestGrowthKeepsWaitingClients has a blocked client, a transaction and a scan from before the growth.
func TestGrowthKeepsWaitingClients(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		var blocked, open, watching []*Conn
		popped := make(chan string, len(c.Nodes))
		for i, n := range c.Nodes {
			key := strconv.Itoa(i)
			blocked, open, watching = append(blocked, connectToDatabase(n, 0)), append(open, connectToDatabase(n, 0)), append(watching, connectToDatabase(n, 0))
			go func(conn *Conn) {
				reply, err := conn.Do(time.Hour, "BLPOP", "queue"+key, "0")
				popped <- fmt.Sprint(reply, err)
			}(blocked[i])
			expect(c, watching[i], "OK", "WATCH", "watched"+key)
			for _, conn := range []*Conn{open[i], watching[i]} {
				expect(c, conn, "OK", "MULTI")
				expect(c, conn, "QUEUED", "INCR", "counter"+key)
			}
		}
		c.Sleep(time.Second)
		c.Driver.Grow(8)
		awaitGrown(c, 8)
		for i, n := range c.Nodes {
			key := strconv.Itoa(i)
			expect(c, open[i], "1", "EXEC")
			expect(c, watching[i], Nil, "EXEC")
			if got := n.Must("GET", "counter"+key); got != "1" {
				c.T.Errorf("the counter is %s", got)
			}
			n.Must("RPUSH", "queue"+key, "job")
			if got := <-popped; got != "queue"+key+" job<nil>" {
				c.T.Errorf("BLPOP through %s: %s", n, got)
			}
		}
	})
}

// TestGrowthInvalidatesTrackedKeys also expects notifications from a new partition.
func TestGrowthInvalidatesTrackedKeys(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		n := c.Leader(0)
		n.Must("CONFIG", "SET", "notify-keyspace-events", "K$")
		caching, listening := connectToDatabase(n, 0), connectToDatabase(n, 0)
		id, err := listening.Do(requestTimeout, "CLIENT", "ID")
		c.Must(err)
		expect(c, listening, "subscribe __redis__:invalidate 1", "SUBSCRIBE", "__redis__:invalidate")
		expect(c, listening, "subscribe __keyspace@0__:a 2", "SUBSCRIBE", "__keyspace@0__:a")
		expect(c, caching, "OK", "CLIENT", "TRACKING", "ON", "REDIRECT", id)
		expect(c, caching, Nil, "GET", "a")
		c.Driver.Grow(2)
		awaitGrown(c, 2)
		n.Must("SET", "a", "1") // of partition 1
		c.Must(listening.SetDeadline(time.Now().Add(time.Minute)))
		for _, want := range []string{"message __redis__:invalidate a", "message __keyspace@0__:a set"} {
			if got, err := listening.read(); got != want {
				c.T.Errorf("got %q, %v: want %q", got, err, want)
			}
		}
	})
}

// TestGrowthNamesObstacles also aborts an order that waits for one.
func TestGrowthNamesObstacles(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		n := c.Nodes[0]
		startFeed(c)
		n.Must("MSET", "a", "1", "b", "2")
		n.Must("MSET", "{tag}a", "1", "{tag}b", "2")
		n.Must("MGET", "{tag}a", "{tag}b")
		ask := func(query string) (r growth.Report, text string) {
			c.Must(c.Driver.Call(http.MethodPost, query+"&dry_run=true", &r))
			return r, fmt.Sprint(r.Obstacles)
		}
		if r, _ := ask(growPath(4)); len(r.Obstacles) > 0 || fmt.Sprint(r.Spanning) != "[mset]" || len(r.Disks) != 3 ||
			len(r.Readers) != 1 || order(c).Partitions != 0 {
			c.T.Fatalf("the dry run: %+v", r)
		}
		if _, got := ask(strings.TrimSuffix(growPath(4), "true") + "false"); !strings.Contains(got, "partitions: MSET") {
			c.T.Errorf("without allow_spanning: %s", got)
		}
		n.Must("XGROUP", "CREATE", "__cdc__:default:0", "workers", "$")
		c.Must(n.Changefeed("pause", "feed"))
		c.Nodes[2].Kill()
		c.Sleep(30 * time.Second)
		for partitions, want := range map[int][]string{
			1: {"has 1 partitions"}, 2000: {"1023 partitions at most"},
			4: {"--drop-readers", "changefeed resume -c feed", fmt.Sprintf("node %d is away", c.Nodes[2].ID())},
		} {
			_, got := ask(growPath(partitions))
			for _, text := range want {
				if !strings.Contains(got, text) {
					c.T.Errorf("to %d: want %q in %s", partitions, text, got)
				}
			}
			if err := c.Driver.Call(http.MethodPost, growPath(partitions), nil); err == nil || order(c).Partitions != 0 {
				c.T.Errorf("to %d: it was ordered: %v", partitions, err)
			}
		}
		c.Nodes[2].Start()
		c.Must(n.Changefeed("resume", "feed"))
		c.Green()
		c.Await("the order", func() error { return c.Driver.Call(http.MethodPost, growPath(4)+"&drop_readers=true", nil) })
		c.Nodes[2].Isolate(true)
		c.Sleep(time.Minute)
		var metrics string
		if c.Must(c.Driver.Call(http.MethodGet, "/metrics", &metrics)); !strings.Contains(metrics, `growth_partitions{namespace="default"} 4`) {
			c.T.Error("the metrics don't show the growth")
		}
		c.Driver.Command(http.MethodDelete, growPath(0))
		c.Nodes[2].Isolate(false)
		awaitGrown(c, 1)
		if err := c.Driver.Call(http.MethodDelete, growPath(0), nil); err == nil {
			c.T.Error("a second abort succeeds")
		}
		n.Must("SET", "a", "3")
	})
}

// The slots of the two keys share one of three partitions and one of six, but not one of twelve.
func TestGrowthNamesCommandsThatItBreaks(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Partitions: 3}, func(c *Cluster) {
		c.Nodes[0].Must("RPOPLPUSH", "mail", "mail:working")
		c.Nodes[0].Must("MGET", "a", "b") // spans partitions already
		for partitions, want := range map[int]string{6: "[]", 12: "[rpoplpush]"} {
			var r growth.Report
			c.Await("the dry run", func() error {
				return c.Driver.Call(http.MethodPost, growPath(partitions)+"&dry_run=true", &r)
			})
			if fmt.Sprint(r.Spanning) != want {
				c.T.Errorf("to %d: got %v, want %s", partitions, r.Spanning, want)
			}
		}
	})
}

func TestGrowthKeepsTheACLLog(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		n := c.Nodes[0]
		if _, err := n.Do("AUTH", "stranger", "guess"); err == nil {
			c.T.Fatal("an unknown user has logged in")
		}
		for _, partitions := range []int{2, 4} {
			c.Driver.Grow(partitions)
			awaitGrown(c, partitions)
			if got := n.Must("ACL", "LOG"); !strings.Contains(got, "stranger") {
				c.T.Errorf("with %d partitions, the log is %q", partitions, got)
			}
		}
	})
}
