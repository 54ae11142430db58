package partition

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

const day = 24 * time.Hour

// wrongTime is a cluster whose nodes' time can be set.
type wrongTime struct {
	*cluster
	clock manual
}

func newWrongTime(t *testing.T, size int, tune func(*Options)) *wrongTime {
	c := &wrongTime{}
	c.cluster = newCluster(t, size, func(o *Options) {
		if o.Wall = trustedClock(c.clock.now); tune != nil {
			tune(o)
		}
	})
	return c
}

// ahead runs commands while the time is a day ahead.
func (c *wrongTime) ahead(commands ...string) {
	c.clock.advance(day)
	for _, one := range commands {
		c.do(strings.Fields(one)...)
	}
	c.clock.advance(-day)
}

func (c *wrongTime) repair(keepDeadlines bool) TimeRepair {
	c.t.Helper()
	done, err := c.leader().replica.RepairTime(c.t.Context(), keepDeadlines, time.Minute)
	if s := c.leader().replica.TimeStatus(); err != nil || !done.Complete || s.Ahead != 0 || s.Moving {
		c.t.Fatalf("the repair: %+v, %v; after it: %+v", done, err, s)
	}
	return done
}

// wantTTL checks the reply to a command that returns a TTL in seconds, to the minute.
func (c *wrongTime) wantTTL(command string, want time.Duration) {
	c.t.Helper()
	reply := c.do(strings.Fields(command)...)
	n, err := strconv.Atoi(strings.TrimSpace(reply[strings.LastIndex(reply, ":")+1:]))
	if err != nil || n < 0 || (time.Duration(n)*time.Second-want).Abs() > time.Minute {
		c.t.Errorf("%s: got %q, want %v", command, reply, want)
	}
}

func TestRepairTime(t *testing.T) {
	for name, local := range map[string]bool{"by name": false, "in pages": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newWrongTime(t, 3, func(o *Options) { o.LocalDeletion = local })
				c.do("set", "session", "x", "ex", "3600")
				c.do("set", "week", "x", "ex", "604800")
				c.do("hsetex", "hash", "ex", "3600", "fields", "1", "old", "x")
				if done := c.repair(false); done.SetBack != 0 {
					t.Fatalf("a right time was set back: %+v", done)
				}
				c.ahead("set one write")
				c.do("set", "lock", "me", "px", "5000")
				c.do("set", "hour", "x", "ex", "3600")
				c.do("hsetex", "hash", "ex", "3600", "fields", "1", "new", "x")
				first := c.leader()
				before, _ := first.replica.State()
				if s := first.replica.TimeStatus(); s.Ahead < day-time.Minute {
					t.Fatalf("before the repair: %+v", s)
				}

				// Another replica repairs. The first one must not bring its wrong time back.
				second := c.members[int(first.id)%3]
				c.equal()
				must(t, first.replica.HandOver(t.Context(), second.replica.opts.Replica))
				testkit.Eventually(t, "the second one serves", second.replica.Leading)
				if done := c.repair(false); done.Moved != 3 || done.SetBack < day-time.Minute || done.Returned {
					t.Errorf("the repair: %+v", done)
				}
				c.equal()
				must(t, second.replica.HandOver(t.Context(), first.replica.opts.Replica))
				if got := c.do("exists", "session", "lock") + c.do("hkeys", "hash"); got != ":1\r\n*1\r\n$3\r\nnew\r\n" {
					t.Errorf("expired keys stay away, and the lock is held: got %q", got)
				}
				c.wantTTL("ttl week", 7*day)
				c.wantTTL("ttl hour", time.Hour)
				c.wantTTL("httl hash fields 1 new", time.Hour)
				pause(5000)
				if got := c.do("set", "lock", "you", "nx", "px", "1000"); got != "+OK\r\n" {
					t.Errorf("the lock isn't released: %q", got)
				}
				if after, _ := first.replica.State(); after.Clock <= before.Clock || after.Wall > time.Now().UnixMilli() {
					t.Errorf("clock and wall went from %d and %d to %d and %d",
						before.Clock, before.Wall, after.Clock, after.Wall)
				}
				second.crash(func(int) int { return 0 })
				second.start()
				c.equal()
				if s, _ := second.replica.State(); s.Wall > time.Now().UnixMilli() {
					t.Errorf("after a crash the time is %d", s.Wall)
				}
			})
		})
	}
}

