package partition

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// has checks that all keys exist (want "1") or are gone ("0").
func (s *side) has(want string, keys ...string) {
	s.t.Helper()
	for _, key := range keys {
		if got := s.do("exists", key); got != ":"+want+"\r\n" {
			s.t.Errorf("%s: EXISTS %s is %q, want %s", s.id, key, got, want)
		}
	}
}

func numbered(name string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, name+strconv.Itoa(i))
	}
	return keys
}

// rebuild replaces a side's partitions by new, empty ones.
func (s *side) rebuild(peers ...string) *side {
	next := newSide(s.t, s.id, len(s.parts), 1)
	for _, peer := range peers {
		next.replicates(peer)
	}
	return next
}

// TestRebuilt: a cluster is lost with its data, and built again under the same id. It may be synced
// with its peer in either direction first. No key gets lost, later deletions reach both sides, and
// both end up equal.
func TestRebuilt(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"out of the rebuilt cluster", "into the rebuilt cluster"} {
		t.Run(first, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				draw := seeded(t)
				a, b := newSide(t, "dc-a", 2, 1), newSide(t, "dc-b", 1, 1)
				a.replicates("dc-b")
				b.replicates("dc-a")
				for _, key := range numbered("old", 20) {
					b.do("set", key, "1")
				}
				b.do("rpush", "list", "1", "2")
				b.fullSync(a, draw, 0)
				a.do("rpush", "list", "3")
				for _, key := range numbered("later", 10) { // dc-b knows dc-a only up to its slowest partition
					a.do("set", key, "1")
				}
				lost := b.parts[0].life()
				b = b.rebuild("dc-a")
				for _, key := range numbered("order", 60) {
					b.do("set", key, "1")
				}
				for _, c := range a.parts {
					r := c.leader().replica
					p, err := r.OpenSender(t.Context(), store.SenderID{Cluster: "dc-b", Namespace: "default"}, 1, meta.HashCRC16, b.parts[0].life())
					must(t, err)
					if !p.NeedsSync || !p.Sender.Reached.Position.IsZero() {
						t.Errorf("the place is still said to be good: %+v", p)
					}
					late := &intake.Range{Sender: store.SenderID{Cluster: "dc-b", Namespace: "default"}, Life: b.parts[0].life(),
						To: store.MutationPosition{Position: event.Position{Term: 9, Index: 1 << 30}, Done: store.AllDone}}
					_, err = r.Replay(t.Context(), late)
					refused(t, "a range of the new history", err, intake.RefusedHistory)
				}
				if first == "out of the rebuilt cluster" {
					b.fullSync(a, draw, 0)
					a.has("1", numbered("order", 60)...)
					a.fullSync(b, draw, 0)
				} else {
					a.fullSync(b, draw, 0)
					b.has("1", numbered("order", 60)...)
					b.fullSync(a, draw, 0)
				}
				for _, s := range []*side{a, b} {
					s.has("1", numbered("old", 20)...)
					s.has("1", numbered("order", 60)...)
					if got := s.do("llen", "list"); got != ":3\r\n" {
						t.Errorf("%s: the list has %q items", s.id, got)
					}
				}
				a.equals(b)
				for _, c := range append(a.parts, b.parts...) {
					records, diverged := c.leader().conflictRows()
					for _, rec := range records {
						if rec.Reason != conflict.OnlyHere { // expected until the other sync is done
							t.Errorf("a conflict: %s %s of %q", rec.Action, rec.Reason, rec.Key)
						}
					}
					if len(diverged) > 0 {
						t.Errorf("%d keys have diverged", len(diverged))
					}
				}
				b.do("del", "old1")
				b.do("del", "order1")
				b.do("rpush", "list", "4")
				a.do("del", "old2")
				b.fullSync(a, draw, 0)
				a.fullSync(b, draw, 0)
				for _, s := range []*side{a, b} {
					s.has("0", "old1", "old2", "order1")
					expect(t, "the list in "+s.id, s.do("llen", "list"), ":4\r\n")
				}
				a.equals(b)
				r := a.parts[0].leader().replica
				_, err := r.Replay(t.Context(), &intake.Range{Sender: store.SenderID{Cluster: "dc-b", Namespace: "default"}, Life: lost})
				refused(t, "a range of the lost history", err, intake.RefusedHistory)
			})
		})
	}
}

