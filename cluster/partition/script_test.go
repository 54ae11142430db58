package partition

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/store"
)

func eval(code string, keys ...string) *command.Request {
	return request(append([]string{"eval", code, fmt.Sprint(len(keys))}, keys...)...)
}

// All changes of a script are in one event, also if the script fails later. A script that only reads
// writes nothing to the log.
func TestScriptIsOneEvent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		m := c.leader()
		c.do("set", "b", "1")
		from := m.replica.log.LastIndex() + 1
		lane := []*command.Request{
			eval("redis.call('set', KEYS[1], 1) redis.call('incr', KEYS[1]) redis.call('del', 'b') return redis.call('get', KEYS[1])", "a"),
			eval("redis.call('append', KEYS[1], 'x') return redis.call('incr', KEYS[1])", "a"),
		}
		m.submit(lane...)
		expect(t, "eval", string(lane[0].Reply.Buf), "$1\r\n2\r\n")
		if got := string(lane[1].Reply.Buf); !strings.HasPrefix(got, "-ERR value is not an integer or out of range script: ") {
			t.Errorf("the second script: %q", got)
		}
		events := m.events(from)
		if len(events) != 1 {
			t.Fatalf("%d events", len(events))
		}
		var got []string
		for _, mutation := range events[0].Mutations {
			got = append(got, fmt.Sprint(mutation.Group, " ", mutation.Command, " ", string(mutation.Key)))
		}
		expect(t, "mutations", strings.Join(got, ", "), "0 set a, 0 incr a, 0 del b, 1 append a")
		last := m.replica.log.LastIndex()
		expect(t, "a read", m.run(eval("return redis.call('get', KEYS[1])", "a")), "$2\r\n2x\r\n")
		if now := m.replica.log.LastIndex(); now != last {
			t.Errorf("the log grew by %d", now-last)
		}
		c.equal()
		m.equalsItsLog()
	})
}

// A script may use keys that it didn't declare. If one is in flight, the script runs again later,
// and what it did before counts once.
func TestScriptWaitsForUndeclaredKeys(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.do("set", "b", "0")
		const code = "redis.call('incr', 'n') return redis.call('append', 'b', 'y')"
		for i, late := range []*command.Request{eval(code), exec("set a 1"), eval("return redis.call('dbsize') .. redis.call('get', 'b')")} {
			if i == 1 {
				q := eval(code)
				late.Queue = append(late.Queue, command.Queued{Spec: q.Spec, Args: q.Args})
			}
			var dones []chan struct{}
			c.inTurn(func(r *Replica) {
				for _, req := range []*command.Request{request("append", "b", "x"), late} {
					l, done := newLane(req)
					dones = append(dones, done)
					r.lead.runLane(l)
					if req != late {
						r.proposer.closeBatch()
					}
				}
				if len(r.lead.waiting) != 1 || r.proposer.open != nil && !r.proposer.open.empty() {
					t.Error("the script doesn't wait")
				}
			})
			for _, done := range dones {
				answered(t, "a lane", done)
			}
			expect(t, "reply", string(late.Reply.Buf), []string{":3\r\n", "*2\r\n+OK\r\n:5\r\n", "$7\r\n30xyxyx\r\n"}[i])
		}
		expect(t, "n", c.do("get", "n"), "$1\r\n2\r\n")
		c.equal()
	})
}

// A script can't reach the keys of other partitions, nor commands on the whole namespace.
func TestScriptStaysInItsPartition(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.Cut = store.Partitioning{Hash: store.HashCRC16, Partitions: 2} })
		m := c.leader()
		here, there := "a", "b"
		for _, key := range []string{"a", "b", "c", "d"} {
			if m.replica.opts.Cut.PartitionOf([]byte(key)) == m.replica.opts.Partition {
				here = key
			} else {
				there = key
			}
		}
		got := m.run(eval("return {redis.call('set', ARGV and KEYS[1], 1), redis.pcall('get', '"+there+"'), redis.pcall('dbsize')}", here))
		expect(t, "reply", got, "*3\r\n+OK\r\n-"+notLocal+"\r\n-"+fmt.Sprintf(wholeInScript, "dbsize")+"\r\n")
	})
}

