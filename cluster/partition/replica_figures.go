package partition

import (
	"math"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// figures are a replica's counts since its start, or since ResetFigures.
type figures struct{ hits, misses, expired, receiptBytes atomic.Uint64 }

// Figures are what a replica has done since its start, or since ResetFigures.
type Figures struct {
	Hits, Misses uint64 // keys that commands have looked up to read them, by whether they existed
	Expired      uint64 // keys that were removed because they had expired
	ReceiptBytes uint64 // of the committed entries that this replica has proposed; ResetFigures leaves it
}

// Figures returns the replica's counts. Any goroutine may call it.
func (r *Replica) Figures() Figures {
	f := &r.figures
	return Figures{
		Hits: f.hits.Load(), Misses: f.misses.Load(), Expired: f.expired.Load(), ReceiptBytes: f.receiptBytes.Load(),
	}
}

// ResetFigures sets the replica's counts to 0. Any goroutine may call it.
func (r *Replica) ResetFigures() {
	r.figures.hits.Store(0)
	r.figures.misses.Store(0)
	r.figures.expired.Store(0)
}

// Database returns the number under which clients select the namespace.
func (r *Replica) Database() int { return r.opts.Database }

// lookups counts the keys that reads have found, and those that they haven't.
type lookups struct{ hits, misses uint64 }

// take moves the counts of an evaluation here. As in Redis, those of writes are dropped.
func (l *lookups) take(c *command.Context) {
	if c.Spec.Flags&command.ReadOnly != 0 {
		l.hits, l.misses = l.hits+c.Hits, l.misses+c.Misses
	}
	c.Hits, c.Misses = 0, 0
}

func (f *figures) countLookups(l lookups) {
	if l.hits > 0 {
		f.hits.Add(l.hits)
	}
	if l.misses > 0 {
		f.misses.Add(l.misses)
	}
}

// sampledExpiries is the number of keys that AverageTTL reads for each stretch of time.
const sampledExpiries = 16

// AverageTTL estimates how many ms the keys with an expiry have left on average. It looks at stretches of time that
// grow with their distance from the present. If one has more keys than it reads, they count as spread evenly over
// it. So it reads some 2000 rows at most, and is wrong by a fifth in the usual case. Any goroutine may call it.
func (a *applier) AverageTTL() (average float64, err error) {
	now := a.Now().UnixMilli()
	err = a.read(func(s *store.Store) error {
		keys, total := 0.0, 0.0
		for from := now; from < math.MaxInt64; {
			first := int64(0)
			if _, err := s.ExpiringAfter(from, math.MaxInt64, nil, 1, func(_ []byte, at int64) { first = at }); err != nil || first == 0 {
				return err
			}
			from = first - 1
			until := from + min(max((from-now)/4, 1000), math.MaxInt64-from)
			n, left, last := 0.0, 0.0, from
			_, err := s.ExpiringAfter(from, until, nil, sampledExpiries, func(_ []byte, at int64) {
				n, left, last = n+1, left+float64(at-now), at
			})
			if err != nil {
				return err
			}
			if n == sampledExpiries {
				n *= float64(until-from) / float64(last-from)
				left = n * (float64(from-now) + float64(until-from)/2)
			}
			keys, total = keys+n, total+left
			average = total / keys
			from = until
		}
		return nil
	})
	return average, err
}

// Size returns the number of keys in applied state, and of those with an expiry. It returns false
// if the store isn't open or keeps no keys. Any goroutine may call it.
func (a *applier) Size() (keys, expires int64, ok bool) {
	if a.logOnly || a.Late() {
		return 0, 0, false
	}
	s, ok := a.State()
	return s.Keys, s.Expiring, ok
}
