package faults

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/placedriver"
)

// verdictOn returns what the driver says about the first partition.
func verdictOn(c *Cluster) placedriver.PartitionHealth {
	c.T.Helper()
	h, err := c.Driver.Health()
	c.Must(err)
	return h.Partitions[0]
}

func TestRunningStepHidesNoLostQuorum(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		w := c.Write()
		w.Progress()
		w.Stop()
		leader, followers := c.Leader(0), c.Followers(0)
		c.Etcd.RefuseChanges(true) // the step begins, and gets no further
		c.Driver.Drain(leader)
		c.Sleep(2 * time.Minute)
		c.Red(health.StepStuck)

		for _, n := range followers {
			n.Kill()
		}
		c.Red(health.NodeDown)
		c.Red(health.NoQuorum)
		var running struct{ Steps []placedriver.ShownStep }
		c.Must(c.Driver.Call(http.MethodGet, "/cluster/steps", &running))
		if len(running.Steps) != 1 {
			c.T.Fatalf("the steps are %+v, want the one that is stuck", running.Steps)
		}
		p := verdictOn(c)
		if p.Well || p.Quorum || !strings.Contains(p.Text, "quorum") || !strings.Contains(p.Action, "partition recover") {
			c.T.Errorf("got %+v with %+v, want a lost quorum and the way out", p, p.Finding)
		}

		c.Etcd.RefuseChanges(false)
		for _, n := range followers {
			n.Start()
		}
		c.Green()
		w.Check()
	})
}

func TestStalledFollowerIsNotWell(t *testing.T) {
	for name, stall := range map[string]struct {
		parts Part
		code  health.Code
	}{"store": {Stores, health.ApplyStuck}, "log": {Log, health.DiskHung}} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{}, func(c *Cluster) {
				w := c.Write()
				w.Progress()
				follower := c.Followers(0)[0]
				follower.Disk.Hang(stall.parts)
				c.Red(stall.code)
				c.Red(health.UnderReplicated)
				p := verdictOn(c)
				behind := func(r placedriver.ReplicaHealth) bool { return r.Node == follower.ID() && r.State == "behind" }
				if p.Well || !p.Quorum || !slices.ContainsFunc(p.Replicas, behind) {
					c.T.Errorf("got %+v, want a quorum without %s", p, follower)
				}
				follower.Disk.Thaw()
				c.Green()
				w.Check()
			})
		})
	}
}

func TestSignsAreRedWhileEtcdIsAway(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.Green()
		c.Etcd.SetDown(true)
		c.Red(health.EtcdAway)
		c.Followers(0)[0].Kill() // etcd can't tell
		for _, s := range c.signs()[2:] {
			c.Sleep(5 * time.Second) // the age of the driver's last look
			found, healthy, err := s.read()
			if healthy || !slices.ContainsFunc(found, func(f health.Finding) bool { return f.Code == health.Unreachable }) {
				c.T.Errorf("%s: healthy: %t, %+v, %v; want a node that isn't checked", s.name, healthy, found, err)
			}
		}
		c.Etcd.SetDown(false)
		for _, n := range c.Nodes {
			if !n.Running() {
				n.Start()
			}
		}
		c.Green()
	})
}

func TestSignsAskForADriverOnlyIfWorkWaits(t *testing.T) {
	Run(t, Options{Replicas: 2, NoDriver: true}, func(c *Cluster) {
		c.Sleep(time.Minute)
		c.Must(c.green())
		_, err := c.Etcd.Store().Update(c.T.Context(), Namespace, func(ns *meta.Namespace) error {
			ns.Replicas = 3
			return nil
		})
		c.Must(err)
		c.Sleep(30 * time.Second)
		c.Red(health.NoDriver)
		c.Driver.Start()
		c.Green()
		c.Must(c.Settled())
	})
}
