package multiraft

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// TestNoVotesInTheGraceAfterARestart checks that a restarted replica grants no vote for an election
// timeout. It has forgotten which leader it promised that to.
func TestNoVotesInTheGraceAfterARestart(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		h := c.hosts[1]
		if h.group.Load().voteGrace != 0 {
			t.Error("a new replica has a grace")
		}
		c.commit("before")
		testkit.Eventually(t, "it has it", func() bool { return h.machine.has("before") })
		must(t, h.stop())
		h.start()
		g := h.group.Load()
		now := g.node.clock.now()
		timeout := int64(testTick) * int64(h.node.Load().opts.ElectionTicks)
		if got := g.voteGrace - now; got != timeout {
			t.Errorf("the grace ends %v after the start, want %v", time.Duration(got), time.Duration(timeout))
		}
		must(t, h.node.Load().wait(func() error {
			const transfer = "CampaignTransfer"
			end := g.voteGrace
			for _, test := range []struct {
				m     raftpb.Message
				grace int64
				want  bool
			}{
				{raftpb.Message{Type: raftpb.MsgVote}, now + timeout, false},
				{raftpb.Message{Type: raftpb.MsgPreVote}, now + timeout, false},
				{raftpb.Message{Type: raftpb.MsgVote, Context: []byte(transfer)}, now + timeout, true},
				{raftpb.Message{Type: raftpb.MsgHeartbeat}, now + timeout, true},
				{raftpb.Message{Type: raftpb.MsgApp}, now + timeout, true},
				{raftpb.Message{Type: raftpb.MsgVote}, now, true},
				{raftpb.Message{Type: raftpb.MsgPreVote}, now, true},
			} {
				g.voteGrace = test.grace
				if got := g.admits(&test.m); got != test.want {
					t.Errorf("%s (%q), %v before the end of the grace: admitted %v",
						test.m.Type, test.m.Context, time.Duration(test.grace-now), got)
				}
			}
			g.voteGrace = end
			return nil
		}))
	})
}

// TestNoCampaignInTheGrace checks that a restarted replica doesn't campaign at once either,
// although it is its group's preferred first leader.
func TestNoCampaignInTheGrace(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		h := c.hosts[1]
		testkit.Eventually(t, "it has it", func() bool { return h.machine.has("before") })
		must(t, h.stop())
		c.isolate(h, true)
		campaigned := c.firstCampaign(h)
		h.campaign = true
		h.start()
		if waited, want := campaigned(), h.node.Load().ElectionTimeout(); waited < want {
			t.Errorf("it stood for election after %v, want an election timeout at least: %v", waited, want)
		}
	})
}

// firstCampaign returns a function that waits until h stands for election. Its result is the time from
// the call of firstCampaign until then.
func (c *cluster) firstCampaign(h *host) func() time.Duration {
	began := time.Now()
	var first atomic.Pointer[time.Duration]
	c.see(func(from, _ transport.NodeID, m *raftpb.Message) {
		if from == h.id && m.Type == raftpb.MsgPreVote {
			waited := time.Since(began)
			first.CompareAndSwap(nil, &waited)
		}
	})
	return func() time.Duration {
		c.t.Helper()
		testkit.Eventually(c.t, "it stands for election", func() bool { return first.Load() != nil })
		return *first.Load()
	}
}

// TestBacklogHoldsEntriesBack checks that a replica with too large a backlog takes no entries, and
// receives all of them in the end.
func TestBacklogHoldsEntriesBack(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		h := c.hosts[leader.id%3]
		testkit.Eventually(t, "the follower has it", func() bool { return h.machine.has("before") })
		h.machine.stall.Store(h.node.Load().opts.MaxBacklog)
		last := h.log.Group(testGroup).LastIndex()
		for range 3 {
			c.commit("without it")
		}
		if got := h.log.Group(testGroup).LastIndex(); got > last {
			t.Errorf("it took entries up to %d, want %d", got, last)
		}
		h.machine.stall.Store(0)
		testkit.Eventually(t, "it has caught up", func() bool {
			return h.machine.applied() >= leader.machine.applied()
		})
	})
}

