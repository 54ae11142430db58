package faults

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

const damageKeys = 64

// damageOptions makes a copy take some seconds, so that the signs can be seen meanwhile.
func damageOptions(o Options) Options {
	o.Node = func(_ *Node, o *datanode.Options) { o.Snapshots.KiBPerSecond = 64 }
	return o
}

func damageValue(c *Cluster, i int) string {
	if !c.opts.Rocks {
		return fmt.Sprint(i)
	}
	var value strings.Builder
	for part := range 256 {
		fmt.Fprintf(&value, "%x", sha256.Sum256(fmt.Append(nil, i, part)))
	}
	return value.String()
}

// damageFill gives partition 0 a table file on each node, and restarts the nodes to empty their caches.
func damageFill(c *Cluster) {
	for i := range damageKeys {
		c.Leader(0).Must("SET", c.Key(0, fmt.Sprint("d", i)), damageValue(c, i))
	}
	c.Await("equal replicas", c.Equal)
	for _, n := range c.Nodes {
		c.Must(n.Call(http.MethodPost, "/kv/optimize", nil)) // or a compaction might find the damage first
		n.Restart()
		c.Await("all replicas", c.Settled)
	}
}

// damageRead reads all keys through a node, and returns how many reads fail.
func damageRead(c *Cluster, n *Node) (failed int) {
	c.T.Helper()
	for i := range damageKeys {
		if got, err := n.Do("GET", c.Key(0, fmt.Sprint("d", i))); err != nil {
			c.Logf("GET %d: %v", i, err)
			failed++
		} else if got != damageValue(c, i) {
			c.T.Fatalf("key %d has a wrong value on %s: %.20q", i, n, got)
		}
	}
	return failed
}

func damageTable(c *Cluster, n *Node) {
	c.T.Helper()
	if !n.GarbleTable(0) {
		c.T.Fatalf("%s has no table file", n)
	}
}

func damageKept(n *Node, name string) []string {
	paths, _ := filepath.Glob(filepath.Join(n.Dir(), "damaged", "*", name))
	return paths
}

// damageHealed waits for green signs, and checks that each node has all keys and was rebuilt as often as
// given.
func damageHealed(c *Cluster, rebuilt map[*Node]int) {
	c.T.Helper()
	c.Await("all replicas", c.Settled)
	c.Green()
	c.Await("equal replicas", c.Equal)
	for _, n := range c.Running() {
		if failed, kept := damageRead(c, n), damageKept(n, "store"); failed > 0 || len(kept) != rebuilt[n] {
			c.T.Errorf("%s: %d reads fail, and it keeps %v; want none, and %d stores", n, failed, kept, rebuilt[n])
		}
	}
}

func TestDamagedLeaderIsRebuiltWithoutEtcdOrDriver(t *testing.T) {
	Run(t, damageOptions(Options{Rocks: true, Partitions: 2, NoDriver: true}), func(c *Cluster) {
		damageFill(c)
		bad, w := c.Leader(0), c.Write()
		c.Etcd.SetDown(true)
		damageTable(c, bad)
		if failed := damageRead(c, bad); failed > 0 {
			c.T.Errorf("%d reads fail", failed)
		}
		c.Red(health.ReplicaDamaged)
		w.Progress()
		c.Await("the rebuild", func() error {
			if len(damageKept(bad, "store")) == 0 {
				return errors.New("no store is kept")
			}
			return nil
		})
		c.Etcd.SetDown(false)
		w.Check()
		damageHealed(c, map[*Node]int{bad: 1})
	})
}

func TestWriteThatMeetsDamageGoesToAnotherReplica(t *testing.T) {
	Run(t, damageOptions(Options{Rocks: true, Nodes: 2}), func(c *Cluster) {
		damageFill(c)
		bad := c.Leader(0)
		damageTable(c, bad)
		for i := range damageKeys { // it reads the key, and changes nothing
			if got := bad.Must("SETNX", c.Key(0, fmt.Sprint("d", i)), "x"); got != "0" {
				c.T.Fatalf("SETNX: %s", got)
			}
		}
		c.Red(health.ReplicaDamaged)
		bad.Kill() // while the copy arrives
		bad.Start()
		damageHealed(c, map[*Node]int{bad: 1})
	})
}

//zankv:test race
func TestMoveDoesNotCopyDamage(t *testing.T) {
	Run(t, damageOptions(Options{Rocks: true}), func(c *Cluster) {
		damageFill(c)
		bad := c.Leader(0)
		damageTable(c, bad)
		c.Add(nil)
		c.Driver.SetReplicas(4) // a drain would find the damage before it copies
		c.Red(health.ReplicaDamaged)
		c.Await("the fourth replica", c.Settled)
		if !strings.Contains(c.Logs(), "the copy is damaged") {
			c.T.Error("no copy was refused")
		}
		damageHealed(c, map[*Node]int{bad: 1})
	})
}

