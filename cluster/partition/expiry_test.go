package partition

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// manual is a clock that a test can move ahead of the bubble's.
type manual struct{ ahead atomic.Int64 }

func (m *manual) now() time.Time              { return time.Now().Add(time.Duration(m.ahead.Load())) }
func (m *manual) advance(by time.Duration)    { m.ahead.Add(int64(by)) }
func (m *manual) use() func(options *Options) { return func(o *Options) { o.Clock = m.now } }

// Every way of reading hides expired keys at once, and one event removes them.
func TestExpiry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clock manual
		c := newCluster(t, 3, clock.use())
		m := c.leader()
		c.do("set", "stays", "1")
		for _, key := range []string{"a", "b", "c"} {
			c.do("set", key, "1", "px", "60000")
		}
		before, _ := m.replica.State()
		clock.advance(61 * time.Second)
		read := request("get", "a")
		if m.replica.Read(read) && string(read.Reply.Buf) != "$-1\r\n" {
			t.Errorf("read: %q", read.Reply.Buf)
		}
		if got := c.do("exists", "a", "b", "stays"); got != ":1\r\n" {
			t.Errorf("exists: %q", got)
		}
		due := time.Now()
		testkit.Eventually(t, "they are removed", func() bool { s, _ := m.replica.State(); return s.Keys == 1 && s.Expiring == 0 })
		if took := time.Since(due); took > 2*time.Second {
			t.Errorf("they were removed %s after their time", took)
		}
		after, _ := m.replica.State()
		if after.Events != before.Events+1 {
			t.Errorf("%d events removed them, want one", after.Events-before.Events)
		}
		must(t, m.replica.do(t.Context(), func() {
			for range 3 {
				clock.advance(2 * time.Second)
				if err := m.replica.tick(); err != nil {
					t.Error(err)
				}
			}
			if m.replica.proposer.open != nil || m.replica.flights.count != 0 {
				t.Error("they are removed a second time")
			}
		}))
		c.equal()
	})
}

func TestExpiryNotInFlight(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clock manual
		c := newCluster(t, 1, clock.use())
		m := c.leader()
		c.do("set", "a", "1", "px", "60000")
		c.do("set", "b", "1", "px", "60000")
		write := request("set", "a", "again")
		var done chan struct{}
		c.inTurn(func(r *Replica) {
			var l *queuedLane
			l, done = newLane(write)
			r.lead.runLane(l)
			r.proposer.closeBatch() // a is in flight
			clock.advance(61 * time.Second)
			if err := r.tick(); err != nil {
				t.Error(err)
			}
			if r.proposer.open == nil && r.flights.count == 1 || r.proposer.open != nil && (len(r.proposer.open.ev.Mutations) != 1 || string(r.proposer.open.ev.Mutations[0].Key) != "b") {
				t.Errorf("the removal is %+v, want b's alone: a is in flight", r.proposer.open)
			}
			r.proposer.takeBackOffer()
		})
		answered(t, "the write", done)
		testkit.Eventually(t, "b is removed", func() bool { s, _ := m.replica.State(); return s.Keys == 1 })
		if got := c.do("get", "a"); got != "$5\r\nagain\r\n" {
			t.Errorf("get: %q", got)
		}
	})
}

// A round removes a fixed number of expired keys, and as many as got an expiry since the last round.
// The next rounds remove the rest.
func TestExpiryKeepsUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clock manual
		c := newCluster(t, 1, clock.use())
		fill := func() {
			var reqs []*command.Request
			for i := range 1000 {
				reqs = append(reqs, request("set", strconv.Itoa(i), "1", "px", "60000"))
			}
			c.leader().submit(reqs...)
		}
		removed := func(r *Replica) int {
			clock.advance(61 * time.Second) // here, so that no other round comes before this one
			if err := r.expirer.expire(clock.now()); err != nil {
				t.Error(err)
			}
			r.proposer.takeBackOffer()
			return len(r.expirer.keys)
		}
		empty := func() bool { s, _ := c.leader().replica.State(); return s.Keys == 0 }
		fill()
		c.inTurn(func(r *Replica) {
			r.expirer.seen = r.store.Expiries()
			if n := removed(r); n != expireKeys || !r.expirer.more {
				t.Errorf("a round removes %d keys, more: %v; want %d and more", n, r.expirer.more, expireKeys)
			}
		})
		testkit.Eventually(t, "all are removed", empty)
		fill()
		c.inTurn(func(r *Replica) {
			r.expirer.seen = r.store.Expiries() - 1000
			if n := removed(r); n != 1000 || r.expirer.more {
				t.Errorf("a round after 1000 writes removes %d keys, more: %v; want all", n, r.expirer.more)
			}
		})
		testkit.Eventually(t, "all are removed", empty)
	})
}

// A lane beyond the limit is refused at once. It changes nothing, and leaves room for later
// requests.
func TestBusy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.QueuedRequests = 4 })
		m := c.leader()
		var reqs []*command.Request
		for range 5 {
			reqs = append(reqs, request("incr", "n"))
		}
		testkit.Within(t, time.Millisecond, "the refusal", func() { m.submit(reqs...) })
		for _, req := range reqs {
			if req.Outcome != command.Answered || !strings.HasPrefix(string(req.Reply.Buf), "-BUSY ") {
				t.Errorf("outcome %d, %q, want BUSY", req.Outcome, req.Reply.Buf)
			}
		}
		for range 3 {
			for _, req := range reqs {
				req.Reply.Buf, req.Outcome = nil, command.Pending
			}
			m.submit(reqs[:4]...)
		}
		if got := c.do("get", "n"); got != "$2\r\n12\r\n" {
			t.Errorf("get: %q", got)
		}
	})
}

// Fields that have expired are hidden at once and soon removed, and a hash disappears with its last field. Other
// clusters needn't be waited for.
func TestExpiryOfFields(t *testing.T) {
	t.Parallel()
	for name, replicates := range map[string]bool{"alone": false, "replicates": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				var clock manual
				c := newCluster(t, 3, clock.use())
				if replicates {
					c.asLeader("a peer is known", func(r *Replica) error {
						_, err := r.ConfirmPeer(t.Context(), "dc-b", 0)
						return err
					})
				}
				c.do("hset", "h", "a", "1", "b", "2", "c", "3")
				c.do("hsetex", "gone", "ex", "60", "fields", "2", "x", "1", "y", "2")
				if got := c.do("hexpire", "h", "60", "fields", "2", "a", "b"); got != "*2\r\n:1\r\n:1\r\n" {
					t.Fatalf("hexpire: %q", got)
				}
				c.do("hset", "h", "b", "4") // takes the expiry away
				clock.advance(61 * time.Second)
				for _, one := range [][2]string{{"hget h a", "$-1\r\n"}, {"hgetall h", "*4\r\n$1\r\nb\r\n$1\r\n4\r\n$1\r\nc\r\n$1\r\n3\r\n"}, {"hkeys gone", "*0\r\n"}} {
					if got := c.do(strings.Fields(one[0])...); got != one[1] {
						t.Errorf("%s: %q, want %q", one[0], got, one[1])
					}
				}
				testkit.Eventually(t, "they are removed", func() bool { return c.do("exists", "gone") == ":0\r\n" && c.do("hlen", "h") == ":2\r\n" })
				c.equal()
			})
		})
	}
}
