package multiraft

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestStuckLoopKeepsLittle blocks a follower's log for long. It goes on answering heartbeats, its inbox
// stops growing, and it catches up afterwards.
func TestStuckLoopKeepsLittle(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		led, h := leader.machine.leadership(), c.hosts[leader.id%3]
		c.isolate(c.hosts[h.id%3], true) // so the lease depends on h
		_, open := h.fs.holdSyncs()
		t.Cleanup(open)
		leader.offer(led.Term, 1000+c.generation.Add(1), "blocked")
		n := h.node.Load()
		waiting := func() int {
			n.inbox.Lock()
			defer n.inbox.Unlock()
			return len(n.inbox.msgs) + len(n.inbox.tasks) + len(n.inbox.latest)
		}
		testkit.Eventually(t, "the loop is stuck", n.Stuck)
		most := waiting() + 1
		during(100, func() {
			if got, lease := waiting(), leader.group.Load().LeaseValid(led.Term); got > most || !lease {
				t.Fatalf("%d messages wait, want %d at most; lease: %t", got, most, lease)
			}
		})
		open()
		c.commit("after")
	})
}
