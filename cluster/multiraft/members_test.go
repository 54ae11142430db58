package multiraft

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// status returns a running host's view of its group.
func (h *host) status() Status {
	h.t.Helper()
	s, ok := h.group.Load().Status()
	if !ok {
		h.t.Fatalf("node %d has no status: %v", h.id, h.err)
	}
	return s
}

// change makes one change on the leader, whoever that is by the time, and repeats it until it is
// done.
func (c *cluster) change(kind ChangeKind, replica uint64) Conf {
	c.t.Helper()
	var conf Conf
	testkit.Eventually(c.t, fmt.Sprintf("change %d of replica %d is done", kind, replica), func() bool {
		h := c.leader()
		s := h.status()
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		var err error
		conf, err = h.group.Load().Change(ctx, Change{Kind: kind, Replica: replica, Term: s.Term, Conf: s.ConfIndex})
		if errors.Is(err, ErrInvalid) {
			c.t.Fatal(err)
		}
		return err == nil
	})
	return conf
}

// join starts a host and makes it a voter.
func (c *cluster) join(h *host) {
	c.t.Helper()
	if h.group.Load() == nil {
		h.start()
	}
	c.change(AddLearner, uint64(h.id))
	c.change(AddVoter, uint64(h.id))
	h.joins = false // metadata shows it among the voters
}

// leave removes a host from the group and stops its replica.
func (c *cluster) leave(h *host) Conf {
	c.t.Helper()
	conf := c.change(Remove, uint64(h.id))
	must(c.t, h.node.Load().Remove(testGroup))
	h.group.Store(nil)
	h.left = true
	_, nodes := c.conf()
	for _, other := range c.hosts {
		if g := other.group.Load(); g != nil {
			g.SetNodes(nodes)
		}
	}
	return conf
}

func (c *cluster) expectVoters(conf Conf, hosts ...*host) {
	c.t.Helper()
	var want []uint64
	for _, h := range hosts {
		want = append(want, uint64(h.id))
	}
	slices.Sort(want)
	if !slices.Equal(conf.Voters, want) || len(conf.Learners) > 0 {
		c.t.Errorf("voters %v, learners %v; want %v and none", conf.Voters, conf.Learners, want)
	}
}

// TestMembersChange takes a group from one voter to three, five, three and one, and ends on a host
// that wasn't there at first. Every write stays, and each step leaves the configuration that it
// should.
func TestMembersChange(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 1, 5, nil)
		written := 0
		write := func() {
			c.write(fmt.Sprint("write ", written))
			written++
		}
		write()
		for _, h := range c.hosts[1:] {
			h.start()
			conf := c.change(AddLearner, uint64(h.id))
			if !slices.Equal(conf.Learners, []uint64{uint64(h.id)}) {
				t.Errorf("learners %v, want %d", conf.Learners, h.id)
			}
			write()
			testkit.Eventually(t, "it knows that it belongs to the group", h.group.Load().Member)
			c.expectVoters(c.change(AddVoter, uint64(h.id)), c.hosts[:h.id]...)
			write()
		}
		for i, h := range c.hosts[:4] {
			if h == c.leader() {
				next := c.hosts[4]
				testkit.Eventually(t, "another leads", func() bool {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					return h.group.Load().HandOver(uint64(next.id))(ctx) == nil || c.leader() != h
				})
			}
			c.expectVoters(c.leave(h), c.hosts[i+1:]...)
			write()
		}
		last := c.hosts[4]
		for i := range written {
			if !last.machine.has(fmt.Sprint("write ", i)) {
				t.Errorf("write %d of %d is missing", i, written)
			}
		}
		if conf := last.machine.confState(); !slices.Equal(conf.Voters, []uint64{5}) || len(conf.Learners) > 0 {
			t.Errorf("the state machine has %v", conf)
		}
	})
}

func (m *machine) confState() raftpb.ConfState {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.applied.ConfState
}

