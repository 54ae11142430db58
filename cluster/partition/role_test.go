package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

const closedToClients = "-" + command.ErrSyncerOnly + "\r\n"

// setRole switches the role on the current leader.
func (c *cluster) setRole(syncerOnly bool) (role store.Role) {
	c.t.Helper()
	testkit.Eventually(c.t, "the role is switched", func() bool {
		got, err := setRole(c.t.Context(), c.leader().replica, primacy.ByHand(syncerOnly, 0))
		if err != nil && !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrUnknownOutcome) {
			c.t.Fatal(err)
		}
		role = got
		return err == nil
	})
	if role.SyncerOnly != syncerOnly || role.Since.IsZero() {
		c.t.Fatalf("switched to %v: %+v", syncerOnly, role)
	}
	return role
}

// agreeOnRole waits until every replica has the role, with the same position.
func (c *cluster) agreeOnRole(want store.Role) {
	c.t.Helper()
	for _, m := range c.members {
		testkit.Eventually(c.t, fmt.Sprintf("node %d has role %+v", m.id, want), func() bool {
			got, ok := m.replica.Role()
			return ok && got == want
		})
	}
}

// A switch isn't an event, and a repeated one writes no entry. Both return the position of the
// entry that switched.
func TestRoleRepeats(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.do("set", "k", "v")
		m := c.leader()
		before, _ := m.replica.State()
		if got, err := m.replica.LeaderRole(t.Context()); err != nil || got != (store.Role{}) {
			t.Errorf("before any switch: %+v, %v", got, err)
		}
		first := c.setRole(false)
		if first.Since.Index != before.Applied.Index+1 {
			t.Errorf("the first switch was at %s, want the entry after %s, also where it changes nothing", first.Since, before.Applied)
		}
		closed := c.setRole(true)
		for range 3 {
			if again := c.setRole(true); again != closed {
				t.Errorf("repeated: %+v, want %+v", again, closed)
			}
		}
		expect(t, "a write", c.do("set", "k", "w"), closedToClients)
		after, _ := m.replica.State()
		if after.Applied != closed.Since || after.LastEvent != before.LastEvent || after.Chain != before.Chain || after.Events != before.Events {
			t.Errorf("before %+v, after %+v, switched at %s", before, after, closed.Since)
		}
		if got, err := m.replica.LeaderRole(t.Context()); err != nil || got != closed {
			t.Errorf("told: %+v, %v, want %+v", got, err, closed)
		}
		open := c.setRole(false)
		if open.Since.Compare(closed.Since) <= 0 {
			t.Errorf("opened at %s, closed at %s", open.Since, closed.Since)
		}
		expect(t, "a write", c.do("set", "k", "w"), "+OK\r\n")
		c.agreeOnRole(open)
		for _, other := range c.members {
			if _, err := setRole(t.Context(), other.replica, primacy.ByHand(true, 0)); other != m && !errors.Is(err, ErrNotLeader) {
				t.Errorf("node %d: %v, want ErrNotLeader", other.id, err)
			}
		}
	})
}

// The next leader keeps the role, even if it got the role in a snapshot.
func TestRoleOutlivesTheLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := seeded(t)
		c := newCluster(t, 3, nil)
		late := c.behind(r)
		role := c.setRole(true)
		for _, m := range c.members {
			if m != late {
				m.forget()
			}
		}
		c.isolate(late, false)
		c.agreeOnRole(role)
		for _, m := range []*member{late, c.members[int(late.id)%3]} {
			c.transfer(m)
			expect(t, "a write", c.do("set", "k", "w"), closedToClients)
			if again := c.setRole(true); again != role {
				t.Errorf("node %d: repeated: %+v, want %+v", m.id, again, role)
			}
		}
		m := c.leader()
		m.crash(func(n int) int { return r.IntN(n) })
		m.start()
		expect(t, "a write", c.do("set", "k", "w"), closedToClients)
		c.agreeOnRole(role)
	})
}

