package partition

import (
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

func words(line string) *command.Request { return request(strings.Fields(line)...) }

// Every command that can fill a key wakes the blocking commands that wait for it.
func TestWhatWakesWhom(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		for _, test := range []struct{ wait, wake, want string }{
			{"blpop k 0", "rpush k 1 2", popped("k", "1")},
			{"brpop j k 0", "rpush k 1 2", popped("k", "2")},
			{"blmove k to right left 0", "lpush k 1", "$1\r\n1\r\n"},
			{"brpoplpush k to 0", "lpush k 1", "$1\r\n1\r\n"},
			{"blmpop 0 2 j k left count 2", "rpush k 1 2 3", "*2\r\n$1\r\nk\r\n*2\r\n$1\r\n1\r\n$1\r\n2\r\n"},
			{"bzpopmin k 0", "zadd k 1 a 2 b", "*3\r\n$1\r\nk\r\n$1\r\na\r\n$1\r\n1\r\n"},
			{"bzpopmax j k 0", "zincrby k 2 b", "*3\r\n$1\r\nk\r\n$1\r\nb\r\n$1\r\n2\r\n"},
			{"bzmpop 0 2 j k min", "geoadd k 0 0 a", ""},
			{"blpop k 0", "rename list k", popped("k", "x")},
			{"blpop k 0", "renamenx list k", popped("k", "x")},
			{"blpop k 0", "copy list k", popped("k", "x")},
			{"blpop k 0", "lmove list k left right", popped("k", "x")},
			{"blpop k 0", "sort list alpha store k", popped("k", "x")},
			{"bzpopmin k 0", "zunionstore k 1 zset", "*3\r\n$1\r\nk\r\n$1\r\na\r\n$1\r\n1\r\n"},
			{"bzpopmin k 0", "zrangestore k zset 0 -1", "*3\r\n$1\r\nk\r\n$1\r\na\r\n$1\r\n1\r\n"},
			{"bzpopmin k 0", "rename zset k", "*3\r\n$1\r\nk\r\n$1\r\na\r\n$1\r\n1\r\n"},
		} {
			c.do("flushdb")
			m.run(words("rpush list x"))
			m.run(words("zadd zset 1 a"))
			req := words(test.wait)
			done := m.pending(req)
			m.blockedNow(1)
			last := m.replica.log.LastIndex()
			if got := m.run(words(test.wake)); got[0] == '-' {
				t.Fatalf("%s: %q", test.wake, got)
			}
			answered(t, test.wait+", "+test.wake, done)
			if got := string(req.Reply.Buf); got != test.want && test.want != "" || got[0] == '-' {
				t.Errorf("%s, %s: %q, want %q", test.wait, test.wake, got, test.want)
			}
			if n := len(m.events(last + 1)); n != 1 {
				t.Errorf("%s, %s: %d events, want one", test.wait, test.wake, n)
			}
			m.nothingLeft()
		}
		m.equalsItsLog()
	})
}

// A blocking command in a transaction doesn't block if it finds nothing, and its timeout is
// ignored.
func TestNothingBlocksWithinATransaction(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		req := exec()
		for _, line := range []string{"blpop a 0", "blmove a b left left 0", "bzpopmin a 0", "blmpop 0 1 a left"} {
			w := words(line)
			req.Queue = append(req.Queue, command.Queued{Spec: w.Spec, Args: w.Args})
		}
		expect(t, "exec", m.run(req), "*4\r\n*-1\r\n$-1\r\n*-1\r\n*-1\r\n")
		m.nothingLeft()
	})
}

// eachKey finds all keys of a command, even those whose positions depend on the arguments.
func TestKeysOfACommand(t *testing.T) {
	for line, want := range map[string]string{
		"get a":                     "a",
		"mset a 1 b 2":              "a b",
		"blmpop 0 2 a b left":       "a b",
		"zunionstore dst 2 a b":     "dst a b",
		"sort list by x store into": "list into",
		"dbsize":                    "",
	} {
		var got []string
		add := func(key []byte) bool {
			got = append(got, string(key))
			return true
		}
		eachKey(words(line), add)
		expect(t, line, strings.Join(got, " "), want)
		got = nil
		tx := exec(line)
		tx.Watched = []command.Watch{{Key: []byte("w")}}
		eachKey(tx, add)
		expect(t, "exec "+line, strings.Join(got, " "), strings.TrimSpace(want+" w"))
	}
	for line, want := range map[string]string{"blpop a b a 0": "a b", "blmove a b left left 0": "a", "bzmpop 0 2 a b min": "a b"} {
		expect(t, "what "+line+" waits for", strings.Join(waitedKeys(words(line)), " "), want)
	}
	plain := words("mset a 1 b 2")
	n := 0
	if allocs := testing.AllocsPerRun(100, func() {
		eachKey(plain, func([]byte) bool { n++; return true })
	}); allocs != 0 {
		t.Errorf("%v allocations for a plain command's keys", allocs)
	}
}

