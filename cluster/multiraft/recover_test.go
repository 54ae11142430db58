package multiraft

import (
	"slices"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// lostQuorum returns a group of three in which two nodes acknowledged a write without the third,
// and then failed.
func lostQuorum(t *testing.T) (c *cluster, survivor *host, failed []*host) {
	t.Helper()
	c = newGrowingCluster(t, 3, 5, nil)
	c.commit("before")
	survivor = c.hosts[c.leader().id%3]
	for _, h := range c.hosts[:3] {
		if h != survivor {
			failed = append(failed, h)
		}
	}
	testkit.Eventually(t, "the survivor has it", func() bool { return survivor.machine.has("before") })
	c.isolate(survivor, true)
	c.write("lost")
	for _, h := range failed {
		testkit.Eventually(t, "both have the write", func() bool { return h.machine.has("lost") })
	}
	for _, h := range failed {
		h.halt()
	}
	c.isolate(survivor, false)
	return c, survivor, failed
}

const recoveredAs, recoveredIn = 4, 1000 // the survivor's new raft id, and its term

// recover restarts a host as the only member of the group.
func (h *host) recover(data string) {
	h.t.Helper()
	if h.group.Load() != nil {
		h.halt()
	}
	h.open()
	nodes := map[uint64]transport.NodeID{recoveredAs: h.id}
	must(h.t, h.addAs(recoveredAs, nodes, &Recovery{Term: recoveredIn, Data: []byte(data)}))
	h.group.Load().SetNodes(nodes)
}

// TestRecover makes one replica of three the only member. It keeps its entries, also those that it
// doesn't know to be committed, and the group grows again.
func TestRecover(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, survivor, _ := lostQuorum(t)
		first := survivor.log.Group(testGroup).LastIndex() + 1
		survivor.recover("begins anew")
		testkit.Eventually(t, "it leads alone", func() bool {
			return survivor.machine.leadership().Leading && survivor.machine.has("begins anew")
		})
		if !survivor.machine.has("before") || survivor.machine.has("lost") {
			t.Error("the survivor's state isn't what it had")
		}
		c.write("after")
		if l := survivor.machine.leadership(); l.Leader != recoveredAs || l.Term <= recoveredIn {
			t.Errorf("it is %+v", l)
		}
		next := c.hosts[4]
		nodes := map[uint64]transport.NodeID{recoveredAs: survivor.id, uint64(next.id): next.id}
		next.open()
		must(t, next.addAs(uint64(next.id), nodes, nil))
		for _, h := range []*host{next, survivor} {
			h.group.Load().SetNodes(nodes)
		}
		c.change(AddLearner, uint64(next.id))
		if conf := c.change(AddVoter, uint64(next.id)); !slices.Equal(conf.Voters, []uint64{recoveredAs, uint64(next.id)}) {
			t.Errorf("voters %v", conf.Voters)
		}
		testkit.Eventually(t, "the new member has everything", func() bool {
			return next.machine.has("before") && next.machine.has("after")
		})
		if got, _ := survivor.log.Group(testGroup).Term(first); got != recoveredIn {
			t.Errorf("the recovery's first entry is of term %d", got)
		}
	})
}

// TestRecoverySurvivesCrashes loses what the state machine applied since the recovery. The entries
// are applied again, and a repeated recovery adds none.
func TestRecoverySurvivesCrashes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, survivor, _ := lostQuorum(t)
		back := survivor.remember()
		survivor.recover("begins anew")
		c.write("after")
		for range 2 {
			survivor.halt()
			back()
			back = survivor.remember()
			survivor.recover("a second time")
			testkit.Eventually(t, "it has all again", func() bool {
				return survivor.machine.has("after") && survivor.machine.leadership().Leading
			})
		}
		if conf := survivor.machine.confState(); !slices.Equal(conf.Voters, []uint64{recoveredAs}) || len(conf.VotersOutgoing) > 0 {
			t.Errorf("the configuration is %v", conf)
		}
		if survivor.machine.has("a second time") {
			t.Error("the group was recovered again")
		}
	})
}

// TestRecoverAfterLostHistory recovers a replica that waits for others to bring it up to date.
func TestRecoverAfterLostHistory(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, survivor, _ := lostQuorum(t)
		survivor.lost = true
		survivor.recover("begins anew")
		c.write("after")
		if survivor.node.Load().Rejoining() {
			t.Error("it still waits for the others")
		}
		g := survivor.group.Load()
		must(t, survivor.node.Load().wait(func() error { // metadata may come before the configuration is applied
			g.rejoin = &rejoin{}
			g.rejoining.Store(true)
			g.noteConf(g.members.index)
			return nil
		}))
		if g.Rejoining() {
			t.Error("it waits for the others once it knows that it is alone")
		}
	})
}

// TestOldReplicasStayOut starts the failed nodes again, which can't reach metadata. Together they have
// a quorum of the old group, and more entries than the survivor. They ask before they could vote, learn
// that they were given up, and stop. Nothing of theirs gets into the recovered group.
func TestOldReplicasStayOut(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, survivor, failed := lostQuorum(t)
		survivor.recover("begins anew")
		c.write("after")
		var asked atomic.Int32
		c.see(func(from, to transport.NodeID, m *raftpb.Message) {
			if to == survivor.id && m.Type == raftpb.MsgPreVote && m.Term == 1 {
				asked.Or(1 << from)
			}
		})
		_, nodes := c.conf()
		for _, h := range failed {
			h.machine.mu.now = Leadership{} // it isn't running
			h.open()
			must(t, h.addAs(uint64(h.id), nodes, nil))
		}
		late := failed[1] // as if its node had stood still for the whole grace
		must(t, late.node.Load().wait(func() error { late.group.Load().voteGrace = 1; return nil }))
		for _, h := range failed {
			testkit.Eventually(t, "it knows that it was given up", func() bool {
				return asked.Load()&(1<<h.id) != 0 && !h.group.Load().Member() && !h.machine.leadership().Leading
			})
		}
		neverLeads(t, failed...)
		c.write("later")
		for _, h := range failed {
			if h.machine.has("after") || h.machine.has("later") {
				t.Errorf("node %d still takes part", h.id)
			}
		}
		if survivor.machine.has("lost") {
			t.Error("the survivor took entries of the old group")
		}
		back := failed[0] // metadata names it after all
		back.group.Load().SetNodes(nodes)
		testkit.Eventually(t, "it takes part again", back.group.Load().Member)
	})
}
