package partition

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// A record shows both the stored and the incoming content: a string's value, or the fields that a
// whole-key write removed, up to the record's limit.
func TestReplayRecordsBothSides(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := newCluster(t, 1, named("dc-b", nil, func(o *Options) { o.Replication.ContentLimit = 200 }))
		s := b.sender("dc-a")
		last := func() *conflict.Record {
			t.Helper()
			pause(1) // so the next record is decided later
			rows, _, err := b.leader().replica.Conflicts(nil, 0, nil)
			must(t, err)
			var newest *conflict.Record
			for _, row := range rows {
				if rec, _, err := conflict.Row(row.ID, row.Value); err == nil && rec != nil && (newest == nil || rec.DecidedAt > newest.DecidedAt) {
					newest = rec
				}
			}
			if newest == nil {
				t.Fatal("no record")
			}
			return newest
		}
		field := event.Mutation{
			Op: event.OpHSet, Type: event.TypeHash, Key: []byte("k"), Version: made(5), KeyVersion: made(5), Generation: 1, Count: 1,
			Elements: []event.Element{{Sub: []byte("f"), Value: []byte("theirs")}},
		}
		b.do("set", "k", "ours")
		s.sent(field)
		if rec := last(); string(rec.Here.Value) != "ours" || rec.Reason != conflict.Older || rec.Here.Version.Cluster != "dc-b" || rec.There.Version.Time != 5 {
			t.Errorf("a field under a string: %+v", rec)
		}
		b.do("del", "k")
		b.leader().doList("hset k a 1 b 2")
		later := func() event.Version { return made(time.Now().Add(time.Second).UnixNano()) }
		s.sent(setBy("k", "theirs", later(), event.Version{}))
		rec := last()
		if len(rec.Here.Parts) != 2 || string(rec.Here.Parts[0].Sub) != "a" || string(rec.Here.Parts[1].Value) != "2" || string(rec.There.Value) != "theirs" {
			t.Errorf("a string over fields: %+v", rec)
		}
		b.do("del", "k")
		for i := range 30 {
			b.leader().doList(fmt.Sprintf("hset k field%d value%d", i, i))
		}
		s.sent(setBy("k", "theirs", later(), event.Version{}))
		if rec = last(); len(rec.Here.Parts) == 0 || len(rec.Here.Parts) >= 30 || rec.Here.Count != 30 {
			t.Errorf("a string over 30 fields shows %d of %d", len(rec.Here.Parts), rec.Here.Count)
		}
		// A removal removes older content and leaves later content.
		b.do("del", "k")
		b.leader().doList("hset k old 1")
		m, _, _, err := b.leader().replica.store.Meta(nil, []byte("k"))
		must(t, err)
		between := made(m.Version.Time + 1)
		b.leader().doList("hset k new 2")
		gone := delBy("k", between, event.Version{})
		gone.Type = event.TypeHash
		s.sent(gone)
		expect(t, "k", b.do("hgetall", "k"), "*2\r\n$3\r\nnew\r\n$1\r\n2\r\n")
		if rec = last(); rec.Reason != conflict.Partly || rec.Removed != 1 {
			t.Errorf("a removal in between: %+v", rec)
		}
		b.equal()
	})
}

// The record of a diverged key stays open until a write of the whole key, on either cluster. A
// write of a part of the key doesn't close it.
func TestDivergedKeys(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := newCluster(t, 3, named("dc-b", nil))
		s := b.sender("dc-a")
		open := func(want int) []*conflict.Diverged {
			t.Helper()
			_, diverged := b.leader().conflictRows()
			if len(diverged) != want {
				t.Fatalf("%d keys have diverged, want %d", len(diverged), want)
			}
			return diverged
		}
		clash := func(key string, time int64) { s.sent(pushBy(key, made(time), made(time-1), 2, "theirs")) }
		for _, key := range []string{"l", "m", "n", "o"} {
			b.leader().doList("rpush " + key + " ours")
		}
		now := fresh()
		clash("l", now)
		clash("l", now+1)
		s.sent(pushBy("l", made(now+2), made(now+1), 3, "theirs"), pushBy("l", made(now+3), made(now+2), 4, "theirs"))
		if d := open(1)[0]; d.Count != 3 || !bytes.Equal(d.Key, []byte("l")) || d.Source != "dc-a" || d.Latest.Time != now+3 {
			t.Errorf("%+v, want 3 events", d)
		}
		b.leader().doList("rpush l more")
		open(1)
		for _, heals := range []string{"del l", "set l v", "sort m alpha store l"} {
			clash("l", fresh())
			b.leader().doList("rpush l again")
			open(1)
			b.leader().doList(heals)
			open(0)
			b.leader().doList("del l")
			b.leader().doList("rpush l ours")
		}
		now = fresh() // a write from before the last DEL would be void
		for i, key := range []string{"l", "m", "n", "o"} {
			clash(key, now+100+int64(i))
		}
		open(4)
		b.agreeOnRows()
		// A repeat of the diverged version doesn't heal the key. A later version does.
		later := time.Now().Add(time.Second).UnixNano()
		s.sent(delBy("m", made(later), made(now+101)))
		open(3)
		// The next leader knows the open records.
		for _, m := range b.members {
			b.transfer(m)
			open(3)
		}
		b.leader().doList("del l")
		open(2)
		req := exec("del n", "set o v", "rpush p x")
		b.leader().run(req)
		open(0)
		b.agreeOnRows()
		b.equal()
	})
}

