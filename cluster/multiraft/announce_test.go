package multiraft

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// TestCommitsAreAnnouncedAfterApplying stops the leader's state machine between the commit of an entry
// and its application. The followers may not apply the entry before the leader. When it has, they
// hear of it at once, not with the next heartbeat. The harness checks each message.
func TestCommitsAreAnnouncedAfterApplying(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		resume := leader.machine.pause()
		leader.offer(leader.machine.leadership().Term, 1<<40, "slow")
		testkit.Eventually(t, "it is committed", func() bool { return leader.machine.has("slow") })
		index := leader.machine.applied()

		// Each follower gets a heartbeat after the commit, and another one after it has answered that.
		var heard struct {
			sync.Mutex
			beats map[transport.NodeID]int
			told  map[transport.NodeID]bool
		}
		heard.beats, heard.told = map[transport.NodeID]int{}, map[transport.NodeID]bool{}
		c.see(func(from, to transport.NodeID, m *raftpb.Message) {
			heard.Lock()
			defer heard.Unlock()
			switch {
			case from != leader.id:
			case m.Type == raftpb.MsgHeartbeat:
				heard.beats[to]++
			case m.Type == raftpb.MsgApp && m.Commit >= index:
				heard.told[to] = true
			}
		})
		followers := []*host{c.hosts[leader.id%3], c.hosts[(leader.id+1)%3]}
		for _, h := range followers {
			testkit.Eventually(t, "it gets heartbeats", func() bool {
				heard.Lock()
				defer heard.Unlock()
				return heard.beats[h.id] > 2
			})
			if h.machine.has("slow") {
				t.Errorf("node %d has applied an entry that the leader hasn't applied", h.id)
			}
		}
		resume()
		for _, h := range followers {
			testkit.Eventually(t, "it is told", func() bool {
				heard.Lock()
				defer heard.Unlock()
				return heard.told[h.id]
			})
			testkit.Eventually(t, "it has the entry", func() bool { return h.machine.has("slow") })
		}
	})
}

// TestAnnouncementsGetNoAnswer counts a follower's answers. It gives one for each message with entries,
// and for raft's own empty ones.
func TestAnnouncementsGetNoAnswer(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		follower := c.hosts[c.leader().id%3]
		var announcements, others, answers atomic.Int64
		c.see(func(from, to transport.NodeID, m *raftpb.Message) {
			switch {
			case m.Type == raftpb.MsgAppResp && from == follower.id:
				answers.Add(1)
			case m.Type != raftpb.MsgApp || to != follower.id:
			case len(m.Context) > 0:
				announcements.Add(1)
			default:
				others.Add(1)
			}
		})
		const enough = 30
		testkit.Eventually(t, "commits are announced", func() bool {
			data := fmt.Sprint("entry ", c.generation.Load())
			c.commit(data)
			testkit.Eventually(t, "the follower has it", func() bool { return follower.machine.has(data) })
			return announcements.Load() >= enough
		})
		if got := answers.Load(); got > others.Load() {
			t.Errorf("%d answers to %d announcements and %d other messages", got, announcements.Load(), others.Load())
		}
	})
}

// TestOnlyTheNeedlessAnswerIsSpared gives a follower entries and their announcement in one round.
func TestOnlyTheNeedlessAnswerIsSpared(t *testing.T) {
	var a announcements
	a.received(&raftpb.Message{Index: 6, Entries: make([]raftpb.Entry, 1)})
	a.received(&raftpb.Message{Index: 7, Context: noAnswer})
	a.received(&raftpb.Message{Index: 8})
	for i, c := range []struct {
		index          uint64
		refuses, spare bool
	}{{6, false, false}, {7, true, false}, {7, false, true}, {7, false, false}, {8, false, false}} {
		if got := a.spares(&raftpb.Message{Type: raftpb.MsgAppResp, Index: c.index, Reject: c.refuses}); got != c.spare {
			t.Errorf("answer %d, %+v: spared: %t", i, c, got)
		}
	}
}

// TestRaftRepeatsNoAnnouncement has a follower that was sent entry 7 and told that 6 is committed, before raft
// knew that. Raft's own announcement is needless. Its other messages aren't.
func TestRaftRepeatsNoAnnouncement(t *testing.T) {
	for what, c := range map[string]struct {
		m     raftpb.Message
		named uint64
		sent  bool
	}{
		"the same commit":                       {raftpb.Message{Index: 7, Commit: 6}, 5, false},
		"a later commit":                        {raftpb.Message{Index: 7, Commit: 7}, 5, true},
		"entries":                               {raftpb.Message{Index: 7, Commit: 6, Entries: []raftpb.Entry{{Index: 8}}}, 5, true},
		"a probe":                               {raftpb.Message{Index: 3, Commit: 6}, 5, true},
		"a question after a heartbeat's answer": {raftpb.Message{Index: 7, Commit: 6}, 6, true},
	} {
		state := &machine{}
		state.reached.Store(7)
		g := &Group{cfg: GroupConfig{Machine: state}}
		g.announcements.followers = map[uint64]*follower{2: {index: 7, commit: 6, told: 6, named: c.named}}
		c.m.Type, c.m.To = raftpb.MsgApp, 2
		if sent := g.limitCommit(&c.m); sent != c.sent {
			t.Errorf("%s: sent: %t", what, sent)
		}
	}
}

// TestEntriesWaitForTheConfiguration checks that entries after a change of the configuration leave the
// leader when its state machine has applied the change, because they have to say that it is committed.
func TestEntriesWaitForTheConfiguration(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 3, 4, nil)
		c.commit("before")
		leader := c.leader()
		status, _ := leader.group.Load().Status()
		resume := leader.machine.pause()
		changed := make(chan error, 1)
		go func() {
			_, err := leader.group.Load().Change(context.Background(), Change{Kind: AddLearner, Replica: 4, Term: status.Term, Conf: status.ConfIndex})
			changed <- err
		}()
		testkit.Eventually(t, "raft has applied the change", func() bool {
			now, ok := leader.group.Load().Status()
			return ok && now.ConfIndex > status.ConfIndex
		})
		leader.offer(status.Term, 1<<40, "later")
		resume()
		must(t, <-changed)
		for _, h := range c.hosts[:3] {
			testkit.Eventually(t, "it has the entry", func() bool { return h.machine.has("later") })
		}
	})
}

// TestDeposedLeaderAnnouncesNothing lets a leader send entries and learn of a later term in one round.
// If it announced their commit in that term, its followers would take it for the leader.
func TestDeposedLeaderAnnouncesNothing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		g, term := leader.group.Load(), leader.machine.leadership().Term
		resume := leader.machine.pause()
		leader.offer(term, 1<<40, "slow")
		testkit.Eventually(t, "it is committed", func() bool { return leader.machine.has("slow") })
		c.see(func(from, _ transport.NodeID, m *raftpb.Message) {
			if from == leader.id && m.Type == raftpb.MsgApp && m.Term == term+1 {
				t.Errorf("node %d acts as the leader of term %d", from, m.Term)
			}
		})
		g.node.do(g, func() {
			self := g.cfg.Replica
			_ = g.raft.Propose(nil)
			_ = g.raft.Step(raftpb.Message{Type: raftpb.MsgHeartbeat, From: self%3 + 1, To: self, Term: term + 1})
		})
		synctest.Wait()
		resume()
		c.commit("after")
	})
}
