// Package catchup tells whether a reader of a log gains on its writers. It reads no clock.
package catchup

import (
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
)

// Rates are the throughputs of a log's writers and of one reader, in bytes a second.
type Rates struct{ Written, Read float64 }

// Never reports whether the reader makes progress, but too little ever to catch up.
func (r Rates) Never() bool { return r.Read > 0 && r.Read < r.Written*keepsUp }

// keepsUp is the share of the writers' throughput from which a difference may be an error of measurement.
const keepsUp = 0.95

// String describes a reader that never catches up.
func (r Rates) String() string {
	return fmt.Sprintf("it can't catch up: it reads %s/s, and %s/s are written",
		bytesize.Text(int64(r.Read)), bytesize.Text(int64(r.Written)))
}

// Period is the time over which a Meter measures.
const Period = 30 * time.Second

// Meter measures Rates. The zero value is ready.
type Meter struct {
	since         time.Time
	written, read float64
	rates         Rates
}

// Observe takes the totals so far. It returns the rates of the last whole Period, or zero before that.
func (m *Meter) Observe(now time.Time, written, read float64) Rates {
	took := now.Sub(m.since)
	if took < Period {
		return m.rates
	}
	if m.rates = (Rates{}); took < 2*Period { // otherwise nobody has watched
		m.rates = Rates{(written - m.written) / took.Seconds(), (read - m.read) / took.Seconds()}
	}
	m.since, m.written, m.read = now, written, read
	return m.rates
}
