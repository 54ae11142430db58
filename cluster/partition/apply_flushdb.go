package partition

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
)

const (
	// flushdbPause is the time without a further page after which a FLUSHDB counts as over.
	flushdbPause = 2 * time.Second
	// flushdbRefill is the size of later events from which a partition isn't quiet. Its writes then cause
	// compactions anyway, and one of the whole store would mostly rewrite the new rows.
	flushdbRefill = 64 << 20
)

// flushdbWatch finds the end of a FLUSHDB or FLUSHALL on a quiet partition. In a namespace that replicates, and so
// on a standby, these are many events that delete keys by name, and none of them says that it is the last.
type flushdbWatch struct {
	last   time.Time // of the last event of a FLUSHDB; zero if none is watched
	refill int       // the bytes of the events since
}

// note takes the next event, which has so many bytes.
func (w *flushdbWatch) note(ev *event.Event, size int) {
	for i := range ev.Mutations {
		if name := ev.Mutations[i].Command; name == "flushdb" || name == "flushall" {
			*w = flushdbWatch{last: time.Now()}
			return
		}
	}
	if w.refill += size; w.refill > flushdbRefill {
		*w = flushdbWatch{}
	}
}

// takeEnded reports once that a FLUSHDB is over.
func (w *flushdbWatch) takeEnded() bool {
	if w.last.IsZero() || time.Since(w.last) < flushdbPause {
		return false
	}
	*w = flushdbWatch{}
	return true
}