// If a transaction doesn't fit, the healing of its keys is rolled back, too.
func TestHealingIsRolledBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const limit = 4 << 10
		b := newCluster(t, 1, named("dc-b", nil, func(o *Options) { o.MaxEventBytes = limit }))
		s := b.sender("dc-a")
		b.leader().doList("rpush l ours")
		now := fresh()
		s.sent(pushBy("l", made(now), made(now-1), 2, "theirs"))
		half := strings.Repeat("x", 2*limit/3)
		req := exec("del l", "set a "+half, "set b "+half)
		if got := b.leader().run(req); !strings.Contains(got, "max_event_bytes") {
			t.Errorf("%q", got)
		}
		b.do("set", "x", "y")
		if _, diverged := b.leader().conflictRows(); len(diverged) != 1 {
			t.Errorf("%d keys have diverged", len(diverged))
		}
		b.leader().run(exec("del l", "set a 1"))
		if _, diverged := b.leader().conflictRows(); len(diverged) != 0 {
			t.Errorf("%d keys have diverged", len(diverged))
		}
	})
}

// The conflict log is listed in pages and purged by id. It is trimmed by age and size, oldest
// records first.
func TestConflictLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clock manual
		b := newCluster(t, 3, named("dc-b", &clock, func(o *Options) { o.Replication.ConflictAge, o.Replication.ConflictBytes = time.Hour, 8<<10 }))
		s := b.sender("dc-a")
		m := b.leader()
		old := clock.now().Add(-30 * time.Minute).UnixNano()
		conflicts := func(n int, from int64) {
			t.Helper()
			var ms []event.Mutation
			for i := range n {
				key := fmt.Sprint("k", from, "-", i)
				b.do("set", key, "ours")
				ms = append(ms, setBy(key, "theirs", made(from+int64(i)), event.Version{}))
			}
			s.sent(ms...)
		}
		conflicts(10, old)
		b.leader().doList("rpush l ours")
		s.sent(pushBy("l", made(old), made(old-1), 2, "theirs"))
		var all []intake.ConflictRow
		var after []byte
		for {
			rows, next, err := m.replica.Conflicts(after, 3, nil)
			must(t, err)
			all = append(all, rows...)
			if after = next; next == nil {
				break
			}
			if len(rows) != 3 {
				t.Errorf("a page of %d rows", len(rows))
			}
		}
		if len(all) != 12 {
			t.Fatalf("%d rows listed, want 11 records and a key that has diverged", len(all))
		}
		b.agreeOnRows()
		only, _, err := b.members[1].replica.Conflicts(nil, 0, func(_ *conflict.Record, d *conflict.Diverged) bool { return d != nil })
		if err != nil || len(only) != 1 {
			t.Errorf("%d rows have diverged, %v", len(only), err)
		}
		n, err := m.replica.PurgeConflicts(t.Context(), [][]byte{all[0].ID, all[3].ID, all[11].ID, []byte("\x01none")})
		if err != nil || n != 3 {
			t.Errorf("purged %d, %v", n, err)
		}
		b.unchanged("purged again", func() {
			if n, err := m.replica.PurgeConflicts(t.Context(), [][]byte{all[0].ID}); err != nil || n != 0 {
				t.Errorf("purged %d, %v", n, err)
			}
			for _, bad := range [][]byte{nil, {rowCounts}} {
				if _, err := m.replica.PurgeConflicts(t.Context(), [][]byte{bad}); !errors.Is(err, intake.ErrMalformed) {
					t.Errorf("purge of % x: %v", bad, err)
				}
			}
		})
		records, diverged := m.conflictRows()
		if len(records) != 9 || len(diverged) != 0 {
			t.Errorf("%d records, %d diverged are left", len(records), len(diverged))
		}
		b.agreeOnRows()
		// By size: the newest records stay.
		recent := clock.now().UnixNano()
		conflicts(100, recent-1e9)
		m = b.leader() // an earlier one may not have them yet
		testkit.Eventually(t, "the log is within its size", func() bool { p, err := m.replica.ReplicationStatus(); must(t, err); return p.ConflictBytes <= 8<<10 })
		records, _ = m.conflictRows()
		if len(records) < 10 || records[len(records)-1].There.Version.Time != recent-1e9+99 {
			t.Errorf("%d records are left, the last of %d", len(records), records[len(records)-1].There.Version.Time)
		}
		// By age.
		clock.advance(2 * time.Hour)
		testkit.Eventually(t, "the log is empty", func() bool { p, err := m.replica.ReplicationStatus(); must(t, err); return p.ConflictRows == 0 })
		m.conflictRows()
		b.agreeOnRows()
	})
}

