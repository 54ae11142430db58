package faults

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/placedriver"
)

func (n *Node) allReady() error { return n.Call(http.MethodGet, "/node/allready", nil) }

func (n *Node) safeToStop() error {
	return n.c.Driver.Call(http.MethodGet, fmt.Sprint("/cluster/node/safe-to-stop?node=", n.ID()), nil)
}

// wantRefusal ends the test unless err is a refusal with this status.
func (c *Cluster) wantRefusal(what string, status int, err error) {
	c.T.Helper()
	if r, ok := errors.AsType[*Refusal](err); !ok || r.Status != status {
		c.T.Fatalf("%s: got %v, want status %d", what, err, status)
	}
}

// TestFewerReplicasAndADrainKeepThreeVoters lowers the count from 4 to 3 and empties a node, while a
// node without replicas is silent, so that each survey is older than the steps.
func TestFewerReplicasAndADrainKeepThreeVoters(t *testing.T) {
	Run(t, Options{Nodes: 4, Replicas: 4}, func(c *Cluster) {
		w, idle := c.WriteLoad(Load{Every: time.Second}), c.Add(nil)
		c.Sleep(time.Second)
		idle.Isolate(true)
		voters := func() int { return len(c.led(0).Leader.Conf.Voters) }
		c.Driver.SetReplicas(3)
		c.Await("three voters", c.Settled)
		drained := c.Followers(0)[0]
		c.Driver.Drain(drained)
		c.Await("an empty node", func() error {
			if n := voters(); n < 3 {
				c.T.Fatalf("%d voters are left", n)
			}
			if p := c.Etcd.Placement(0); p.HasReplica(drained.ID()) {
				return errors.New("it has its replica")
			}
			return c.Settled()
		})
		idle.Isolate(false)
		c.Green()
		w.Check()
	})
}

// TestReturningSiteGetsItsReplicasBack loses one of three data centres for longer than the grace time,
// with balancing off.
func TestReturningSiteGetsItsReplicasBack(t *testing.T) {
	o := Options{Nodes: 4, Partitions: 2, Driver: func(o *placedriver.Options) { o.Grace = 20 * time.Second }}
	for _, dc := range []string{"a", "b", "b", "c"} {
		o.Tags = append(o.Tags, map[string]string{"dc_info": dc})
	}
	Run(t, o, func(c *Cluster) {
		w, site := c.WriteLoad(Load{Every: time.Second}), c.Nodes[0]
		holds := func(want int) func() error {
			return func() error {
				if got := len(c.Etcd.Store().View().PlacedOn(site.ID())); got != want {
					return fmt.Errorf("data centre a has %d replicas", got)
				}
				return c.Settled()
			}
		}
		w.Progress()
		site.Stop()
		c.Red(health.NodeDown)
		c.Await("the replicas elsewhere", holds(0))
		site.Start()
		c.Red(health.PoorSpread)
		c.Await("a replica of each partition in data centre a", holds(2))
		c.Green()
		w.Check()
	})
}

// TestRollingReplacementOfDisks gives each of three nodes an empty disk, and trusts the two signs. The
// last node keeps its id, and rejoins.
func TestRollingReplacementOfDisks(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		w := c.WriteLoad(Load{Every: time.Second})
		w.Progress()
		for i, n := range c.Nodes {
			c.Await("leave to stop "+n.Name, n.safeToStop)
			id, err := os.ReadFile(filepath.Join(n.Dir(), "myid"))
			c.Must(err)
			n.Wipe()
			other := c.Nodes[(i+1)%3]
			c.wantRefusal("a second node", http.StatusConflict, other.safeToStop())
			if i == 2 {
				c.Must(errors.Join(os.Mkdir(n.Dir(), 0o755), os.WriteFile(filepath.Join(n.Dir(), "myid"), id, 0o600),
					os.WriteFile(filepath.Join(n.Dir(), "rejoin"), nil, 0o600)))
			}
			n.Start()
			if i < 2 {
				c.wantRefusal("the empty node", http.StatusNotAcceptable, n.allReady())
				c.wantRefusal("a second node", http.StatusConflict, other.safeToStop())
				c.Red(health.ReplicaSilent)
			}
			c.Await("the filled "+n.Name, n.allReady)
			if !slices.ContainsFunc(c.Groups()[0].Replicas, func(r *Replica) bool {
				return r.Node == n && slices.Contains(r.Conf.Voters, r.Stat.ID) && r.Stat.Applied > 1
			}) {
				c.T.Fatalf("%s is ready without a voting replica", n)
			}
		}
		c.Await("a new node with nothing to take over", c.Add(nil).allReady)
		c.Green()
		w.Check()
	})
}

// TestUnmountedDiskComesBack starts a node on an empty directory until that is filled, and then on its
// own again.
func TestUnmountedDiskComesBack(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		w, n := c.WriteLoad(Load{Every: time.Second}), c.Nodes[0]
		w.Progress()
		n.Stop()
		disk := n.Dir() + ".disk"
		c.Must(os.Rename(n.Dir(), disk))
		n.Start()
		c.Red(health.NodeDown)
		c.Await("the filled directory", func() error { return errors.Join(n.allReady(), c.Settled()) })
		n.Stop()
		c.Must(errors.Join(os.RemoveAll(n.Dir()), os.Rename(disk, n.Dir())))
		n.Start()
		c.Within(time.Minute, "the replica on the disk", func() error { return errors.Join(n.allReady(), c.Settled()) })
		c.Green()
		w.Check()
	})
}

// TestRestartedIdleFollowersAreCaughtUp restarts both followers while nobody writes.
func TestRestartedIdleFollowersAreCaughtUp(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		w := c.Write()
		w.Progress()
		w.Stop()
		c.Sleep(30 * time.Second) // a leader may still write an entry of its own, or hand over
		followers := c.Followers(0)
		for _, n := range followers {
			n.Stop()
			c.Red(health.NodeDown)
			c.Sleep(2 * time.Second)
			n.Start()
			c.Await("the ready "+n.Name, n.allReady)
		}
		c.Green()
		c.Driver.Drain(followers[0])
		c.Await("the move", func() error {
			if p := c.Etcd.Placement(0); p.HasReplica(followers[0].ID()) {
				return errors.New("the node has its replica")
			}
			return c.Settled()
		})
		w.Check()
	})
}
