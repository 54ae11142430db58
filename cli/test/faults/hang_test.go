package faults

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// hangTakeOver is the time within which writes succeed again after the leader's disk began to hang.
const hangTakeOver = 5 * time.Second

func hangTerm(c *Cluster) uint64 {
	return c.Etcd.Store().View().Partition(Partition(0)).Leader.Term
}

// hangPreferred waits until the preferred replica leads. Another one may win the first election, and
// would begin a new term later by giving the partition back.
func hangPreferred(c *Cluster) {
	c.Await("the preferred leader", func() error {
		p := c.Etcd.Store().View().Partition(Partition(0))
		if p.Leader.Node != p.Placement.Nodes[0] {
			return fmt.Errorf("node %d leads", p.Leader.Node)
		}
		return nil
	})
}

// hangAnswers sends a command, and fails the test unless a reply or an error reply comes in time.
func hangAnswers(c *Cluster, n *Node, limit time.Duration, args ...string) (string, error) {
	c.T.Helper()
	conn, err := n.Connect(limit)
	c.Must(err)
	defer conn.Close()
	reply, err := conn.Do(limit, args...)
	if _, replied := errors.AsType[ErrorReply](err); err != nil && !replied {
		c.T.Fatalf("%v at %s: %v", args, n, err)
	}
	return reply, err
}

//zankv:test race
func TestLeaderWithAHungDiskIsReplaced(t *testing.T) {
	for name, parts := range map[string]Part{"log": Log, "store": Stores, "both": Whole} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{}, func(c *Cluster) {
				hangPreferred(c)
				w := c.WriteLoad(Load{Every: 400 * time.Millisecond})
				w.Progress()
				hung, began := c.Leader(0), time.Now()
				hung.Disk.Hang(parts)
				_, _ = hangAnswers(c, hung, hangTakeOver, "SET", "caught", "1") // its outcome may be unknown
				c.Sleep(time.Until(began.Add(hangTakeOver)))
				hung.Must("SET", "forwarded", "1")
				c.Red(health.DiskHung)
				term := hangTerm(c)
				c.Sleep(25 * time.Second) // the preferred leader would have got the partition back
				if got := hung.Must("GET", "forwarded"); got != "1" || hangTerm(c) != term {
					c.T.Errorf("got %q in term %d, want 1 in term %d", got, hangTerm(c), term)
				}
				if gap := w.LongestGap(0, began); gap > hangTakeOver {
					c.T.Errorf("no write succeeded for %v", gap)
				}
				hung.Disk.Thaw()
				c.Green()
				w.Check()
			})
		})
	}
}

//zankv:test race
func TestIdleLeaderWithAHungDiskIsReplaced(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		hung, other := c.Leader(0), c.Followers(0)[0]
		c.Sleep(3 * time.Second)
		hung.Disk.Hang(Whole)
		c.Sleep(hangTakeOver)
		_, err := hangAnswers(c, other, time.Second, "SET", "k", "1")
		c.Must(err)
		c.Red(health.DiskHung)
		hung.Disk.Thaw()
		c.Green()
	})
}

func TestClientsOfAHungFollowerAreServed(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		hangPreferred(c)
		hung, term := c.Followers(0)[0], hangTerm(c)
		hung.Disk.Hang(Whole)
		for i := range 12 {
			value := fmt.Sprint(i)
			hung.Must("SET", "k", value)
			if got := hung.Must("GET", "k"); got != value {
				c.T.Fatalf("got %q, want %q", got, value)
			}
			c.Sleep(time.Second)
		}
		c.Red(health.DiskHung)
		hung.Disk.Thaw()
		c.Green()
		c.Await("equal replicas", c.Equal)
		if hangTerm(c) != term {
			c.T.Errorf("term %d became %d", term, hangTerm(c))
		}
	})
}

