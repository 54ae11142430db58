package faults

import (
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
)

const oneDay = 24 * time.Hour

// expiresOnTime checks that a lock is held, and then released.
func expiresOnTime(c *Cluster, n *Node, lock string) {
	c.T.Helper()
	n.Must("SET", lock, "me", "PX", "2000")
	held := n.Must("EXISTS", lock)
	c.Sleep(2100 * time.Millisecond)
	if left := n.Must("EXISTS", lock); held != "1" || left != "0" {
		c.T.Errorf("a lock for two seconds exists %s times at first, and %s times after them", held, left)
	}
}

// The leader's clock jumps while clients write, and later the node starts with that clock.
func TestWrongClockDoesNotLead(t *testing.T) {
	for name, offset := range map[string]time.Duration{"ahead": oneDay, "behind": -oneDay} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{}, func(c *Cluster) {
				w := c.WriteLoad(Load{TTL: time.Second})
				wrong, right := c.Leader(0), c.Followers(0)[0]
				right.Must("SET", "session", "x", "EX", "3600")
				w.Progress()
				wrong.SetClock(offset)
				wrong.Must("SET", "one", "write", "EX", "3600")
				c.Red(health.ClockOutlier)
				w.Progress()
				w.Stop()
				wrong.Restart()
				c.Red(health.ClockOutlier)
				for range 10 {
					if c.Sleep(time.Second); c.Leader(0) == wrong {
						t.Fatal("the node with the wrong clock leads")
					}
				}
				wrong.SetClock(0)
				c.Green()
				if got := right.Must("EXISTS", "session", "one"); got != "2" {
					t.Errorf("%s of 2 keys are left", got)
				}
				expiresOnTime(c, right, "lock")
				w.Check()
			})
		})
	}
}

// A partition's only replica has to lead. It uses the other nodes' time, also right after its start.
func TestWrongClockOfTheOnlyReplica(t *testing.T) {
	Run(t, Options{Replicas: 1, NoDriver: true}, func(c *Cluster) {
		n := c.Leader(0)
		n.Must("SET", "session", "x", "EX", "3600")
		n.Stop()
		n.SetClock(oneDay)
		n.Start()
		c.Await("a write", func() error { _, err := n.Do("SET", "one", "write"); return err })
		c.Red(health.ClockOutlier)
		if ttl, _ := strconv.Atoi(n.Must("TTL", "session")); ttl < 3500 || ttl > 3600 {
			t.Errorf("the session has %d of 3600 seconds left", ttl)
		}
		expiresOnTime(c, n, "lock")
	})
}

// Two nodes can't tell which of them is wrong. The leader stays, and keeps its time.
func TestWrongClockOfTwo(t *testing.T) {
	Run(t, Options{Nodes: 2}, func(c *Cluster) {
		n := c.Leader(0)
		n.Must("SET", "session", "x", "EX", "3600")
		n.SetClock(oneDay)
		c.Red(health.ClocksDiffer)
		n.Must("SET", "one", "write")
		if got := n.Must("EXISTS", "session"); got != "1" || c.Leader(0) != n {
			t.Errorf("the session exists %s times, and %v leads in place of %v", got, c.Leader(0), n)
		}
		if err := n.Call(http.MethodPost, "/cluster/time/repair?namespace="+Partition(0).Namespace, nil); err == nil {
			t.Error("a repair isn't refused")
		}
		n.SetClock(0)
		c.Green()
	})
}

// All clocks are ahead for a while, so that nobody notices. One request repairs the partitions.
//
//zankv:test race
func TestTimeThatRanAheadIsRepaired(t *testing.T) {
	Run(t, Options{Partitions: 2}, func(c *Cluster) {
		n, w := c.Nodes[0], c.Write()
		step := func(offset time.Duration) {
			for _, n := range c.Nodes {
				n.SetClock(offset)
			}
			c.Sleep(2 * time.Second)
			w.Progress()
		}
		n.Must("SET", "session", "x", "EX", "3600")
		step(oneDay)
		step(0)
		for i := range 2 {
			n.Must("SET", c.Key(i, "lock"), "me", "PX", "1000")
		}
		c.Red(health.TimeAhead)
		c.Await("a complete repair", func() error {
			return n.Call(http.MethodPost, "/cluster/time/repair?namespace="+Partition(0).Namespace, nil)
		})
		w.Progress()
		w.Stop()
		c.Green()
		for i := range 2 {
			expiresOnTime(c, n, c.Key(i, "later"))
			if got := fmt.Sprint(n.Must("EXISTS", c.Key(i, "lock")), n.Must("EXISTS", "session")); got != "00" {
				t.Errorf("the lock and the expired session exist: %s", got)
			}
		}
		w.Check()
	})
}
