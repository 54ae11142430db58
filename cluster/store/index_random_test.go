package store

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/store/index"
)

var indexKeys = []string{"a", "a\x00", "a:", "a:\x00", "a:1", "a:2", "a:3", "a:4", "a:\xff", "b", "b:1", "\xff\xff"}

// indexStory applies random entries to two replicas. The first builds, cleans and restarts at random. The
// other does none of that until the end.
type indexStory struct {
	*indexed
	r       *rand.Rand
	lazy    *indexed
	defined map[string]indexVariant
	hits    int
}

// Random queries equal a full scan, however keys and definitions have changed. No entry leaks.
//
//zankv:test system
func TestIndexesEqualFullScan(t *testing.T) {
	seed := testkit.Seed(t)
	for round := range testkit.Rounds(t, 12) {
		e := memEngine(t)
		if round%2 == 1 { // misses interrupt builds and cleaning
			e = diskEngine(t, &mem.Disk{Chance: 0.1, Seed: seed})
		}
		st := &indexStory{
			indexed: newIndexed(t, e), lazy: newIndexed(t, memEngine(t)),
			r: rand.New(rand.NewPCG(seed, uint64(round))), defined: map[string]indexVariant{},
		}
		for range 200 {
			st.commit()
			st.tend()
			st.ask()
		}
		if st.hits < 100 {
			t.Errorf("round %d: only %d hits were compared", round, st.hits)
		}
		st.compareReplicas(t)
	}
}

func (st *indexStory) entry(changes func()) {
	st.wall += st.r.Int64N(4)
	st.begin()
	changes()
	en := st.end()
	gather(st.t, st.a, en)
	gather(st.t, st.lazy.a, en)
	must(st.t, st.lazy.a.Commit())
}

func (st *indexStory) commit() {
	if st.r.IntN(8) == 0 {
		st.removePage()
	}
	for range 1 + st.r.IntN(3) {
		st.entry(func() {
			for range st.r.IntN(4) {
				st.mutate(oneOf(st.r, indexKeys...))
			}
			if len(st.defined) == 0 || st.r.IntN(30) == 0 {
				st.redefine()
			}
		})
	}
	must(st.t, st.a.Commit())
}

func (st *indexStory) removePage() {
	keys, change, _, err := st.s.PickExpired(Pick{Keys: 2, Until: st.wall, Busy: func([]byte) bool { return false }})
	if must(st.t, err); len(keys) == 0 {
		return
	}
	for _, key := range keys {
		delete(st.keys, string(key))
		delete(st.items, string(key))
	}
	st.entry(func() { st.ev.Own = append(st.ev.Own, change) })
}

func (st *indexStory) redefine() {
	v := oneOf(st.r, indexVariants...)
	if st.r.IntN(4) == 0 {
		st.define(st.t, v.name)
		delete(st.defined, v.name)
	}
	if st.r.IntN(5) > 0 {
		st.define(st.t, v.name+" "+v.arguments+optionFields[v.name])
		st.defined[v.name] = v
	}
}

func (st *indexStory) mutate(key string) {
	r := st.r
	meta, exists := st.keys[key]
	at := oneOf(r, 0, 0, st.wall+1+r.Int64N(30))
	switch n := r.IntN(100); {
	case n < 45:
		st.randomFields(key)
	case n < 68:
		number := func() string { return oneOf(r, oneOf(r, someNumbers...), oneOf(r, someNumbers...), "null", `"1"`) }
		tags, _ := json.Marshal(st.randomTexts())
		n, t := `"n":`+oneOf(r, number(), "["+number()+","+number()+"]"), `"t":`+string(tags)
		st.document(key, "{"+oneOf(r, n+","+t, n+","+t, n, t, "")+"}", at)
	case n < 71:
		st.set(key, "1", at)
	case n < 74:
		st.randomElements(r, key)
	case n < 77:
		other := oneOf(r, indexKeys...)
		st.rangeDelete(min(key, other), oneOf(r, max(key, other), max(key, other), ""))
	case n == 77 && r.IntN(3) == 0:
		st.rangeDelete("", "")
	case !exists:
	case meta.Expired(st.wall):
		st.expire(key)
	case n < 84:
		st.del(key)
	case n < 90:
		st.expireAt(key, at)
	case meta.Type == event.TypeHash && n < 93:
		st.expireFields(key, sortedKeys(st.items[key])[0])
	case meta.Type == event.TypeHash:
		st.removeElements(r, key, event.OpHSet)
	}
}