// TestRebuiltAmongThree: the lost cluster had sent some changes to only one of two others. They
// reach the other one through the rebuilt cluster.
func TestRebuiltAmongThree(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		draw := seeded(t)
		a, b, c := newSide(t, "dc-a", 1, 1), newSide(t, "dc-b", 1, 1), newSide(t, "dc-c", 1, 1)
		for _, s := range []*side{a, b, c} {
			s.replicates("dc-x")
		}
		all := func(sync func(from, to *side)) {
			for _, from := range []*side{a, b, c} {
				for _, to := range []*side{a, b, c} {
					if from != to {
						sync(from, to)
					}
				}
			}
		}
		b.do("set", "both", "1")
		all(func(from, to *side) { from.fullSync(to, draw, 0) })
		b.do("set", "late", "1")
		b.fullSync(c, draw, 0) // but not to a
		b = b.rebuild("dc-x")
		b.do("set", "new", "1")
		b.fullSync(a, draw, 0)
		a.fullSync(c, draw, 0) // a doesn't know of late, so c keeps it
		c.has("1", "late", "both")
		stream := b.parts[0].follows(a.parts[0])
		c.fullSync(b, draw, 0)
		a.fullSync(b, draw, 0)
		stream.catchUp()
		a.has("1", "late", "both", "new")
		b.fullSync(c, draw, 0)
		for _, s := range []*side{a, b, c} {
			s.has("1", "late", "both", "new")
			if _, diverged := s.parts[0].leader().conflictRows(); len(diverged) > 0 {
				t.Errorf("%s: %d diverged", s.id, len(diverged))
			}
		}
		a.equals(b)
		a.equals(c)
	})
}

// follows returns a stream that continues after a full sync.
func (c *cluster) follows(to *cluster) *stream {
	return &stream{t: c.t, from: c, to: to, target: to.members[0].replica.opts.Cluster, id: store.SenderID{Cluster: c.members[0].replica.opts.Cluster, Namespace: "default"}}
}

// TestAbsentWaits: keys that a full sync lacks are deleted with its last chunk, not before. If a
// stream breaks off, no key is deleted that the next stream has.
func TestAbsentWaits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		draw := rand.New(rand.NewPCG(1, 1))
		a, b := newSide(t, "dc-a", 1, 1), newSide(t, "dc-b", 1, 1)
		a.replicates("dc-b")
		for _, key := range numbered("k", 9) {
			a.do("set", key, "1")
		}
		a.fullSync(b, draw, 0)
		r := b.parts[0].leader().replica
		rows, st := a.parts[0].rows(nil)
		id := store.SenderID{Cluster: "dc-a", Namespace: "default"}
		begin := &intake.Begin{Sender: id, Life: a.parts[0].life(), Base: st.Applied, Time: st.Clock, Horizons: map[string]int64{"dc-a": st.Clock}}
		chunk := func(after, through string, end bool, rows []event.Mutation) store.Sender {
			t.Helper()
			got, err := r.ReplayChunk(t.Context(), &intake.Chunk{Sender: id, Life: begin.Life, Base: begin.Base, After: []byte(after), Through: []byte(through), End: end, Names: st.Clusters, Rows: copyRows(rows)})
			must(t, err)
			return got.Sender
		}
		_, err := r.BeginSync(t.Context(), begin)
		must(t, err)
		chunk("", "k1", false, rows[:2])
		chunk("k1", "k5", false, rows[5:6]) // a scan that skipped three keys
		b.has("1", numbered("k", 9)...)
		p, err := r.OpenSender(t.Context(), id, 1, meta.HashCRC16, begin.Life)
		must(t, err)
		if got := string(p.Sender.ResumeAfter()); got != "k" {
			t.Errorf("it goes on after %q, want a key before the first that lacks", got)
		}
		to, err := r.BeginSync(t.Context(), begin)
		must(t, err)
		if got := string(to.Sync.Through); got != "k" {
			t.Errorf("gone on with after %q", got)
		}
		chunk("k", "k7", false, append(rows[:7:7], rows[7]))
		if at := chunk("k7", "", true, nil); at.Sync != nil {
			t.Errorf("done, and a full sync is under way: %+v", at.Sync)
		}
		b.has("1", numbered("k", 8)...)
		b.has("0", "k8")
		snap := r.store.Snapshot()
		defer snap.Close()
		if left, err := snap.AbsentKeys(id, 10); err != nil || len(left) > 0 {
			t.Errorf("notes are left: %v, %v", left, err)
		}
	})
}

// TestRebuiltOfEveryType: everything that a lost cluster had sent to its peer returns unchanged,
// with the changes that the peer made to it.
func TestRebuiltOfEveryType(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		draw := seeded(t)
		a, b := newSide(t, "dc-a", 2, 1), newSide(t, "dc-b", 1, 1)
		a.replicates("dc-b")
		b.replicates("dc-a")
		b.fill(draw, 1500)
		b.fullSync(a, draw, 3)
		a.fill(draw, 500)
		b = b.rebuild("dc-a")
		if done := a.fullSync(b, draw, 3); done.Conflicts > 0 {
			t.Errorf("%d conflicts with an empty cluster", done.Conflicts)
		}
		a.equals(b)
		if done := b.fullSync(a, draw, 3); done.Conflicts+done.Applied > 0 {
			t.Errorf("%d conflicts and %d changes where nothing was written", done.Conflicts, done.Applied)
		}
		a.equals(b)
	})
}
