package partition

import (
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
)

// slowEngine is an engine that calls wait before each write.
type slowEngine struct {
	engine.Engine
	wait func()
}

func (e slowEngine) Write(b *engine.Batch) error {
	e.wait()
	return e.Engine.Write(b)
}

// readAt reads a key from a follower, with a point from the leader. ok is false if the follower doesn't
// reach the point.
func readAt(t *testing.T, leader, follower *member, key string) (reply string, ok bool) {
	t.Helper()
	var p command.ReadPoint
	testkit.Eventually(t, "the leader gives a read point", func() (ok bool) {
		p, ok = leader.replica.ReadPoint()
		return ok
	})
	if !follower.replica.Reach(p) {
		return "", false
	}
	req := request("get", key)
	req.AsOf = p.Now
	if !follower.replica.Read(req) {
		t.Fatal("the follower doesn't answer")
	}
	return string(req.Reply.Buf), true
}

// TestNoFollowerIsAheadOfTheLeader stops the leader between the commit of a write and its application.
// If a follower showed the new value then, the next read at the leader would show the old one.
func TestNoFollowerIsAheadOfTheLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var busy atomic.Bool
		free := make(chan struct{})
		wait := func() {
			if busy.Load() {
				<-free
			}
		}
		c := newCluster(t, 3, func(o *Options) {
			if open := o.OpenEngine; o.Replica == 1 {
				o.OpenEngine = func(dir string) (engine.Engine, error) {
					e, err := open(dir)
					return slowEngine{e, wait}, err
				}
			}
		})
		leader, follower := c.members[0], c.members[1]
		c.transfer(leader)
		c.do("set", "k", "old")
		busy.Store(true)
		done := leader.pending(request("set", "k", "new"))
		testkit.Eventually(t, "the write is committed", func() bool { return leader.replica.Backlog() > 0 })
		var beats atomic.Int64 // after the commit
		count := func(m *raftpb.Message) bool {
			if m.Type == raftpb.MsgHeartbeat && m.To == follower.raft {
				beats.Add(1)
			}
			return false
		}
		c.lose.Store(&count)
		testkit.Eventually(t, "the follower has heard from the leader", func() bool { return beats.Load() > 2 })
		if reply, ok := readAt(t, leader, follower, "k"); ok {
			next := request("get", "k")
			if leader.replica.Read(next) && string(next.Reply.Buf) != reply {
				t.Errorf("the follower answered %q, and the leader after that %q", reply, next.Reply.Buf)
			}
		}
		close(free)
		answered(t, "the write", done)
		testkit.Eventually(t, "the follower answers", func() bool {
			reply, ok := readAt(t, leader, follower, "k")
			if ok && reply != "$3\r\nnew\r\n" {
				t.Fatalf("the follower answered %q after the write", reply)
			}
			return ok
		})
	})
}

// TestTheLeadersClockDecides checks that a key's expiry doesn't depend on the node that answers.
func TestTheLeadersClockDecides(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead [4]atomic.Int64 // of each replica's clock, in ms
		c := newCluster(t, 3, func(o *Options) {
			clock := &ahead[o.Replica]
			o.Clock = func() time.Time { return time.Now().Add(time.Duration(clock.Load()) * time.Millisecond) }
		})
		leader := c.leader()
		follower := c.members[int(leader.id)%3]
		c.do("set", "k", "v", "px", "3600000")
		read := func() (reply string) {
			testkit.Eventually(t, "the follower answers", func() (ok bool) {
				reply, ok = readAt(t, leader, follower, "k")
				return ok
			})
			return reply
		}
		ahead[follower.raft].Store(7200000)
		if got := read(); got != "$1\r\nv\r\n" {
			t.Errorf("a clock that is ahead: %q", got)
		}
		ahead[follower.raft].Store(0)
		ahead[leader.raft].Store(7200000)
		if got := read(); got != "$-1\r\n" {
			t.Errorf("a clock that is behind: %q", got)
		}
	})
}

// TestReadPointOfAnotherHistory gives a follower points with its leader's term and index.
func TestReadPointOfAnotherHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(*Options) {})
		leader, follower := c.members[0], c.members[1]
		c.transfer(leader)
		c.do("set", "k", "v")
		var p command.ReadPoint
		testkit.Eventually(t, "the follower reaches the leader's point", func() (ok bool) {
			p, ok = leader.replica.ReadPoint()
			return ok && follower.replica.Reach(p)
		})
		if here := follower.replica.Progress(); p.History == 0 || here.History != p.History {
			t.Fatalf("the leader gives %+v, and the follower is at %+v", p, here)
		}
		if p.History++; follower.replica.Reach(p) {
			t.Error("the follower reaches a point of another history")
		}
		if p.History = 0; !follower.replica.Reach(p) {
			t.Error("the follower refuses the point of an earlier release")
		}
	})
}