func (st *indexStory) randomTexts() []string {
	texts := []string{}
	for range oneOf(st.r, 0, 1, 1, 2, 3, 2*fewEntries) {
		texts = append(texts, oneOf(st.r, append(someTexts, "")...))
	}
	if st.r.IntN(150) == 0 {
		texts = append(texts, slices.Repeat([]string{longText + "b"}, mostEntryBytes/termBytes)...)
	}
	return texts
}

func (st *indexStory) randomFields(key string) {
	r := st.r
	m, all := st.change(event.OpHSet, key, r.IntN(8) == 0)
	fields := [][2]string{
		{"n", oneOf(r, append(someNumbers, "-0", "one", "")...)}, {"s", oneOf(r, append(someTexts, "")...)},
		{"t", strings.Join(st.randomTexts(), oneOf(r, ",", " , ", ",,"))}, {"other", "1"},
	}
	for _, i := range r.Perm(len(fields))[:1+r.IntN(len(fields))] {
		at := oneOf(r, 0, 0, 0, st.wall+r.Int64N(20))
		st.element(&m, all, event.Element{Sub: []byte(fields[i][0]), Value: []byte(fields[i][1]), Score: float64(at)})
	}
	st.finish(m, all, len(all))
}

// tend does what a replica does between commits.
func (st *indexStory) tend() {
	switch n := st.r.IntN(20); {
	case n < 8:
		must(st.t, tryOnce(st.s, func() error { return st.s.BuildIndexes(1 + st.r.IntN(6)) }))
	case n < 15:
		must(st.t, tryOnce(st.s, func() error { _, err := st.s.Clean(1 + st.r.IntN(30)); return err }))
	case n < 18:
		st.s.SetCaching(st.r.IntN(3) > 0)
	case n == 18:
		st.s = openStore(st.t, st.s.engine.Engine, NewCache(1<<20, 0))
		st.a = st.s.NewApply()
	}
}

func (st *indexStory) ask() {
	if got := len(st.s.Indexes()); got != len(st.defined) || st.s.State().Indexed != (got > 0) {
		st.t.Fatalf("at %s: %d indexes, want %d; indexed: %t", st.pos, got, len(st.defined), st.s.State().Indexed)
	}
	for _, name := range sortedKeys(st.defined) {
		records := st.records(st.defined[name])
		for range 4 {
			q := randomQuestion(st.r, name)
			s := st.prepare(q.line...)
			a := st.search(s)
			if a.Outcome == index.Unbuilt && st.s.BuildDue() {
				continue
			}
			page, total := s.Merge([]index.Answer{a})
			want, all := q.answer(records)
			if st.hits += len(page); a.Outcome != index.Complete || hitKeys(page) != want || s.Counted && total != all {
				st.t.Fatalf("at %s: %q: outcome %d, %q of %d; want %q of %d",
					st.pos, q.line, a.Outcome, hitKeys(page), total, want, all)
			}
		}
	}
}

// compareReplicas checks that the build is no content, and that it ends with the entries that commits keep.
func (st *indexStory) compareReplicas(t *testing.T) {
	if a, b := checksum(t, st.s).Total, checksum(t, st.lazy.s).Total; a != b {
		t.Errorf("checksum %s with entries, %s without", a, b)
	}
	if a, b := sumOfParts(t, st.s, 300), sumOfParts(t, st.lazy.s, 1<<30); a != b {
		t.Errorf("sum of parts %s with entries, %s without", a, b)
	}
	buildAll(t, st.s)
	buildAll(t, st.lazy.s)
	cleanAll(t, st.s)
	if kept, fresh := st.entries(), st.lazy.entries(); !slices.Equal(kept, fresh) {
		t.Errorf("entries:\n%s\na fresh build has:\n%s", strings.Join(kept, "\n"), strings.Join(fresh, "\n"))
	}
}
