package partition

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// fakeFence has the state that a test gives it.
type fakeFence struct{ state atomic.Uint32 }

func (f *fakeFence) State() FenceState { return FenceState(f.state.Load()) }
func (f *fakeFence) QuorumRegained()   {}
func (f *fakeFence) hold()             { f.state.Store(uint32(FenceHolds)) }

// end checks that a lane is held, and that it is answered as soon as the hold ends.
func (f *fakeFence) end(m *member, done chan struct{}, state FenceState) {
	m.t.Helper()
	select {
	case <-done:
		m.t.Fatal("a write was answered during the hold")
	case <-time.After(1100 * time.Millisecond):
	}
	began := time.Now()
	f.state.Store(uint32(state))
	m.replica.NoteFence()
	if answered(m.t, "the held lane", done); time.Since(began) > 0 {
		m.t.Errorf("the answer came %v after the hold", time.Since(began))
	}
}

// eachEnd runs a test for both ends of a hold. pick returns the reply that fits the end.
func eachEnd(t *testing.T, test func(t *testing.T, end FenceState, pick func(open, refused string) string)) {
	for name, end := range map[string]FenceState{"opens": FenceOpen, "refuses": FenceRefuses} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				test(t, end, func(open, refused string) string {
					return map[FenceState]string{FenceOpen: open, FenceRefuses: refused}[end]
				})
			})
		})
	}
}

// The write waits for its key when the hold begins.
func TestFenceHoldsQueuedWrites(t *testing.T) {
	eachEnd(t, func(t *testing.T, end FenceState, pick func(string, string) string) {
		var fence fakeFence
		c := newCluster(t, 1, func(o *Options) { o.Fence = &fence })
		m, queued := c.leader(), request("incr", "n")
		var done chan struct{}
		c.inTurn(func(r *Replica) {
			l, _ := newLane(request("set", "n", "10"))
			r.lead.runLane(l)
			r.proposer.closeBatch()
			l, done = newLane(queued)
			r.lead.runLane(l)
			fence.hold()
		})
		fence.end(m, done, end)
		expect(t, "INCR", string(queued.Reply.Buf), pick(":11\r\n", closedToClients))
	})
}

// The node stalls after the lane was admitted, so the batch's time is from after the stall.
func TestFenceFollowsTheTimeOfABatch(t *testing.T) {
	eachEnd(t, func(t *testing.T, end FenceState, pick func(string, string) string) {
		var fence fakeFence
		var stalls atomic.Bool
		c := newCluster(t, 1, func(o *Options) {
			o.Fence, o.Wall = &fence, trustedClock(func() time.Time {
				if stalls.Swap(false) {
					fence.hold()
				}
				return time.Now()
			})
		})
		m, write := c.leader(), request("incr", "n")
		l, done := newLane(request("get", "n"), write)
		c.inTurn(func(r *Replica) {
			stalls.Store(true)
			r.lead.runLane(l)
		})
		fence.end(m, done, end)
		expect(t, "INCR", string(write.Reply.Buf), pick(":1\r\n", closedToClients))
	})
}

// The hold begins after the scripts were admitted, and only their evaluation shows which of them writes.
func TestFenceLetsScriptsRead(t *testing.T) {
	eachEnd(t, func(t *testing.T, end FenceState, pick func(string, string) string) {
		var fence fakeFence
		var stalls atomic.Bool
		c := newCluster(t, 1, func(o *Options) {
			o.Fence, o.Wall = &fence, trustedClock(func() time.Time {
				if stalls.Swap(false) {
					fence.hold()
				}
				return time.Now()
			})
		})
		m := c.leader()
		write := request("eval", "return redis.call('incr', KEYS[1])", "1", "n")
		read := request("eval", "return redis.call('exists', KEYS[1])", "1", "n")
		l, done := newLane(write, read)
		c.inTurn(func(r *Replica) {
			stalls.Store(true)
			r.lead.runLane(l)
		})
		fence.end(m, done, end)
		expect(t, "the write", string(write.Reply.Buf), pick(":1\r\n", closedToClients))
		expect(t, "the read", string(read.Reply.Buf), pick(":1\r\n", ":0\r\n"))
	})
}

// Another cluster's push passes the fence, and the pop that it wakes doesn't.
func TestFenceHoldsWokenCommands(t *testing.T) {
	eachEnd(t, func(t *testing.T, end FenceState, pick func(string, string) string) {
		var fence fakeFence
		c := newCluster(t, 1, named("dc-a", nil, func(o *Options) { o.Fence = &fence }))
		m, link := c.leader(), c.sender("dc-b")
		pop, done := m.waiter("blpop jobs 0", 1)
		fence.hold()
		link.sent(pushBy("jobs", at(fresh(), 2), event.Version{}, 1, "x"))
		fence.end(m, done, end)
		expect(t, "BLPOP", string(pop.Reply.Buf), pick(popped("jobs", "x"), closedToClients))
		expect(t, "LLEN", c.do("llen", "jobs"), pick(":0\r\n", ":1\r\n"))
		m.nothingLeft()
	})
}

func TestClosedPartitionRefusesDuringAHold(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var fence fakeFence
		c := newCluster(t, 1, func(o *Options) { o.Fence = &fence })
		m, write := c.leader(), request("set", "k", "v")
		fence.hold()
		done := m.pending(write)
		c.setRole(true)
		answered(t, "the held lane", done)
		if write.Outcome != command.Answered || string(write.Reply.Buf) != closedToClients {
			t.Errorf("SET: outcome %d, %q", write.Outcome, write.Reply.Buf)
		}
	})
}

// The write is committed at once after the stall, before the next housekeeping.
func TestFenceWithholdsLateAcknowledgements(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var fence fakeFence
		var stood atomic.Int64
		c := newCluster(t, 1, func(o *Options) {
			o.Fence, o.Clock = &fence, func() time.Time { return time.Now().Add(time.Duration(stood.Load())) }
		})
		write := request("incr", "n")
		l, done := newLane(write)
		c.inTurn(func(r *Replica) {
			r.lead.runLane(l)
			r.proposer.closeBatch()
			stood.Store(int64(10 * time.Second))
			fence.hold()
		})
		if answered(t, "the write", done); write.Outcome != command.Unknown {
			t.Errorf("INCR: outcome %d, %q, want an unknown outcome", write.Outcome, write.Reply.Buf)
		}
	})
}
