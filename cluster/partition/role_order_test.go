package partition

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// A partition that never had a switch gets the configured role before its first write. An explicit
// switch overrides the configuration.
func TestRoleInitial(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.SyncerOnly = true })
		expect(t, "the first write", c.do("set", "k", "v"), closedToClients)
		m := c.leader()
		role, err := m.replica.LeaderRole(t.Context())
		must(t, err)
		if s, _ := m.replica.State(); !role.SyncerOnly || s.Events != 0 {
			t.Errorf("role %+v, %d events", role, s.Events)
		}
		c.agreeOnRole(role)
		c.transfer(c.members[int(m.id)%3])
		if again := c.setRole(true); again != role {
			t.Errorf("the next leader has %+v, want %+v", again, role)
		}
		open := c.setRole(false)
		expect(t, "a write", c.do("set", "k", "v"), "+OK\r\n")
		c.transfer(m)
		expect(t, "a write", c.do("set", "k", "v"), "+OK\r\n")
		c.agreeOnRole(open)
	})
}

// If the entry with the configured role is dropped, it is proposed again, and no write passes in
// between.
func TestRoleInitialIsDropped(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		m.stop()
		m.running.Wait()
		write, flush := request("set", "k", "v"), request("flushdb")
		one, _ := newLane(write)
		two, _ := newLane(flush)
		must(t, m.replica.do(t.Context(), func() {
			r := m.replica
			r.opts.SyncerOnly = true
			must(t, r.readSettings())
			for range 3 {
				r.lead.giveRole()
				first := r.lead.initial
				if first == nil || m.replica.TakeProposal() != &first.proposal {
					t.Fatal("the role isn't proposed")
				}
				r.lead.evaluateLanes(nil)
				r.lead.runLane(one)
				r.lead.runLane(two)
				r.lead.giveRole()
				if r.lead.initial != first || r.proposer.open != nil {
					t.Fatal("it is proposed twice, or something was evaluated")
				}
				r.handleDropped(&first.proposal)
				r.lead.evaluateLanes(nil)
				if r.lead.initial != nil || write.Outcome != 0 || one.next != 0 || two.next != 0 {
					t.Fatalf("dropped: %v is under way, the write has outcome %d", r.lead.initial, write.Outcome)
				}
			}
		}))
	})
}

// If a switch comes during a command that works in pages, all pages are on the same side of the
// switch.
func TestRoleWaitsForPages(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.replicating()
		m := c.leader()
		var reqs []*command.Request
		for i := range 5010 { // more than a page of FLUSHDB
			reqs = append(reqs, request("set", fmt.Sprint("k", i), "x"))
		}
		m.submit(reqs...)
		flush, write := request("flushdb"), request("set", "k", "y")
		first, flushed := newLane(flush)
		last, wrote := newLane(write)
		second, found, switched := c.newRoleLane()
		c.inTurn(func(r *Replica) {
			for _, l := range []*queuedLane{first, second, last} {
				r.lead.runLane(l)
			}
		})
		for _, done := range []chan struct{}{flushed, switched, wrote} {
			answered(t, "a lane", done)
		}
		expect(t, "FLUSHDB", string(flush.Reply.Buf), "+OK\r\n")
		expect(t, "the write behind the switch", string(write.Reply.Buf), closedToClients)
		s, _ := m.replica.State()
		if s.Keys != 0 || !found.SyncerOnly || s.LastEvent.Index >= found.Since.Index {
			t.Errorf("%d keys, the last event at %s, switched at %+v", s.Keys, s.LastEvent, found)
		}
	})
}

// newRoleLane returns a lane that lets only the syncer write, and the role that it will find.
func (c *cluster) newRoleLane() (*queuedLane, *store.Role, chan struct{}) {
	l, done := newLane(&command.Request{Spec: switchRole})
	found := new(Switched)
	l.task = c.leader().replica.Switch().task(primacy.Request{Call: primacy.ByHand(true, 0)}, found)
	l.task.ctx = c.t.Context()
	return l, &found.Role, done
}

// A switch has an entry of its own, and is proposed when nothing is in flight. So an earlier write
// has a lower position.
func TestRoleStandsAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		for _, proposed := range []bool{false, true} {
			write := request("incr", "n")
			before, wrote := newLane(write)
			l, found, switched := c.newRoleLane()
			c.inTurn(func(r *Replica) {
				r.lead.runLane(before)
				if proposed {
					r.proposer.closeBatch()
				}
				r.lead.runLane(l)
				if l.next != 0 {
					t.Errorf("proposed %v: the switch didn't wait for the write before it", proposed)
				}
			})
			answered(t, "the write", wrote)
			answered(t, "the switch", switched)
			if s, _ := c.leader().replica.State(); s.LastEvent.Index+1 != found.Since.Index {
				t.Errorf("proposed %v: the write is at %s, the switch at %s", proposed, s.LastEvent, found.Since)
			}
			c.setRole(false)
		}
	})
}

// If a switch's caller leaves before its turn, the switch isn't made.
func TestRoleCallerGone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error, 1)
		write := request("set", "k", "v")
		l, done := newLane(write)
		m := c.leader()
		c.inTurn(func(r *Replica) {
			r.lead.runLane(l)
			r.proposer.closeBatch() // in flight, so the switch waits
			go func() {
				_, err := setRole(ctx, m.replica, primacy.ByHand(true, 0))
				result <- err
			}()
			arrived := func() bool {
				r.box.Lock()
				defer r.box.Unlock()
				return len(r.box.calls) > 0
			}
			testkit.Eventually(t, "the switch is in the mailbox", arrived)
			cancel()
		})
		if err := <-result; !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("%v, want ErrUnknownOutcome", err)
		}
		answered(t, "the write before it", done)
		expect(t, "a write", c.do("set", "k", "w"), "+OK\r\n")
		c.agreeOnRole(store.Role{})
	})
}
