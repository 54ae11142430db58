package partition

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/memory"
)

// TestLargeWritesOfANode: when other partitions have large writes in hand, further ones wait, and
// are refused after a while. Small writes go on.
func TestLargeWritesOfANode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		shared := NewLargeWrites(nil)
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

func TestLargeWriteNeedsMemory(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "off") // keeps the guard from setting Go's limit
	testkit.Bubble(t, func(t *testing.T) {
		guard := memory.NewGuard(1, func() {}, func(bool) {})
		looked, stop := context.WithCancel(t.Context())
		stop()
		guard.Run(looked)
		shared := NewLargeWrites(guard)
		c := newCluster(t, 1, func(o *Options) { o.LargeWrites, o.ProposalTimeout = shared, time.Second })
		if got := c.do("set", "large", strings.Repeat("x", 2<<20)); got != "-"+noMemoryText+"\r\n" {
			t.Errorf("a large write: %q", got)
		}
		if got := c.do("set", "small", strings.Repeat("x", 1<<20)) + c.do("exists", "large"); got != "+OK\r\n:0\r\n" {
			t.Errorf("a small write, and a look at the large one: %q", got)
		}
		if !shared.room.TryAcquire(largeWrites) {
			t.Error("the refused write keeps its room")
		}
	})
}