// TestMissedTicksAreNotMadeUpFor blocks a follower's loop. It must not make up for the missed ticks
// afterwards, and so must not campaign at once.
func TestMissedTicksAreNotMadeUpFor(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		h := c.hosts[leader.id%3]
		c.isolate(h, true)
		ticks := h.node.Load().opts.ElectionTicks
		release, held := make(chan struct{}), make(chan struct{})
		go func() {
			must(t, h.node.Load().wait(func() error {
				h.group.Load().step(raftpb.Message{Type: raftpb.MsgHeartbeat, From: uint64(leader.id), To: uint64(h.id), Term: leader.machine.leadership().Term}, "")
				close(held)
				<-release
				return nil
			}))
		}()
		<-held
		time.Sleep(time.Duration(4*ticks) * testTick)
		campaigned := c.firstCampaign(h)
		close(release)
		if waited := campaigned(); waited < time.Duration(ticks-2)*testTick {
			t.Errorf("it stood for election after %v, want an election timeout at least: %v", waited, time.Duration(ticks)*testTick)
		}
	})
}

// TestTransferDropsTheLease transfers leadership, which doesn't wait for an election timeout. No
// lease may be left when the new leader takes over (checked in machine.LeadershipChanged).
func TestTransferDropsTheLease(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		for i := range 6 {
			old := c.leader()
			term := old.machine.leadership().Term
			testkit.Eventually(t, "the leader has a lease", func() bool { return old.group.Load().LeaseValid(term) })
			to := c.hosts[(int(old.id)+i%2)%3]
			testkit.Eventually(t, "the other leads", func() bool {
				if old.machine.leadership().Leading {
					old.group.Load().HandOver(uint64(to.id))
				}
				return to.machine.leadership().Leading || c.leader() != old
			})
		}
	})
}

// TestTransferThatCannotBe asks for transfers to the leader itself and to an unreachable replica.
// They are given up, and the lease comes back.
func TestTransferThatCannotBe(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		h := c.leader()
		g, term := h.group.Load(), h.machine.leadership().Term
		g.HandOver(99)
		g.HandOver(uint64(h.id))
		must(t, h.node.Load().wait(func() error {
			if g.lease.blocked || len(g.lease.pending) > 0 {
				t.Error("the lease waits for somebody who will never answer")
			}
			return nil
		}))
		to := c.hosts[h.id%3]
		testkit.Eventually(t, "the transferee has all entries", func() (has bool) {
			must(t, h.node.Load().wait(func() error {
				has = g.raft.Status().Progress[uint64(to.id)].Match >= g.raft.BasicStatus().Commit
				return nil
			}))
			return has
		})
		c.cut(h, to, true) // the request is lost
		g.HandOver(uint64(to.id))
		testkit.Eventually(t, "the lease is dropped", func() bool { return !g.LeaseValid(term) })
		testkit.Eventually(t, "the transfer is given up", func() bool {
			blocked := false
			must(t, h.node.Load().wait(func() error { blocked = g.lease.blocked; return nil }))
			return !blocked
		})
		during(5, func() {
			if g.LeaseValid(term) {
				t.Error("a lease before the transferee has answered")
			}
		})
		c.cut(h, to, false)
		testkit.Eventually(t, "there is a lease again", func() bool {
			l := h.machine.leadership()
			return g.LeaseValid(l.Term) || !l.Leading
		})
	})
}

// TestLeaseEndsBeforeTheNextLeader changes leaders by cuts, transfers and restarts. No replica may
// lead while another holds a lease (checked in machine.LeadershipChanged).
func TestLeaseEndsBeforeTheNextLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		seed := testkit.Seed(t)
		r := rand.New(rand.NewPCG(seed, 0))
		c := newCluster(t, 3)
		for range 12 {
			h := c.leader()
			testkit.Eventually(t, "the leader has a lease", func() bool {
				l := h.machine.leadership()
				return h.group.Load().LeaseValid(l.Term) || !l.Leading
			})
			other := c.hosts[(int(h.id)+r.IntN(2))%3]
			switch r.IntN(4) {
			case 0:
				c.isolate(h, true)
				c.leader(h)
				c.isolate(h, false)
			case 1: // the leader still sends, but receives nothing
				for _, from := range c.hosts {
					c.cut(from, h, true)
				}
				testkit.Eventually(t, "it steps down", func() bool { return !h.machine.leadership().Leading })
				c.isolate(h, false)
			case 2:
				h.group.Load().HandOver(uint64(other.id))
			case 3: // restart a follower while the other follower is cut off from the leader
				third := c.hosts[6-int(h.id)-int(other.id)-1]
				c.cut(h, third, true)
				c.cut(third, h, true)
				must(t, other.stop())
				other.start()
				time.Sleep(time.Duration(r.IntN(15)) * testTick)
				c.isolate(h, false)
			}
		}
	})
}