// A script that is ended for its memory changes nothing, and neither does one that is too large
// for an event. The rest of a transaction takes effect.
func TestScriptWithoutEffect(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.MaxEventBytes = 4000 })
		m := c.leader()
		// It goes from 6 MB to 312 MB in one step. On a busy machine, filling the memory could take
		// longer than a script may run.
		endless := "redis.call('set', KEYS[1], 1) local s = 'x' while true do s = s" + strings.Repeat(" .. s", 49) + " end"
		if got := m.run(eval(endless, "a")); !strings.HasSuffix(got, script.ErrLimit.Error()+"\r\n") {
			t.Errorf("endless: %q", got)
		}
		queued := exec("set b 1", "set c 1")
		q := eval(endless, "b")
		queued.Queue = append(queued.Queue[:1], command.Queued{Spec: q.Spec, Args: q.Args}, queued.Queue[1])
		if got := m.run(queued); !strings.HasPrefix(got, "*3\r\n+OK\r\n-ERR the script needs more than") || !strings.HasSuffix(got, "\r\n+OK\r\n") {
			t.Errorf("in a transaction: %q", got)
		}
		if got := m.run(eval("for i = 1, 1000 do redis.call('set', 'k' .. i, string.rep('x', 100)) end", "a")); !strings.HasPrefix(got, "-ERR the command needs an event larger") {
			t.Errorf("too large: %q", got)
		}
		expect(t, "keys", c.do("mget", "a", "b", "c", "k1"), "*4\r\n$-1\r\n$1\r\n1\r\n$1\r\n1\r\n$-1\r\n")
		c.equal()
	})
}

// A script that has read its own changes is answered, although no event is left after their rollback.
func TestRevertedScriptIsAnswered(t *testing.T) {
	const grow = " local s = 'x' while true do s = s" // as in TestScriptWithoutEffect
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		for _, call := range []string{"'incr', KEYS[1]", "'xadd', KEYS[1], '*', 'f', 1"} {
			body := "for i = 1, 2 do redis.call(" + call + ") end" + grow + strings.Repeat(" .. s", 49) + " end"
			alone, queued := eval(body, "a"), exec("get a")
			queued.Queue = append(queued.Queue, command.Queued{Spec: alone.Spec, Args: alone.Args})
			for _, req := range []*command.Request{alone, queued} {
				if got := c.leader().run(req); !strings.HasSuffix(got, script.ErrLimit.Error()+"\r\n") {
					t.Errorf("%s: got %q", call, got)
				}
			}
			expect(t, "the key", c.do("exists", "a"), ":0\r\n")
		}
	})
}

// A loaded script survives changes of leader and restarts, until SCRIPT FLUSH.
func TestScriptIsStored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		const code = "return 'stored'"
		sha := script.SHA([]byte(code))
		expect(t, "load", c.leader().run(request("script", "load", code)), "$40\r\n"+sha+"\r\n")
		last := c.leader().replica.log.LastIndex()
		expect(t, "load again", c.leader().run(request("script", "load", code)), "$40\r\n"+sha+"\r\n")
		if now := c.leader().replica.log.LastIndex(); now != last {
			t.Errorf("the log grew by %d", now-last)
		}
		for _, m := range c.members {
			c.transfer(m)
			expect(t, "evalsha", m.run(request("evalsha", strings.ToUpper(sha), "0")), "$6\r\nstored\r\n")
		}
		for _, m := range c.members {
			m.shutdown()
		}
		for _, m := range c.members {
			m.start()
		}
		m := c.leader()
		expect(t, "exists", m.run(request("script", "exists", sha, "x")), "*2\r\n:1\r\n:0\r\n")
		expect(t, "evalsha", m.run(request("evalsha", sha, "0")), "$6\r\nstored\r\n")
		lane := []*command.Request{request("script", "flush"), request("evalsha", sha, "0"), request("script", "load", code), request("evalsha", sha, "0")}
		m.submit(lane...)
		expect(t, "flush", string(lane[0].Reply.Buf), "+OK\r\n")
		expect(t, "flushed", string(lane[1].Reply.Buf), "-"+command.ErrNoScript+"\r\n")
		expect(t, "loaded again", string(lane[3].Reply.Buf), "$6\r\nstored\r\n")
		c.equal()
	})
}

// A deposed leader's script has no effect, and the client is told to go elsewhere.
func TestScriptOfDeposedLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		old := c.leader()
		c.do("set", "a", "0")
		c.isolate(old, true)
		last := old.replica.log.LastIndex()
		req := eval("redis.call('incr', KEYS[1]) redis.call('incr', 'b') return 1", "a")
		done := old.pending(req)
		testkit.Eventually(t, "the event is in the log", func() bool { return old.replica.log.LastIndex() > last })
		testkit.Eventually(t, "another leads", func() bool {
			now := c.serving()
			return now != nil && now != old && !old.replica.Leading()
		})
		c.do("set", "c", "1")
		c.isolate(old, false)
		<-done
		if req.Outcome == command.Answered {
			t.Errorf("it was answered: %q", req.Reply.Buf)
		}
		expect(t, "keys", c.do("mget", "a", "b"), "*2\r\n$1\r\n0\r\n$-1\r\n")
		c.equal()
	})
}

