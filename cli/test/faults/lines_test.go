package faults

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The leader dies, and a node of another cluster gets its addresses.
func TestAddressGoesToAnotherCluster(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		leader, rest := c.Leader(0), c.Followers(0)
		stranger := c.Beside(Options{ID: "other", NoDriver: true}).Leader(0)
		listener := waitIn(stranger, "SUBSCRIBE", "news")
		leader.Kill()
		leader.LeadTo(stranger)
		write := func(key string) {
			for _, n := range rest {
				n.Must("PUBLISH", "news", key)
				n.Must("INCR", key)
			}
		}
		write("during")
		leader.Start()
		c.Sleep(3 * time.Second)
		leader.LeadTo(leader)
		c.Sleep(40 * time.Second)
		if c.Leader(0) != leader {
			t.Fatalf("%s doesn't lead again", leader)
		}
		write("after")
		for _, key := range []string{"during", "after"} {
			if here, there := leader.Must("GET", key), stranger.Must("GET", key); here != "2" || there != Nil {
				t.Errorf("%s is %s here, and %s in the other cluster", key, here, there)
			}
		}
		if reply, err := listener(time.Second); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the other cluster's subscriber got %q, %v", reply, err)
		}
		c.Green()
	})
}

func TestNodesSwapAddresses(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		a, b := c.Leader(0), c.Followers(0)[0]
		a.LeadTo(b)
		b.LeadTo(a)
		c.Sleep(8 * time.Second)
		a.LeadTo(a)
		b.LeadTo(b)
		c.Within(15*time.Second, "a healthy cluster", c.green)
		for _, n := range c.Nodes {
			n.Must("INCR", "n")
		}
	})
}

// waitIn sends a command that waits. The result returns the next reply after a subscription's confirmation.
func waitIn(n *Node, command ...string) func(within time.Duration) (string, error) {
	conn, err := n.Connect(time.Second)
	n.c.Must(err)
	n.c.T.Cleanup(func() { conn.Close() })
	if _, err := conn.Do(time.Second, command...); !errors.Is(err, os.ErrDeadlineExceeded) {
		n.c.Must(err)
	}
	return func(within time.Duration) (string, error) {
		n.c.Must(conn.SetDeadline(time.Now().Add(within)))
		return conn.read()
	}
}

func TestCutOffNodeLetsClientsGo(t *testing.T) {
	for name, choose := range map[string]func(*Cluster) *Node{
		"leader":            func(c *Cluster) *Node { return c.Leader(0) },
		"follower":          func(c *Cluster) *Node { return c.Followers(0)[0] },
		"without a replica": func(c *Cluster) *Node { return c.Add(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{NoDriver: true}, func(c *Cluster) {
				n := choose(c)
				n.Must("SET", "k", "v")
				waiting := map[string]func(time.Duration) (string, error){}
				for _, line := range []string{"SUBSCRIBE news", "BLPOP list 0", "XREAD BLOCK 0 STREAMS __cdc__:default:0 $"} {
					waiting[line] = waitIn(n, strings.Fields(line)...)
				}
				n.CutOff(true)
				c.Sleep(10 * time.Second)
				for line, next := range waiting {
					if reply, err := next(time.Millisecond); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
						t.Errorf("%s: got %q, %v, want an error or the connection's end", line, reply, err)
					}
				}
				for _, command := range []string{"GET", "INCR"} {
					began := time.Now()
					_, err := n.Do(command, "n")
					if took := time.Since(began); !strings.Contains(fmt.Sprint(err), "has no leader") || took > 0 {
						t.Errorf("%s: %v after %v, want a refusal at once", command, err, took)
					}
				}
				n.CutOff(false)
				c.Sleep(5 * time.Second)
				next := waitIn(n, "SUBSCRIBE", "news")
				c.Sleep(time.Second)
				c.Leader(0).Must("PUBLISH", "news", n.Must("INCR", "n"))
				if reply, err := next(time.Second); !strings.Contains(reply, "message") {
					t.Errorf("after the repair a subscriber gets %q, %v", reply, err)
				}
			})
		})
	}
}

func TestElectionKeepsClients(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		n := c.Followers(0)[0]
		next := waitIn(n, "SUBSCRIBE", "news")
		c.Leader(0).Kill()
		c.Sleep(time.Millisecond)
		n.Must("INCR", "n")
		if reply, err := next(time.Minute); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the subscriber got %q, %v", reply, err)
		}
	})
}

// Each node in turn is sick, so that one of them has the changefeed, and one the link's session.
func TestReadersLeaveSickNode(t *testing.T) {
	for name, set := range map[string]func(n, leader *Node, sick bool){
		"cut off":      func(n, _ *Node, sick bool) { n.CutOff(sick) },
		"without etcd": func(n, _ *Node, sick bool) { n.LoseEtcd(sick) },
		"unheard":      func(n, leader *Node, sick bool) { n.Block(leader, sick && n != leader) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{NoDriver: true}, func(c *Cluster) {
				r := startReaders(c, 1)
				for _, n := range c.Nodes {
					leader := c.Leader(0)
					set(n, leader, true)
					for range 30 {
						r.advance(n)
						c.Sleep(time.Second)
					}
					set(n, leader, false)
					c.Await("the repair", c.Settled)
				}
			})
		})
	}
}

func TestRecoveryIsAdvisedOnTheNodesWord(t *testing.T) {
	for name, scene := range map[string]struct {
		fault  func(c *Cluster, n *Node)
		advice string
	}{
		"without etcd": {func(_ *Cluster, n *Node) { n.LoseEtcd(true) }, "runs and answers"},
		"hidden from the driver": {func(c *Cluster, n *Node) {
			n.LoseEtcd(true)
			c.Driver.machine.Block(n.machine, true)
		}, "still hears from a leader"},
		"dead": {func(_ *Cluster, n *Node) { n.Kill() }, "partition recover"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{}, func(c *Cluster) {
				for _, n := range []*Node{c.Leader(0), c.Followers(0)[0]} {
					scene.fault(c, n)
				}
				c.Sleep(time.Minute)
				h, err := c.Driver.Health()
				c.Must(err)
				all := fmt.Sprint(h.Verdict.Findings)
				misleads := name != "dead" && regexp.MustCompile("recover|replace|no-quorum").MatchString(all)
				if !strings.Contains(all, scene.advice) || misleads {
					t.Errorf("want the advice %q: %s", scene.advice, all)
				}
			})
		})
	}
}

func TestLeaderWithoutEtcdIsFound(t *testing.T) {
	t.Parallel()
	Run(t, Options{NoDriver: true}, func(c *Cluster) {
		old, next, behind := c.Leader(0), c.Followers(0)[0], c.Followers(0)[1]
		outsider := c.Add(nil)
		behind.Kill()
		old.Must("INCR", "n") // so only next can win
		next.LoseEtcd(true)
		old.Kill()
		behind.Start()
		c.Within(standStill, "a write through a node without a replica", func() error {
			_, err := outsider.Do("INCR", "n")
			return err
		})
	})
}
