package faults

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/datanode/scrub"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// scrubbing gives nodes a period, and a pace at which scrubFill's keys take several parts.
func scrubbing(period time.Duration) func(*Node, *datanode.Options) {
	return func(_ *Node, o *datanode.Options) {
		o.Scrub = scrub.Settings{Off: period == 0, Period: period, BytesPerSecond: 4 << 10}
	}
}

// scrubbingSlowly makes a pass outlast the pause between two looks of the driver, so that all signs
// show a difference before it is repaired.
func scrubbingSlowly(period time.Duration) func(*Node, *datanode.Options) {
	return func(n *Node, o *datanode.Options) {
		scrubbing(period)(n, o)
		o.Scrub.BytesPerSecond = 1 << 10
	}
}

// scrubFill writes a key a, a key z, and some KiB between them.
func scrubFill(c *Cluster) {
	args := []string{"MSET", "a", "a=100", "z", "z=100"}
	for i := range 8 {
		args = append(args, fmt.Sprint("filler:", i), strings.Repeat("x", 1000))
	}
	c.Leader(0).Must(args...)
	c.Await("equal replicas", c.Equal)
}

func scrubStatus(n *Node) (nodeapi.ScrubStatus, error) {
	var answer struct{ Partitions []nodeapi.ScrubStatus }
	if err := n.Call(http.MethodGet, nodeapi.ScrubPath, &answer); err != nil || len(answer.Partitions) == 0 {
		return nodeapi.ScrubStatus{}, fmt.Errorf("%s leads nothing: %v", n, err)
	}
	return answer.Partitions[0], nil
}

// scrubUntil waits until the leader's status is as wanted.
func scrubUntil(c *Cluster, what string, wanted func(*nodeapi.ScrubStatus) bool) (s nodeapi.ScrubStatus) {
	c.T.Helper()
	c.Await(what, func() (err error) {
		if s, err = scrubStatus(c.Leader(0)); err == nil && !wanted(&s) {
			err = fmt.Errorf("%+v", s)
		}
		return err
	})
	return s
}

func scrubState(c *Cluster, want nodeapi.ScrubState) nodeapi.ScrubStatus {
	c.T.Helper()
	return scrubUntil(c, "the state "+string(want), func(s *nodeapi.ScrubStatus) bool { return s.State == want })
}

func scrubAsk(c *Cluster, query string) {
	c.T.Helper()
	c.Must(c.Leader(0).Call(http.MethodPost, nodeapi.ScrubPath+"/"+Partition(0).String()+query, nil))
}

// scrubRepaired checks that the signs turn green, and that every node has scrubFill's values.
func scrubRepaired(c *Cluster) {
	c.T.Helper()
	scrubState(c, nodeapi.ScrubEqual)
	c.Green()
	c.Await("equal replicas", c.Equal)
	for _, n := range c.Running() {
		if got := n.Must("GET", "a") + " " + n.Must("GET", "z"); got != "a=100 z=100" {
			c.T.Errorf("%s has %s", n, got)
		}
	}
}

func TestOddFollowerIsFoundAndRebuilt(t *testing.T) {
	Run(t, Options{Node: scrubbingSlowly(10 * time.Second)}, func(c *Cluster) {
		scrubFill(c)
		w, odd := c.Write(), c.Followers(0)[0]
		c.Must(odd.Alter(0, "a=100", "a=900"))
		c.Red(health.ReplicaDiffers)
		s := scrubUntil(c, "a rebuild", func(s *nodeapi.ScrubStatus) bool { return s.Rebuilt != nil })
		if s.Rebuilt.Odd != odd.ID() || s.Rebuilt.Where != `key "a"` {
			c.T.Errorf("rebuilt %+v, want node %d for key a", s.Rebuilt, odd.ID())
		}
		w.Check()
		scrubRepaired(c)
	})
}

// A copy of the leader in the odd follower's place would outvote the only good replica.
//
//zankv:test race
func TestOddLeaderAndOddFollowerAreRebuiltFromTheThird(t *testing.T) {
	Run(t, Options{Node: scrubbingSlowly(0)}, func(c *Cluster) {
		scrubFill(c)
		c.Must(c.Followers(0)[0].Alter(0, "a=100", "a=900"))
		c.Must(c.Leader(0).Alter(0, "z=100", "z=900"))
		scrubAsk(c, "")
		c.Red(health.ReplicaDiffers)
		scrubRepaired(c)
	})
}

