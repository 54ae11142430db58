package partition

import (
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// TestLargeWritesOfANode: when other partitions have large writes in hand, further ones wait, and
// are refused after a while. Small writes go on.
func TestLargeWritesOfANode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		shared := NewLargeWrites()
		c := newCluster(t, 1, func(o *Options) { o.LargeWrites, o.ProposalTimeout = shared, time.Second })
		leader := c.leader()
		large := strings.Repeat("x", largeWrite)
		if !shared.room.TryAcquire(largeWrites) {
			t.Fatal("there is no room at the beginning")
		}
		req := request("set", "refused", large)
		leader.submit(req)
		if got := string(req.Reply.Buf); req.Outcome != command.Answered || got != "-"+tooMuchText+"\r\n" {
			t.Errorf("a large write without room: outcome %d, %q", req.Outcome, got)
		}
		waiting, done := request("set", "waiting", large), make(chan struct{})
		leader.replica.Submit([]*command.Request{waiting}, func() { close(done) })
		if got := c.do("set", "small", "1"); got != "+OK\r\n" {
			t.Errorf("a small write: %q", got)
		}
		if got := c.do("exists", "refused", "waiting"); got != ":0\r\n" {
			t.Errorf("%q large writes had an effect without room", got)
		}
		shared.room.Release(largeWrites)
		<-done
		if got := string(waiting.Reply.Buf); got != "+OK\r\n" {
			t.Errorf("a large write with room: %q", got)
		}
		testkit.Eventually(t, "all room is free again", func() bool { return shared.room.TryAcquire(largeWrites) })
	})
}