// An isolated leader proposes a switch, which is lost. The next leader accepts writes. The old
// leader reports that the switch didn't happen, or that its outcome is unknown.
func TestRoleProposedAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		old := c.leader()
		c.do("set", "k", "v")
		c.isolate(old, true)
		last := old.replica.log.LastIndex()
		result := make(chan error, 1)
		go func() {
			_, err := setRole(t.Context(), old.replica, primacy.ByHand(true, 0))
			result <- err
		}()
		testkit.Eventually(t, "the switch is in the log", func() bool { return old.replica.log.LastIndex() > last })
		write := request("set", "k", "never")
		behind := old.pending(write) // it waits for the barrier
		testkit.Eventually(t, "another leads", func() bool {
			now := c.serving()
			return now != nil && now != old && !old.replica.Leading()
		})
		expect(t, "a write", c.do("set", "k", "w"), "+OK\r\n")
		c.isolate(old, false)
		answered(t, "the write behind the switch", behind)
		if write.Outcome != command.Elsewhere {
			t.Errorf("the write behind the switch: outcome %d", write.Outcome)
		}
		if err := <-result; !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("the switch: %v", err)
		}
		c.agreeOnRole(store.Role{})
		c.transfer(old)
		expect(t, "a write", c.do("set", "k", "w"), "+OK\r\n")
		c.agreeOnRole(c.setRole(true))
	})
}

// All kinds of writes are refused and have no effect. Reads continue.
func TestRoleRefusesWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		for _, line := range []string{"set s 1", "rpush l a b", "zadd z 1 a"} {
			m.doList(line)
		}
		role := c.setRole(true)
		for _, line := range []string{
			"set s 2", "setnx n 1", "get s", "del s", "del none", "expire s 10", "getdel s", "incr s", "lpop l", "lpop none", "blpop l 0", "blpop none 0", "bzpopmin z 0",
			"zadd z 1 a", "flushdb", "exists s l z", "pfadd p a", "sort l alpha store d", "lrange l 0 -1",
		} {
			req := listRequest(line)
			got := m.run(req)
			if refused := got == closedToClients; refused != (req.Spec.Flags&command.Write != 0) {
				t.Errorf("%s: %q", line, got)
			}
		}
		expect(t, "an EXEC with a write", m.run(exec("get s", "set s 2")), closedToClients)
		expect(t, "an EXEC that reads", m.run(exec("get s", "llen l")), "*2\r\n$1\r\n1\r\n:2\r\n")
		pipeline := []*command.Request{request("get", "s"), request("set", "s", "2"), request("get", "s"), request("flushdb"), request("dbsize")}
		m.submit(pipeline...)
		for i, want := range []string{"$1\r\n1\r\n", closedToClients, "$1\r\n1\r\n", closedToClients, ":3\r\n"} {
			expect(t, fmt.Sprint("command ", i), string(pipeline[i].Reply.Buf), want)
		}
		if at := m.applied(); at != role.Since {
			t.Errorf("applied %s, switched at %s", at, role.Since)
		}
	})
}

// Blocked commands get the error, and later requests of their lanes continue.
func TestRoleEndsWaits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		m := c.leader()
		var reqs []*command.Request
		var dones []chan struct{}
		for i, line := range []string{"blpop a 0", "blmove a b left left 100", "bzpopmin z 0"} {
			req, behind := listRequest(line), request("exists", "a")
			reqs, dones = append(reqs, req, behind), append(dones, m.pending(req, behind))
			m.blockedNow(i + 1)
		}
		c.setRole(true)
		for i, done := range dones {
			answered(t, "who waits", done)
			expect(t, "who waits", string(reqs[2*i].Reply.Buf), closedToClients)
			expect(t, "what comes behind", string(reqs[2*i+1].Reply.Buf), ":0\r\n")
		}
		m.nothingLeft()
		c.setRole(false)
		req, done := m.waiter("blpop a 0", 1)
		m.doList("rpush a x")
		answered(t, "who waits", done)
		expect(t, "who waits when clients may write again", string(req.Reply.Buf), popped("a", "x"))
	})
}

