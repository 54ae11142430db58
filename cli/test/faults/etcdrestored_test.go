package faults

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// etcdReplace moves the replicas of a node to another, and waits until the first has deleted its own.
func etcdReplace(c *Cluster, from, to *Node) {
	c.T.Helper()
	c.Await("the new node in the driver's view", func() error {
		return c.Driver.Call(http.MethodPost, fmt.Sprintf("/cluster/node/remove?remove_node=%d&by=%d", from.ID(), to.ID()), nil)
	})
	c.Await("the move", func() error {
		_, err := os.Stat(from.ReplicaDir(0))
		if p := c.Etcd.Placement(0); p.HasReplica(from.ID()) || from.Running() && err == nil {
			return fmt.Errorf("the placement is %+v", p)
		}
		return nil
	})
}

// etcdNames waits until etcd names exactly these voters.
func etcdNames(c *Cluster, nodes ...*Node) {
	c.T.Helper()
	c.Await("the corrected placement", func() error {
		p := c.Etcd.Placement(0)
		for _, n := range nodes {
			if !p.Has(n.ID()) || len(p.Nodes) != len(nodes) {
				return fmt.Errorf("the placement is %+v", p)
			}
		}
		return nil
	})
}

// TestEtcdRestoredAfterMoves restores a backup from before two replicas moved. The emptied nodes found
// no group, also after a restart and without their saved placements, and etcd gets the newest placement.
//
//zankv:test race
func TestEtcdRestoredAfterMoves(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 3, Partitions: 1, Replicas: 3}, func(c *Cluster) {
		backup, w := c.Etcd.Backup(), c.Write()
		emptied, stays := c.Nodes[:2:2], c.Nodes[2]
		first, second := c.Add(nil), c.Add(nil)
		etcdReplace(c, emptied[0], first)
		etcdReplace(c, emptied[1], second)
		c.Etcd.RefuseChanges(true)
		c.Etcd.Restore(backup, false)
		c.Red(health.StaleMetadata)
		w.Progress()
		w.Stop()
		for _, n := range emptied {
			n.Stop()
			c.Must(os.Remove(filepath.Join(n.Dir(), "placement.json")))
			n.Start()
		}
		for _, n := range []*Node{stays, first, second} {
			n.Restart()
		}
		c.Leader(0)
		for _, n := range emptied {
			if _, err := os.Stat(n.ReplicaDir(0)); !errors.Is(err, os.ErrNotExist) {
				c.T.Fatalf("%s has a replica again: %v", n, err)
			}
		}
		c.Etcd.RefuseChanges(false)
		etcdNames(c, stays, first, second)
		w.Resume()
		w.Progress()
		c.Green()
		w.Check()
	})
}

// TestEtcdLostWithAStaleNode restores a namespace from the node with the oldest placement. The nodes that
// know better correct it.
func TestEtcdLostWithAStaleNode(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 3, Partitions: 1, Replicas: 3}, func(c *Cluster) {
		stale, emptied, stays := c.Nodes[0], c.Nodes[1], c.Nodes[2]
		first, second := c.Add(nil), c.Add(nil)
		stale.Stop()
		w := c.Write()
		etcdReplace(c, stale, first)
		etcdReplace(c, emptied, second)
		w.Progress()
		w.Stop()
		c.Etcd.Lose()
		c.Driver.Restart()
		for _, n := range c.Running() {
			n.Restart()
		}
		stale.Start()
		c.Red(health.LostNamespace)
		c.Await("the restoration", func() error {
			return stale.Call(http.MethodPost, "/namespaces/lost/"+Partition(0).Namespace, nil)
		})
		etcdNames(c, stays, first, second)
		w.Resume()
		w.Progress()
		c.Green()
		w.Check()
	})
}

