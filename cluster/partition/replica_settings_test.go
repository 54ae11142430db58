package partition

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/store"
)

// With a Refusal, every command of a client gets it, also one that waits for its keys. Without it,
// everything is there again.
func TestRefusal(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		expect(t, "a write", c.do("set", "k", "v"), "+OK\r\n")
		_, blocked := m.waiter("pop list 0", 1)
		wait := listRequest("pop other 0")
		next := request("get", "k")
		waiting := m.pending(wait, next)
		m.blockedNow(2)

		s := m.replica.opts.Settings
		s.Refusal = "DELETED for a while"
		m.replica.Configure(s)
		answered(t, "a blocked command", blocked)
		answered(t, "another one, and a read behind it", waiting)
		expect(t, "the blocked command", string(wait.Reply.Buf), "-DELETED for a while\r\n")
		expect(t, "the read behind it", string(next.Reply.Buf), "-DELETED for a while\r\n")
		for _, req := range [][]string{{"get", "k"}, {"set", "k", "w"}, {"dbsize"}, {"del", "k"}} {
			expect(t, req[0], c.do(req...), "-DELETED for a while\r\n")
		}
		expect(t, "a transaction", m.run(exec("set k w", "get k")), "-DELETED for a while\r\n")
		read := request("get", "k")
		if read.ReadStale = true; !m.replica.Read(read) {
			t.Error("a read isn't answered at once")
		}
		expect(t, "a read that accepts stale data", string(read.Reply.Buf), "-DELETED for a while\r\n")

		s.Refusal = ""
		m.replica.Configure(s)
		must(t, m.replica.do(t.Context(), func() {}))
		expect(t, "the key afterwards", c.do("get", "k"), "$1\r\nv\r\n")
	})
}

// Configure changes what the replica does next.
func TestConfigure(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clock manual
		c := replicating(t, &clock, nil)
		c.do("set", "k", "v")
		c.own(store.PeerChange("dc-b", &store.Peer{Confirmed: 1}))
		c.watermark(&clock, time.Minute) // the peer, which is far behind, holds it up
		for _, m := range c.members {
			s := m.replica.opts.Settings
			s.ReadQuorum, s.Unsynced, s.Retention.MaxBytes, s.Replication.TombstoneTTL = true, true, 1<<30, time.Hour
			m.replica.Configure(s)
		}
		if got, want := c.watermark(&clock, time.Minute), clock.now().Add(-time.Hour).UnixNano(); got > want || got < want-10e9 {
			t.Errorf("with a shorter life of tombstones the watermark is %d, want %d", got, want)
		}
		m := c.leader()
		if m.replica.Read(request("get", "k")) {
			t.Error("a read without asking a quorum")
		}
		expect(t, "a read that asks", c.do("get", "k"), "$1\r\nv\r\n")
		if h, err := m.replica.Holding(); err != nil || h.LimitBytes != 1<<30 {
			t.Errorf("the log is kept up to %d bytes, %v", h.LimitBytes, err)
		}
		c.do("set", "unsynced", "v")
		c.equal()
	})
}