// Libraries of functions survive changes of leader and restarts. Their functions change keys like
// scripts do.
func TestFunctionsAreStored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		const code = "#!lua name=lib\nredis.register_function('add', function(keys, args) return redis.call('incrby', keys[1], args[1]) end)"
		lane := []*command.Request{request("fcall", "add", "1", "n", "1"), request("function", "load", code), request("fcall", "add", "1", "n", "2"), request("function", "load", code)}
		c.leader().submit(lane...)
		expect(t, "before", string(lane[0].Reply.Buf), "-ERR Function not found\r\n")
		expect(t, "load", string(lane[1].Reply.Buf), "$3\r\nlib\r\n")
		expect(t, "call", string(lane[2].Reply.Buf), ":2\r\n")
		expect(t, "load again", string(lane[3].Reply.Buf), "-ERR Library 'lib' already exists\r\n")
		for i, m := range c.members {
			c.transfer(m)
			expect(t, "call", m.run(request("fcall", "add", "1", "n", "1")), fmt.Sprintf(":%d\r\n", i+3))
		}
		for _, m := range c.members {
			m.shutdown()
		}
		for _, m := range c.members {
			m.start()
		}
		expect(t, "call", c.leader().run(request("fcall", "add", "1", "n", "1")), ":6\r\n")
		expect(t, "flush", c.leader().run(request("function", "flush")), "+OK\r\n")
		expect(t, "flushed", c.leader().run(request("fcall", "add", "1", "n", "1")), "-ERR Function not found\r\n")
		c.equal()
	})
}

// A library keeps its variables while others come and go, until it is loaded again.
func TestLibraryKeepsItsVariables(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		m := newCluster(t, 1, nil).leader()
		load := func(name string) *command.Request {
			return request("function", "load", "replace",
				"#!lua name="+name+"\nlocal n = 0 redis.register_function('"+name+"', function() n = n + 1 return n end)")
		}
		for i, change := range []*command.Request{load("a"), load("b"), request("function", "delete", "b"), load("a")} {
			m.run(change)
			expect(t, "count", m.run(request("fcall", "a", "0")), fmt.Sprintf(":%d\r\n", i%3+1))
		}
	})
}

// A script may run for longer than a client waits for raft. That time doesn't count, neither for the
// script nor for a write before it.
func TestSlowScriptIsAnswered(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := newCluster(t, 1, func(o *Options) {
			o.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			o.ScriptHost = onPublish(func() { ahead.Add(int64(time.Minute)) })
		})
		reqs := []*command.Request{request("set", "a", "1"), eval("redis.call('publish', 'c', 'm') return redis.call('set', KEYS[1], 1)", "b")}
		var dones []chan struct{}
		c.inTurn(func(r *Replica) {
			var batches []*batch
			for _, req := range reqs {
				l, done := newLane(req)
				r.lead.runLane(l)
				dones, batches = append(dones, done), append(batches, r.proposer.open)
				r.proposer.closeBatch()
			}
			r.flights.batches = batches // as if raft had placed them, and a tick came before the commit
			r.expireWaits()
			r.flights.batches = nil
		})
		for i, req := range reqs {
			answered(t, "a lane", dones[i])
			expect(t, req.Spec.Name, string(req.Reply.Buf), "+OK\r\n")
		}
	})
}

// A lock that is taken after a slow script must not have the script's time, or it would be expired already.
func TestWriteAfterASlowScriptHasItsOwnTime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := newCluster(t, 1, func(o *Options) {
			o.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			o.ScriptHost = onPublish(func() { ahead.Add(int64(3 * time.Second)) })
		})
		slow, _ := newLane(eval("redis.call('publish', 'c', 'm') return redis.call('set', KEYS[1], 1)", "b"))
		lock, done := newLane(request("set", "lock", "1", "ex", "2"))
		c.inTurn(func(r *Replica) {
			r.lead.runLane(slow)
			r.lead.evaluateLanes([]*queuedLane{lock})
			r.proposer.takeBackOffer()
		})
		answered(t, "the lock", done)
		expect(t, "TTL", c.leader().run(request("ttl", "lock")), ":2\r\n")
	})
}