// Damaged replicas keep their votes, so one good store is enough.
func TestLostStoresAreRebuiltFromTheLastGoodOne(t *testing.T) {
	Run(t, damageOptions(Options{Rocks: true, NoDriver: true}), func(c *Cluster) {
		damageFill(c)
		a, b, good := c.Nodes[0], c.Nodes[1], c.Nodes[2]
		for _, n := range c.Nodes {
			n.Kill()
		}
		c.Must(os.RemoveAll(a.ReplicaDir(0)))
		c.Must(os.Remove(filepath.Join(b.ReplicaDir(0), "store", "CURRENT")))
		c.Must(os.Remove(filepath.Join(b.ReplicaDir(0), "store", "position"))) // so that it opens the store at once
		a.Start()
		b.Start()
		c.Red(health.RebuildStuck)
		if tables, _ := filepath.Glob(filepath.Join(b.ReplicaDir(0), "store", "*.sst")); len(tables) == 0 {
			c.T.Error("the damaged store is gone, and no other replica runs")
		}
		good.Start()
		damageHealed(c, map[*Node]int{b: 1})
	})
}

func TestOnlyReplicaServesWhatItCanRead(t *testing.T) {
	Run(t, Options{Rocks: true, Nodes: 1, NoDriver: true}, func(c *Cluster) {
		damageFill(c)
		n := c.Nodes[0]
		damageTable(c, n)
		for range 2 {
			if failed := damageRead(c, n); failed == 0 || failed > 4 {
				c.T.Errorf("%d reads fail, want those of a block or two", failed)
			}
			c.Red(health.RebuildStuck)
			n.Restart()
			c.Red(health.RebuildStuck)
		}
		if n.Call(http.MethodPost, "/kv/optimize", nil) == nil {
			c.T.Fatal("a compaction reads the damaged file")
		}
		if _, err := n.Do("SET", c.Key(0, "after"), "x"); err == nil || !n.Running() {
			c.T.Errorf("after the compaction: SET: %v, the node runs: %t; want an error, and true", err, n.Running())
		}
		c.Red(health.RebuildStuck)
	})
}

func TestOperatorKeepsAReplicaWhenAllAreMarked(t *testing.T) {
	Run(t, Options{NoDriver: true}, func(c *Cluster) {
		damageFill(c)
		for _, n := range c.Nodes {
			n.Stop()
			c.Must(os.WriteFile(filepath.Join(n.ReplicaDir(0), "damaged"), nil, 0o600))
		}
		for _, n := range c.Nodes {
			n.Start()
		}
		c.Red(health.RebuildStuck)
		for _, n := range c.Nodes {
			c.Must(os.WriteFile(filepath.Join(n.ReplicaDir(0), "keep-damaged"), nil, 0o600))
		}
		if failed := damageRead(c, c.Leader(0)); failed > 0 {
			c.T.Errorf("%d reads fail", failed)
		}
		c.Red(health.RebuildStuck)
	})
}

func TestRebuildsOfAReplicaAreBounded(t *testing.T) {
	Run(t, Options{NoDriver: true}, func(c *Cluster) {
		damageFill(c)
		n := c.Nodes[2]
		mark := func() {
			c.Must(os.WriteFile(filepath.Join(n.ReplicaDir(0), "damaged"), nil, 0o600))
			n.Restart()
		}
		for range 5 {
			mark()
			c.Await("all replicas", c.Settled)
		}
		mark()
		c.Red(health.RebuildStuck)
		c.Sleep(time.Minute)
		if kept := damageKept(n, "store"); len(kept) != 5 {
			c.T.Errorf("it keeps %v, want 5 stores", kept)
		}
		c.Must(os.Remove(filepath.Join(n.ReplicaDir(0), "rebuilds")))
		damageHealed(c, map[*Node]int{n: 6})
	})
}

func TestNodeWithADamagedLogRejoinsByItself(t *testing.T) {
	for name, kept := range map[string]int{"garbled": 1, "missing": 0} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Partitions: 2}, func(c *Cluster) {
				w := c.Write()
				c.Sleep(10 * time.Second)
				bad, away := c.Nodes[0], c.Nodes[1]
				bad.Kill()
				away.Kill()
				if name == "missing" {
					c.Must(os.RemoveAll(filepath.Join(bad.Dir(), "wal")))
				} else if !bad.GarbleLog() {
					c.T.Fatal("there is no log")
				}
				bad.Start()
				c.Red(health.LostHistory)
				away.Start()
				c.Green()
				w.Check()
				if logs := damageKept(bad, "wal"); len(logs) != kept {
					c.T.Errorf("it keeps %v, want %d logs", logs, kept)
				}
			})
		})
	}
}