// An interrupted repair is completed after a restart, and moves no deadline twice. A later repair leaves
// the deadlines alone that were set between the two.
func TestRepairTimeContinues(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const keys = deadlinesAtOnce + 10
		c := newWrongTime(t, 1, nil)
		c.ahead("set one write")
		for i := range keys {
			c.do("set", fmt.Sprint("k", i), "x", "ex", "259200")
		}
		m := c.leader()
		var done TimeRepair
		must(t, m.replica.setBack(t.Context(), false, &done))
		must(t, m.replica.moveDeadlines(t.Context(), false, &done))
		m.shutdown()
		m.start()
		if s := c.leader().replica.TimeStatus(); !s.Moving || s.Ahead != 0 {
			t.Errorf("after the restart: %+v", s)
		}
		if rest := c.repair(false); done.Moved != deadlinesAtOnce || rest.Moved != 10 {
			t.Errorf("%d deadlines were moved, and then %d", done.Moved, rest.Moved)
		}
		c.clock.advance(day)
		c.ahead("set wrong x ex 3600")
		c.clock.advance(-day)
		c.repair(false)
		c.wantTTL("ttl wrong", time.Hour)
		for i := range keys {
			c.wantTTL(fmt.Sprint("ttl k", i), 3*day)
		}
	})
}

func TestRepairTimeKeepsDeadlines(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newWrongTime(t, 1, func(o *Options) { o.EventFormat = event.ExpiredFormat })
		c.ahead(fmt.Sprint("set k x exat ", time.Now().Add(7*day).Unix()))
		r := c.leader().replica
		if _, err := r.RepairTime(t.Context(), true, time.Minute); !errors.Is(err, ErrOldFormat) {
			t.Fatalf("in an older format: got %v", err)
		}
		settings := *r.settings.Load()
		settings.EventFormat = event.SetBackFormat
		r.Configure(settings)
		c.repair(true)
		c.wantTTL("ttl k", 7*day)
	})
}

// Keys that expire under the wrong time live on in the other cluster. After the repair both
// clusters have the same keys and deadlines.
func TestRepairTimeWithAnotherCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := newWrongTime(t, 1, named("dc-a", nil))
		b := newWrongTime(t, 1, named("dc-b", nil, func(o *Options) { o.Replication.MaxClockOffset = 2 * day }))
		s := a.flows(b.cluster)
		a.do("set", "session", "x", "ex", "3600")
		a.do("hsetex", "hash", "ex", "3600", "fields", "1", "f", "x")
		s.catchUp()
		a.ahead("set later x ex 7200")
		pause(2000)
		if got := a.do("exists", "session"); got != ":0\r\n" {
			t.Fatalf("under the wrong time: %q", got)
		}
		if done := a.repair(false); !done.Returned || done.Moved != 1 {
			t.Errorf("the repair: %+v", done)
		}
		s.catchUp()
		for _, c := range []*wrongTime{a, b} {
			c.wantTTL("ttl session", time.Hour)
			c.wantTTL("httl hash fields 1 f", time.Hour)
			c.wantTTL("ttl later", 2*time.Hour)
		}
	})
}

// A leader serves once its node has compared its clock, or else after a while.
func TestLeaderAwaitsTheClock(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var checked atomic.Bool
		c := newCluster(t, 1, func(o *Options) { o.Wall = checkedWhen{&checked} })
		m := c.members[0]
		pause((clockPatience - 1) * int(m.node.ElectionTimeout().Milliseconds()))
		if !m.replica.Leadership().Leading || m.replica.Leading() {
			t.Fatal("want a leader that doesn't serve")
		}
		c.do("set", "k", "v")
		m.shutdown()
		checked.Store(true)
		began := time.Now()
		m.start()
		if c.leader(); time.Since(began) >= clockPatience*m.node.ElectionTimeout() {
			t.Errorf("with a checked clock it served after %v", time.Since(began))
		}
	})
}
