package changefeed

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// Copy returns rows that count as being copied until they are closed, and whose waits the meter counts. WaitSource
// can't tell those: an idle stream waits all the time, and may run beside a snapshot.
func (m *Meter) Copy(rows Rows) Rows {
	m.copies.Add(1)
	return meteredRows{rows, m}
}

// Copying reports whether some rows of Copy are open.
func (m *Meter) Copying() bool { return m.copies.Load() > 0 }

// RowsBefore returns the counterparts of WaitSource and SourceNanos for the rows of Copy, up to now.
func (m *Meter) RowsBefore(now time.Time) (waited, source int64) {
	waited = m.waitRows.Load()
	if asked := m.rowsAsked.Load(); asked != 0 {
		waited += max(now.UnixNano()-asked, 0)
	}
	return waited, m.readRows.Load()
}

type meteredRows struct {
	Rows
	meter *Meter
}

func (r meteredRows) Next(ctx context.Context) (*event.Event, event.Names, error) {
	m, begin := r.meter, time.Now()
	m.rowsAsked.Store(begin.UnixNano())
	ev, names, err := r.Rows.Next(ctx)
	m.rowsAsked.Store(0)
	waited := time.Since(begin)
	if remote, ok := r.Rows.(interface{ Spent() (_, _ time.Duration) }); ok {
		reading, checking := remote.Spent()
		m.readRows.Add(int64(reading))
		m.Encoding.Add(int64(checking))
		waited -= checking
	}
	m.waitRows.Add(int64(waited))
	return ev, names, err
}

func (r meteredRows) Close() error {
	r.meter.copies.Add(-1)
	return r.Rows.Close()
}
