package partition

import "time"

// clockPatience is the number of election timeouts for which a new leader waits for its node to compare
// its clock. Then it serves anyway, because the nodes that could decide may be gone for good.
const clockPatience = 5

// NoteClock tells the replica that WallClock.Checked may have changed.
func (r *Replica) NoteClock() { r.box.poke() }

// awaitsClock reports whether this leader must not use its node's time yet. The nodes that have elected
// it answer the question for their clocks as well, so it normally doesn't wait.
func (r *Replica) awaitsClock() bool {
	if r.opts.Wall.Checked() {
		return false
	}
	if r.unchecked.term != r.leadership.Term {
		r.unchecked.term, r.unchecked.since = r.leadership.Term, time.Now()
	}
	return time.Since(r.unchecked.since) < clockPatience*r.opts.Node.ElectionTimeout()
}

// unchecked says since when the leader of a term has waited for its node to compare its clock.
type unchecked struct {
	term  uint64
	since time.Time
}

// expiredUntil returns the time in ms up to which keys and fields may be removed as expired. The
// partition's own time may be ahead of now (time_repair.go). Where it replicates, that alone removes nothing.
func (e *expirer) expiredUntil(now time.Time) int64 {
	if e.peers.Replicates() {
		return now.UnixMilli()
	}
	return max(now.UnixMilli(), e.proposer.clock.Wall(0))
}
