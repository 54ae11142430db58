package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/placedriver/growth"
)

// smallDisk has a node's log, and other files. Writes are refused below smallFull.
type smallDisk struct {
	others  atomic.Int64
	broken  atomic.Bool
	logOnly bool // the stores are on a large disk
}

const smallSize, smallFull = 16 << 20, 400 << 10

func logBytes(n *Node) (sum int64) {
	for _, name := range logFiles(n, "*") {
		if info, err := os.Stat(name); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

func (d *smallDisk) mount(n *Node, o *datanode.Options) {
	o.LogDiskBytes, o.DiskReserveBytes = 0, 5*smallFull
	o.DiskSpace = func(dir string) (free, size uint64) {
		if d.logOnly && filepath.Base(dir) != "wal" {
			return testkit.EmptyDisk(dir)
		} else if d.broken.Load() {
			return 0, 0
		}
		return uint64(max(smallSize-d.others.Load()-logBytes(n), 0)), smallSize
	}
}

func (d *smallDisk) leave(n *Node, free int64) { d.others.Store(smallSize - logBytes(n) - free) }

func TestLogOnItsOwnDisk(t *testing.T) {
	t.Parallel()
	d := &smallDisk{logOnly: true}
	Run(t, Options{Nodes: 1, Node: d.mount}, func(c *Cluster) {
		n := c.Nodes[0]
		fillLog(n, smallSize/2)
		d.broken.Store(true)
		c.Sleep(10 * time.Second)
		if got := logBytes(n); got > smallSize/3 || got < smallSize/8 {
			t.Errorf("the log has %d bytes of %d", got, smallSize)
		}
		d.broken.Store(false)
		d.others.Store(smallSize)
		c.Sleep(15 * time.Second)
		d.leave(n, smallFull+smallFull/16) // above the threshold at which the refusal began
		c.Sleep(15 * time.Second)
		if _, err := n.Do("SET", "k", "v"); err == nil || !strings.Contains(err.Error(), "/wal is full") {
			t.Errorf("a write gets %v", err)
		}
		c.Red(health.DiskFull)
		d.others.Store(0)
		c.Green()
		n.Must("SET", "k", "v")
	})
}

func TestDiskThatIsFullForAMoment(t *testing.T) {
	t.Parallel()
	d := &smallDisk{}
	Run(t, Options{Nodes: 1, Partitions: 2, Node: d.mount}, func(c *Cluster) {
		n := c.Nodes[0]
		for i := range 200 {
			n.Must("SET", c.Key(0, "quiet"), fmt.Sprintf("change-%03d", i))
			n.Must("SET", c.Key(1, "busy"), strings.Repeat("v", 16<<10))
		}
		c.Sleep(15 * time.Second)
		before := logBytes(n)
		d.leave(n, smallFull/2)
		c.Red(health.RetentionCut)
		c.Sleep(10 * time.Second)
		n.Must("SET", "k", "v")
		d.others.Store(0)
		if after := logBytes(n); after < before/2 {
			t.Errorf("%d bytes of the log's %d are left", after, before)
		}
		if got := n.Must("XRANGE", "__cdc__:"+Namespace+":0", "-", "+"); !strings.Contains(got, "change-000") {
			t.Errorf("the quiet partition's log begins with %.200s", got)
		}
	})
}

// A growth needs space that only a consumer's log could give. It overrides no consumer: it is refused, or gives its
// copies up, and names the consumer. That ends when the consumer has caught up.
func TestGrowthLeavesAConsumersLog(t *testing.T) {
	t.Parallel()
	d := &smallDisk{}
	mount := func(n *Node, o *datanode.Options) {
		d.mount(n, o)
		o.LogDiskBytes = smallSize / 2
	}
	Run(t, Options{Nodes: 1, Node: mount}, func(c *Cluster) {
		n, value := c.Nodes[0], strings.Repeat("v", 10<<10)
		catchUp := func() {
			var stats string
			c.Must(n.Call(http.MethodGet, "/stats", &stats))
			position := regexp.MustCompile(`"position": "([^"]+)"`).FindStringSubmatch(stats)[1]
			c.Must(n.Call(http.MethodPost, "/cdc/consumer/default-0?id=slow&position="+position, nil))
		}
		grow := growPath(2) + "&drop_readers=true"
		obstacles := func() string {
			var report growth.Report
			c.Must(c.Driver.Call(http.MethodPost, grow+"&dry_run=true", &report))
			return fmt.Sprint(report.Obstacles)
		}
		n.Must("SET", "first", "1")
		catchUp()
		n.Must("SET", "unread", "1")
		for i := range 400 {
			n.Must("SET", fmt.Sprint(i), value)
		}
		c.Sleep(15 * time.Second)
		d.leave(n, smallSize/4+smallSize/8)
		c.Sleep(time.Second)
		if got := obstacles(); !strings.Contains(got, `consumer "slow" of default needs`) {
			t.Fatalf("the obstacles are %s", got)
		}

		// The space goes after the order is given.
		d.others.Store(0)
		c.Await("no obstacle", func() error {
			if got := obstacles(); got != "[]" {
				return errors.New(got)
			}
			return nil
		})
		c.Driver.Command(http.MethodPost, grow)
		c.Driver.Stop()
		c.Sleep(10 * time.Second)
		copying := func() bool {
			found, _ := filepath.Glob(filepath.Join(n.Dir(), "growth.copies", "*", "*"))
			return len(found) > 0
		}
		if !copying() {
			t.Fatal("the copies haven't begun")
		}
		for free := int64(smallSize / 16); copying(); free -= 30 << 10 {
			if d.leave(n, free); free < smallFull {
				t.Fatal("the copies stay on a full disk")
			}
			c.Sleep(2 * time.Second)
		}
		c.Driver.Start()
		c.Await("the finding", func() error {
			h, err := c.Driver.Health()
			if text, _ := json.Marshal(h); !regexp.MustCompile(`growth-waits[^{}]*consumer ..slow`).Match(text) {
				return errors.Join(errors.New(string(text)), err)
			}
			return nil
		})
		c.Sleep(2 * time.Minute)
		if got := n.Must("XRANGE", "__cdc__:"+Namespace+":0", "-", "+", "COUNT", "2"); !strings.Contains(got, "unread") {
			t.Errorf("the log begins with %.200s", got)
		}
		d.leave(n, smallSize/4+smallSize/8)
		catchUp()
		awaitGrown(c, 2)
	})
}

// A replica is rebuilt beside the long log of another partition.
func TestLogGivesWayToASnapshot(t *testing.T) {
	t.Parallel()
	d := &smallDisk{}
	mount := func(n *Node, o *datanode.Options) {
		if n.Name == "n3" {
			d.mount(n, o)
			o.LogDiskBytes = smallSize / 2
		}
	}
	Run(t, Options{Partitions: 2, Node: mount}, func(c *Cluster) {
		n := c.Nodes[2]
		for i := range 200 {
			n.Must("SET", c.Key(0, fmt.Sprint(i)), strings.Repeat("v", 10<<10))
		}
		for range 400 {
			n.Must("SET", c.Key(1, "busy"), strings.Repeat("v", 10<<10))
		}
		lose := func(free int64) {
			settleLog(n)
			n.Stop()
			c.Must(os.RemoveAll(filepath.Join(n.ReplicaDir(0), "store")))
			d.leave(n, free)
			n.Start()
		}
		lose(3 * smallFull)
		c.Red(health.RetentionCut)
		c.Await("the rebuild", c.Equal)

		d.others.Store(smallSize - 4*smallFull)
		c.Sleep(15 * time.Second)
		lose(2 * smallFull)
		c.Await("the finding", func() error {
			h, err := c.Driver.Health()
			if text, _ := json.Marshal(h); !strings.Contains(string(text), "a copy of default-0 needs") {
				return errors.Join(errors.New(string(text)), err)
			}
			return nil
		})
		d.others.Store(0)
		c.Await("the rebuild", c.Equal)
	})
}
