package iobudget

import (
	"slices"
	"time"
)

const (
	// A latency is taken from leastSamples to mostSamples operations.
	leastSamples, mostSamples = 4, 256
	// The usual latency is the lowest of the last one or two periods of usualFor.
	usualFor = 30 * time.Second
)

// queueMeter finds the time that one kind of small operation spends in the disk's queue.
type queueMeter struct {
	samples []time.Duration
	// lowest has the lowest latencies of this period and the one before.
	lowest [2]time.Duration
	ends   time.Time
}

func (m *queueMeter) add(took time.Duration) {
	if len(m.samples) < mostSamples {
		m.samples = append(m.samples, took)
	}
}

// take returns the time in the queue, as a multiple of the tolerated one, or false if there are too few samples.
//
// A queue delays all operations, and a busy CPU or a hiccup only some. So the lower quartile counts.
func (m *queueMeter) take(now time.Time) (load float64, ok bool) {
	if len(m.samples) < leastSamples {
		return 0, false
	}
	slices.Sort(m.samples)
	latency := m.samples[(len(m.samples)-1)/4]
	m.samples = m.samples[:0]
	if now.After(m.ends) {
		if m.ends.IsZero() {
			m.lowest[0] = latency
		}
		m.lowest, m.ends = [2]time.Duration{latency, m.lowest[0]}, now.Add(usualFor)
	}
	m.lowest[0] = min(m.lowest[0], latency)
	return float64(latency-m.usual()) / float64(max(tolerated, m.usual())), true
}

func (m *queueMeter) usual() time.Duration { return min(m.lowest[0], m.lowest[1]) }
