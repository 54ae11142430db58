package faults

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/meta"
)

// The seeded run has found the faults of this file.

// Three of five nodes are a quorum of the partition, but two right clocks are no majority of five.
func TestWrongClockYieldsToTwoAfterAllNodesRestart(t *testing.T) {
	Run(t, Options{Nodes: 5, Replicas: 5, NoDriver: true}, func(c *Cluster) {
		voters := c.Etcd.Placement(0).Nodes
		wrong := c.Node(voters[0]) // the preferred leader
		for _, n := range c.Nodes {
			n.Kill()
		}
		wrong.SetClock(time.Hour)
		for _, id := range voters[:3] {
			c.Node(id).Start()
		}
		c.Await("the preferred leader", func() error {
			if leader := c.Leader(0); leader != wrong {
				return fmt.Errorf("%s leads", leader)
			}
			return nil
		})
		c.Sleep(10 * time.Second) // a leader that can't compare its clock serves after 5 s
		wrong.Must("SET", "lock", "1", "EX", "10")
		ms, err := strconv.ParseInt(wrong.Must("PEXPIRETIME", "lock"), 10, 64)
		c.Must(err)
		if left := time.Until(time.UnixMilli(ms)).Round(time.Second); left != 10*time.Second {
			c.T.Errorf("the lock expires in %v, want 10s", left)
		}
	})
}

// A removal was cut short: etcd names four voters, and the group has three. Two of them are its quorum.
func TestReplicaThatHasLeftItsGroupDoesNotCountForTheQuorum(t *testing.T) {
	Run(t, Options{Nodes: 4, Replicas: 4}, func(c *Cluster) {
		c.Driver.Stop()
		c.Sleep(time.Minute) // the preferred leader takes over
		g := c.Groups()[0]
		others := slices.DeleteFunc(g.Voters(), func(r *Replica) bool { return r == g.Leader })
		ns, err := c.Etcd.Store().Update(c.T.Context(), Namespace, func(ns *meta.Namespace) error {
			ns.Replicas = 3
			return nil
		})
		c.Must(err)
		change := fmt.Sprintf(`{"node_id":%d,"id":%d,"group_id":%d,"group_name":%q,"term":%d,"conf_index":%d}`,
			others[0].Node.ID(), others[0].Stat.ID, ns.GroupID(0), Partition(0), g.Leader.Stat.Term, g.Leader.Conf.Index)
		resp, err := c.Web.Post("http://"+g.Leader.Node.HTTPAddress()+"/cluster/node/remove", "", strings.NewReader(change))
		c.Must(err)
		if c.Must(resp.Body.Close()); resp.StatusCode != http.StatusOK {
			c.T.Fatal(resp.Status)
		}
		others[1].Node.Wipe()
		others[1].Node.Start()
		c.Driver.Start()
		c.Await("three voters", c.Settled)
	})
}

// A read waits for a quorum when the raft loop ends, so nobody will confirm or refuse it.
func TestNodeExitsAfterItsRaftLoopHasEnded(t *testing.T) {
	ports := map[*Node]net.Listener{}
	Run(t, Options{
		NoDriver:  true,
		Node:      func(n *Node, o *datanode.Options) { ports[n] = o.Listeners.Raft },
		Namespace: func(ns *meta.Namespace) { ns.ReadMode = meta.ReadQuorum },
	}, func(c *Cluster) {
		leader := c.Leader(0)
		leader.Must("SET", "a", "1")
		for _, n := range c.Followers(0) {
			n.Isolate(true)
		}
		var read sync.WaitGroup
		defer read.Wait()
		read.Go(func() { _, _ = leader.Do("GET", "a") })
		c.Sleep(10 * time.Millisecond)
		c.Must(ports[leader].Close())
		c.Await("the exit", func() error {
			if leader.Exit() == nil {
				return errors.New("the node runs")
			}
			return nil
		})
	})
}

// While the log syncs one write, the next ones gather in a batch, which has the time of its first.
func TestSlowDiskDoesNotShortenATTL(t *testing.T) {
	Run(t, Options{Nodes: 1, NoDriver: true}, func(c *Cluster) {
		n := c.Nodes[0]
		n.Must("SET", "a", "1")
		n.Disk.Slow(Log, time.Second)
		var writes sync.WaitGroup
		defer writes.Wait()
		for _, key := range []string{"synced", "gathered"} {
			writes.Go(func() { _, _ = n.Do("SET", key, "1") })
			c.Sleep(400 * time.Millisecond)
		}
		want := strconv.FormatInt(time.Now().Add(time.Minute).UnixMilli(), 10)
		n.Must("SET", "lock", "1", "EX", "60")
		if got := n.Must("PEXPIRETIME", "lock"); got != want {
			c.T.Errorf("the lock expires at %s, want %s", got, want)
		}
	})
}
