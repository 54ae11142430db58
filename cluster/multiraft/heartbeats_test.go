package multiraft

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// TestHeartbeatsBesideTheLog blocks the logs of all nodes. For as long as that takes, the leader
// sends heartbeats, the followers answer them, and the lease holds.
func TestHeartbeatsBesideTheLog(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		led := leader.machine.leadership()
		testkit.Eventually(t, "the first lease", func() bool { return leader.group.Load().LeaseValid(led.Term) })
		var entered []<-chan struct{}
		var release []func()
		for _, h := range c.hosts {
			blocks, open := h.fs.holdSyncs()
			t.Cleanup(open) // a node can't stop while its log is blocked
			entered, release = append(entered, blocks), append(release, open)
		}
		leader.offer(led.Term, 1000+c.generation.Add(1), "blocked")
		for _, blocks := range entered {
			<-blocks
		}
		var sent, answered [4]atomic.Int64 // by follower
		c.see(func(from, to transport.NodeID, m *raftpb.Message) {
			switch {
			case m.Type == raftpb.MsgHeartbeat && from == leader.id && m.To != 0:
				sent[to].Add(1)
			case m.Type == raftpb.MsgHeartbeatResp && to == leader.id && m.To != 0:
				answered[from].Add(1)
			}
		})
		const ticks = 40 // several election timeouts
		during(ticks, func() {
			if !leader.group.Load().LeaseValid(led.Term) {
				t.Fatal("the lease has ended")
			}
		})
		synctest.Wait()
		for _, h := range c.hosts {
			got, answers := sent[h.id].Load(), answered[h.id].Load()
			if h != leader && (got != ticks || answers < ticks-1) {
				t.Errorf("node %d got %d heartbeats in %d ticks, and gave %d answers", h.id, got, ticks, answers)
			}
		}
		for _, open := range release {
			open()
		}
		c.commit("after")
		if now := leader.machine.leadership(); now != led {
			t.Errorf("an election: %+v became %+v", led, now)
		}
	})
}

// TestNoAnswerBeforeRaftHasDecided checks which heartbeats a replica may answer while its log is
// written.
func TestNoAnswerBeforeRaftHasDecided(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		h := c.hosts[leader.id%3]
		testkit.Eventually(t, "it has it", func() bool { return h.machine.has("before") })
		n, g := h.node.Load(), h.group.Load()
		must(t, n.wait(func() error {
			l := g.known
			beat := raftpb.Message{Type: raftpb.MsgHeartbeat, Term: l.Term, From: l.Leader, To: uint64(h.id)}
			later, higher, other := beat, beat, beat
			later.Commit, other.From = 1<<40, uint64(h.id)
			higher.Term++
			for _, test := range []struct {
				msgs []raftpb.Message
				want int
			}{
				{[]raftpb.Message{beat}, 1},
				{[]raftpb.Message{{Type: raftpb.MsgApp}, beat, beat}, 2},
				{[]raftpb.Message{{Type: raftpb.MsgVote}, beat}, 0},
				{[]raftpb.Message{beat, {Type: raftpb.MsgTimeoutNow}, beat}, 1},
				{[]raftpb.Message{later}, 0}, {[]raftpb.Message{higher}, 0}, {[]raftpb.Message{other}, 0},
			} {
				n.inbox.Lock()
				kept := n.inbox.msgs
				n.inbox.msgs = nil
				for _, m := range test.msgs {
					n.inbox.msgs = append(n.inbox.msgs, inbound{group: g, msg: m})
				}
				n.inbox.Unlock()
				queued := len(n.outbox[leader.id])
				n.answerBeats()
				n.inbox.Lock()
				n.inbox.msgs = kept
				n.inbox.Unlock()
				if got := len(n.outbox[leader.id]) - queued; got != test.want {
					t.Errorf("%v: %d answers, want %d", test.msgs, got, test.want)
				}
				n.outbox[leader.id] = n.outbox[leader.id][:queued]
			}
			return nil
		}))
	})
}

// TestRoundTakesSomeBytes offers more than a round takes. The rest is committed in later rounds.
func TestRoundTakesSomeBytes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		h := c.leader()
		n, g := h.node.Load(), h.group.Load()
		var all []string
		for i := range 4 {
			all = append(all, fmt.Sprint(i)+strings.Repeat("x", roundBytes/2))
		}
		must(t, n.wait(func() error {
			h.offer(h.machine.leadership().Term, 1, all...)
			n.room = roundBytes
			g.propose()
			h.machine.mu.Lock()
			defer h.machine.mu.Unlock()
			if left := len(h.machine.mu.queue); left != 2 {
				t.Errorf("%d proposals of half a round are left, want 2", left)
			}
			return nil
		}))
		for _, data := range all {
			testkit.Eventually(t, "it is committed", func() bool { return h.machine.has(data) })
		}
	})
}
