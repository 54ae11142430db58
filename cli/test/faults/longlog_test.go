package faults

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

func smallLogCache(_ *Node, o *datanode.Options) { o.Memory.LogCache = 64 << 10 }

// fillLog overwrites one key in each partition, in turn, with so many bytes in all.
func fillLog(n *Node, bytes int) {
	conn, err := n.Connect(time.Second)
	n.c.Must(err)
	defer conn.Close()
	value := strings.Repeat("v", 8<<10)
	for i := range bytes / len(value) {
		_, err := conn.Do(time.Minute, "SET", n.c.Key(i%n.c.opts.Partitions, "filler"), value)
		n.c.Must(err)
	}
}

// settleLog lets the log note that the stores don't need its old segments.
func settleLog(n *Node) {
	n.Must("SAVE")
	n.c.Sleep(2 * time.Second)
	fillLog(n, 200<<10)
}

func logFiles(n *Node, pattern string) []string {
	names, err := filepath.Glob(filepath.Join(n.Dir(), "wal", pattern))
	n.c.Must(err)
	return names
}

// wantNoPause fails the test if a writer of any partition waits 100 ms during do.
func wantNoPause(n *Node, do func()) {
	conn, err := n.Connect(time.Second)
	n.c.Must(err)
	defer conn.Close()
	ctx, cancel := context.WithCancel(n.c.T.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer cancel()
	writing.Go(func() {
		for i := 0; wait.For(ctx, 50*time.Millisecond) == nil; i++ {
			key := n.c.Key(i%n.c.opts.Partitions, "probe")
			if _, err := conn.Do(100*time.Millisecond, "SET", key, strings.Repeat("p", 1<<10)); err != nil {
				n.c.T.Errorf("write %d: %v", i, err)
				return
			}
		}
	})
	do()
}

func TestReturningNodeDelaysNoWrite(t *testing.T) {
	t.Parallel()
	const missed = 12 << 20
	tune := func(n *Node, o *datanode.Options) {
		smallLogCache(n, o)
		o.LogSegmentBytes, o.LeaderReturn = 1<<20, time.Hour
	}
	Run(t, Options{Partitions: 8, NoDriver: true, Node: tune}, func(c *Cluster) {
		away, others := c.Nodes[2], c.Nodes[:2]
		away.Stop()
		fillLog(others[0], missed)
		for _, n := range others {
			n.Disk.SlowOldLog(20 * time.Millisecond)
			n.Disk.LogRead.Store(0)
		}
		wantNoPause(others[0], func() {
			away.Start()
			c.Await("the node", func() error { return away.Call(http.MethodGet, "/node/allready", nil) })
		})
		c.Await("equal replicas", c.Equal)
		if read := max(others[0].Disk.LogRead.Load(), others[1].Disk.LogRead.Load()); read > missed*3/2 || read < missed/2 {
			t.Errorf("a node has read %d bytes of its log, of which %d were missed", read, missed)
		}
	})
}

func TestDroppingALongLogDelaysNoWrite(t *testing.T) {
	t.Parallel()
	tune := func(_ *Node, o *datanode.Options) { o.Retention.Age, o.Retention.Bytes = 20*time.Second, 1 }
	Run(t, Options{Nodes: 1, Node: tune}, func(c *Cluster) {
		n := c.Nodes[0]
		fillLog(n, 6<<20)
		n.Disk.SlowOldLog(100 * time.Millisecond)
		wantNoPause(n, func() {
			c.Await("a short log", func() error {
				if left := len(logFiles(n, "*.wal")); left > 20 {
					return fmt.Errorf("%d segments", left)
				}
				return nil
			})
		})
	})
}

func TestConsumerGroupFarBehindDelaysNoWrite(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Node: smallLogCache}, func(c *Cluster) {
		const stream = "__cdc__:" + Namespace + ":0"
		n := c.Nodes[0]
		n.Must("XGROUP", "CREATE", stream, "g", "$")
		for i := range 20 {
			n.Must("SET", fmt.Sprintf("order:%02d", i), strings.Repeat("v", 100<<10))
		}
		n.Disk.SlowOldLog(60 * time.Millisecond)
		wantNoPause(n, func() {
			for i := range 20 {
				got := n.Must("XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "STREAMS", stream, ">")
				if !strings.Contains(got, fmt.Sprintf("order:%02d", i)) {
					t.Fatalf("delivery %d: %.200s", i, got)
				}
			}
		})
	})
}

func TestDamagedOldSegmentShortensTheLog(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Partitions: 2}, func(c *Cluster) {
		n := c.Nodes[0]
		n.Must("SET", "first", "1")
		fillLog(n, 1<<20)
		settleLog(n)
		n.Stop()
		lost := logFiles(n, "*.wal")[3]
		c.Must(os.Remove(lost))
		n.Start()
		c.Red(health.LogDamaged)
		c.Await("the segment's end", func() error {
			if _, err := os.Stat(lost + ".sum"); err == nil {
				return errors.New("its summary is there")
			}
			return nil
		})
		_, err := n.Do("XREAD", "STREAMS", "__cdc__:"+Namespace+":0", "2-5")
		if err == nil || !strings.Contains(err.Error(), "lost with a damaged file") {
			t.Errorf("a reader gets %v", err)
		}
		n.Restart()
		c.Green()
		if got := n.Must("GET", "first"); got != "1" {
			t.Errorf("the first key has %q", got)
		}
	})
}
