package feeds

import "time"

const (
	// minWakeInterval is the minimum time between two wake-ups. A busy partition applies thousands of
	// entries a second, and each would otherwise cause a wake-up of its own.
	minWakeInterval = 2 * time.Millisecond
	// After busyChanges changes in a period, the next wake-up comes at the period's end.
	busyPeriod  = 20 * time.Millisecond
	busyChanges = 10
)

// wakePace spaces the wake-ups of a changefeed's reader. Each ends in a request to the sink, and the
// requests cost the node and the sink far more than their content. So a busy partition sends one in each
// period. Periods follow the wall clock, so that all partitions wake together.
type wakePace struct {
	woken   time.Time
	ends    time.Time // the end of woken's period
	changes int       // read in this period
}

// due returns the earliest time for the next wake-up.
func (p *wakePace) due() time.Time {
	if p.changes >= busyChanges {
		return p.ends
	}
	return p.woken.Add(minWakeInterval)
}

// wake records a wake-up.
func (p *wakePace) wake(now time.Time) {
	if p.woken = now; !now.Before(p.ends) {
		// Unlike Truncate, Add keeps the monotonic clock.
		p.ends, p.changes = now.Add(busyPeriod-time.Duration(now.UnixNano())%busyPeriod), 0
	}
}
