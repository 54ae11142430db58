package multiraft

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/wal"
)

// TestAcknowledgedOnlyAfterTheSync slows the disk of the only follower. Until its sync is done,
// nothing may be committed, and the follower may acknowledge no entry.
func TestAcknowledgedOnlyAfterTheSync(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		h := c.hosts[leader.id%3]
		for _, other := range c.hosts {
			if other != leader && other != h {
				must(t, other.stop())
				other.node.Store(nil)
			}
		}
		testkit.Eventually(t, "the follower has it", func() bool { return h.machine.has("before") })
		last := h.log.Group(testGroup).LastIndex()
		entered, open := h.fs.holdSyncs()
		var early atomic.Bool
		c.see(func(from, _ transport.NodeID, m *raftpb.Message) {
			if from == h.id && m.Type == raftpb.MsgAppResp && m.Index > last && !m.Reject {
				early.Store(true)
			}
		})
		leader.offer(leader.machine.leadership().Term, 1<<40, "slow")
		<-entered
		synctest.Wait()
		if early.Load() || leader.machine.has("slow") {
			t.Errorf("before the sync: acknowledged %v, committed %v", early.Load(), leader.machine.has("slow"))
		}
		open()
		testkit.Eventually(t, "it is committed", func() bool { return leader.machine.has("slow") })
		if !early.Load() {
			t.Error("it was committed without the follower's answer")
		}
	})
}

// TestCommittedBeforeALaterSync lets one round commit an entry and write the next. The first must be
// applied while the sync of the second one blocks.
func TestCommittedBeforeALaterSync(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		h := c.leader()
		n, term, index := h.node.Load(), h.machine.leadership().Term, h.log.Group(testGroup).LastIndex()+1
		_, open := h.fs.holdSyncs()
		defer open()
		h.offer(term, 1000+c.generation.Add(1), "first")
		testkit.Eventually(t, "a follower's answer waits for the next round", func() bool {
			n.inbox.Lock()
			defer n.inbox.Unlock()
			return slices.ContainsFunc(n.inbox.msgs, func(in inbound) bool {
				return in.msg.Type == raftpb.MsgAppResp && in.msg.Index >= index
			})
		})
		h.offer(term, 1000+c.generation.Add(1), "second")
		second := make(chan func(), 1)
		n.do(nil, func() {
			_, open := h.fs.holdSyncs()
			second <- open
		})
		open()
		defer (<-second)()
		testkit.Eventually(t, "it is applied beside the next sync", func() bool { return h.machine.has("first") })
	})
}

// TestAloneCommittedOnlyAfterTheSync checks a group of one, which commits in the same round that
// writes. It must commit only after its own sync.
func TestAloneCommittedOnlyAfterTheSync(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.commit("before")
		h := c.leader()
		entered, open := h.fs.holdSyncs()
		h.offer(h.machine.leadership().Term, 1<<40, "slow")
		<-entered
		synctest.Wait()
		if h.machine.has("slow") {
			t.Error("committed before the sync")
		}
		open()
		testkit.Eventually(t, "it is committed", func() bool { return h.machine.has("slow") })
	})
}

func TestVotesLeaveOnlyAfterTheSync(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		h := c.hosts[leader.id%3]
		testkit.Eventually(t, "the follower has it", func() bool { return h.machine.has("before") })
		must(t, leader.stop())
		leader.node.Store(nil)
		entered, open := h.fs.holdSyncs()
		var voted atomic.Bool
		c.see(func(from, _ transport.NodeID, m *raftpb.Message) {
			if from == h.id && (m.Type == raftpb.MsgVoteResp && !m.Reject || m.Type == raftpb.MsgVote) {
				voted.Store(true)
			}
		})
		<-entered // it votes, for itself or for another replica
		synctest.Wait()
		if voted.Load() {
			t.Error("a vote left before it was synced")
		}
		open()
		c.leader(leader)
	})
}

// TestFailedAppendEndsTheNode checks that a log that can't be written ends the node, and that
// nothing of the failed round is acknowledged or applied.
func TestFailedAppendEndsTheNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		h := c.leader()
		broken := errors.New("the disk is gone")
		var after atomic.Bool
		applied := h.machine.applied()
		h.fs.failSyncs(broken)
		h.offer(h.machine.leadership().Term, 1<<40, "lost")
		<-h.ended
		c.see(func(from, _ transport.NodeID, m *raftpb.Message) {
			if from == h.id {
				after.Store(true)
			}
		})
		if !errors.Is(h.err, broken) || !errors.Is(h.err, wal.ErrPoisoned) {
			t.Errorf("Run: %v, want the disk's error, poisoned", h.err)
		}
		if got := h.machine.applied(); got != applied {
			t.Errorf("applied %d after the failure, %d before", got, applied)
		}
		if _, ok := h.group.Load().Status(); ok {
			t.Error("a node that ended tells its status")
		}
		if err := h.node.Load().Remove(testGroup); !errors.Is(err, ErrStopped) {
			t.Errorf("Remove: %v, want ErrStopped", err)
		}
		h.cancel = nil
		h.group.Store(nil)
		_ = h.log.Close()
		c.leader(h)
		if after.Load() {
			t.Error("it sent something after its end")
		}
	})
}
