package faults

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// leaderFault strikes the leader of the first partition, and returns when the fault has ended. A majority
// stays connected.
type leaderFault func(ts *tallies, leader *Node)

// lasting is a fault that lasts until the clients of the other nodes go on.
func lasting(set func(n *Node, on bool)) leaderFault {
	return func(ts *tallies, leader *Node) {
		ts.excuse(leader)
		set(leader, true)
		ts.advance()
		set(leader, false)
	}
}

func killed(n *Node, on bool) {
	if on {
		n.Kill()
	} else {
		n.Start()
	}
}

func hung(parts Part) func(*Node, bool) {
	return func(n *Node, on bool) {
		if n.Disk.Thaw(); on {
			n.Disk.Hang(parts)
		}
	}
}

var leaderFaults = map[string]leaderFault{
	"killed":      lasting(killed),
	"frozen":      lasting((*Node).Isolate),
	"cut off":     lasting((*Node).CutOff),
	"hung log":    lasting(hung(Log)),
	"hung stores": lasting(hung(Stores)),
	"stopped": func(ts *tallies, leader *Node) {
		ts.excuse(leader)
		leader.Restart()
	},
	"broken streams": func(ts *tallies, leader *Node) {
		ts.excuse(leader) // its own clients' connections break too
		for i := range 8 {
			leader.process.host.Reset()
			ts.Sleep(time.Duration(100+i) * time.Millisecond)
		}
	},
	"two in a row": func(ts *tallies, first *Node) {
		ts.excuse(first)
		first.Kill()
		second := ts.Leader(0)
		ts.excuse(second)
		first.Start()
		second.Kill()
		ts.advance()
		second.Start()
	},
	"elected again": func(ts *tallies, leader *Node) {
		lasting((*Node).Isolate)(ts, leader)
		makeLeader(ts.Cluster, leader)
	},
}

// makeLeader makes a node the leader of the first partition.
func makeLeader(c *Cluster, to *Node) {
	c.T.Helper()
	path := fmt.Sprintf("/cluster/leader/transfer/%s?to=%d", Partition(0), to.ID())
	c.Await("the handover to "+to.Name, func() error {
		if from := c.Leader(0); from != to {
			return fmt.Errorf("%s leads: %v", from, from.Call(http.MethodPost, path, nil))
		}
		return nil
	})
}

// strike runs a fault under tallies, and returns their longest pause. The lines take time, so that the fault meets
// writes on each step of their way.
func strike(c *Cluster, r *rand.Rand, fault leaderFault) time.Duration {
	for _, n := range c.Nodes {
		n.SetLines(10*time.Millisecond, 0)
		defer n.SetLines(0, 0)
	}
	ts := startTallies(c, 15*time.Millisecond)
	ts.advance()
	leader := c.Leader(0)
	c.Sleep(time.Duration(r.IntN(50_000)) * time.Microsecond)
	fault(ts, leader)
	ts.advance()
	return ts.end()
}

var recalledSeries = regexp.MustCompile(`(?m)^zankv_forward_recalled_total\{outcome="(\w+)"\} (\d+)$`)

// recalled adds up the running nodes' writes in doubt, by outcome.
func recalled(c *Cluster) map[string]int {
	sums := map[string]int{}
	for _, n := range c.Running() {
		var page string
		c.Must(n.Call(http.MethodGet, "/metrics", &page))
		for _, m := range recalledSeries.FindAllStringSubmatch(page, -1) {
			count, _ := strconv.Atoi(m[2])
			sums[m[1]] += count
		}
	}
	return sums
}

// With four nodes, one has no replica of each partition.
func TestClientsOfOtherNodesDontNoticeALeadersFault(t *testing.T) {
	for name, fault := range leaderFaults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
			Run(t, Options{Nodes: 4, Partitions: 2}, func(c *Cluster) {
				t.Logf("the longest pause: %v", strike(c, r, fault))
				sums := recalled(c)
				if t.Log(sums); sums["unknown"] > 0 || name != "stopped" && sums["ran"]+sums["not_run"] == 0 {
					c.T.Errorf("writes in doubt: %v, want some, and all decided", sums)
				}
			})
		})
	}
}