func TestSlowDisksCauseNoElection(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		hangPreferred(c)
		leader, term := c.Leader(0), hangTerm(c)
		for _, n := range c.Nodes {
			n.Disk.Slow(Whole, 3*time.Second)
		}
		for range 8 {
			_, _ = hangAnswers(c, leader, 15*time.Second, "SET", "k", "1") // its outcome may be unknown
		}
		c.Red(health.DiskSlow)
		for _, n := range c.Nodes {
			if n != leader {
				n.Disk.Thaw()
			}
		}
		c.Sleep(3 * time.Second) // so the others are trusted first
		leader.Disk.Thaw()
		c.Green()
		if got := leader.Must("GET", "k"); got != "1" || hangTerm(c) != term {
			c.T.Errorf("got %q in term %d, want 1 in term %d", got, hangTerm(c), term)
		}
	})
}

func TestHungLeaderStaysIfOthersNeedItsVote(t *testing.T) {
	for nodes, parts := range map[int]Part{1: Stores, 2: Log} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			Run(t, Options{Nodes: nodes}, func(c *Cluster) {
				hangPreferred(c)
				hung, term := c.Leader(0), hangTerm(c)
				hung.Must("SET", "old", "1")
				hung.Disk.Hang(parts)
				var err error
				for range 3 {
					_, err = hangAnswers(c, hung, 12*time.Second, "INCR", "k")
				}
				if err == nil || !strings.Contains(err.Error(), "BUSY the disk") {
					c.T.Errorf("a write: %v", err)
				}
				hung.Must("GET", "old")
				c.Red(health.DiskHung)
				hung.Disk.Thaw()
				c.Green()
				if got := hung.Must("INCR", "k"); got != "2" || hangTerm(c) != term {
					c.T.Errorf("got %q in term %d, want 2 in term %d", got, hangTerm(c), term)
				}
			})
		})
	}
}

// The end of the test waits for the killed process, and that for the clients behind the hung write.
func TestNodeKilledDuringAHangEnds(t *testing.T) {
	Run(t, Options{Nodes: 2}, func(c *Cluster) {
		hung := c.Leader(0)
		hung.Must("SET", "old", "1")
		hung.Disk.Hang(Log)
		for range 2 {
			conn, err := hung.Connect(time.Second)
			c.Must(err)
			if reply, err := conn.Do(500*time.Millisecond, "INCR", "k"); err == nil {
				c.T.Errorf("got %q from a hung disk", reply)
			}
			conn.Close()
		}
		hung.Kill()
		select {
		case <-hung.process.done:
		case <-time.After(time.Minute):
			c.T.Error("the process hasn't ended")
		}
	})
}

// hangSmallDisk returns options for nodes on a disk of this size.
func hangSmallDisk(size uint64, logBytes int64) func(*Node, *datanode.Options) {
	return func(_ *Node, o *datanode.Options) {
		o.LogDiskBytes, o.LogSegmentBytes = logBytes, 256<<10
		o.DiskSpace = func(dir string) (uint64, uint64) {
			used := uint64(0)
			_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error { // files come and go
				if err == nil && !e.IsDir() {
					if info, err := e.Info(); err == nil {
						used += uint64(info.Size())
					}
				}
				return nil
			})
			return size - min(size, used), size
		}
	}
}

