package iobudget

import "time"

const (
	// A sync is long if it takes longSync more than a small one usually does.
	longSync = 4 * tolerated
	// The log has a backlog after leastSamples long syncs in a row that span backlogAfter. Any disk has a hiccup.
	backlogAfter = 250 * time.Millisecond
)

// backlogMeter notices that the log gets more than the disk takes.
//
// All writes that arrive during a sync share the next one. So under heavy writers no sync is small, and a queueMeter
// gets no samples. But syncs stay short unless the disk is near its limit, and only then do long ones follow each other
// without a break.
type backlogMeter struct {
	// A row is long syncs whose breaks are shorter than they are. A break may have quick syncs.
	large        int           // syncs of the row that aren't small
	began, ended time.Time     // of the row so far
	last         time.Duration // the time that its last sync took
}

// add takes a sync that has just ended. usual is 0 while it is unknown.
func (m *backlogMeter) add(now time.Time, small bool, took, usual time.Duration) {
	if took < usual+longSync {
		return
	}
	if start := now.Add(-took); start.Sub(m.ended) > min(took, m.last) {
		m.large, m.began = 0, start
	}
	m.ended, m.last = now, took
	if !small { // small ones may be the first syncs of a disk that is always this slow
		m.large++
	}
}

// exists reports whether the log has a backlog. It leaves time for a break and for the sync that is under way.
func (m *backlogMeter) exists(now time.Time) bool {
	return m.large >= leastSamples && m.ended.Sub(m.began) >= backlogAfter && now.Sub(m.ended) < 3*m.last
}
