package faults

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver"
)

// The tests here ask three things of each automatic decision that moves a leader: whether it overrides leader_dcs,
// which evidence ends it, and which finding shows it meanwhile. The manual has the answers under "What moves a leader".

func leaderDCsPath(names string) string {
	return fmt.Sprintf("/cluster/namespace/meta/update?namespace=%s&leader_dcs=%s", Namespace, names)
}

// rebalancing is threeSites with a driver that spreads leaders and replicas.
func rebalancing(leaders string) Options {
	o := threeSites(leaders)
	o.Driver = func(o *placedriver.Options) { o.Balance = true }
	return o
}

func wantAllLedBy(n *Node) {
	n.c.T.Helper()
	if got := ledBy(n); got != n.c.opts.Partitions {
		n.c.T.Fatalf("%s leads %d partitions, want all", n, got)
	}
}

func wantMaster(n *Node) {
	n.c.T.Helper()
	var answer nodeapi.Primary
	if err := n.Call(http.MethodGet, "/primary/"+Namespace, &answer); answer.Master != n.RedisAddress() {
		n.c.T.Errorf("the master is %q, %v, want %s", answer.Master, err, n)
	}
}

// Each of these overrides leader_dcs while a fault lasts, and no longer.
func TestFaultsDisplaceLeaders(t *testing.T) {
	cutLine := func(cut bool) func(*Node) {
		return func(n *Node) { n.Block(n.c.Nodes[0], cut); n.c.Nodes[0].Block(n, cut) }
	}
	for finding, fault := range map[health.Code]struct{ begin, end func(*Node) }{
		health.NodeSlow:     {ailments["disk"].begin, func(n *Node) { cure(n) }},
		health.DiskHung:     {func(n *Node) { n.Disk.Hang(Whole) }, func(n *Node) { n.Disk.Thaw() }},
		health.ClockOutlier: {func(n *Node) { n.SetClock(-oneDay) }, func(n *Node) { n.SetClock(0) }},
		health.LineCut:      {cutLine(true), cutLine(false)},
		health.NodeDown:     {(*Node).Stop, (*Node).Start},
	} {
		t.Run(string(finding), func(t *testing.T) {
			runTimed(t, threeSites("b"), func(c *Cluster) {
				home := c.Nodes[1]
				wantAllLedBy(home)
				fault.begin(home)
				c.Red(finding)
				if c.Red(health.LeaderDisplaced); ledBy(home) > 0 {
					t.Errorf("%s still leads", home)
				}
				fault.end(home)
				c.Green()
				wantAllLedBy(home)
			})
		})
	}
}

// A leader whose data differs overrides leader_dcs until its replica is rebuilt.
func TestRepairDisplacesLeader(t *testing.T) {
	o := threeSites("b")
	o.Partitions, o.Node = 1, scrubbingSlowly(0)
	runTimed(t, o, func(c *Cluster) {
		home, before := c.Nodes[1], elections(c)
		scrubFill(c)
		c.Must(home.Alter(0, "z=100", "z=900"))
		scrubAsk(c, "")
		c.Await("the finding", func() error { // the repair may end before the driver looks
			found, _, err := c.readNodes()
			if !slices.ContainsFunc(found, func(f health.Finding) bool { return f.Code == health.ReplicaDiffers }) {
				return errors.Join(fmt.Errorf("the findings are %+v", found), err)
			}
			return nil
		})
		scrubRepaired(c)
		if c.Sleep(time.Minute); elections(c) != before+2 {
			t.Errorf("%d moves, want one away and one back", elections(c)-before)
		}
		wantAllLedBy(home)
	})
}

// Neither the distance, nor the return to preferred leaders, nor rebalancing overrides leader_dcs.
func TestChosenFarSiteKeepsItsLeaders(t *testing.T) {
	runTimed(t, rebalancing("c"), func(c *Cluster) {
		far, before := c.Nodes[2], elections(c)
		c.Add(map[string]string{"dc_info": "d"})
		c.Add(map[string]string{"dc_info": "e"})
		far.SetLines(300*time.Millisecond, 0)
		c.Sleep(3 * time.Minute)
		wantAllLedBy(far)
		wantMaster(far)
		if c.Must(c.green()); elections(c) != before {
			t.Errorf("%d moves", elections(c)-before)
		}

		far.Disk.Slow(Whole, 100*time.Millisecond) // less than its lines take
		c.Sleep(2 * relievedWithin)
		if wantOnlySlow(far, `avoids leading: a write to its disk takes `+shown(100)); ledBy(far) > 0 {
			t.Errorf("%s leads with a slow disk", far)
		}
		far.Disk.Slow(Whole, usualSync)
		c.Sleep(time.Minute)
		wantAllLedBy(far)
		c.Must(c.green())
	})
}