//zankv:test race
func TestLogYieldsOnASmallDisk(t *testing.T) {
	const size, value = 16 << 20, 100 << 10
	for name, logBytes := range map[string]int64{"default cap": 0, "cap above the disk's size": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Nodes: 1, NoDriver: true, Node: hangSmallDisk(size, logBytes)}, func(c *Cluster) {
				n := c.Nodes[0]
				n.Must("SET", "first", "1")
				var stats string
				c.Must(n.Call(http.MethodGet, "/stats", &stats))
				position := regexp.MustCompile(`"position": "([^"]+)"`).FindStringSubmatch(stats)[1]
				c.Must(n.Call(http.MethodPost, "/cdc/consumer/default-0?id=slow&position="+position, nil))
				for range 2 * size / value {
					n.Must("SET", "k", strings.Repeat("x", value))
					// The log yields in three steps, half a second apart: flush, truncation, compaction. The
					// writes of that time must fit into its headroom, which is only 2 MiB on this disk.
					c.Sleep(100 * time.Millisecond)
				}
				var metrics string
				c.Must(n.Call(http.MethodGet, "/metrics", &metrics))
				if !strings.Contains(metrics, `zankv_cdc_consumer_lost{consumer="slow",partition="default-0"} 1`) {
					c.T.Error("the consumer isn't shown as lost")
				}
				if logBytes != 0 {
					c.Red(health.RetentionCut)
				}
			})
		})
	}
}

func TestFullDiskIsFreedWithoutWrites(t *testing.T) {
	const size, value = 12 << 20, 500 << 10
	Run(t, Options{Nodes: 1, NoDriver: true, Node: hangSmallDisk(size, 1<<30)}, func(c *Cluster) {
		n := c.Nodes[0]
		for range 20 { // in no time, so that the log can't yield
			n.Must("SET", "k", strings.Repeat("x", value))
		}
		n.Kill()
		n.Start()
		c.Red(health.RetentionCut)
		c.Await("a write", func() error { _, err := n.Do("SET", "after", "1"); return err })
		if got := n.Must("STRLEN", "k"); got != fmt.Sprint(value) {
			c.T.Errorf("the value has %s bytes", got)
		}
		c.Green()
	})
}

// A compaction may fill the disk for less than a second. Deleting keys must help then, too.
func TestDeletesFreeADiskThatWasBrieflyFull(t *testing.T) {
	const size, value, keys = 64 << 20, 200 << 10, 30
	var full atomic.Bool
	var used atomic.Uint64
	disk := func(n *Node, o *datanode.Options) {
		hangSmallDisk(size, 1<<20)(n, o)
		measure := o.DiskSpace
		o.DiskSpace = func(dir string) (uint64, uint64) {
			free, _ := measure(dir)
			if used.Store(size - free); full.Load() {
				return 0, size
			}
			return free, size
		}
	}
	Run(t, Options{Nodes: 1, NoDriver: true, Rocks: true, Node: disk}, func(c *Cluster) {
		n, random, noise := c.Nodes[0], rand.NewChaCha8([32]byte{}), make([]byte, value)
		for i := range keys {
			_, _ = random.Read(noise)
			n.Must("SET", fmt.Sprint("k", i), string(noise))
			c.Sleep(200 * time.Millisecond)
		}
		full.Store(true)
		c.Sleep(500 * time.Millisecond)
		full.Store(false)
		c.Sleep(time.Second)
		n.Must("FLUSHALL")
		c.Await("the space of the deleted keys", func() error {
			if got := used.Load(); got > keys*value*2/3 {
				return fmt.Errorf("%d bytes are used", got)
			}
			return nil
		})
	})
}

func TestDeletesFreeAFullDisk(t *testing.T) {
	const size, value = 16 << 20, 200 << 10
	Run(t, Options{Nodes: 1, NoDriver: true, Rocks: true, Node: hangSmallDisk(size, 0)}, func(c *Cluster) {
		n, random, noise := c.Nodes[0], rand.NewChaCha8([32]byte{}), make([]byte, value)
		var err error
		for i := 0; err == nil; i++ {
			_, _ = random.Read(noise)
			_, err = n.Do("SET", fmt.Sprint("k", i), string(noise))
			c.Sleep(200 * time.Millisecond)
		}
		if !strings.Contains(err.Error(), "MISCONF") {
			c.T.Fatal(err)
		}
		c.Await("FLUSHALL", func() error { _, err := n.Do("FLUSHALL"); return err })
		c.Await("a write", func() error { _, err := n.Do("SET", "after", "1"); return err })
		c.Green()
	})
}
