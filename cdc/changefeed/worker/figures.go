package worker

import (
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// sample holds the values of a meter at one moment.
type sample struct {
	at                 time.Time
	events, bytes      uint64
	retries            uint64
	waits              [5]int64
	calls, nanos       int64
	source, target     int64
	waitRows, readRows int64
}

// window holds the samples of about the last ten seconds.
type window struct {
	samples [11]sample
	n       int // samples taken in all
}

// add adds a sample. source is the duration so far of a wait for the feed that is still going on.
func (w *window) add(now time.Time, m *changefeed.Meter, source time.Duration) {
	waitRows, readRows := m.RowsBefore(now)
	w.samples[w.n%len(w.samples)] = sample{
		at: now, events: m.Events.Load(), bytes: m.Bytes.Load(), retries: m.Retries.Load(),
		waits: [5]int64{m.WaitSource.Load() + int64(source), m.Encoding.Load(), m.WaitQuota.Load(), m.WaitSink.Load(),
			m.ThrottledBefore(now)},
		calls: m.SinkCalls.Load(), nanos: m.SinkNanos.Load(),
		source: m.SourceNanos.Load(), target: m.TargetNanos.Load(), waitRows: waitRows, readRows: readRows,
	}
	w.n++
}

// rates fills in the rates and shares over the window. It returns the average duration of a write
// and the number of retries.
func (w *window) rates(f *changefeed.Figures) (call time.Duration, retries uint64) {
	newest, oldest := w.ends()
	elapsed := newest.at.Sub(oldest.at)
	if elapsed <= 0 {
		return 0, 0
	}
	f.EventsPerSecond = float64(newest.events-oldest.events) / elapsed.Seconds()
	f.BytesPerSecond = float64(newest.bytes-oldest.bytes) / elapsed.Seconds()
	for i, share := range []*float64{&f.WaitSource, &f.Encoding, &f.WaitQuota, &f.WaitSink, &f.Throttled} {
		*share = min(max(float64(newest.waits[i]-oldest.waits[i])/float64(elapsed), 0), 1)
	}
	if calls := newest.calls - oldest.calls; calls > 0 {
		call = time.Duration((newest.nanos - oldest.nanos) / calls)
	}
	return call, newest.retries - oldest.retries
}

// busy returns how busy the clusters at the ends of a link were over the window. See Signs.
func (w *window) busy() (source, target float64) {
	newest, oldest := w.ends()
	if elapsed := newest.at.Sub(oldest.at); elapsed > 0 {
		source = min(float64(newest.source-oldest.source)/float64(elapsed), 1)
	}
	if writing := newest.nanos - oldest.nanos; writing > 0 {
		target = min(float64(newest.target-oldest.target)/float64(writing), 1)
	}
	return source, target
}

// rows returns Signs.WaitRows and Signs.RowsBusy over the window.
func (w *window) rows() (wait, busy float64) {
	newest, oldest := w.ends()
	share := func(nanos int64) float64 {
		return min(float64(max(nanos, 0))/float64(max(newest.at.Sub(oldest.at), 1)), 1)
	}
	return share(newest.waitRows - oldest.waitRows), share(newest.readRows - oldest.readRows)
}

func (w *window) ends() (newest, oldest *sample) {
	if w.n == 0 {
		return &w.samples[0], &w.samples[0]
	}
	newest = &w.samples[(w.n-1)%len(w.samples)]
	oldest = &w.samples[0]
	if w.n > len(w.samples) {
		oldest = &w.samples[w.n%len(w.samples)]
	}
	return newest, oldest
}

// trend records the lag at the last few answers to Source.Head.
type trend struct {
	points [6]struct {
		at      time.Time
		entries uint64
		bytes   float64
	}
	n int
}

func (t *trend) add(now time.Time, entries uint64, bytes float64) {
	p := &t.points[t.n%len(t.points)]
	p.at, p.entries, p.bytes = now, entries, bytes
	t.n++
}

// growth returns how many entries and bytes the lag grows by in a second; negative if it shrinks.
func (t *trend) growth() (entries, bytes float64) {
	if t.n < 2 {
		return 0, 0
	}
	newest, oldest := &t.points[(t.n-1)%len(t.points)], &t.points[0]
	if t.n > len(t.points) {
		oldest = &t.points[t.n%len(t.points)]
	}
	elapsed := newest.at.Sub(oldest.at).Seconds()
	if elapsed <= 0 {
		return 0, 0
	}
	return (float64(newest.entries) - float64(oldest.entries)) / elapsed, (newest.bytes - oldest.bytes) / elapsed
}

// eta returns the seconds until the lag is gone: 0 if there is none, -1 if it doesn't shrink.
func eta(entries uint64, growth float64) float64 {
	switch {
	case entries == 0:
		return 0
	case growth >= 0:
		return -1
	}
	return float64(entries) / -growth
}

func counts(f *changefeed.Figures, m *changefeed.Meter) {
	f.Events, f.Mutations, f.Filtered = m.Events.Load(), m.Mutations.Load(), m.Filtered.Load()
	f.Messages, f.Bytes, f.Retries = m.Messages.Load(), m.Bytes.Load(), m.Retries.Load()
	f.Snapshots, f.Buffered = m.Snapshots.Load(), m.Buffered.Load()
}
