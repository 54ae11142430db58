package faults

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const usualTrip, usualSync, relievedWithin = 2 * time.Millisecond, time.Millisecond, 15 * time.Second

var ailments = map[string]struct {
	begin   func(*Node)
	finding string
}{
	"disk":  {func(n *Node) { n.Disk.Slow(Whole, 400*time.Millisecond) }, `disk takes ` + shown(400) + `, against ` + shown(1)},
	"delay": {func(n *Node) { n.SetLines(300*time.Millisecond, 0) }, `majority takes ` + shown(300) + `, against ` + shown(2)},
	"loss":  {func(n *Node) { n.SetLines(usualTrip, 0.15) }, `majority takes \d{2,3}.\d ms, against ` + shown(2)},
}

// shown matches a time in a finding. A node subtracts the time that its largest write may take at 10 MiB/s, so
// a batch of a few commands lowers the last digit.
func shown(ms float64) string { return fmt.Sprintf(`(%.1f|%.1f) ms`, ms, ms-0.1) }

func cure(nodes ...*Node) {
	for _, n := range nodes {
		n.SetLines(usualTrip, 0)
		n.Disk.Slow(Whole, usualSync)
	}
}

// runTimed is Run with lines and disks that take time. The preferred leaders lead when the scene begins.
func runTimed(t *testing.T, o Options, scene func(*Cluster)) {
	t.Parallel()
	Run(t, o, func(c *Cluster) {
		cure(c.Nodes...)
		c.Sleep(30 * time.Second)
		scene(c)
	})
}

// slowest returns the longest time that some writes and reads of each partition take, through all nodes but one.
func slowest(c *Cluster, except *Node) (longest time.Duration) {
	for _, n := range c.Nodes {
		for i := 0; i < 20 && n != except; i++ {
			key, began := c.Key(i%c.opts.Partitions, "timed"), time.Now()
			n.Must("INCR", key)
			if n.Must("GET", key); i >= c.opts.Partitions { // the first ones connect
				longest = max(longest, time.Since(began))
			}
		}
	}
	return longest
}

// elections returns the sum of all partitions' terms.
func elections(c *Cluster) (sum uint64) {
	for p := range c.opts.Partitions {
		sum += c.led(p).Leader.Stat.Term
	}
	return sum
}

func ledBy(n *Node) (count int) {
	for p := range n.c.opts.Partitions {
		if n.c.Leader(p) == n {
			count++
		}
	}
	return count
}

func wantOnlySlow(n *Node, reason string) {
	n.c.T.Helper()
	found, _, err := n.c.readNodes()
	if err != nil || len(found) != 1 || found[0].Code != health.NodeSlow || found[0].Node != uint64(n.ID()) ||
		!regexp.MustCompile(reason).MatchString(found[0].Reason) {
		n.c.T.Errorf("got %+v, %v, want only that %s is slow: %s", found, err, n, reason)
	}
}

func TestSlowLeaderGivesWay(t *testing.T) {
	for name, ailment := range ailments {
		for _, o := range []Options{
			{Nodes: 3, Partitions: 3, Replicas: 3, NoDriver: true},
			{Nodes: 5, Partitions: 2, Replicas: 5, NoDriver: true},
			{Nodes: 5, Partitions: 5, Replicas: 3},
		} {
			t.Run(fmt.Sprintf("%s, %d of %d", name, o.Replicas, o.Nodes), func(t *testing.T) {
				runTimed(t, o, func(c *Cluster) {
					w, sick := c.Write(), c.Leader(0)
					usual, want := slowest(c, nil), elections(c)+uint64(ledBy(sick))
					ailment.begin(sick)
					c.Sleep(relievedWithin)
					if got := slowest(c, sick); got > 2*usual {
						c.T.Errorf("commands take %v, usually %v", got, usual)
					}
					wantOnlySlow(sick, ailment.finding)
					c.Red(health.NodeSlow)
					if c.Sleep(45 * time.Second); elections(c) != want || ledBy(sick) > 0 {
						c.T.Errorf("%s leads %d, and the terms add up to %d, want %d", sick, ledBy(sick), elections(c), want)
					}
					cure(sick)
					if c.Sleep(45 * time.Second); ledBy(sick) == 0 {
						c.T.Errorf("%s leads nothing after its cure", sick)
					}
					c.Green()
					if failed := w.TakeFailures(); len(failed) > 0 {
						c.T.Errorf("commands have failed: %v", failed)
					}
					w.Check()
				})
			})
		}
	}
}

