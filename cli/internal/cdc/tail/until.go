package tail

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// Until is the end of a partition, as in a changefeed's definition: after the event at a position,
// or before the first event at or after a time. The zero Until never ends.
type Until struct {
	Position event.Position
	// History is the history of Position; zero if unknown.
	History event.History
	// Time is compared with the events' times, in ns since 1970.
	Time int64
}

// quiet is the longest time between an event's time and its arrival in the feed. An idle partition
// is complete up to a time when this much more has passed.
const quiet = 10 * time.Second

// past reports whether an event lies after the end.
func (u Until) past(at event.Position, t int64) bool {
	return u.Position.Index != 0 && at.Index > u.Position.Index || u.Time != 0 && t >= u.Time
}

// reached reports whether an event is the last one.
func (u Until) reached(at event.Position) bool {
	return u.Position.Index != 0 && at.Index >= u.Position.Index
}

// passed reports whether a bookmark shows that nothing before the end can follow. server is the
// time of the bookmark by its server's clock.
func (u Until) passed(at event.Position, server int64) bool {
	return u.reached(at) || u.Time != 0 && server > u.Time+int64(quiet)
}
