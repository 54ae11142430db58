package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
)

func awaitBlocked(c *Cluster, why string) {
	c.T.Helper()
	c.Await("the reason "+why, func() error {
		h, err := c.Driver.Health()
		if err == nil && !strings.Contains(h.Partitions[0].Blocked, why) {
			err = fmt.Errorf("the partition is %+v", h.Partitions[0])
		}
		return err
	})
}

// No comparison runs in the background, and each new replica is a copy of the leader's.
func TestReplacedNodesKeepTheRightValue(t *testing.T) {
	t.Parallel()
	Run(t, Options{Node: scrubbing(0)}, func(c *Cluster) {
		scrubFill(c)
		c.Must(c.Leader(0).Alter(0, "z=100", "z=900"))
		for _, good := range c.Followers(0) {
			etcdReplace(c, good, c.Add(nil))
			good.Stop()
		}
		if !strings.Contains(c.Logs(), "a replica differs from the others") {
			c.T.Error("nothing has reported the wrong value")
		}
		scrubAsk(c, "")
		scrubRepaired(c)
	})
}

func TestDrainWaitsWhileReplicasDisagree(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 2, Node: scrubbing(0)}, func(c *Cluster) {
		scrubFill(c)
		good := c.Followers(0)[0]
		c.Must(c.Leader(0).Alter(0, "z=100", "z=900"))
		c.Driver.Drain(good)
		awaitBlocked(c, "there is no other node")
		spare := c.Add(nil)
		c.Red(health.ReplicasDisagree)
		c.Sleep(15 * time.Minute)
		awaitBlocked(c, "no majority decides")
		scrubAsk(c, fmt.Sprint("?keep=", good.ID()))
		etcdReplace(c, good, spare)
		scrubAsk(c, "")
		scrubRepaired(c)
	})
}

func TestDrainNamesTheNodeThatItWaitsFor(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		spare := c.Add(nil)
		c.Nodes[1].Stop()
		c.Driver.Drain(c.Nodes[0])
		awaitBlocked(c, fmt.Sprintf("node %d is down", c.Nodes[1].ID()))
		c.Nodes[1].Start()
		etcdReplace(c, c.Nodes[0], spare)
		c.Green()
	})
}

func TestOneBitInAHeaderOfTheLog(t *testing.T) {
	for pattern, at := range map[string]int{"wal/*.wal": 9, "wal/*1.wal": 13, "wal.bound": 9} {
		t.Run(pattern, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{}, func(c *Cluster) {
				w := c.Write()
				w.Progress()
				n := c.Followers(0)[0]
				n.Stop()
				files, _ := filepath.Glob(filepath.Join(n.Dir(), pattern))
				content, err := os.ReadFile(files[0])
				content[at] ^= 64
				c.Must(errors.Join(err, os.WriteFile(files[0], content, 0o600)))
				others := c.Running()
				others[0].Isolate(true) // so that the repair lasts
				n.Start()
				c.Red(health.LostHistory)
				others[0].Isolate(false)
				c.Green()
				w.Check()
			})
		})
	}
}
