package partition

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// A read opens a batch that stays empty. A barrier after it in the same turn has nothing to wait
// for.
func TestBarrierAfterWhatChangedNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.do("set", "a", "1")
		m := c.leader()
		testkit.Eventually(t, "the leader has a lease", func() bool { return m.replica.Read(request("get", "a")) })
		get, flush, size := request("get", "a"), request("flushdb"), request("dbsize")
		m.submit(get, flush, size)
		for i, want := range []string{"$1\r\n1\r\n", "+OK\r\n", ":0\r\n"} {
			req := []string{string(get.Reply.Buf), string(flush.Reply.Buf), string(size.Reply.Buf)}[i]
			if req != want {
				t.Errorf("reply %d: %q, want %q", i, req, want)
			}
		}
	})
}

// inTurn runs f as one turn of the leader's goroutine, while the leader has a lease. No batch is
// settled during the turn.
func (c *cluster) inTurn(f func(r *Replica)) {
	c.t.Helper()
	m := c.leader()
	testkit.Eventually(c.t, "the leader has a lease, and nothing in flight", func() (ran bool) {
		must(c.t, m.replica.do(c.t.Context(), func() {
			r := m.replica
			r.proposer.takeBackOffer()
			if ran = r.group.LeaseValid(r.proposer.term) && r.flights.count == 0 && r.proposer.open == nil; ran {
				f(r)
				r.proposer.offerBatch()
			}
		}))
		return ran
	})
}

func newLane(reqs ...*command.Request) (*queuedLane, chan struct{}) {
	done := make(chan struct{})
	// uncounted, because it never is in the mailbox
	return &queuedLane{reqs: reqs, uncounted: true, done: func() { close(done) }}, done
}

// A key in flight makes its next writer wait. That writer's other keys make later writers wait,
// too. Writers of other keys pass.
func TestWritersOfAKeyWaitInOrder(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.do("set", "a", "0")
		first, other, both := request("append", "a", "1"), request("append", "b", "1"), request("mset", "a", "m", "c", "m")
		second, third := request("append", "a", "2"), request("append", "c", "3")
		var dones []chan struct{}
		run := func(r *Replica, req *command.Request) {
			l, done := newLane(req)
			dones = append(dones, done)
			r.lead.runLane(l)
		}
		c.inTurn(func(r *Replica) {
			run(r, first)
			r.proposer.closeBatch()
			run(r, both)   // waits for a
			run(r, second) // waits for a, behind both
			run(r, third)  // c is free, but both reserves it
			if len(r.lead.waiting) != 3 || r.proposer.open != nil && !r.proposer.open.empty() {
				t.Errorf("%d lanes wait, want 3", len(r.lead.waiting))
			}
			run(r, other)
			if len(r.lead.waiting) != 3 || r.proposer.open.empty() {
				t.Error("a writer of another key doesn't pass")
			}
		})
		for _, done := range dones {
			answered(t, "a writer", done)
		}
		for key, want := range map[string]string{"a": "$2\r\nm2\r\n", "b": "$1\r\n1\r\n", "c": "$2\r\nm3\r\n"} {
			if got := c.do("get", key); got != want {
				t.Errorf("%s: %q, want %q", key, got, want)
			}
		}
	})
}

// A barrier waits for the batches in flight, and all later requests wait for the barrier.
func TestBarrierStandsAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.do("set", "a", "0")
		before, flush, after, read := request("set", "b", "1"), request("flushdb"), request("set", "c", "1"), request("get", "a")
		var dones []chan struct{}
		c.inTurn(func(r *Replica) {
			for i, req := range []*command.Request{before, flush, after, read} {
				l, done := newLane(req)
				dones = append(dones, done)
				r.lead.runLane(l)
				if want := max(0, i); len(r.lead.waiting) != want {
					t.Errorf("after %s: %d lanes wait, want %d", req.Spec.Name, len(r.lead.waiting), want)
				}
			}
		})
		for _, done := range dones {
			answered(t, "a lane", done)
		}
		if got := c.do("dbsize"); got != ":1\r\n" {
			t.Errorf("dbsize: %q, want 1: only what came after the barrier", got)
		}
		if got := string(read.Reply.Buf); got != "$-1\r\n" {
			t.Errorf("a read after the barrier: %q", got)
		}
	})
}

