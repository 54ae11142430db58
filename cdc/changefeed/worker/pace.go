package worker

import (
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/catchup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// pace compares a worker's throughput with that of the partition's writers.
type pace struct {
	// rows is about the size that the rows of snapshots so far would have in the log.
	rows       atomic.Int64
	inSnapshot atomic.Bool

	// The keeper owns the rest.
	meter      catchup.Meter
	ofSnapshot bool
	rates      catchup.Rates
}

func (p *pace) addRows(ev *event.Event) {
	const ofRow, ofElement = 96, 32
	n := 0
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		n += ofRow + len(m.Key) + len(m.Value)
		for j := range m.Elements {
			n += ofElement + len(m.Elements[j].Sub) + len(m.Elements[j].Value)
		}
	}
	p.rows.Add(int64(n))
}

// recentEntryBytes returns the average size of the entries that the changefeed holds. The average of a whole day's
// log may be far from it.
func (w *worker) recentEntryBytes(head *changefeed.Head) float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if bytes := head.Held[w.spec.Consumer()]; bytes > 0 && head.Applied.Index > w.mu.held.Index && !w.mu.held.IsZero() {
		return float64(bytes) / float64(head.Applied.Index-w.mu.held.Index)
	}
	return head.BytesPerEntry
}

// observe takes the last index of the log, and the one up to which the sink has everything. buffered is
// the size of the data that waits in the writer.
func (p *pace) observe(now time.Time, last, reached uint64, entryBytes float64, buffered int64) {
	if in := p.inSnapshot.Load(); in != p.ofSnapshot {
		p.meter, p.ofSnapshot = catchup.Meter{}, in
	}
	read, unit := float64(reached), entryBytes
	if p.ofSnapshot {
		read, unit = float64(p.rows.Load()-buffered), 1
	}
	r := p.meter.Observe(now, float64(last), read)
	p.rates = catchup.Rates{Written: r.Written * entryBytes, Read: r.Read * unit}
}

// withRates adds to a diagnosis that the changefeed can't catch up, if that is so. t may be nil.
func withRates(s *Signs, t *changefeed.Trouble) *changefeed.Trouble {
	if !s.Rates.Never() || s.Lost == "" && s.keepsUp() {
		return t
	}
	const action = "make the sink or the line faster, or write less"
	if t == nil {
		return &changefeed.Trouble{Stage: sinkStage(s), Code: changefeed.CodeSinkSlow,
			Reason: s.Rates.String(), Action: action}
	}
	t.Reason += "; " + s.Rates.String()
	if s.Lost != "" && s.Failure == nil { // waiting for the snapshot's end doesn't help
		if t.Action = action; slow(s) != nil {
			t.Action = slow(s).Action
		}
	}
	return t
}