func TestSlowFollowerIsNamed(t *testing.T) {
	for name, ailment := range ailments {
		t.Run(name, func(t *testing.T) {
			runTimed(t, Options{}, func(c *Cluster) {
				c.Write()
				sick, before := c.Followers(0)[0], elections(c)
				ailment.begin(sick)
				c.Sleep(relievedWithin)
				for range 20 {
					wantOnlySlow(sick, ailment.finding)
					c.Sleep(1100 * time.Millisecond)
				}
				if elections(c) != before {
					c.T.Error("the leader has changed")
				}
			})
		})
	}
}

func TestRoundTripsAreShown(t *testing.T) {
	runTimed(t, Options{}, func(c *Cluster) {
		far := c.Nodes[1]
		far.SetLines(20*time.Millisecond, 0)
		c.Sleep(time.Minute)
		var metrics, console string
		c.Must(c.Nodes[0].Call(http.MethodGet, "/metrics", &metrics))
		c.Must(c.Driver.Call(http.MethodGet, "/", &console))
		for page, want := range map[string]string{
			metrics: `zankv_peer_round_trip_seconds{node="%d"} 0.02`, console: `20 ms to <span class="mono">%d<`,
		} {
			if want = fmt.Sprintf(want, far.ID()); !strings.Contains(page, want) {
				c.T.Errorf("%s isn't in:\n%s", want, page)
			}
		}
	})
}

// Each node in turn is slow, so that one of them has the changefeed, one the link, and one is the master.
func TestReadersLeaveSlowNode(t *testing.T) {
	runTimed(t, Options{NoDriver: true, Node: withSentinel}, func(c *Cluster) {
		r := startReaders(c, 1)
		for _, sick := range c.Nodes {
			sick.SetLines(600*time.Millisecond, 0)
			for range 20 {
				r.advance(sick)
				c.Sleep(time.Second)
			}
			began := time.Now()
			if r.advance(sick); time.Since(began) > 200*time.Millisecond {
				c.T.Errorf("while %s is slow, the readers take %v", sick, time.Since(began))
			}
			wantOtherMaster(sick)
			cure(sick)
			c.Sleep(time.Minute)
		}
	})
}

func wantOtherMaster(than *Node) {
	for _, n := range than.c.Nodes {
		var answer nodeapi.Primary
		_ = n.Call(http.MethodGet, "/primary/"+Namespace, &answer) // a slow node may answer with 503
		if answer.Master == "" || answer.Master == than.RedisAddress() {
			n.c.T.Errorf("%s names the master %q, want another than %s", n, answer.Master, than)
		}
	}
}

func TestThirdNodeLeadsAcrossBrokenLine(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			runTimed(t, Options{Nodes: nodes, Replicas: nodes}, func(c *Cluster) {
				a, b, before := c.Leader(0), c.Followers(0)[0], elections(c)
				a.Block(b, true)
				b.Block(a, true)
				c.Sleep(relievedWithin)
				for range 10 {
					slowest(c, nil)
					c.Sleep(10 * time.Second)
				}
				if got := elections(c) - before; got != 1 {
					c.T.Errorf("%d moves, want 1", got)
				}
				c.Red(health.LineCut)
				a.CutOff(false)
				c.Green()
			})
		})
	}
}

func threeSites(leaders string) Options {
	return Options{
		Partitions: 3, Tags: []map[string]string{{"dc_info": "a"}, {"dc_info": "b"}, {"dc_info": "c"}},
		Namespace: func(ns *meta.Namespace) { ns.LeaderDCs = leaders }, Node: withSentinel,
	}
}