// withoutReplica returns a node that forwards all commands of the first partition.
func withoutReplica(c *Cluster) *Node {
	members := append(c.Followers(0), c.Leader(0))
	return c.Nodes[slices.IndexFunc(c.Nodes, func(n *Node) bool { return !slices.Contains(members, n) })]
}

// later sends a command, and returns a function that waits for its reply or error.
func later(do func(...string) string, args ...string) func() string {
	reply := make(chan string, 1)
	go func() { reply <- do(args...) }()
	return func() string { return <-reply }
}

// A write waits in the connection to a leader, runs at the next one, and arrives when the first leads again.
func TestLateWriteDoesntRunInALaterTerm(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		first, second, sender := c.Leader(0), c.Followers(0)[0], withoutReplica(c)
		do := connected(c, sender)
		do("INCR", "n")
		sender.Block(first, true)
		reply := later(do, "INCR", "n")
		c.Sleep(10 * time.Millisecond)
		makeLeader(c, second)
		got := reply()
		makeLeader(c, first)
		sender.Block(first, false)
		c.Sleep(time.Second)
		if stored := do("GET", "n"); got != "2" || stored != "2" {
			c.T.Errorf("got the reply %s and the value %s, want 2", got, stored)
		}
	})
}

// loseAnswer sends a command that the leader commits, and kills the leader before its answer has left.
func loseAnswer(c *Cluster, sender *Node, args ...string) (reply func() string) {
	leader, do := c.Leader(0), connected(c, sender)
	do("SET", "warm", "1")
	c.Network.Delay(sender.machine, leader.machine, 100*time.Millisecond)
	reply = later(do, args...)
	c.Sleep(150 * time.Millisecond)
	sender.Block(leader, true)
	leader.Kill()
	return reply
}

func TestLostAnswerOfALargeReply(t *testing.T) {
	const took = "UNKNOWN the write took effect"
	for size, want := range map[int]string{1<<20 - 20: "xxxx", 1 << 20: took} {
		Run(t, Options{Nodes: 4}, func(c *Cluster) {
			sender := withoutReplica(c)
			sender.Must("RPUSH", "jobs", strings.Repeat("x", size), "next")
			got := loseAnswer(c, sender, "LPOP", "jobs")()
			if left := sender.Must("LLEN", "jobs"); !strings.HasPrefix(got, want) || left != "1" {
				c.T.Errorf("a job of %d bytes: got %.50q with %s left, want %q with 1", size, got, left, want)
			}
		})
	}
}

func TestWriteStaysUnknownWithoutAMajority(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		sender, follower := withoutReplica(c), c.Followers(0)[0]
		reply, began := loseAnswer(c, sender, "INCR", "n"), time.Now()
		follower.Kill()
		got := reply()
		if !strings.HasSuffix(got, "no leader could be asked for it") || time.Since(began) > 11*time.Second {
			c.T.Errorf("got %q after %v", got, time.Since(began))
		}
		if got, want := recalled(c), (map[string]int{"ran": 0, "not_run": 0, "unknown": 1}); !maps.Equal(got, want) {
			c.T.Errorf("got the counts %v, want %v", got, want)
		}
	})
}

// The other replicas answer, but need six seconds for their election.
func TestWriteWaitsOutALongElection(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		sender, others := withoutReplica(c), c.Followers(0)
		unsent := connected(c, sender)
		// With its shorter log, this one can't be elected. Otherwise split votes could outlast any patience.
		c.Network.Cut(c.Leader(0).machine, others[1].machine, true)
		lost := loseAnswer(c, sender, "INCR", "lost")
		c.Network.Cut(others[0].machine, others[1].machine, true)
		c.Sleep(100 * time.Millisecond)
		waiting := later(unsent, "INCR", "unsent")
		c.Sleep(5 * time.Second)
		c.Network.Cut(others[0].machine, others[1].machine, false)
		if first, second := lost(), waiting(); first != "1" || second != "1" {
			c.T.Errorf("got %q and %q, want 1 twice", first, second)
		}
	})
}