// The counts of the conflict log are right, whichever ranges share a batch, and whichever batches
// are dropped while the leader stays.
func TestConflictCounts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := newCluster(t, 1, named("dc-b", nil))
		m := b.leader()
		b.leader().doList("rpush l ours")
		var senders []*stream
		for _, cluster := range []string{"dc-a", "dc-c", "dc-d", "dc-e"} {
			s := b.sender(cluster)
			s.sent(pushBy("l", made(5), made(4), 2, "theirs"))
			senders = append(senders, s)
		}
		was, _ := m.conflictRows()
		m.stop()
		m.running.Wait() // the raft loop takes no more proposals
		submit := func(r *Replica, i int) {
			s := senders[i]
			var held store.Sender
			must(t, r.store.Senders(func(id store.SenderID, at store.Sender) bool {
				if id == s.id {
					held = at
				}
				return true
			}))
			rng := s.next(held, 0, []event.Mutation{pushBy("l", made(7+int64(i)), made(6), 2, "theirs")})
			go func() { _, _ = r.Replay(t.Context(), rng) }() // ends with the replica at the latest
			var calls []func()
			testkit.Eventually(t, "the range is in the mailbox", func() bool {
				r.box.Lock()
				defer r.box.Unlock()
				calls, r.box.calls = r.box.calls, nil
				return len(calls) > 0
			})
			for _, call := range calls {
				call()
			}
		}
		take := func(r *Replica) *batch {
			p := r.TakeProposal()
			if p == nil {
				t.Fatal("nothing is proposed")
			}
			r.lead.evaluateLanes(nil)
			return p.Owner.(*batch)
		}
		must(t, m.replica.do(t.Context(), func() {
			r := m.replica
			row, _, err := r.store.OwnValue(nil, event.OwnConflict, []byte{rowCounts})
			must(t, err)
			before := countsIn(t, row)
			// count checks the one row with counts in a batch.
			count := func(what string, b *batch, want uint64) {
				t.Helper()
				rows := 0
				for i := range b.ev.Own {
					if o := &b.ev.Own[i]; o.ID[0] == rowCounts && o.Kind == event.OwnConflict {
						rows++
						if got := countsIn(t, o.Value); got.records != before.records+want || got.diverged != uint64(len(senders)) {
							t.Errorf("%s: %+v, want %d more records than %+v", what, got, want, before)
						}
					}
				}
				if rows != 1 {
					t.Errorf("%s: %d rows with counts", what, rows)
				}
			}
			submit(r, 0)
			submit(r, 1) // into the same batch, which has been offered in between
			first := take(r)
			count("two", first, 2)
			submit(r, 2)
			second := take(r)
			count("a third", second, 3)
			submit(r, 3)
			r.handleDropped(&first.proposal)
			r.handleDropped(&second.proposal)
			submit(r, 0)
			third := take(r)
			count("once more, after all were dropped", third, 1)
			submit(r, 1)
			r.handleDropped(&third.proposal)
			submit(r, 2)
			count("after another was dropped", take(r), 1)
		}))
		if now, _ := m.conflictRows(); len(now) != len(was) {
			t.Errorf("%d records, before %d", len(now), len(was))
		}
	})
}

// A sender's decided mutations are counted by outcome as soon as its range is answered.
func TestReplayCounts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := newCluster(t, 1, named("dc-b", nil))
		s := b.sender("dc-a")
		b.do("set", "k", "ours")
		s.sent(setBy("k", "theirs", made(5), event.Version{}), setBy("k", "theirs", made(time.Now().Add(time.Second).UnixNano()), event.Version{}))
		p, err := b.leader().replica.ReplicationStatus()
		must(t, err)
		if want := map[string]uint64{"older": 1, "later": 1}; !reflect.DeepEqual(p.Outcomes, want) {
			t.Errorf("%v, want %v", p.Outcomes, want)
		}
	})
}
