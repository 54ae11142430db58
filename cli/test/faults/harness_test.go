package faults

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
)

func TestKilledLeaderLosesNothing(t *testing.T) {
	for name, rocks := range map[string]bool{"memory": false, "RocksDB": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Rocks: rocks}, func(c *Cluster) {
				w := c.WriteLoad(Load{TTL: time.Second})
				w.Progress()
				leader := c.Leader(0)
				leader.Kill()
				c.Red(health.NodeDown)
				w.Progress()
				leader.Start()
				c.Green()
				w.Check()
			})
		})
	}
}

func TestDrainedNodeLosesNothing(t *testing.T) {
	Run(t, Options{Nodes: 4, Partitions: 2}, func(c *Cluster) {
		w := c.Write()
		leader := c.Leader(0)
		c.Driver.Drain(leader)
		c.Await("an empty node", func() error {
			if len(c.Etcd.Store().View().PlacedOn(leader.ID())) > 0 {
				return errors.New("it has replicas")
			}
			return c.Settled()
		})
		w.Check()
	})
}

func TestWriterNoticesLossAndOldValues(t *testing.T) {
	Run(t, Options{Nodes: 1, NoDriver: true}, func(c *Cluster) {
		w := c.Write()
		c.Sleep(5 * time.Second)
		w.Stop()
		c.Must(w.Violations())
		keys, n := w.mu.keys[0], c.Nodes[0]
		old, lost := keys[0], keys[overwritten]
		n.Must("SET", old.name, "0")
		n.Must("DEL", lost.name)
		c.Must(w.readAll(n, keys))
		got := w.Violations()
		for _, want := range []string{"2 wrong reads", old.name + " is 0", lost.name + " is " + Nil} {
			if got == nil || !strings.Contains(got.Error(), want) {
				c.T.Errorf("got %v, want %q", got, want)
			}
		}
	})
}

func TestProcessesFollowARestoredOrEmptiedEtcd(t *testing.T) {
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		backup, running := c.Etcd.Backup(), c.Etcd.Connect()
		c.Add(nil)
		for range 5 {
			c.Nodes[1].Restart()
		}
		c.Nodes[1].Stop()
		want := func(when string, client *EtcdClient, nodes int) {
			if got := len(client.View().Nodes); got != nodes {
				c.T.Errorf("%s: a client sees %d nodes, want %d", when, got, nodes)
			}
		}
		c.Etcd.Restore(backup, false)
		want("restored", running, 1)
		want("restored and restarted", c.Etcd.Connect(), 1)
		c.Etcd.Restore(backup, true)
		want("restored with a higher revision", running, 1)
		c.Driver.SetReplicas(1)
		c.Etcd.Lose()
		want("emptied", running, 0)
		want("emptied and restarted", c.Etcd.Connect(), 0)
	})
}
