package partition

import (
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// exactAfter is the lag from which a consumer's next event is read. Below it, the log's index is exact enough.
const exactAfter = 2 * time.Second

// unreadTimes knows when the consumers' oldest unread events were written. The log's index has a time only every
// 64 KiB or more, which in a quiet partition may be days before that. Any goroutine may use it.
type unreadTimes struct {
	// known has the times of the last call, by the consumers' positions. So a stopped consumer costs one read.
	known atomic.Pointer[map[event.Position]time.Time]
}

// refine replaces the consumers' lags from the index by exact ones. A lag stays if its event can't be read.
func (u *unreadTimes) refine(r *Replica, now time.Time, consumers []event.Consumer) {
	before, known := u.known.Load(), map[event.Position]time.Time{}
	for i := range consumers {
		c := &consumers[i]
		if c.Lost || c.Lag < exactAfter {
			continue
		}
		written := known[c.Position]
		if written.IsZero() && before != nil {
			written = (*before)[c.Position]
		}
		if written.IsZero() {
			next, err := (&search{replica: r}).from(max(c.Position.Index+1, r.FirstIndex()))
			if err != nil || next.at.IsZero() {
				continue
			}
			written = time.Unix(0, next.time).Truncate(time.Millisecond) // the rest counts events
		}
		known[c.Position], c.Lag = written, max(now.Sub(written), 0)
	}
	u.known.Store(&known)
}