// TestMembersChangeUnderFaults makes random changes while hosts are cut off, restarted, lose their
// disks' latest content, and hand over the leadership. No acknowledged write may be missing in the
// end. The harness checks leases at each election.
func TestMembersChangeUnderFaults(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		seed := testkit.Seed(t)
		r := rand.New(rand.NewPCG(seed, 0))
		c := newGrowingCluster(t, 3, 9, nil)
		in, spare := slices.Clone(c.hosts[:3]), slices.Clone(c.hosts[3:])
		written := 0
		write := func() {
			c.write(fmt.Sprint("write ", written))
			written++
		}
		write()
		for len(spare) > 0 || len(in) > 3 {
			victim := in[r.IntN(len(in))]
			switch r.IntN(4) {
			case 0:
				victim.halt()
				victim.start()
			case 1:
				c.isolate(victim, true)
				time.Sleep(time.Duration(r.IntN(30)) * testTick)
				c.isolate(victim, false)
			case 2:
				c.leader().group.Load().HandOver(uint64(victim.id))
			}
			write()
			if len(spare) > 0 && (len(in) < 3 || len(in) < 5 && r.IntN(2) == 0) {
				c.join(spare[0])
				in, spare = append(in, spare[0]), spare[1:]
			} else {
				i := r.IntN(len(in))
				c.leave(in[i])
				in = slices.Delete(in, i, i+1)
			}
			write()
		}
		for _, h := range in {
			for i := range written {
				testkit.Eventually(t, fmt.Sprintf("node %d has write %d", h.id, i), func() bool {
					return h.machine.has(fmt.Sprint("write ", i))
				})
			}
		}
	})
}

// TestDelayedChange repeats requests of a driver that isn't up to date. They may confirm what holds
// already, and change nothing.
func TestDelayedChange(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 3, 5, nil)
		c.commit("before")
		c.hosts[3].start()
		c.change(AddLearner, 4)
		h := c.leader()
		now := h.status()
		term, conf := now.Term, now.ConfIndex
		for name, test := range map[string]struct {
			change Change
			want   error
		}{
			"the same again":                  {Change{AddLearner, 4, term - 1, conf - 1}, nil},
			"for an older configuration":      {Change{Remove, 4, term, conf - 1}, ErrOutdated},
			"for an older term":               {Change{Remove, 4, term - 1, conf}, ErrOutdated},
			"remove what isn't there":         {Change{Remove, 5, term - 1, conf}, nil},
			"no replica":                      {Change{AddVoter, 0, term, conf}, ErrInvalid},
			"take a vote away":                {Change{AddLearner, 1, term, conf}, ErrInvalid},
			"add a vote that is there":        {Change{AddVoter, 1, term - 1, 0}, nil},
			"a kind of change that isn't one": {Change{0, 1, term, conf}, ErrInvalid},
		} {
			got, err := h.group.Load().Change(t.Context(), test.change)
			if !errors.Is(err, test.want) || err == nil && !slices.Equal(got.Learners, []uint64{4}) {
				t.Errorf("%s: %v, %+v; want %v", name, err, got, test.want)
			}
		}
		if after := h.status(); after.ConfIndex != conf {
			t.Errorf("the configuration is of %d, was of %d", after.ConfIndex, conf)
		}
		_, err := c.hosts[h.id%3].group.Load().Change(t.Context(), Change{Remove, 4, term, conf})
		expect(t, "from a follower", err, ErrNotLeader)
		c.change(Remove, 4)
		now = h.status()
		_, err = h.group.Load().Change(t.Context(), Change{AddLearner, 4, now.Term, now.ConfIndex})
		expect(t, "an id that was used before", err, ErrInvalid)
	})
}

func expect(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// TestLastVoterStays checks that a group can't lose its last voter, nor get a voter that would stop
// all writes.
func TestLastVoterStays(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 1, 2, nil)
		c.commit("before")
		h := c.leader()
		s := h.status()
		for name, test := range map[string]struct {
			change Change
			want   error
		}{
			"remove the last voter":    {Change{Remove, 1, s.Term, s.ConfIndex}, ErrInvalid},
			"a voter that isn't there": {Change{AddVoter, 2, s.Term, s.ConfIndex}, ErrNotNow},
		} {
			if _, err := h.group.Load().Change(t.Context(), test.change); !errors.Is(err, test.want) {
				t.Errorf("%s: %v, want %v", name, err, test.want)
			}
		}
		c.commit("after")
	})
}

// TestLearnerGetsOnlySyncedEntries lets the disk of the only voter fail. Its learner must not have
// got the entry that was lost.
func TestLearnerGetsOnlySyncedEntries(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 1, 2, nil)
		c.commit("before")
		h, learner := c.hosts[0], c.hosts[1]
		learner.start()
		c.change(AddLearner, 2)
		testkit.Eventually(t, "the learner has its snapshot", func() bool { return learner.machine.has("before") })
		c.commit("followed")
		testkit.Eventually(t, "the learner follows the log", func() bool { return learner.machine.has("followed") })
		h.fs.loseWrites()
		entered, open := h.fs.holdSyncs()
		h.offer(h.machine.leadership().Term, 1<<40, "lost")
		<-entered
		synctest.Wait() // the learner has processed, and written, what it got
		last := learner.log.Group(testGroup).LastIndex()
		h.fs.failSyncs(errors.New("the disk is gone"))
		open()
		<-h.ended
		h.cancel = nil
		h.group.Store(nil)
		_ = h.log.Close()
		if reached := h.machine.applied(); last > reached {
			t.Errorf("the learner has entry %d, the leader's last durable one is %d", last, reached)
		}
		h.start()
		c.write("instead")
		testkit.Eventually(t, "the learner has what was written instead", func() bool {
			return learner.machine.has("instead")
		})
		if learner.machine.has("lost") {
			t.Error("the learner applied an entry that the leader has lost")
		}
	})
}