// A write that changes nothing is answered after its lane's earlier writes. Otherwise it would
// overtake an earlier write that ends Elsewhere.
func TestNoOpWriteWaitsForItsLane(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.do("set", "b", "there")
		write, noop := request("set", "a", "1"), request("setnx", "b", "x")
		l, done := newLane(write)
		c.inTurn(func(r *Replica) {
			r.lead.runLane(l)
			r.proposer.closeBatch()
			l.reqs = append(l.reqs, noop)
			r.lead.runLane(l)
			if noop.Outcome != command.Pending || len(r.lead.waiting) != 1 {
				t.Errorf("outcome %d while the write before it is in flight, want pending", noop.Outcome)
			}
		})
		answered(t, "the lane", done)
		if got := string(noop.Reply.Buf); got != ":0\r\n" || noop.Outcome != command.Answered {
			t.Errorf("setnx: %q, outcome %d", got, noop.Outcome)
		}
	})
}

// A read that sees the open batch must also see the batches proposed before it. Another client may
// have read those without the open batch.
func TestReadsDontMixBatches(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.do("mset", "x", "old", "y", "old")
		both := request("mget", "x", "y")
		y, x := request("get", "y"), request("get", "x")
		free := request("mget", "x", "z")
		var dones []chan struct{}
		c.inTurn(func(r *Replica) {
			for _, reqs := range [][]*command.Request{{request("set", "x", "new")}, {request("set", "y", "new")}, {both}, {y, x}, {free}} {
				l, done := newLane(reqs...)
				dones = append(dones, done)
				r.lead.runLane(l)
				if len(dones) == 1 {
					r.proposer.closeBatch()
				}
			}
			if len(r.lead.waiting) != 2 {
				t.Errorf("%d lanes wait, want 2", len(r.lead.waiting))
			}
			if free.Outcome != command.Answered {
				t.Error("a read of what is applied doesn't pass")
			}
		})
		for _, done := range dones {
			answered(t, "a lane", done)
		}
		// y may still be in flight when x is applied. But x was proposed first.
		if got := string(both.Reply.Buf); !strings.HasPrefix(got, "*2\r\n$3\r\nnew\r\n") {
			t.Errorf("mget: %q", got)
		}
		if got := string(y.Reply.Buf) + string(x.Reply.Buf); got != "$3\r\nnew\r\n$3\r\nnew\r\n" {
			t.Errorf("get y, get x: %q", got)
		}
	})
}

// A command that needs too large an event is refused and changes nothing, however small its
// arguments are. A command that only doesn't fit into the open event goes into the next one.
func TestMaxEventBytes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const most = 2000
		c := newCluster(t, 1, func(o *Options) { o.MaxEventBytes = most })
		m := c.leader()
		text := strings.Repeat("x", 1200)
		c.do("set", "a", text)
		for _, args := range [][]string{{"append", "a", text}, {"set", "a", text + text}, {"mset", "b", text, "c", text}} {
			if got := c.do(args...); !strings.HasPrefix(got, "-ERR the command needs an event larger") {
				t.Errorf("%s: %.60q", args[0], got)
			}
		}
		for key, want := range map[string]string{"a": ":1200\r\n", "b": ":0\r\n", "c": ":0\r\n"} {
			if got := c.do("strlen", key); got != want {
				t.Errorf("strlen %s: %q, want %q", key, got, want)
			}
		}
		var reqs []*command.Request
		for i := range 12 {
			reqs = append(reqs, request("set", fmt.Sprint("k", i%5), strings.Repeat("y", 700)), request("append", fmt.Sprint("k", i%5), fmt.Sprint(i%10)))
		}
		m.submit(reqs...)
		for i, req := range reqs {
			if req.Outcome != command.Answered || req.Reply.IsError() {
				t.Errorf("request %d: outcome %d, %q", i, req.Outcome, req.Reply.Buf)
			}
		}
		entries, err := m.replica.log.Entries(m.replica.log.FirstIndex(), m.replica.log.LastIndex()+1, 1<<30)
		must(t, err)
		for _, e := range entries {
			if len(e.Data) > most {
				t.Errorf("entry %d has %d bytes, want %d at most", e.Index, len(e.Data), most)
			}
		}
		c.equal()
	})
}

// A busy goroutine takes its offer back before the raft loop has woken up.
func TestMissedOfferIsNotTakenBackAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.do("set", "a", "0")
		l, done := newLane(request("incr", "a"))
		c.inTurn(func(r *Replica) {
			r.lead.evaluateLanes([]*queuedLane{l})
			r.proposer.takeBackOffer()
			pause(5)
			r.proposer.offerBatch()
			if r.proposer.takeBackOffer(); r.proposer.open != nil {
				t.Error("the raft loop has to come a third time")
			}
		})
		answered(t, "the write", done)
		expect(t, "the key", c.do("get", "a"), bulk("1"))
	})
}