// A waiter that is woken but finds nothing keeps its rank and its deadline.
func TestWokenForNothingKeepsItsPlace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		first, firstDone := m.waiter("pop b a 3600000", 1)
		second, secondDone := m.waiter("pop a 0", 2)
		var deadline time.Time
		must(t, m.replica.do(t.Context(), func() { deadline = m.replica.lead.blocked.waits[first].deadline }))
		var busy, pushed chan struct{}
		c.inTurn(func(r *Replica) {
			var l *queuedLane
			l, busy = newLane(request("set", "b", "1"), request("del", "b"))
			r.lead.runLane(l)
			r.proposer.closeBatch()
			l, pushed = newLane(exec("push a 1", "pop a 0"))
			r.lead.runLane(l)
			if len(r.lead.blocked.waits) != 1 {
				t.Errorf("%d are blocked, want the second alone", len(r.lead.blocked.waits))
			}
		})
		answered(t, "who is in flight", busy)
		answered(t, "who pushes and pops", pushed)
		m.blockedNow(2)
		must(t, m.replica.do(t.Context(), func() {
			m.replica.box.requests = 0
			if now := m.replica.lead.blocked.waits[first].deadline; !now.Equal(deadline) {
				t.Errorf("its deadline was %v and is %v", deadline, now)
			}
		}))
		m.doList("push a 2")
		answered(t, "first", firstDone)
		m.doList("push a 3")
		answered(t, "second", secondDone)
		expect(t, "first", string(first.Reply.Buf), popped("a", "2"))
		expect(t, "second", string(second.Reply.Buf), popped("a", "3"))
		m.nothingLeft()
	})
}

// A lane doesn't block before its earlier writes are settled. If they end Elsewhere, the blocking
// command does, too.
func TestBlocksBehindItsLane(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		write, pop := request("set", "x", "1"), listRequest("pop a 0")
		l, done := newLane(write, pop)
		m.stop()
		m.running.Wait() // the raft loop takes no more proposals
		must(t, m.replica.do(t.Context(), func() {
			r := m.replica
			r.lead.evaluateLanes([]*queuedLane{l})
			if len(r.lead.blocked.waits) != 0 || len(r.lead.waiting) != 1 {
				t.Errorf("%d blocked, %d lanes wait", len(r.lead.blocked.waits), len(r.lead.waiting))
			}
			r.dropOpen()
		}))
		answered(t, "the lane", done)
		if write.Outcome != command.Elsewhere || pop.Outcome != command.Elsewhere {
			t.Errorf("outcomes %d and %d, want Elsewhere", write.Outcome, pop.Outcome)
		}
	})
}

// A deposed leader had a push, and the pop that it served, in flight. Both clients are told that
// neither happened.
func TestServedByALostEvent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		old := c.leader()
		req, done := old.waiter("pop a 0", 1)
		c.isolate(old, true)
		push := listRequest("push a 1")
		pushed := old.pending(push)
		old.blockedNow(0)
		testkit.Eventually(t, "another leads", func() bool {
			now := c.serving()
			return now != nil && now != old && !old.replica.Leading()
		})
		c.do("set", "x", "1")
		c.isolate(old, false)
		answered(t, "the waiter", done)
		answered(t, "who pushed", pushed)
		if req.Outcome != command.Elsewhere || push.Outcome != command.Elsewhere {
			t.Errorf("outcomes %d and %d, want Elsewhere for both: it is known that neither happened", req.Outcome, push.Outcome)
		}
		expect(t, "exists", c.do("exists", "a"), ":0\r\n")
		c.equal()
	})
}