// TestRestartKnowsTheConfiguration restarts two members whose state machines are at a position where
// they were a majority. They must not elect a leader of a group that has grown.
func TestRestartKnowsTheConfiguration(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 3, 5, nil)
		c.commit("before")
		old := c.hosts[:2]
		var back []func()
		for _, h := range old {
			testkit.Eventually(t, "it has it", func() bool { return h.machine.has("before") })
			back = append(back, h.remember())
		}
		c.join(c.hosts[3])
		c.join(c.hosts[4])
		c.write("with five")
		for _, h := range old {
			testkit.Eventually(t, "it has that, too", func() bool { return h.machine.has("with five") })
			if commit, conf := h.log.Group(testGroup).HardState().Commit, h.status().ConfIndex; commit < conf {
				t.Errorf("node %d has applied the configuration of %d, and its disk says that %d is committed", h.id, conf, commit)
			}
			for _, other := range c.hosts[2:] {
				c.cut(h, other, true)
				c.cut(other, h, true)
			}
		}
		for i, h := range old {
			h.halt()
			back[i]() // the state machine hadn't flushed anything since
		}
		for _, h := range old {
			h.start()
		}
		neverLeads(t, old...)
		for _, h := range old {
			c.isolate(h, false)
		}
		c.write("after")
		for _, h := range old {
			testkit.Eventually(t, "it has all", func() bool {
				return h.machine.has("with five") && h.machine.has("after")
			})
		}
	})
}

// TestRemovedWhileAway removes a replica that is cut off. When it is back, it campaigns, and nobody
// may vote for it.
func TestRemovedWhileAway(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		h := c.hosts[c.leader().id%3]
		c.isolate(h, true)
		c.change(Remove, uint64(h.id))
		var asked, granted atomic.Int64
		c.see(func(from, to transport.NodeID, m *raftpb.Message) {
			switch {
			case from == h.id && m.Type == raftpb.MsgPreVote:
				asked.Add(1)
			case to == h.id && (m.Type == raftpb.MsgPreVoteResp || m.Type == raftpb.MsgVoteResp) && !m.Reject:
				granted.Add(1)
			}
		})
		c.isolate(h, false)
		testkit.Eventually(t, "it campaigns", func() bool { return asked.Load() > 3 })
		c.write("after")
		if granted.Load() > 0 {
			t.Error("a removed replica got a vote")
		}
		for _, other := range c.hosts {
			if other != h {
				must(t, other.node.Load().wait(func() error {
					if other.group.Load().admits(&raftpb.Message{Type: raftpb.MsgVote, From: uint64(h.id), Context: []byte("CampaignTransfer")}) {
						t.Errorf("node %d would vote for it", other.id)
					}
					return nil
				}))
			}
		}
	})
}

// TestRemovalOfTheLeader asks a leader to remove itself. Another replica leads first. Then a removal
// is committed that an earlier leader had proposed: the removed leader must stop to lead at once.
func TestRemovalOfTheLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		first := c.leader()
		c.change(Remove, uint64(first.id))
		var second *host
		testkit.Eventually(t, "a leader was removed", func() bool {
			second = c.leader(first)
			err := second.node.Load().wait(func() error { // as if an earlier leader had left the entry in the log
				return second.group.Load().raft.ProposeConfChange(raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeID: uint64(second.id)})
			})
			if err != nil { // it doesn't lead any more
				return false
			}
			second.group.Load().Wake()
			testkit.Eventually(t, "the removed leader doesn't lead", func() bool {
				return !second.machine.leadership().Leading
			})
			return !second.group.Load().Member()
		})
		c.leader(first, second)
		testkit.Eventually(t, "it isn't leader for raft either", func() bool {
			return second.status().RaftState.String() != "StateLeader"
		})
		c.write("after")
	})
}

// TestHandOver hands the leadership to a chosen replica, and refuses what can't be done.
func TestHandOver(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 3, 4, nil)
		c.commit("before")
		h := c.leader()
		to, third := c.hosts[h.id%3], c.hosts[(h.id+1)%3]
		for replica, want := range map[uint64]error{0: ErrInvalid, 4: ErrInvalid, uint64(h.id): nil} {
			expect(t, fmt.Sprint("to ", replica), h.group.Load().HandOver(replica)(t.Context()), want)
		}
		expect(t, "from a follower", to.group.Load().HandOver(uint64(third.id))(t.Context()), ErrNotLeader)
		c.cut(h, third, true)
		expect(t, "to a replica that is cut off", h.group.Load().HandOver(uint64(third.id))(t.Context()), ErrNotNow)
		c.cut(h, third, false)
		testkit.Eventually(t, "the other leads", func() bool {
			return c.leader().group.Load().HandOver(uint64(to.id))(t.Context()) == nil
		})
		c.write("after")
	})
}

