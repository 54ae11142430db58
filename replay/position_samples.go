package replay

import (
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// sample is a position of the source's log that Durable may return.
type sample struct {
	position event.Position
	chain    event.Chain
	time     int64
}

// samples samples the positions between the target's checkpoint and the newest event. The samples are
// spread evenly, and the newest position is always kept.
type samples struct {
	n     int
	every uint64 // minimum distance between two samples, in log entries
	last  sample // the newest one; not yet in list
	list  [32]sample
	// event is the last event. Whoever waits for the target waits for that, so thinning must not lose it.
	event sample
}

// begin restarts the samples at a position that the target has.
func (m *samples) begin(at sample) { m.n, m.every, m.last, m.list[0], m.event = 1, 1, at, at, sample{} }

// chain sets the chain of the first position, which isn't known until the next event names it.
func (m *samples) chain(c event.Chain) {
	if m.n == 1 && m.last == m.list[0] && m.last.chain.IsZero() {
		m.last.chain, m.list[0].chain = c, c
	}
}

func (m *samples) addEvent(at sample) {
	m.add(at)
	m.event = at
}

func (m *samples) add(at sample) {
	if m.last.position.Index >= m.list[m.n-1].position.Index+m.every {
		if m.n == len(m.list) {
			m.thin()
		}
		m.list[m.n] = m.last
		m.n++
	}
	m.last = at
}

// thin drops every second sample.
func (m *samples) thin() {
	for i := range len(m.list) / 2 {
		m.list[i] = m.list[2*i]
	}
	m.n = len(m.list) / 2
	m.every *= 2
}

// at returns the last sample at or before a position, and drops the samples before it.
func (m *samples) at(p event.Position) changefeed.Reached {
	found := m.last
	if p.Compare(m.last.position) < 0 {
		i := m.n - 1
		for i > 0 && m.list[i].position.Compare(p) > 0 {
			i--
		}
		if e := m.event.position; e.Compare(m.list[i].position) > 0 && e.Compare(p) <= 0 {
			m.list[i] = m.event
		}
		found = m.list[i]
		copy(m.list[:], m.list[i:m.n])
		m.n -= i
	} else {
		m.n, m.list[0] = 1, m.last
	}
	if m.n < len(m.list)/4 {
		m.every = max(m.every/2, 1)
	}
	return changefeed.Reached{Position: found.position, Chain: found.chain, Time: found.time}
}

// counts are kept by the writer's caller, without a lock, and added to the meter from time to time.
type counts struct {
	calls, events, mutations, filtered uint64
	waited                             int64
}

// countEvery is the number of events between two updates of the meter. One event in countEvery is
// timed, and its time counts for all of them.
const countEvery = 256

// timing holds the start of a timed event and the value of counts.waited at that time. at is zero
// for the other events.
type timing struct {
	at     time.Time
	waited int64
}

func (c *counts) begin() timing {
	if c.calls++; c.calls%countEvery != 1 {
		return timing{}
	}
	return timing{time.Now(), c.waited}
}

func (c *counts) event(mutations, dropped int, t timing, m *changefeed.Meter) {
	c.events++
	c.mutations += uint64(mutations)
	c.filtered += uint64(dropped)
	if t.at.IsZero() {
		return
	}
	m.Encoding.Add(max(int64(time.Since(t.at))-(c.waited-t.waited), 0) * countEvery)
	c.publish(m)
}

func (c *counts) publish(m *changefeed.Meter) {
	m.Events.Add(c.events)
	m.Mutations.Add(c.mutations)
	m.Filtered.Add(c.filtered)
	c.events, c.mutations, c.filtered = 0, 0, 0
}