func TestFarSiteLeadsNothing(t *testing.T) {
	runTimed(t, threeSites("a,b"), func(c *Cluster) {
		far, before := c.Nodes[2], elections(c)
		far.SetLines(150*time.Millisecond, 0)
		c.Write()
		c.Sleep(2 * time.Minute)
		c.Must(c.green())
		wantOtherMaster(far)
		if ledBy(far) > 0 || elections(c) != before {
			c.T.Errorf("the far site leads %d, after %d moves", ledBy(far), elections(c)-before)
		}
		ailments["disk"].begin(far)
		c.Sleep(relievedWithin)
		wantOnlySlow(far, ailments["disk"].finding)
	})
}

func TestOtherSitesLeadOnlyWhileNeeded(t *testing.T) {
	runTimed(t, threeSites("b"), func(c *Cluster) {
		home := c.Nodes[1]
		c.Write()
		for i, step := range []func(){
			func() {}, home.Kill, home.Start, func() { ailments["disk"].begin(home) }, func() { cure(home) },
			func() { c.Add(map[string]string{"dc_info": "d"}); c.Driver.Drain(home) },
		} {
			step()
			if c.Sleep(40 * time.Second); ledBy(home) != 3*(1-i%2) {
				c.T.Fatalf("after step %d the named site leads %d", i, ledBy(home))
			}
		}
		if slices.Contains(c.Followers(0), home) {
			c.T.Error("the drain hasn't ended")
		}
	})
}

func TestLeadersStay(t *testing.T) {
	for name, scene := range map[string]func(c *Cluster, leader *Node){
		"all disks are slow": func(c *Cluster, _ *Node) {
			for _, n := range c.Nodes {
				n.Disk.Slow(Whole, 200*time.Millisecond)
			}
		},
		"all lines are slow": func(c *Cluster, _ *Node) {
			for _, n := range c.Nodes {
				ailments["delay"].begin(n)
			}
		},
		"all lines lose packets": func(c *Cluster, _ *Node) {
			for _, n := range c.Nodes {
				ailments["loss"].begin(n)
			}
		},
		"a pause": func(c *Cluster, leader *Node) {
			leader.Disk.Hang(Whole)
			leader.SetLines(600*time.Millisecond, 0)
			c.Sleep(time.Second)
			leader.Disk.Thaw()
			cure(leader)
		},
		"large writes": func(c *Cluster, leader *Node) {
			for range 15 {
				leader.Disk.Slow(Log, 80*time.Millisecond)
				leader.Must("SET", "large", noise(1<<20))
				cure(leader)
				c.Sleep(800 * time.Millisecond)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runTimed(t, Options{}, func(c *Cluster) {
				before := elections(c)
				c.Write()
				scene(c, c.Leader(0))
				if c.Sleep(2 * time.Minute); elections(c) != before || strings.Contains(c.Logs(), "much slower") {
					c.T.Errorf("a node was taken for slow, or leaders have moved %d times", elections(c)-before)
				}
			})
		})
	}
}

func noise(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return string(b)
}

func TestSlownessOfLeadingMovesOnce(t *testing.T) {
	runTimed(t, Options{}, func(c *Cluster) {
		before := elections(c)
		c.Write()
		for began := time.Now(); time.Since(began) < 10*time.Minute; c.Sleep(time.Second) {
			leader := c.Leader(0)
			cure(c.Nodes...)
			leader.Disk.Slow(Log, 100*time.Millisecond)
		}
		if got := elections(c) - before; got > 1 {
			c.T.Errorf("%d moves", got)
		}
	})
}

func TestSlowEveryOtherMinute(t *testing.T) {
	runTimed(t, Options{}, func(c *Cluster) {
		sick := c.Leader(0)
		var after []uint64
		for range 7 {
			ailments["delay"].begin(sick)
			c.Sleep(time.Minute)
			cure(sick)
			c.Sleep(time.Minute)
			after = append(after, elections(c))
		}
		if after[3] != after[6] || ledBy(sick) > 0 {
			c.T.Errorf("the terms were %v, and %s leads %d", after, sick, ledBy(sick))
		}
	})
}
