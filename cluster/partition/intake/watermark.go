package intake

import (
	"math"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// watermarkEvery is the interval at which the leader checks whether the watermark can rise.
	watermarkEvery = 10 * time.Second
	// watermarkStep is the smallest rise, because each rise costs an entry.
	watermarkStep = 10 * time.Second
	// watermarkAlone is how far the watermark stays behind when there is no peer or sender left.
	// The next one begins with a full sync, and its clock may be behind.
	watermarkAlone = time.Hour
)

// watermarkCheck tracks whether the watermark still has to pass something.
type watermarkCheck struct {
	next time.Time // time of the next check
	// events is the number of events at the last check, and until (ns) a time after all their
	// versions.
	events uint64
	until  int64
	// slowestWall is the result of Receiver.slowestWall at the last check.
	slowestWall int64
	// highestCutoff is the highest result of ExpiryCutoff, which falls when a new sender's clock isn't known yet.
	highestCutoff int64
}

// Prepare sets the fields of an evaluation's context that depend on the namespace's replication.
func (r Hooks) Prepare(c *command.Context) {
	c.Replicates, c.Watermark, c.SyncedUntil = r.replicates, 0, r.syncedUntil
	if r.replicates {
		c.Watermark = r.core.Store().Watermark()
	}
}

// raiseWatermark proposes a higher watermark if it can rise and something can be forgotten below
// it.
func (r *Receiver) raiseWatermark(now time.Time) error {
	// A longer wait means that the clock was set back.
	if left := r.sinking.next.Sub(now); !r.replicates || left > 0 && left <= watermarkEvery {
		return nil
	}
	r.sinking.next = now.Add(watermarkEvery)
	if !r.remembers(now) {
		return nil
	}
	wall, err := r.slowestWall(now)
	if err != nil {
		return err
	}
	r.sinking.slowestWall = wall
	at, err := r.confirmedTime(now)
	if err != nil || at-r.core.Store().Watermark() < int64(watermarkStep) {
		return err
	}
	b := r.core.Open()
	// A sender's time follows another cluster's clock, which may be ahead. The bound keeps the
	// watermark below all versions that are written here from now on.
	b.Put(store.WatermarkChange(min(at, b.Event.Time-1)))
	return nil
}

// remembers reports whether anything may be left that the watermark hasn't passed. Otherwise an
// idle partition would write entries for nothing.
func (r *Receiver) remembers(now time.Time) bool {
	st := r.core.Store().State()
	s := &r.sinking
	if st.Events != s.events {
		s.events, s.until = st.Events, max(now.UnixNano(), st.Clock)
	}
	return st.Expiring > 0 || st.Watermark < s.until
}

// confirmedTime returns the time (ns) up to which the watermark may rise. Every peer has the
// changes that were made here up to then. The changes up to then are here of every sender with keys
// of this partition, and of every cluster that they relay. A cluster that is further behind than
// TombstoneTTL needs a full sync.
func (r *Receiver) confirmedTime(now time.Time) (int64, error) {
	oldest := now.Add(-r.opts.Replication.TombstoneTTL).UnixNano()
	least, met := int64(math.MaxInt64), false
	take := func(at int64) bool {
		least, met = min(least, at), true
		return least > oldest
	}
	err := r.core.Store().Peers(func(_ string, p store.Peer) bool { return take(p.Confirmed) })
	if err == nil {
		err = r.core.Store().Senders(func(id store.SenderID, s store.Sender) bool {
			if s.Relay.Reports { // since then it may have got origins that aren't known here
				s.Time = min(s.Time, s.Relay.AsOf)
			}
			return !r.shares(id, &s) || take(s.Time)
		})
	}
	if err != nil {
		return 0, err
	}
	origins, err := r.origins()
	for _, o := range origins {
		if unheard(o) {
			take(o.Time)
		}
	}
	if !met {
		least = now.Add(-watermarkAlone).UnixNano()
	}
	return max(oldest, least), err
}
