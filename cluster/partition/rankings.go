package partition

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// slowScores is the time after which a read of a sorted set asks for a ranking.
const slowScores = 200 * time.Microsecond

// timed calls read, and asks for the set's ranking if that takes long.
func timed(s *store.Store, key []byte, m *event.Meta, read func() error) error {
	began := time.Now()
	err := read()
	if time.Since(began) >= slowScores {
		s.WantRanking(key, m)
	}
	return err
}

// Scores implements command.View.
func (v *flightView) Scores(key []byte, m *event.Meta, in command.ScoreRange, visit func(float64, []byte) bool) error {
	return timed(v.eval.applier.store, key, m, func() error { return v.scores(key, m, in, visit) })
}

// CountScores implements command.View.
func (v *flightView) CountScores(key []byte, m *event.Meta, in command.ScoreRange) (n int64, err error) {
	err = timed(v.eval.applier.store, key, m, func() error {
		n, err = v.elements(key).CountScores(key, m, in)
		return err
	})
	return n, err
}

// Scores implements command.View.
func (v *stateView) Scores(key []byte, m *event.Meta, in command.ScoreRange, visit func(float64, []byte) bool) error {
	if v.snap == nil {
		return errTorn
	}
	return timed(v.store, key, m, func() error { return v.snap.Scores(key, m, in, visit) })
}

// CountScores implements command.View.
func (v *stateView) CountScores(key []byte, m *event.Meta, in command.ScoreRange) (n int64, err error) {
	if v.snap == nil {
		return 0, errTorn
	}
	err = timed(v.store, key, m, func() error { n, err = v.snap.CountScores(key, m, in); return err })
	return n, err
}

// tendRankings keeps the rankings of sorted sets that are read often. A new one is read by another
// goroutine.
func (a *applier) tendRankings(now time.Time) {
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
	})
}
