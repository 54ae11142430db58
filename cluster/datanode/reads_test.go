package datanode

import (
	"strconv"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A follower answers reads itself, with what the leader has acknowledged.
func TestFollowerAnswersReads(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 3, 0)
		n := 0
		testkit.Eventually(t, "a follower has answered 20 reads", func() bool {
			n++
			leader, follower := c.leads(0)
			if ask(t, leader, "SET", "default:t:k", strconv.Itoa(n)) != "+OK" {
				return false
			}
			if got := ask(t, follower, "GET", "default:t:k"); got != strconv.Itoa(n) {
				t.Fatalf("the follower answers %q, want %d", got, n)
			}
			return follower.front.Stats().Confirmed >= 20
		})
	})
}
