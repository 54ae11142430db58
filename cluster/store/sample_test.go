package store

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// sampled is a store with one set.
type sampled struct {
	t *testing.T
	w *world
	s *Store
	r *rand.Rand
}

// entry adds or removes the members with a prefix and a number in [from, to).
func (x *sampled) entry(op event.Op, prefix string, from, to int) entry {
	x.w.begin()
	m, all := x.w.change(op, "s", false)
	for ; from < to; from++ {
		x.w.element(&m, all, event.Element{Sub: fmt.Appendf(nil, "%s%06d", prefix, from)})
	}
	x.w.finish(m, all, len(all))
	return x.w.end()
}

func (x *sampled) apply(en entry) {
	a := x.s.NewApply()
	gather(x.t, a, en)
	must(x.t, a.Commit())
}

// even checks that draws yield only members, and each prefix as often as its share says.
func (x *sampled) even(when string, snap *Snapshot) {
	x.t.Helper()
	const draws = 6000
	meta, members := x.w.keys["s"], x.w.items["s"]
	sample := snap.Sampler([]byte("s"), &meta)
	if sample == nil {
		x.t.Fatalf("%s: no sampler", when)
	}
	want, got := map[byte]float64{}, map[byte]float64{}
	for member := range members {
		want[member[0]] += draws / float64(len(members))
	}
	for range draws {
		must(x.t, sample(x.r.Uint64N, func(sub []byte, _ *Element) {
			if _, ok := members[string(sub)]; !ok {
				x.t.Fatalf("%s: drew %q, which is no member", when, sub)
			}
			got[sub[0]]++
		}))
	}
	for prefix, mean := range want {
		if math.Abs(got[prefix]-mean) > 6*math.Sqrt(mean) {
			x.t.Errorf("%s: %v draws begin with %c, want about %.0f", when, got[prefix], prefix, mean)
		}
	}
}

//zankv:test system
func TestDrawsAreEven(t *testing.T) {
	for name, n := range map[string]int{"tree": 1000, "blocks": mostListed/2 + 1} {
		t.Run(name, func(t *testing.T) {
			x := &sampled{t, newWorld(), openStore(t, memEngine(t), nil), rand.New(rand.NewPCG(testkit.Seed(t), 0))}
			x.apply(x.entry(event.OpSAdd, "b", 0, n))
			x.apply(x.entry(event.OpSAdd, "m", 0, n))
			meta, now := x.w.keys["s"], time.Unix(1, 0)
			x.s.WantRanking([]byte("s"), &meta, ForSamples)
			build := x.s.TendRankings(now)
			x.apply(x.entry(event.OpSAdd, "a", 0, n/4)) // both noted and read
			build()
			x.apply(x.entry(event.OpSAdd, "c", 0, n/4)) // only noted
			x.s.TendRankings(now)
			x.even("built", x.s.Live(nil))

			x.apply(x.entry(event.OpSRem, "b", 0, n*9/10))
			x.apply(x.entry(event.OpSAdd, "z", 0, n/2))
			x.s.TendRankings(now)
			x.even("changed", x.s.Live(nil))

			var o Overlay
			for _, en := range []entry{x.entry(event.OpSRem, "m", 0, n/2), x.entry(event.OpSAdd, "n", 0, n/2)} {
				o.Add(&en.ev.Mutations[0])
			}
			x.even("with open changes", x.s.Live(&o))
		})
	}
}

// A set whose rows lie among deleted ones is read through its ranking.
func TestChurnedSetReadsTheSame(t *testing.T) {
	x := &sampled{t: t, w: newWorld(), s: openStore(t, memEngine(t), nil)}
	x.apply(x.entry(event.OpSAdd, "m", 0, 1000))
	meta := x.w.keys["s"]
	x.s.WantRanking([]byte("s"), &meta, ForSamples)
	x.s.TendRankings(time.Unix(1, 0))()
	x.s.TendRankings(time.Unix(1, 0))
	x.apply(x.entry(event.OpSRem, "m", 5, 995))
	snap, meta := x.s.Live(nil), x.w.keys["s"]
	if snap.churned(appendElementsKey(nil, famElement, []byte("s"), meta.Generation), meta.Count) == nil {
		t.Fatal("the set doesn't count as churned")
	}
	read := func(s *Snapshot, in Range) string {
		var b strings.Builder
		must(t, s.Elements([]byte("s"), &meta, in, func(sub []byte, _ *Element) bool { b.Write(sub); return true }))
		return b.String()
	}
	for _, in := range []Range{
		{}, {Reverse: true, Skip: 2}, {From: []byte("m000003")}, {To: []byte("m000997"), Reverse: true}, {Skip: 11},
	} {
		if got, want := read(snap, in), read(&Snapshot{reader: snap.reader}, in); got != want {
			t.Errorf("%+v: got %s, want %s", in, got, want)
		}
	}
}