// TestFollowersWindowIsFreedWithIt removes a replica that the leader has sent entries from the log
// to. What it didn't acknowledge must not count against other groups on its node.
func TestFollowersWindowIsFreedWithIt(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		h := c.leader()
		gone := c.hosts[h.id%3]
		must(t, h.node.Load().wait(func() error {
			g := h.group.Load()
			w, a := g.arrearsOf(uint64(gone.id))
			a.bytes, w.bytes, a.last = 1000, 1000, 1<<40
			return nil
		}))
		c.isolate(gone, true)
		c.change(Remove, uint64(gone.id))
		must(t, h.node.Load().wait(func() error {
			if w := h.node.Load().window(gone.id); w.bytes != 0 {
				t.Errorf("%d bytes still count", w.bytes)
			}
			return nil
		}))
	})
}

// TestReadsWhenTheLastPeerLeaves removes the only other voter while a read waits for its answer.
func TestReadsWhenTheLastPeerLeaves(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.commit("before")
		h := c.leader()
		answers := make(chan bool, 1)
		must(t, h.node.Load().wait(func() error { // as if the read had been asked a moment before the removal
			h.group.Load().reads.waiting = map[uint64][]func(bool){7: {func(ok bool) { answers <- ok }}}
			return nil
		}))
		c.change(Remove, uint64(c.hosts[h.id%2].id))
		within(t, "the read", func() {
			if !<-answers {
				t.Error("the read was refused")
			}
		})
	})
}

// TestLostHistoryWhileMembersChange replaces a member's disk by a copy from before two of three
// members were exchanged. It must ask the present members, and mustn't help to elect a leader without
// a write that it has forgotten.
func TestLostHistoryWhileMembersChange(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 3, 5, nil)
		c.commit("before")
		restored, leader, third := c.hosts[2], c.hosts[3], c.hosts[4]
		restore := restored.backup()
		restored.start()
		c.join(leader)
		c.join(third)
		c.leave(c.hosts[0])
		c.leave(c.hosts[1])
		testkit.Eventually(t, "the chosen leader leads", func() bool {
			h := c.leader()
			return h == leader || h.group.Load().HandOver(uint64(leader.id))(t.Context()) == nil
		})
		c.isolate(third, true)
		c.write("acknowledged")
		testkit.Eventually(t, "the follower has it", func() bool { return restored.machine.has("acknowledged") })
		restored.halt()
		restore()
		leader.halt()
		c.isolate(third, false)
		restored.lost = true
		restored.start()
		neverLeads(t, restored, third)
		leader.start()
		testkit.Eventually(t, "all have the write", func() bool {
			return restored.machine.has("acknowledged") && third.machine.has("acknowledged")
		})
		testkit.Eventually(t, "it has rejoined", func() bool { return !restored.node.Load().Rejoining() })
		leader.halt()
		c.write("after") // needs the restored replica's vote
	})
}

// TestWipedMemberGetsTheConfiguration wipes a member after another one has joined. The empty replica
// takes its first configuration from metadata, so it must not continue with the log's first entries,
// which belong to another one.
func TestWipedMemberGetsTheConfiguration(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 3, 4, nil)
		c.commit("before")
		c.join(c.hosts[3])
		h := c.hosts[c.leader().id%3]
		h.halt()
		h.wipe()
		h.start()
		testkit.Eventually(t, "it has all", func() bool { return h.machine.has("before") })
		testkit.Eventually(t, "it has installed a snapshot", func() bool { return h.machine.installed.Load() > 0 })
	})
}

// TestRemovalOfATransferee removes a replica that was asked to take over and didn't answer. The leader
// of that term could never have a lease again, so another replica has to lead first.
func TestRemovalOfATransferee(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		dead := c.hosts[c.leader().id%3]
		testkit.Eventually(t, "it has it", func() bool { return dead.machine.has("before") })
		c.isolate(dead, true)
		expect(t, "the handover", c.leader().group.Load().HandOver(uint64(dead.id))(t.Context()), ErrNotNow)
		c.change(Remove, uint64(dead.id))
		testkit.Eventually(t, "the leader has a lease", func() bool {
			h := c.leader(dead)
			return h.group.Load().LeaseValid(h.machine.leadership().Term)
		})
	})
}
