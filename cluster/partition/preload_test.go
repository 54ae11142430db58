package partition

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/store"
)

const diskRead, coldKeys = time.Millisecond, 1500

func slowDisk(t *testing.T) *mem.Disk {
	disk := &mem.Disk{Read: diskRead, Load: diskRead}
	onDisk(t, disk)
	return disk
}

// forKeys runs each line for all cold keys, with a key's number in place of "#".
func (c *cluster) forKeys(lines ...string) {
	for _, line := range lines {
		var reqs []*command.Request
		for i := range coldKeys {
			reqs = append(reqs, request(strings.Fields(strings.ReplaceAll(line, "#", fmt.Sprint(i)))...))
		}
		if c.leader().submit(reqs...); reqs[0].Reply.IsError() {
			c.t.Fatalf("%s: %s", line, reqs[0].Reply.Buf)
		}
	}
}

// onGoroutine polls a condition on the leader's goroutine until it holds.
func (c *cluster) onGoroutine(holds func(r *Replica) bool) {
	for r, done := c.leader().replica, false; !done; pause(5) {
		must(c.t, r.do(c.t.Context(), func() { done = holds(r) }))
	}
}

// unhindered runs work with empty caches. That must take less than so many reads' time. The leader's goroutine
// may wait only for the disk's unnoticed reads and a few of the partition's own rows, and all loaded rows must be
// released.
func (c *cluster) unhindered(what string, reads time.Duration, work func()) {
	c.t.Helper()
	const ownRows = 6
	r, stop, held := c.leader().replica, make(chan struct{}), make(chan time.Duration)
	c.disk.Forget()
	go func() {
		for sum := time.Duration(0); ; {
			select {
			case <-stop:
				held <- sum
				return
			case <-time.After(diskRead / 4):
				began := time.Now()
				_ = r.do(c.t.Context(), func() {})
				sum += time.Since(began)
			}
		}
	}()
	func() {
		defer close(stop)
		testkit.Within(c.t, reads*diskRead, what, work)
	}()
	if sum := <-held; sum > time.Duration(ownRows+c.disk.Unnoticed)*diskRead {
		c.t.Errorf("%s: the leader's goroutine has waited for %v", what, sum)
	}
	c.released()
}

func (c *cluster) released() {
	c.t.Helper()
	pause(1000)
	for _, m := range c.members {
		if kept := store.NewCache(-1, 0).Preloads().Room() - m.replica.opts.Cache.Preloads().Room(); kept != 0 {
			c.t.Errorf("node %d still keeps %d bytes of rows", m.id, kept)
		}
	}
}

func isClean(r *Replica) bool { return r.store.State().Keys == 0 && !r.store.CleanDue() }

func TestColdExpiryAndCleaning(t *testing.T) {
	t.Parallel()
	for name, lines := range map[string][]string{
		"keys":   {"zadd k# 1 a 2 b", "expire k# 100"},
		"pages":  {"hset k# f v", "expire k# 100"},
		"fields": {"hset k f# v", "hexpire k 100 fields 1 f#"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				slowDisk(t)
				clock := &manual{}
				c := newCluster(t, 1, func(o *Options) { o.Clock, o.LocalDeletion = clock.now, name == "pages" })
				c.forKeys(lines...)
				c.unhindered(name, coldKeys, func() {
					clock.advance(time.Hour)
					c.onGoroutine(isClean)
				})
				if got := c.leader().replica.figures.expired.Load(); name != "fields" && got != coldKeys {
					t.Errorf("%d keys count as expired", got)
				}
			})
		})
	}
}

//zankv:test system
func TestColdRangeAndImport(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		slowDisk(t)
		a, b, _, _ := two(t, 1, 1)
		link := a.flows(b)
		for _, line := range []string{"incr s#", "hincrby h# f 1", "zincrby z 1 m#", "rpush l# x", "xadd x# * f v"} {
			a.forKeys(line)
			link.catchUp()
			a.forKeys(line)
			rng := link.rangeFrom(link.place().Reached)
			b.unhindered(line, coldKeys/20, func() {
				if done, err := b.leader().replica.Replay(t.Context(), rng); err != nil || done.Applied != coldKeys {
					t.Errorf("%s: %+v, %v", line, done, err)
				}
			})
		}
		c := newCluster(t, 1, nil)
		c.beginImport()
		for round := range int64(2) {
			var units []ImportUnit
			for i := range int64(coldKeys) {
				units = append(units, importUnit(round*coldKeys+i+1, fmt.Sprint("hincrby h", i, " f 1")))
			}
			c.unhindered("an import", coldKeys/20, func() {
				if at, err := c.imports(round*coldKeys, units...); err != nil || at != (round+1)*coldKeys {
					t.Errorf("the import is at %d: %v", at, err)
				}
			})
		}
	})
}

