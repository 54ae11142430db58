package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// rankCheck compares reads with rankings and reads that walk over the engine's rows.
type rankCheck struct {
	t      *testing.T
	r      *rand.Rand
	ranked int // reads with a ranking
}

func (c *rankCheck) bound() *ScoreKey {
	if c.r.IntN(3) == 0 {
		return nil
	}
	return &ScoreKey{Score: scores[c.r.IntN(len(scores))], Member: []byte(subs[c.r.IntN(len(subs))])}
}

// compare reads random ranges of a sorted set.
func (c *rankCheck) compare(snap *Snapshot, key string, m *event.Meta) {
	c.t.Helper()
	if snap.ranked(appendElementsKey(nil, famScore, []byte(key), m.Generation)) != nil {
		c.ranked++
	}
	walks := &Snapshot{reader: snap.reader}
	read := func(s *Snapshot, in ScoreRange, most int) string {
		var b bytes.Buffer
		must(c.t, s.Scores([]byte(key), m, in, func(score float64, member []byte) bool {
			fmt.Fprintf(&b, "%v %q\n", score, member)
			most--
			return most > 0
		}))
		n, err := s.CountScores([]byte(key), m, in)
		must(c.t, err)
		fmt.Fprintln(&b, n)
		return b.String()
	}
	for range 4 {
		in := ScoreRange{From: c.bound(), To: c.bound(), Reverse: c.r.IntN(2) == 0, Skip: int64(c.r.IntN(4))}
		most := 1 + c.r.IntN(8)
		if got, want := read(snap, in, most), read(walks, in, most); got != want {
			c.t.Fatalf("%q from %+v to %+v, %+v: with a ranking\n%s, without\n%s", key, in.From, in.To, in, got, want)
		}
	}
}

// older is a snapshot with the sorted sets of its time.
type older struct {
	snap *Snapshot
	sets map[string]event.Meta
}

func zsets(w *world) map[string]event.Meta {
	sets := map[string]event.Meta{}
	for key, m := range w.keys {
		if m.Type == event.TypeZSet {
			sets[key] = m
		}
	}
	return sets
}

// Rankings are built, kept and dropped while sets change. Snapshots of any age, and reads that see
// the changes of an open batch, get the same from them as from the engine's rows.
func TestRankings(t *testing.T) {
	seed := testkit.Seed(t)
	c := &rankCheck{t: t, r: rand.New(rand.NewPCG(seed, 0))}
	w, s := newWorld(), openStore(t, memEngine(t), nil)
	a, now := s.NewApply(), time.Unix(1, 0)
	var builds []func()
	var held []older
	for range 12_000 {
		sets := zsets(w)
		en := w.step(c.r)
		c.overlaid(s, sets, en)
		gather(t, a, en)
		if c.r.IntN(3) > 0 {
			must(t, a.Commit())
			sets = zsets(w)
			for _, key := range sortedKeys(sets) {
				m := sets[key]
				if c.r.IntN(6) == 0 {
					s.WantRanking([]byte(key), &m, ForScores)
				}
			}
			if c.r.IntN(200) == 0 {
				now = now.Add(rankIdle)
			}
			if build := s.TendRankings(now); build != nil {
				builds = append(builds, build)
			}
			held = append(held, older{snap: s.Snapshot(), sets: sets})
		} else {
			must(t, a.Commit())
		}
		if len(builds) > 0 && c.r.IntN(3) == 0 {
			builds[0]()
			builds = builds[1:]
		}
		for len(held) > 0 && c.r.IntN(3) > 0 {
			i := c.r.IntN(len(held))
			for _, key := range sortedKeys(held[i].sets) {
				m := held[i].sets[key]
				c.compare(held[i].snap, key, &m)
			}
			held[i].snap.Close()
			held[i] = held[len(held)-1]
			held = held[:len(held)-1]
		}
	}
	for _, h := range held {
		h.snap.Close()
	}
	if c.ranked < 1000 {
		t.Errorf("%d reads had a ranking: want more, or the test shows nothing", c.ranked)
	}
}

// overlaid compares reads that see an entry's changes before it is applied.
func (c *rankCheck) overlaid(s *Store, sets map[string]event.Meta, en entry) {
	if en.ev == nil {
		return
	}
	var o Overlay
	for i := range en.ev.Mutations {
		m := &en.ev.Mutations[i]
		o.Add(m)
		if old, ok := sets[string(m.Key)]; ok && m.Type == event.TypeZSet && old.Generation == m.Generation {
			c.compare(s.Live(&o), string(m.Key), &old)
		}
	}
}

// Stores with one Cache share the memory for rankings. A set that doesn't fit isn't read again and again.
func TestRankingsAreBounded(t *testing.T) {
	w, cache := newWorld(), NewCache(1, 0)
	s := openStore(t, memEngine(t), cache)
	a, now := s.NewApply(), time.Unix(1, 0)
	w.begin()
	m, all := w.change(event.OpZAdd, "a", false)
	w.element(&m, all, event.Element{Sub: []byte("x"), Score: 1})
	w.finish(m, all, 1)
	gather(t, a, w.end())
	must(t, a.Commit())
	meta := w.keys["a"]
	want := func() func() { s.WantRanking([]byte("a"), &meta, ForScores); return s.TendRankings(now) }
	const most = 1 << 20
	cache.LimitRankings(2 * most)
	cache.ranked.Store(most - 1)
	build := want()
	if build == nil {
		t.Fatal("no ranking is built although there is room")
	}
	build()
	if s.TendRankings(now); s.rankings.count() != 0 || want() != nil {
		t.Error("a set that doesn't fit has a ranking, or is read again")
	}
	cache.ranked.Store(0)
	now = now.Add(rankIdle)
	s.TendRankings(now)
	want()()
	if s.TendRankings(now); s.rankings.count() != 1 || cache.ranked.Load() == 0 {
		t.Errorf("%d rankings with %d bytes, want one", s.rankings.count(), cache.ranked.Load())
	}
	cache.ranked.Add(2 * most)
	if s.TendRankings(now); s.rankings.count() != 0 || cache.ranked.Load() != 2*most {
		t.Errorf("%d rankings with %d bytes, want none beyond the others'", s.rankings.count(), cache.ranked.Load()-2*most)
	}
}
