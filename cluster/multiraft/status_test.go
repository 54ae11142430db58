package multiraft

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestStatusAtRest cuts a follower off while nobody writes. The leader's status shows both that it
// has stopped answering and that it answers again.
func TestStatusAtRest(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		testkit.Eventually(t, "a leader rests", func() bool { return c.leader().atRest() })
		leader := c.leader()
		away := c.hosts[leader.id%3]
		for _, cut := range []bool{true, false} {
			c.isolate(away, cut)
			testkit.Eventually(t, "the status shows whether the follower answers", func() bool {
				status, _ := leader.group.Load().Status()
				return status.Progress[uint64(away.id)].RecentActive != cut
			})
		}
	})
}

// TestHeartbeatsTellTheCommitIndex lets a follower get heartbeats and no entries, as one does that
// waits for a snapshot. It knows that it is behind.
func TestHeartbeatsTellTheCommitIndex(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		h := c.follower()
		c.isolate(h, true)
		c.commit("missed")
		testkit.Eventually(t, "the leader rests without it", func() bool { return c.leader(h).atRest() })
		c.cut(c.leader(h), h, false)
		testkit.Eventually(t, "the follower knows that it lacks entries", func() bool {
			states, err := h.node.Load().Survey(t.Context())
			must(t, err)
			return states[0].LeaderCommit > states[0].Commit
		})
	})
}
