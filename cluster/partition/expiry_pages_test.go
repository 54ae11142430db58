package partition

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

func locally(o *Options) { o.LocalDeletion = true }

// shrinks waits until every replica has so many keys, and checks that their counts are right.
func (c *cluster) shrinks(keys int64) {
	c.t.Helper()
	for _, m := range c.members {
		testkit.Await(c.t, "expired keys are removed", func() error {
			if s, _ := m.replica.State(); s.Keys != keys {
				pause(100)
				return fmt.Errorf("node %d has %d keys, want %d", m.id, s.Keys, keys)
			}
			return nil
		})
		must(c.t, m.replica.read(func(s *store.Store) error {
			snap := s.Snapshot()
			defer snap.Close()
			st, err := snap.State()
			must(c.t, err)
			err = snap.Keys(nil, func(_ []byte, m *event.Meta) bool {
				st.Keys, st.Expiring = st.Keys-1, st.Expiring-min(m.ExpireAt, 1)
				return true
			})
			if st.Keys != 0 || st.Expiring != 0 {
				c.t.Errorf("node %d counts %d keys and %d expiries too many", m.id, st.Keys, st.Expiring)
			}
			return err
		}))
	}
	c.equal()
}

// A million expiries may log 100 KB, with frames and commits, however long the keys are. The feed gets
// nothing, and stays in a format that its readers know.
func TestPagesLogLittle(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		keys := testkit.Rounds(t, 2) * pageKeys
		var clock manual
		c := newCluster(t, 1, func(o *Options) { clock.use()(o); locally(o) })
		m := c.leader()
		for first := 0; first < keys; first += pageKeys {
			args := []string{"msetex", fmt.Sprint(pageKeys)}
			for i := range pageKeys {
				args = append(args, fmt.Sprintf("%0100d", first+i), "v")
			}
			expect(t, "msetex", c.do(append(args, "ex", "3600")...), ":1\r\n")
		}
		pause(1000)
		before, _ := m.replica.State()
		entries, err := m.replica.log.Entries(before.LastEvent.Index, before.LastEvent.Index+1, 1)
		if must(t, err); entries[0].Data[0] != event.Format {
			t.Errorf("an event of the feed has format %d", entries[0].Data[0])
		}
		bytes := m.log.Stats().Bytes
		clock.advance(time.Hour)
		c.shrinks(0)
		pause(1000)
		if perMillion := (m.log.Stats().Bytes - bytes) * 1_000_000 / uint64(keys); perMillion >= 100_000 {
			t.Errorf("a million expiries log %d bytes", perMillion)
		}
		after, _ := m.replica.State()
		if n := m.replica.Figures().Expired; after.Chain != before.Chain || n != uint64(keys) {
			t.Errorf("%d events for the feed, %d keys count as expired", after.Events-before.Events, n)
		}
	})
}

// Keys that expire one after the other wait for each other. Before the switch of formats they don't.
func TestPagesFill(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const keys = 20
		for format, want := range map[byte][2]uint64{event.ExpiredFormat: {3, 0}, event.Format: {keys, keys}} {
			c := newCluster(t, 1, func(o *Options) { o.LocalDeletion, o.EventFormat = true, format })
			for i := range keys {
				c.do("set", fmt.Sprint(i), "v", "ex", fmt.Sprint(1+i))
			}
			before, _ := c.leader().replica.State()
			c.shrinks(0)
			after, _ := c.leader().replica.State()
			if got := [2]uint64{after.Applied.Index - before.Applied.Index, after.Events - before.Events}; got != want {
				t.Errorf("format %d: entries and events: %d, want %d", format, got, want)
			}
		}
	})
}

// Writes before a page keep their keys out of it. Writes after it wait, and find their keys absent.
func TestPageAmongWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clock manual
		var heard changes
		var told sync.Map
		c := newCluster(t, 3, func(o *Options) {
			clock.use()(o)
			locally(o)
			heard.collect(o)
			observe(o).tracked = false
			observe(o).onApplied = func(ev *event.Event, _ int64) {
				for i := range ev.Mutations {
					told.Store(ev.Mutations[i].Op.String()+" "+string(ev.Mutations[i].Key), true)
				}
			}
		})
		for _, key := range []string{"earlier", "open", "later", "left"} {
			c.do("rpush", key, "old")
			c.do("expire", key, "60")
		}
		c.equal()
		heard.keys.Clear()
		var dones []chan struct{}
		c.inTurn(func(r *Replica) {
			run := func(args ...string) {
				l, done := newLane(request(args...))
				dones = append(dones, done)
				r.lead.runLane(l)
			}
			clock.advance(time.Minute)
			run("rpush", "earlier", "new")
			run("set", "arrives", "v", "pxat", "1")
			r.proposer.closeBatch()
			run("rpush", "open", "new")
			if err := r.expirer.expire(clock.now()); err != nil {
				t.Error(err)
			}
			r.expirer.expired = expired{told: clock.now().UnixMilli(), term: r.proposer.term} // only the page tells
			run("rpush", "later", "new")
			if page := r.flights.page; page == nil || fmt.Sprintf("%s", page.expired) != "[later left]" || len(r.lead.waiting) != 1 {
				t.Errorf("the page is %+v, and %d lanes wait", page, len(r.lead.waiting))
			}
		})
		for _, done := range dones {
			answered(t, "a write", done)
		}
		for _, key := range []string{"earlier", "open", "later"} {
			expect(t, key, c.do("lrange", key, "0", "-1"), "*1\r\n$3\r\nnew\r\n")
		}
		c.shrinks(3)
		if _, ok := told.Load("expire left"); !ok {
			t.Error("OnApplied isn't told of a key of the page")
		}
		for _, m := range c.members {
			if !heard.told(m, "left") {
				t.Errorf("node %d doesn't report a key of the page as changed", m.id)
			}
			testkit.Eventually(t, "the elements are cleaned up", func() bool {
				n := 0
				must(t, m.replica.read(func(s *store.Store) (err error) { n, err = s.CountCleanups(1); return err }))
				return n == 0
			})
		}
	})
}

