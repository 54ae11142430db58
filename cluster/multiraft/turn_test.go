package multiraft

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestElectionsOnSlowDisks stops leaders while a sync takes longer than a replica's turn. Several
// replicas campaign then for the same term, and one of them has to win in the end.
func TestElectionsOnSlowDisks(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.commit("before")
		for range 5 {
			for _, h := range c.hosts {
				h.fs.slow(4 * turnTicks * testTick)
			}
			old := c.leader()
			old.halt()
			c.leader(old)
			old.start()
		}
	})
}
