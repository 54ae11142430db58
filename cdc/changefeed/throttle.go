package changefeed

import "time"

// Throttle records that the sink takes no request for d from now on. Delays that overlap count once.
func (m *Meter) Throttle(now time.Time, d time.Duration) {
	for until := now.Add(d).UnixNano(); d > 0; {
		before := m.throttledUntil.Load()
		if until <= before {
			return
		}
		if m.throttledUntil.CompareAndSwap(before, until) {
			m.Throttled.Add(until - max(before, now.UnixNano()))
			return
		}
	}
}

// ThrottledBefore returns the part of Throttled that has passed at now. A sink announces a delay at
// its start, and it may last for minutes.
func (m *Meter) ThrottledBefore(now time.Time) int64 {
	return m.Throttled.Load() - max(m.throttledUntil.Load()-now.UnixNano(), 0)
}