// A key expires in one cluster before it learns that the other one has prolonged it.
func TestPagesAwaitOtherClusters(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clock manual
		offset := func(o *Options) { o.Replication.MaxClockOffset = time.Second }
		a, b := newCluster(t, 1, named("dc-a", &clock, offset, locally)), newCluster(t, 1, named("dc-b", &clock, offset))
		there, back := a.flows(b), b.flows(a)
		for _, key := range []string{"prolonged", "persisted", "gone"} {
			a.do("hset", key, "f", "1")
			a.do("expire", key, "5")
		}
		there.catchUp()
		b.do("expire", "prolonged", "9000")
		b.do("persist", "persisted")
		pause(int(2 * pageFill.Milliseconds()))
		expect(t, "before the changes arrive", a.do("exists", "prolonged", "persisted", "gone"), ":0\r\n")
		for _, c := range []*cluster{a, b} { // each learns that the other one's clock has gone on
			c.do("set", "time", "1")
		}
		back.catchUp()
		there.catchUp()
		for _, c := range []*cluster{a, b} {
			c.shrinks(3)
			for _, key := range []string{"prolonged", "persisted"} {
				expect(t, key, c.do("hget", key, "f"), "$1\r\n1\r\n")
			}
		}
	})
}

// Under both policies, with clocks apart, crashes, snapshots and writes to keys that have expired,
// replicas have equal checksums and counts, and no key goes before its time.
//
//zankv:test system
func TestReplicasExpireAlike(t *testing.T) {
	t.Parallel()
	for name, local := range map[string]bool{"consistency_deletion": false, "local_deletion": true} {
		t.Run(name, func(t *testing.T) {
			alsoWithMisses(t, func(t *testing.T) { expireUnderFaults(t, local) })
		})
	}
}

func expireUnderFaults(t *testing.T, local bool) {
	const apart, timed = 700 * time.Millisecond, 20
	r := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	c := newCluster(t, 3, func(o *Options) {
		ahead := time.Duration(o.Replica-1) * apart
		o.LocalDeletion, o.Clock = local, func() time.Time { return time.Now().Add(ahead) }
	})
	due := make([]time.Time, timed)
	for round := range testkit.Rounds(t, 12) {
		for i, at := range due {
			if got := c.do("exists", fmt.Sprint("timed", i)); got == ":0\r\n" && time.Until(at) > 2*apart {
				t.Fatalf("key %d is gone %s before its time", i, time.Until(at))
			} else if got == ":0\r\n" {
				due[i] = time.Now().Add(time.Duration(r.IntN(8000)) * time.Millisecond).Truncate(time.Millisecond)
				c.do("set", fmt.Sprint("timed", i), "v", "pxat", fmt.Sprint(due[i].UnixMilli()))
			}
		}
		behind := c.members[r.IntN(3)]
		c.isolate(behind, round%4 == 3)
		for range 3 { // writes are in flight at each housekeeping
			pause(int(untilTick(0, time.Now().Add(8*latency)).Milliseconds()))
			for range 8 {
				c.leader().pending(expiringWrites(r)...)
				pause(1)
			}
		}
		if round%4 == 3 {
			for _, m := range c.members {
				m.forget()
			}
			c.isolate(behind, false)
			continue
		}
		pause(r.IntN(3))
		victim := c.members[r.IntN(3)]
		victim.crash(r.IntN)
		victim.start()
	}
	for i := range expiringKeys {
		c.do("expire", fmt.Sprint("k", i), "1")
	}
	c.do("set", "stays", "v")
	c.shrinks(1)
}

const expiringKeys = 24

// expiringWrites returns random writes. A key whose expiry is long past needn't wait for a page to fill.
func expiringWrites(r *rand.Rand) (reqs []*command.Request) {
	lines := []string{
		"set K v pxat 1000", "set K v pxat 2000", "set K v px 300", "set K v", "del K", "persist K",
		"zadd K 1 m|pexpire K 200", "hsetex K px 400 fields 1 f v|pexpire K 300", "rename K k0",
	}
	for range 3 {
		line := strings.ReplaceAll(lines[r.IntN(len(lines))], "K", fmt.Sprint("k", r.IntN(expiringKeys)))
		for words := range strings.SplitSeq(line, "|") {
			reqs = append(reqs, request(strings.Fields(words)...))
		}
	}
	return reqs
}

// The pages of a node's partitions take turns, and together take a fixed share of the time.
func TestExpiryBudget(t *testing.T) {
	var b ExpiryBudget
	now := time.Unix(1000, 0)
	first := b.spend(now, time.Second).Sub(now)
	if second := b.spend(now, time.Second).Sub(now); first <= 0 || second != 2*first {
		t.Errorf("the turns come after %s and %s", first, second)
	}
	if later := now.Add(time.Hour); b.spend(later, time.Second).Sub(later) != first {
		t.Error("idle time was saved up")
	}
}