func TestColdStateAndCopy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		slowDisk(t)
		c := newSide(t, "dc-a", 1, 1).parts[0]
		c.forKeys("hset h# f " + strings.Repeat("v", 8<<10))
		r, dir := c.leader().replica, t.TempDir()
		var keys [][]byte
		for i := range 500 {
			keys = append(keys, fmt.Append(nil, "h", 1000+i))
		}
		c.unhindered("the states of keys", 50, func() {
			snap := r.store.Snapshot()
			defer snap.Close()
			rows, err := snap.Rows(nil)
			must(t, err)
			defer rows.Close()
			for rows.Only(keys); err == nil; {
				_, err = rows.Next()
			}
		})
		c.unhindered("a growth's copy", 100, func() {
			must(t, r.Growth().BeginCopy(2, func(n uint32) string { return fmt.Sprint(dir, "/", n) }))
			c.onGoroutine(func(r *Replica) bool { return !r.copies.split.Due() })
		})
		must(t, r.Growth().do(func() error { return r.copies.split.Finish(nil) })) // it compares the counts
	})
}

func TestMissingScriptTakesEffectOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		slowDisk(t)
		var log bytes.Buffer
		c := newCluster(t, 1, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		m := c.leader()
		c.do("mset", "a", "1", "b", "2", "c", "3")
		c.do("function", "load", "#!lua name=l\nlocal calls = 0\n"+
			"redis.register_function('f', function() calls = calls + 1 redis.call('get', 'b') return calls end)")
		req := eval(`redis.call('incr', 'a') redis.call('publish', 'ch', 'x') redis.log(redis.LOG_WARNING, 'hello')
			local ok, b = pcall(redis.call, 'get', 'b')
			return tostring(ok) .. b .. redis.pcall('get', 'c')`)
		c.unhindered("the script", 4, func() { expect(t, "the script", m.run(req), bulk("true23")) })
		logged, hits := strings.Count(log.String(), "hello"), m.replica.figures.hits.Load()
		if len(req.Published) != 1 || logged != 1 || hits != 2 {
			t.Errorf("%d messages, %d lines in the log, %d hits", len(req.Published), logged, hits)
		}
		expect(t, "its counter", c.do("get", "a"), bulk("2"))
		c.disk.Forget()
		expect(t, "a library's variable", c.do("fcall", "f", "1", "a"), ":1\r\n")
		c.forKeys("set k# 1")
		c.disk.Forget()
		sum := eval(`local sum = 0 for i = 1, 500 do sum = sum + redis.call('incr', 'k' .. i) end return sum`)
		expect(t, "a script that misses too often", m.run(sum), ":1000\r\n")
	})
}

func TestLeaderResignsWhileLanesLoad(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		disk := slowDisk(t)
		c := newCluster(t, 1, nil)
		m := c.leader()
		c.do("mset", "a", "1", "b", "1")
		disk.Forget()
		first, second := request("incr", "a"), request("incr", "b")
		done := m.pending(first, second)
		synctest.Wait()
		must(t, m.replica.do(t.Context(), m.replica.stopServing))
		answered(t, "the lane", done)
		clear(second.Args[1]) // the front end reuses it
		if first.Outcome != command.Elsewhere || second.Outcome != command.Elsewhere {
			t.Errorf("outcomes %v and %v", first.Outcome, second.Outcome)
		}
		c.released()
		expect(t, "the key", c.do("get", "a"), bulk("1"))
	})
}

// The elements of an old value miss when the mutation is already in the batch.
func TestColdOldValue(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		slowDisk(t)
		seen := &lastOldValue{}
		c := newCluster(t, 1, func(o *Options) { o.Observer = seen })
		c.do("hset", "h", "f", "former")
		c.onGoroutine(func(r *Replica) bool { r.evaluator.memo.oldValues = new(true); return true })
		c.unhindered("DEL", 3, func() { expect(t, "DEL", c.do("del", "h"), ":1\r\n") })
		if !strings.Contains(seen.content, "former") {
			t.Errorf("the old value is %q", seen.content)
		}
	})
}

type lastOldValue struct {
	noObserver
	content string
}

func (o *lastOldValue) OnApplied(ev *event.Event, _ []command.Writer, _ int64) {
	for i := range ev.Mutations {
		o.content = string(ev.Mutations[i].Before.Content)
	}
}

// The rows of ten pipelines arrive during one long round.
func TestCachedWritePassesLoadedLanes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const lanes, each = 10, coldKeys / 10
		disk, logged := slowDisk(t), &loggedKeys{}
		c := newCluster(t, 1, func(o *Options) { o.Observer = logged })
		m := c.leader()
		c.forKeys("set k# 1")
		disk.Forget()
		c.do("incr", "hot")
		var dones []chan struct{}
		c.inTurn(func(r *Replica) {
			logged.keys = nil
			for i := range lanes {
				var reqs []*command.Request
				for j := range each {
					reqs = append(reqs, request("incr", fmt.Sprint("k", i*each+j)))
				}
				l, done := newLane(reqs...)
				dones = append(dones, done)
				r.lead.runLane(l)
			}
			pause(50)
			dones = append(dones, m.pending(request("incr", "hot")))
		})
		for _, done := range dones {
			answered(t, "a lane", done)
		}
		if before := slices.Index(logged.keys, "hot"); before < 0 || before > each || len(logged.keys) != coldKeys+1 {
			t.Errorf("it is write %d of %d", before, len(logged.keys))
		}
		c.released()
	})
}

type loggedKeys struct {
	noObserver
	keys []string
}

func (o *loggedKeys) OnApplied(ev *event.Event, _ []command.Writer, _ int64) {
	for i := range ev.Mutations {
		o.keys = append(o.keys, string(ev.Mutations[i].Key))
	}
}