// A namespace that hasn't chosen the far site leaves it, and doesn't take the other one's leaders along.
func TestEachNamespaceJudgesTheDistance(t *testing.T) {
	runTimed(t, threeSites("c"), func(c *Cluster) {
		far, before := c.Nodes[2], elections(c)
		c.Driver.Command(http.MethodPost, "/cluster/namespace/create?namespace=other&partition_num=3&replicator=3")
		leadsOther := func() bool {
			return slices.ContainsFunc([]int{0, 1, 2}, func(number int) bool {
				n := c.Etcd.Store().View().LeaderNode(meta.PartitionID{Namespace: "other", Number: number})
				return n != nil && n.ID == far.ID()
			})
		}
		if c.Sleep(30 * time.Second); !leadsOther() {
			t.Fatal("the far site doesn't get its share of the other namespace")
		}
		far.SetLines(300*time.Millisecond, 0)
		if c.Sleep(2 * time.Minute); leadsOther() || elections(c) != before {
			t.Errorf("it leads the other namespace: %t; its own has moved %d times", leadsOther(), elections(c)-before)
		}
		wantMaster(far)
		wantOnlySlow(far, `except for namespaces whose leader_dcs`)
		far.Restart()
		c.Sleep(time.Minute)
		wantAllLedBy(far)
		c.Driver.Command(http.MethodPost, "/cluster/namespace/meta/update?namespace=other&leader_dcs=a,b")
		c.Green()
	})
}

// Slow lines move leaders from one named site to another.
func TestNamedSitesAreCompared(t *testing.T) {
	runTimed(t, threeSites("a,b"), func(c *Cluster) {
		sick := c.Nodes[0]
		ailments["delay"].begin(sick)
		c.Sleep(relievedWithin)
		wantAllLedBy(c.Nodes[1])
		wantOtherMaster(sick)
		wantOnlySlow(sick, ailments["delay"].finding)
		cure(sick)
		c.Green()
	})
}

// Load looks like a slow disk until the node has handed over. Then the leader returns, and stays.
func TestLoadDisplacesLeaderOnce(t *testing.T) {
	o := threeSites("b")
	o.Partitions = 1
	runTimed(t, o, func(c *Cluster) {
		home, before := c.Nodes[1], elections(c)
		c.WriteLoad(Load{Every: 400 * time.Millisecond})
		for began := time.Now(); time.Since(began) < 3*time.Minute; c.Sleep(time.Second) {
			leader := c.Leader(0)
			cure(c.Nodes...)
			if leader.Disk.Slow(Log, 100*time.Millisecond); time.Since(began) > time.Minute {
				wantAllLedBy(home)
			}
		}
		if got := elections(c) - before; got > 2 {
			t.Errorf("%d moves", got)
		}
		wantOnlySlow(home, `disk takes `+shown(100))
		cure(home)
		c.Green()
	})
}

// A fault that begins just after a takeover looks like load. The leader stays, so a finding must name it.
func TestInheritedLagIsNamed(t *testing.T) {
	runTimed(t, Options{}, func(c *Cluster) {
		first := c.Leader(0)
		ailments["disk"].begin(first)
		c.Await("the handover", func() error {
			if c.Leader(0) == first {
				return errors.New("the slow node leads")
			}
			return nil
		})
		second := c.Leader(0)
		cure(first)
		ailments["delay"].begin(second)
		c.Sleep(2 * time.Minute)
		wantOnlySlow(second, `goes on leading.*majority takes `+shown(300))
		c.Red(health.NodeSlow)

		second.Restart() // as the finding says
		if c.Sleep(time.Minute); ledBy(second) > 0 {
			t.Errorf("%s leads after its restart", second)
		}
		wantOnlySlow(second, `avoids leading`)
		cure(second)
		c.Green()
	})
}

func TestLeaderDCWithoutAReplicaIsNamed(t *testing.T) {
	o := threeSites("")
	o.Partitions = 1
	runTimed(t, o, func(c *Cluster) {
		err := c.Driver.Call(http.MethodPost, leaderDCsPath("d"), nil)
		if r, ok := errors.AsType[*Refusal](err); !ok || r.Status != http.StatusBadRequest ||
			!strings.Contains(err.Error(), "are a, b, c") {
			t.Errorf("got %v, want a refusal with the known names", err)
		}
		c.Add(map[string]string{"dc_info": "e"})
		home := c.Add(map[string]string{"dc_info": "d"})
		c.Sleep(10 * time.Second)
		c.Driver.Command(http.MethodPost, leaderDCsPath("d"))
		c.Red(health.LeaderDisplaced)
		leader := c.Leader(0)
		found, _, err := c.readNodes()
		remedy := fmt.Sprintf("partition rebuild default-0 --node %d", leader.ID())
		if err != nil || len(found) != 1 || !strings.HasSuffix(found[0].Action, remedy) {
			t.Errorf("got %+v, %v, want %q", found, err, remedy)
		}
		c.Driver.Move(0, leader)
		c.Sleep(time.Minute)
		wantAllLedBy(home)
		c.Green()
	})
}
