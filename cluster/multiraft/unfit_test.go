package multiraft

import (
	"errors"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

func (h *host) leads() bool { return h.machine.leadership().Leading }

// TestUnfitNodeDoesNotLead makes a leader unfit. It hands over, isn't given the group back, and asks
// for no votes when its successor fails.
func TestUnfitNodeDoesNotLead(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		unfit := c.leader()
		unfit.node.Load().SetUnfit(UnfitClock, true)
		next := c.leader(unfit)
		c.commit("after")
		if err := next.group.Load().HandOver(uint64(unfit.id))(t.Context()); !errors.Is(err, ErrNotNow) {
			t.Fatalf("a transfer to the unfit node: got %v, want ErrNotNow", err)
		}
		c.see(func(from, _ transport.NodeID, m *raftpb.Message) {
			if from == unfit.id && asksForVote(m.Type) {
				t.Errorf("the unfit node sent %v", m.Type)
			}
		})
		c.isolate(next, true)
		last := c.leader(unfit, next)
		c.see(nil)

		unfit.node.Load().SetUnfit(UnfitClock, false)
		testkit.Eventually(t, "it takes over once it is fit", func() bool {
			return last.group.Load().HandOver(uint64(unfit.id))(t.Context()) == nil
		})
	})
}

// TestUnfitNodeIsTheLastResort leaves an entry only on an unfit node, so that nobody else can win.
func TestUnfitNodeIsTheLastResort(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		old := c.leader()
		unfit, behind := c.hosts[old.id%3], c.hosts[(old.id+1)%3]
		unfit.node.Load().SetUnfit(UnfitClock, true)
		c.isolate(behind, true)
		old.offer(old.machine.leadership().Term, c.generation.Add(1), "missed")
		testkit.Eventually(t, "the entry is committed", func() bool { return unfit.machine.has("missed") })
		c.isolate(behind, false)
		c.isolate(old, true)
		testkit.Eventually(t, "the fit node leads, with the entry", func() bool {
			return behind.leads() && behind.machine.has("missed")
		})
	})
}

// TestAllNodesUnfit checks that the leader stays if no node is better.
func TestAllNodesUnfit(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for _, h := range c.hosts {
			h.node.Load().SetUnfit(UnfitDisk, true)
		}
		c.commit("before")
		leader := c.leader()
		was := leader.machine.leadership()
		during(100, func() {
			if now := leader.machine.leadership(); now != was {
				t.Fatalf("the leadership changed from %+v to %+v", was, now)
			}
		})
	})
}