// TestEtcdRestoredWithOldSettings restores a backup in which the namespace is deleted, its grace time is
// over, and a database is missing. The driver orders the purge before any node sees the backup.
func TestEtcdRestoredWithOldSettings(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Partitions: 1, Replicas: 1, NoDriver: true}, func(c *Cluster) {
		ctx, n, name := c.T.Context(), c.Nodes[0], Partition(0).Namespace
		n.Must("SET", "k", "v")
		_, err := c.Etcd.Store().Update(ctx, name, func(ns *meta.Namespace) error { return ns.Delete(time.Now(), 0) })
		c.Must(err)
		deleted := c.Etcd.Backup()
		home, err := c.Etcd.Store().Update(ctx, name, (*meta.Namespace).Undelete)
		c.Must(err)
		c.Must(admin.CreateDatabase(ctx, c.Etcd.Store(), home, 1))
		magic := c.Etcd.Store().View().Namespaces[database.Name(name, 1)].MagicCode
		for _, purge := range []bool{false, true} {
			n.Stop()
			c.Etcd.Restore(deleted, true)
			if purge {
				c.Must(c.Etcd.Store().PurgeNamespace(ctx, name, time.Now()))
			}
			n.Start()
			c.Await("the namespace and its database", func() error {
				all := c.Etcd.Store().View().Namespaces
				if ns, db := all[name], all[database.Name(name, 1)]; ns == nil || ns.Deleted() || db == nil || db.MagicCode != magic {
					return fmt.Errorf("etcd has %+v and %+v", ns, db)
				}
				return nil
			})
			c.Green()
			if got := n.Must("GET", "k"); got != "v" {
				c.T.Fatalf("purge %t: the value is %q", purge, got)
			}
		}
	})
}

// TestEmptiedNodesFoundNothing leaves two of three nodes nothing but their ids, while the third is down.
// They must not elect a leader of an empty group.
func TestEmptiedNodesFoundNothing(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 3, Partitions: 1, Replicas: 3, NoDriver: true}, func(c *Cluster) {
		c.Nodes[0].Must("SET", "k", "v")
		for _, n := range c.Nodes {
			n.Stop()
		}
		for _, n := range c.Nodes[:2] {
			entries, err := os.ReadDir(n.Dir())
			c.Must(err)
			for _, e := range entries {
				if e.Name() != "myid" {
					c.Must(os.RemoveAll(filepath.Join(n.Dir(), e.Name())))
				}
			}
			n.Start()
		}
		c.Sleep(15 * time.Second)
		for _, n := range c.Running() {
			var led []any
			if c.Must(n.Call(http.MethodGet, "/raft/stats", &led)); len(led) > 0 {
				c.T.Errorf("%s leads an empty group: %v", n, led)
			}
		}
	})
}

// TestEtcdRestoredWithAnOldDrain restores a backup with an order to drain a node. Since then the node was
// drained, and has got a new replica. That replica stays.
func TestEtcdRestoredWithAnOldDrain(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 2, Partitions: 1, Replicas: 2}, func(c *Cluster) {
		back := c.Nodes[0]
		c.Driver.Drain(back) // no node can take the replica yet
		backup, spare := c.Etcd.Backup(), c.Add(nil)
		etcdReplace(c, back, spare)
		c.Driver.Command(http.MethodPost, drainPath(back)+"&restore=true")
		etcdReplace(c, spare, back)
		want := c.Etcd.Placement(0).RaftIDs
		c.Driver.Stop()
		c.Etcd.Restore(backup, true)
		c.Driver.Start()
		c.Driver.SetReplicas(2) // returns when the driver is elected
		c.Sleep(30 * time.Second)
		if got := c.Etcd.Placement(0).RaftIDs; !maps.Equal(got, want) {
			c.T.Errorf("the replicas are %v, want %v", got, want)
		}
		c.Green()
	})
}

// TestFounderDownAtCreation creates a namespace on two nodes, one of which has just died. The partition
// gets its leader when that node is back.
func TestFounderDownAtCreation(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 2, Partitions: 1, Replicas: 2, NoDriver: true}, func(c *Cluster) {
		c.Nodes[1].Kill()
		ns := meta.DefaultNamespace()
		ns.Name, ns.Partitions, ns.Replicas = "later", 1, 2
		_, err := admin.CreateNamespace(c.T.Context(), c.Etcd.Store(), admin.CreateOptions{Namespace: ns, Wait: time.Second})
		c.Must(err)
		c.Nodes[0].Restart()
		c.Nodes[1].Start()
		c.Await("a leader", func() error {
			if c.Etcd.Store().View().LeaderNode(meta.PartitionID{Namespace: "later"}) == nil {
				return errors.New("none is announced")
			}
			return nil
		})
	})
}