// scrubMove replaces a follower that is down, and so can't be compared, by a copy of the leader's replica.
func scrubMove(c *Cluster) {
	leaving := c.Followers(0)[0]
	leaving.Stop()
	c.Add(nil)
	c.Driver.Drain(leaving)
	c.Await("the move", func() error {
		if len(c.Etcd.Store().View().PlacedOn(leaving.ID())) > 0 {
			return fmt.Errorf("%s has replicas", leaving)
		}
		return c.Settled()
	})
}

//zankv:test race
func TestOddLeaderAndItsCopyDoNotOutvoteTheLastGoodReplica(t *testing.T) {
	Run(t, Options{Node: scrubbing(0)}, func(c *Cluster) {
		scrubFill(c)
		good := c.Followers(0)[1]
		c.Must(c.Leader(0).Alter(0, "a=100", "a=900"))
		scrubMove(c)
		scrubAsk(c, "")
		c.Red(health.ReplicasDisagree)
		c.Sleep(20 * time.Second)
		if s := scrubState(c, nodeapi.ScrubUndecided); s.Rebuilt != nil || s.Pass != 1 {
			c.T.Fatalf("%+v", s)
		}
		scrubAsk(c, fmt.Sprint("?keep=", good.ID()))
		scrubRepaired(c)
	})
}

func TestCopyCountsOnceItWasFoundEqual(t *testing.T) {
	Run(t, Options{Node: scrubbing(0)}, func(c *Cluster) {
		scrubFill(c)
		odd := c.Followers(0)[1]
		scrubMove(c)
		scrubAsk(c, "")
		scrubState(c, nodeapi.ScrubEqual)
		c.Must(odd.Alter(0, "a=100", "a=900"))
		scrubAsk(c, "")
		scrubUntil(c, "a rebuild", func(s *nodeapi.ScrubStatus) bool { return s.Rebuilt != nil })
		scrubRepaired(c)
	})
}

func TestTieIsLeftToTheOperator(t *testing.T) {
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			Run(t, Options{Nodes: nodes, Node: scrubbing(0)}, func(c *Cluster) {
				scrubFill(c)
				good := c.Followers(0)[0]
				for _, n := range c.Nodes {
					if n != good {
						c.Must(n.Alter(0, "a=100", fmt.Sprint("a=90", n.ID())))
					}
				}
				scrubAsk(c, "")
				c.Red(health.ReplicasDisagree)
				c.Sleep(20 * time.Second)
				s := scrubState(c, nodeapi.ScrubUndecided)
				if s.Rebuilt != nil || len(s.Differences[0].Groups) != nodes {
					c.T.Fatalf("%+v", s)
				}
				scrubAsk(c, fmt.Sprint("?keep=", good.ID()))
				scrubRepaired(c)
			})
		})
	}
}

func TestTieWithAnAbsentReplicaIsDecidedWhenItReturns(t *testing.T) {
	Run(t, Options{Node: scrubbing(0)}, func(c *Cluster) {
		scrubFill(c)
		followers := c.Followers(0)
		followers[0].Stop()
		c.Must(followers[1].Alter(0, "z=100", "z=900"))
		scrubAsk(c, "")
		c.Red(health.ReplicasDisagree)
		if s := scrubState(c, nodeapi.ScrubUndecided); s.Rebuilt != nil || !s.Compared.IsZero() {
			c.T.Fatalf("%+v", s)
		}
		followers[0].Start()
		scrubRepaired(c)
	})
}

func TestComparisonWithoutAReplicaIsIncompleteAndBecomesOverdue(t *testing.T) {
	Run(t, Options{Node: scrubbing(2 * time.Second)}, func(c *Cluster) {
		away := c.Followers(0)[0]
		away.Stop()
		scrubAsk(c, "")
		s := scrubState(c, nodeapi.ScrubIncomplete)
		if !strings.HasPrefix(s.Missing, fmt.Sprint("node ", away.ID())) {
			c.T.Errorf("%+v", s)
		}
		c.Red(health.ComparisonOverdue)
		away.Start()
		scrubUntil(c, "a complete comparison", func(s *nodeapi.ScrubStatus) bool { return !s.Overdue })
		c.Green()
	})
}