// Each cluster expires its keys by itself, whoever may write.
func TestRoleLetsKeysExpire(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clock manual
		c := newCluster(t, 3, clock.use())
		c.do("set", "a", "1", "px", "60000")
		m := c.leader()
		role := c.setRole(true)
		clock.advance(61 * time.Second)
		testkit.Eventually(t, "the key is removed", func() bool { s, _ := m.replica.State(); return s.Keys == 0 })
		for _, ev := range m.events(role.Since.Index + 1) {
			for i := range ev.Mutations {
				if ev.Mutations[i].Op != event.OpExpire {
					t.Errorf("op %s after the switch", ev.Mutations[i].Op)
				}
			}
		}
		c.equal()
	})
}

// With StartClosed, clients are shut out after all replicas were down, until they are let in again. A
// replica that restarts while others serve changes nothing.
func TestStartClosed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.StartClosed = true })
		expect(t, "a write to a new partition", c.do("set", "k", "v"), "+OK\r\n")
		m := c.leader()
		c.transfer(c.members[int(m.id)%3]) // so that another one leads, however fast m restarts
		m.shutdown()
		m.start()
		testkit.Eventually(t, "it follows another leader", func() bool { l := m.replica.Leadership().Leader; return l != 0 && uint64(l) != uint64(m.id) })
		c.agreeOnRole(store.Role{})
		c.transfer(m)
		expect(t, "a write after one restart", c.do("set", "k", "v"), "+OK\r\n")
		for _, m := range c.members {
			m.shutdown()
		}
		for _, m := range c.members {
			m.start()
		}
		expect(t, "a write after all were down", c.do("set", "k", "w"), closedToClients)
		c.setRole(false)
		expect(t, "a write after it was opened", c.do("set", "k", "w"), "+OK\r\n")
		c.transfer(c.members[int(c.leader().id)%3])
		expect(t, "a write to the next leader", c.do("set", "k", "w"), "+OK\r\n")
	})
}

// The first leader after an outage may die before it has shut clients out. Then the next one does.
func TestStartClosedWithoutTheFirstLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var held atomic.Bool
		first, dead := make(chan uint64, 1), make(chan struct{})
		c := newCluster(t, 3, func(o *Options) {
			o.StartClosed = true
			o.OnLeadership = func(l multiraft.Leadership) {
				if l.Leading && held.CompareAndSwap(true, false) {
					first <- l.Leader
					<-dead
				}
			}
		})
		expect(t, "a write to a new partition", c.do("set", "k", "v"), "+OK\r\n")
		for _, m := range c.members {
			m.shutdown()
		}
		held.Store(true)
		for _, m := range c.members {
			m.start()
		}
		m := c.members[<-first-1]
		testkit.Eventually(t, "the others know of a leader", func() bool {
			return !slices.ContainsFunc(c.members, func(other *member) bool { return other != m && other.replica.Leadership().Leader == 0 })
		})
		c.isolate(m, true)
		close(dead)
		m.shutdown()
		expect(t, "a write to the next leader", c.do("set", "k", "w"), closedToClients)
		m.start()
		c.isolate(m, false)
		c.setRole(false)
		for _, m := range c.members {
			c.transfer(m)
			expect(t, "a write after it was opened", c.do("set", "k", "w"), "+OK\r\n")
		}
	})
}

// News of another primary close a partition only if it wasn't opened since.
func TestRoleYieldsToHigherGeneration(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.do("set", "k", "v")
		for _, step := range []struct {
			to     *primacy.Call
			closed bool
			stored int64
		}{
			{primacy.ByHand(false, 20), false, 20},
			{primacy.ByHand(true, 10), false, 20},
			{primacy.ByHand(true, 20), false, 20},
			{primacy.ByHand(false, 30), false, 30},
			{primacy.ByHand(true, 40), true, 30},
			{primacy.ByHand(false, 5), false, 31},
		} {
			got, err := setRole(t.Context(), c.leader().replica, step.to)
			if err != nil || got.SyncerOnly != step.closed || got.Generation != (store.Generation{Number: step.stored, Sole: true}) {
				t.Fatalf("%+v: got %+v, %v", step, got, err)
			}
			c.agreeOnRole(got)
		}
	})
}

func setRole(ctx context.Context, r *Replica, call *primacy.Call) (store.Role, error) {
	s, err := r.Switch().Serve(ctx, primacy.Request{Call: call})
	return s.Role, err
}
