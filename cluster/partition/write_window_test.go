package partition

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// TestFlightWindow checks how the bytes in flight follow what is settled in a second.
func TestFlightWindow(t *testing.T) {
	const mib = 1 << 20
	w := flightWindow{size: firstWindow, most: flightBytes}
	now := time.Unix(1795255200, 0)
	w.measure(now)
	for i, step := range []struct {
		settled int // MiB in half a second
		short   bool
		want    int // MiB
	}{
		{0, false, 16}, {1, false, 16}, // clients don't write more
		{10, false, 20}, {2, true, 12}, {2, true, 8}, {0, true, 4}, {0, true, 4}, {1, false, 4}, {50, true, 100}, {1000, true, 128},
	} {
		w.settled, w.short = step.settled*mib, step.short
		now = now.Add(500 * time.Millisecond)
		if w.measure(now); w.size != step.want*mib {
			t.Errorf("step %d: %d bytes, want %d MiB", i, w.size, step.want)
		}
	}
	f := flights{count: 1, bytes: 10 * mib, window: flightWindow{size: 8 * mib, most: flightBytes}}
	if !f.full(true) || f.full(false) {
		t.Error("beyond the window: only large writes wait")
	}
	f.count, f.bytes = 0, 0
	if f.window.size = 0; f.full(true) {
		t.Error("nothing is in flight, and a write waits")
	}
}

// TestPatience checks that the clients of a large event wait longer for it.
func TestPatience(t *testing.T) {
	for bytes, want := range map[int]time.Duration{0: 4 * time.Second, 1 << 20: 4100 * time.Millisecond, 60 << 20: 10 * time.Second} {
		b := batch{}
		b.Bytes = bytes
		if got := b.patience(4 * time.Second); got != want {
			t.Errorf("%d bytes: %v, want %v", bytes, got, want)
		}
	}
}

// TestBusyWithLargeWrites loses the followers' answers, so that nothing is settled. Large writes
// are refused as soon as enough is in flight, and change nothing. Small ones are still proposed.
//
//zankv:test system
func TestBusyWithLargeWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.ProposalTimeout = 100 * time.Millisecond })
		c.do("set", "small", "0")
		leader := c.leader()
		lose := func(m *raftpb.Message) bool { return m.Type == raftpb.MsgAppResp }
		c.lose.Store(&lose)
		send := func(args ...string) *command.Request {
			req := request(args...)
			leader.submit(req)
			return req
		}
		large := strings.Repeat("x", 5<<20)
		refused := ""
		for i := 0; refused == ""; i++ {
			if req := send("set", fmt.Sprint("large", i), large); string(req.Reply.Buf) == "-"+tooMuchText+"\r\n" {
				refused = string(req.Args[1])
			}
		}
		testkit.Eventually(t, "a small write is proposed", func() bool { return send("set", "small", "1").Outcome == command.Unknown })
		c.lose.Store(nil)
		testkit.Eventually(t, "large writes are taken again", func() bool { return c.do("set", "later", large) == "+OK\r\n" })
		if got := c.do("exists", refused); got != ":0\r\n" {
			t.Errorf("the refused write: exists %q", got)
		}
		c.equal()
	})
}
