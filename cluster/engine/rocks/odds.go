package rocks

import "sync/atomic"

// missOdds predicts whether a database's next read will miss the block cache. A look into the caches costs about a
// third of a change of threads. So while more than three reads in four miss, they are loaded at once.
type missOdds struct {
	score atomic.Int32 // loses an update now and then, which does no harm
}

const hitWeight, likelyScore = 3, 16

func (o *missOdds) likely() bool { return o.score.Load() >= likelyScore }

func (o *missOdds) note(missed bool) {
	if score := o.score.Load(); missed && score < 2*likelyScore {
		o.score.Store(score + 1)
	} else if !missed && score > 0 {
		o.score.Store(max(score-hitWeight, 0))
	}
}

// loadsAtOnce reports whether a load begins without a queue. A cached row must not wait for the disk.
func (s *Shared) loadsAtOnce() bool {
	return !s.options.Disk.Tight() && s.largeRows.Load() <= 0 && s.misses.hasRoom()
}
