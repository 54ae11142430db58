package datanode

import (
	"strconv"
	"testing"
)

// A follower answers reads itself, with what the leader has acknowledged.
func TestFollowerAnswersReads(t *testing.T) {
	c := startCluster(t, 3, 1, 3, 0)
	n := 0
	until(t, "a follower has answered 20 reads", func() bool {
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
}
