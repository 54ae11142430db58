package multiraft

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A replica restarts with the state of its time as the only voter. While it can't read that it has a peer, it must
// not campaign: it would win alone.
func TestNoCampaignBeforeTheLogIsRead(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 1, 2, nil)
		h := c.leader()
		c.commit("alone")
		back := h.remember()
		c.join(c.hosts[1])
		c.commit("a")
		must(t, h.stop())
		c.isolate(h, true)
		back()
		h.campaign = true
		h.open()
		h.fs.readTakes.Store(int64(50 * testTick))
		must(t, h.add())
		during(200, func() {
			if h.machine.leadership().Leading {
				t.Fatal("it leads without its peer")
			}
		})
		h.fs.readTakes.Store(0)
		c.isolate(h, false)
		c.commit("b")
	})
}

func TestOnlyVoterLeadsOnceTheLogIsRead(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		h := c.leader()
		c.commit("a")
		must(t, h.stop())
		h.machine, h.campaign = h.newMachine(), true
		h.start()
		if time.Sleep(testTick); !h.machine.leadership().Leading || !h.machine.has("a") {
			t.Errorf("after a tick: %+v, applied %d", h.machine.leadership(), h.machine.applied())
		}
	})
}
