package message

import (
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// counts are the filling goroutine's counters. They are added to the meter now and then.
type counts struct {
	events, mutations, filtered uint64
	encoding                    int64
	waited                      int64 // ns spent in waits, which don't count as encoding
	calls                       uint64
}

// publishEvery is the number of events after which the counts are published.
const publishEvery = 1024

func (c *counts) publish(m *changefeed.Meter) {
	m.Events.Add(c.events)
	m.Mutations.Add(c.mutations)
	m.Filtered.Add(c.filtered)
	m.Encoding.Add(c.encoding)
	*c = counts{waited: c.waited, calls: c.calls}
}

// sampled is the number of calls for each one that is measured. Reading the clock is expensive
// compared with a call.
const sampled = 64

// alwaysTimed is the number of mutations from which on every call is measured.
const alwaysTimed = 64

// timed calls do and counts its duration, without waits, as encoding time.
func (c *counts) timed(mutations int, do func() error) error {
	weight := int64(1)
	c.calls++
	if mutations < alwaysTimed {
		if weight = sampled; c.calls%sampled != 0 {
			return do()
		}
	}
	begin, waited := time.Now(), c.waited
	err := do()
	c.encoding += weight * max(int64(time.Since(begin))-(c.waited-waited), 0)
	return err
}