func TestComparisonRaisesNoAlarmUnderLoad(t *testing.T) {
	locally := func(ns *meta.Namespace) { ns.Expiration = meta.ExpireLocally }
	Run(t, Options{Node: scrubbing(time.Second), Namespace: locally}, func(c *Cluster) {
		w, n := c.WriteLoad(Load{TTL: time.Second}), c.Leader(0)
		for i := range 100 {
			key := fmt.Sprint("t:", i%3)
			if n.Must("DEL", key); i%10 == 0 {
				n.Must("DELPREFIX", "t:")
			}
			n.Must("ZADD", key, "1", "a", "2", strings.Repeat("b", 500), fmt.Sprint(i), "c")
			n.Must("PEXPIRE", key, "150")
			c.Sleep(100 * time.Millisecond)
		}
		scrubUntil(c, "several passes",
			func(s *nodeapi.ScrubStatus) bool { return s.Pass > 2 && s.State == nodeapi.ScrubEqual })
		w.Check()
		if strings.Contains(c.Logs(), "differ") {
			c.T.Error("a difference was logged")
		}
	})
}

func TestComparisonSurvivesItsLeaderAndRestartsAndWritesNoEntry(t *testing.T) {
	Run(t, Options{Node: scrubbing(0)}, func(c *Cluster) {
		scrubFill(c)
		scrubAsk(c, "")
		before := scrubUntil(c, "progress", func(s *nodeapi.ScrubStatus) bool { return s.Bytes > 4000 })
		first := c.Leader(0)
		first.Restart()
		s := scrubUntil(c, "the pass", func(s *nodeapi.ScrubStatus) bool { return s.Pass == 1 })
		if s.Bytes < before.Bytes {
			c.T.Errorf("the next leader has %+v, the first had %+v", s, before)
		}
		done := scrubState(c, nodeapi.ScrubEqual)
		for _, n := range c.Nodes {
			n.Stop()
		}
		for _, n := range c.Nodes {
			n.Start()
		}
		if s := scrubState(c, nodeapi.ScrubEqual); s.Pass != 1 || !s.Compared.Equal(done.Compared) {
			c.T.Errorf("after a restart %+v, before %+v", s, done)
		}
		leader := c.Leader(0)
		var at [2]struct{ Checksum struct{ Position any } }
		for i := range at {
			c.Must(leader.Call(http.MethodGet, "/cluster/checksum/"+Partition(0).String(), &at[i]))
			if i == 0 {
				scrubAsk(c, "")
				scrubState(c, nodeapi.ScrubEqual)
			}
		}
		if fmt.Sprint(at[0]) != fmt.Sprint(at[1]) {
			c.T.Errorf("a comparison has moved the log: %v", at)
		}
	})
}

func TestComparisonFindsDamageBehindTheCache(t *testing.T) {
	Run(t, Options{Rocks: true, Node: scrubbing(0)}, func(c *Cluster) {
		scrubFill(c)
		sick := c.Followers(0)[0]
		// Compacting flushes, and leaves RocksDB no reason to replace a file in the background.
		store, _ := sick.engines.Load(filepath.Join(sick.ReplicaDir(0), "store"))
		c.Must(store.(engine.Compacter).Compact(c.T.Context(), engine.Range{Lower: []byte{0}, Upper: []byte{0xff}}))
		files, err := filepath.Glob(filepath.Join(sick.ReplicaDir(0), "store", "*.sst"))
		c.Must(err)
		// This reads all blocks into the cache. It writes nothing: another flush could start a compaction.
		if sick.Alter(0, "no value has this", "") == nil {
			c.T.Fatal("a value was changed")
		}
		for _, name := range files {
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			c.Must(err)
			_, err = f.WriteAt([]byte("damaged"), 20)
			c.Must(err)
			c.Must(f.Close())
		}
		scrubAsk(c, "")
		c.Await("a rebuild", func() error {
			_, err := os.Stat(filepath.Join(sick.Dir(), "damaged"))
			return err
		})
		c.Green()
		scrubAsk(c, "")
		scrubRepaired(c)
	})
}
