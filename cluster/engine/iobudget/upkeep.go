package iobudget

import "math"

const (
	// Flushes and compactions may always write leastUpkeep bytes a second. That rises with their debt.
	leastUpkeep = 32 << 20
	// Their limit is at most headroom times their recent peak. In each interval, the peak fades by peakFades.
	headroom, peakFades = 4, 0.95
	// Unlimited is a throughput that no disk reaches.
	Unlimited = 1 << 36
)

// Upkeep is the flushes and compactions of all stores.
type Upkeep interface {
	// Written returns the bytes that they have written so far.
	Written() uint64
	// Debt says how far they are behind, from 0 to 1. At 1, a store begins to stall its writes.
	Debt() float64
	// Most returns the operator's bound for the bytes that they write in a second, or Unlimited.
	Most() uint64
	// Limit bounds the bytes that they write in a second. The budget never passes more than Most.
	Limit(bytesPerSecond uint64)
}

// upkeepRate sets the throughput of flushes and compactions.
type upkeepRate struct {
	total             uint64  // Written, at the end of the last interval
	limit, peak, mean float64 // bytes a second
}

// measure returns the bytes a second of the interval that has ended.
func (r *upkeepRate) measure(upkeep Upkeep, seconds float64) float64 {
	before := r.total
	r.total = upkeep.Written()
	bytesPerSecond := float64(r.total-before) / seconds
	r.mean += (bytesPerSecond - r.mean) / recentIntervals
	return bytesPerSecond
}

// adjust cuts the throughput if the queue is twice as long as tolerated. So flushes and compactions give way only after
// the window has.
func (r *upkeepRate) adjust(upkeep Upkeep, bytesPerSecond float64, tight bool, load, debt float64) {
	limit := float64(Unlimited)
	if tight && load > 2 && bytesPerSecond > 0 {
		limit = 0.9 * min(r.limit, bytesPerSecond)
	} else if tight {
		limit = 1.02 * r.limit
	}
	limit = max(limit, leastUpkeep/math.Pow(1-debt, 2))
	// RocksDB's limiter issues the tokens for 10 ms at once, and keeps them when its rate falls. Under a limit far
	// above the use, they would last for many seconds, and the next cut would come that much too late.
	r.peak = max(bytesPerSecond, r.peak*peakFades)
	r.set(upkeep, min(limit, max(headroom*r.peak, leastUpkeep)))
}

// atBound reports whether flushes and compactions use nearly all that the operator allows.
func (r *upkeepRate) atBound(upkeep Upkeep) bool { return r.mean > 0.8*float64(upkeep.Most()) }

func (r *upkeepRate) set(upkeep Upkeep, limit float64) {
	if limit = min(limit, float64(upkeep.Most())); limit != r.limit {
		r.limit = limit
		upkeep.Limit(uint64(limit))
	}
}