// A client waits at the leader. The partition moves, and later its new leader dies.
func TestWaitThatHasMovedTakesNothingInDoubt(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		here, next := c.Leader(0), c.Followers(0)[0]
		reply := later(connected(c, here), "BLPOP", "jobs", "0")
		c.Sleep(time.Second)
		makeLeader(c, next)
		c.Sleep(time.Second)
		next.Kill()
		c.Leader(0).Must("RPUSH", "jobs", "1")
		if got, sums := reply(), recalled(c); got != "jobs 1" || sums["not_run"] > 0 {
			c.T.Errorf("got %q, and the writes in doubt %v, want the job and none", got, sums)
		}
	})
}

// demandNoErrors strikes the leaders of a repaired cluster, one fault at a time. Once that happens in a growth.
func (s *storm) demandNoErrors() {
	names := slices.Sorted(maps.Keys(leaderFaults))
	for round := range leaderFaultRounds {
		name := stormPick(s.random, names)
		fault := leaderFaults[name]
		if to := 2 * len(s.Groups()); round == 0 && to <= stormPartitions && mayGrow(s.Cluster, to) == nil {
			name, fault = name+", in a growth", inGrowth(to, s.random, fault)
		}
		s.note("the leader's fault: " + name)
		strike(s.Cluster, s.random, fault)
		s.Within(stormRecovery, "the repair", s.Settled)
		s.Sleep(stormCatchUp) // a node whose disk has hung doesn't lead at once
	}
}

// inGrowth makes a fault begin while the namespace grows, at the latest when its partitions are sealed.
func inGrowth(partitions int, r *rand.Rand, fault leaderFault) leaderFault {
	return func(ts *tallies, leader *Node) {
		ts.Driver.Grow(partitions)
		deadline := time.Now().Add(stormTime(r, 10*time.Millisecond, 5*time.Second))
		for time.Now().Before(deadline) && !order(ts.Cluster).Sealing {
			ts.Sleep(time.Millisecond)
		}
		ts.Sleep(time.Duration(r.IntN(60)) * time.Millisecond)
		fault(ts, leader)
		awaitGrown(ts.Cluster, partitions)
	}
}

func TestClientsDontNoticeALeadersDeathInAGrowth(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range testkit.Rounds(t, 2) {
		Run(t, Options{Nodes: 4, Partitions: 2}, func(c *Cluster) {
			awaitGrowable(c, 4)
			strike(c, r, inGrowth(4, r, leaderFaults["killed"]))
		})
	}
}

func TestFeedSendsNoReceipts(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		const reply = "only in the reply"
		c.Followers(0)[0].Must("EVAL", "redis.call('SET', KEYS[1], 'stored') return ARGV[1]", "1", "k", reply)
		conn, err := direct.GRPC(c.Leader(0).GRPCAddress(), c.dialOption())
		c.Must(err)
		defer conn.Close()
		stream, err := feedpb.NewFeedClient(conn).Subscribe(c.T.Context(), &feedpb.SubscribeRequest{
			Namespace: Namespace, From: &feedpb.SubscribeRequest_Earliest{Earliest: true},
		})
		var records string
		for err == nil {
			var m *feedpb.SubscribeResponse
			m, err = stream.Recv()
			records += string(m.GetBatch().GetRecords())
		}
		if err != io.EOF || !strings.Contains(records, "stored") || strings.Contains(records, reply) {
			c.T.Errorf("got %q, %v: want the change without the reply", records, err)
		}
	})
}
