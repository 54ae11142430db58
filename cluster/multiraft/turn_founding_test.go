package multiraft

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// The preferred leader may open a new group first, so that the others drop its request for votes.
func TestNewGroupWaitsForNoTimeout(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("the nodes know each other")
		const group = 99
		_, preferred := c.hosts[0].addFurther(group)
		time.Sleep(testTick / 2)
		c.hosts[1].addFurther(group)
		time.Sleep(2 * testTick)
		if !preferred.leadership().Leading {
			t.Error("the group has no leader two ticks after it got a quorum")
		}
	})
}
