package partition

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// Reads that walk over many rows ask the store for a ranking of their collection (store/ranking.go).

const (
	// A read that takes slowRead gets its ranking after the next tick. One that takes urgentRead gets it at once.
	slowRead, urgentRead = 200 * time.Microsecond, 2 * time.Millisecond
	// rowTime is more than a visit of an element takes, unless deleted rows lie in the way.
	rowTime = 2 * time.Microsecond
	// leastSampled is the size from which random draws ask for a ranking. A walk over fewer is as fast.
	leastSampled = 512
)

// ranker asks for rankings on behalf of a view.
type ranker struct {
	applier *applier
	store   *store.Store
}

func (r ranker) want(key []byte, m *event.Meta, purpose store.RankPurpose, urgent bool) {
	if r.store.WantRanking(key, m, purpose) && urgent {
		r.applier.tendRankingsSoon()
	}
}

// scores calls read, and asks for a ranking of the sorted set if that takes long.
func (r ranker) scores(key []byte, m *event.Meta, read func() error) error {
	began := time.Now()
	err := read()
	if took := time.Since(began); took >= slowRead {
		r.want(key, m, store.ForScores, took >= urgentRead && !r.store.SlowDisk()) // there any miss takes as long
	}
	return err
}

// elements visits elements, and asks for a ranking if that takes longer than their number explains.
func (r ranker) elements(
	from *store.Snapshot, key []byte, m *event.Meta, in command.Range, visit func([]byte, *command.Element) bool,
) error {
	began, rows := time.Now(), in.Skip/16
	err := from.Elements(key, m, in, func(sub []byte, e *command.Element) bool {
		rows++
		return visit(sub, e)
	})
	if time.Since(began) >= slowRead+time.Duration(rows)*rowTime {
		r.want(key, m, store.ForChurn, false)
	}
	return err
}

func (v *flightView) ranker() ranker { return ranker{v.eval.applier, v.eval.applier.store} }

// Elements implements command.View.
func (v *flightView) Elements(key []byte, m *event.Meta, in command.Range, visit func([]byte, *command.Element) bool) error {
	v.eval.noteWalk()
	return v.ranker().elements(v.elements(key), key, m, in, visit)
}

// Sampler implements command.Sampler. A write doesn't leave the ranking to the background: all writes of its round
// would walk first, one after the other.
func (v *flightView) Sampler(key []byte, m *event.Meta) store.Sample {
	from := v.elements(key)
	sample := from.Sampler(key, m)
	if sample == nil && m.Count >= leastSampled {
		if err := v.eval.applier.store.RankForSamples(key, m); err != nil {
			return failingSample(err)
		}
		sample = from.Sampler(key, m)
	}
	return sample
}

func failingSample(err error) store.Sample {
	return func(func(uint64) uint64, func([]byte, *command.Element)) error { return err }
}

// Scores implements command.View.
func (v *flightView) Scores(key []byte, m *event.Meta, in command.ScoreRange, visit func(float64, []byte) bool) error {
	v.eval.noteWalk()
	return v.ranker().scores(key, m, func() error { return v.scores(key, m, in, visit) })
}

// CountScores implements command.View.
func (v *flightView) CountScores(key []byte, m *event.Meta, in command.ScoreRange) (n int64, err error) {
	v.eval.noteWalk()
	err = v.ranker().scores(key, m, func() error {
		n, err = v.elements(key).CountScores(key, m, in)
		return err
	})
	return n, err
}

func (v *stateView) ranker() ranker { return ranker{v.applier, v.store} }

// Elements implements command.View.
func (v *stateView) Elements(key []byte, m *event.Meta, in command.Range, visit func([]byte, *command.Element) bool) error {
	if v.snap == nil {
		return errTorn
	}
	return v.ranker().elements(v.snap, key, m, in, visit)
}

// Sampler implements command.Sampler.
func (v *stateView) Sampler(key []byte, m *event.Meta) store.Sample {
	if v.snap == nil {
		return nil
	}
	sample := v.snap.Sampler(key, m)
	if sample == nil && m.Count >= leastSampled {
		v.ranker().want(key, m, store.ForSamples, true)
	}
	return sample
}

// Scores implements command.View.
func (v *stateView) Scores(key []byte, m *event.Meta, in command.ScoreRange, visit func(float64, []byte) bool) error {
	if v.snap == nil {
		return errTorn
	}
	return v.ranker().scores(key, m, func() error { return v.snap.Scores(key, m, in, visit) })
}

// CountScores implements command.View.
func (v *stateView) CountScores(key []byte, m *event.Meta, in command.ScoreRange) (n int64, err error) {
	if v.snap == nil {
		return 0, errTorn
	}
	err = v.ranker().scores(key, m, func() error { n, err = v.snap.CountScores(key, m, in); return err })
	return n, err
}

// tendRankingsSoon makes the replica's goroutine tend the rankings before its next tick. Any goroutine may call it.
func (a *applier) tendRankingsSoon() {
	a.rankingsDue.Store(true)
	a.box.poke()
}

// tendRankings keeps the rankings of collections that are read often. A new one is read by another goroutine.
func (a *applier) tendRankings(now time.Time) {
	a.rankingsDue.Store(false)
	build := a.store.TendRankings(now)
	if build == nil {
		return
	}
	of := a.store
	a.tasks.Go(func() {
		_ = a.read(func(s *store.Store) error { // ErrClosed needs no ranking
			if s == of {
				build()
			}
			return nil
		})
		a.tendRankingsSoon()
	})
}
