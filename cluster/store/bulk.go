package store

import (
	"bytes"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// A restore or a full sync brings many new keys in ascending order. Its events look like any others, so
// each replica recognizes such a bulk load by their keys. That changes only what a commit costs: the
// engine ingests the rows, the cache doesn't take them, and the next keys are known to be absent.

const (
	// Each byte of a new key that follows the key before earns a byte of credit. A load begins at
	// bulkCredit, and ends at none.
	bulkCredit = 4 << 20
	// Each byte of another key costs strayCost. So new keys in random order, of which half ascend,
	// earn nothing.
	strayCost = 4
	// The credit falls by leastBulkRate a second. Keys that ascend slowly, such as ids of orders, are
	// an application's own writes, and should be cached.
	leastBulkRate = 1 << 20
	// A survey is given up if the rows after the last key take more than surveyBytes. They may all be
	// deleted ones, and a seek would walk over them.
	surveyBytes = 1 << 20
)

// bulkLoad recognizes bulk loads. Only the goroutine that applies uses it.
type bulkLoad struct {
	on     bool
	credit int
	time   int64  // of the last event
	last   []byte // the key of the last mutation

	// While vacant is set, no key in (after, before) has a meta row or a tombstone. An empty before is
	// above all keys.
	vacant        bool
	after, before []byte
	// Bytes that were loaded since the last survey was due, within the vacancy and in all.
	covered, loaded int
}

// passTime takes the time of the next event.
func (l *bulkLoad) passTime(now int64) {
	// The bound keeps the product from overflowing. It is longer than any credit lasts.
	passed := min(max(time.Duration(now-l.time), 0), time.Minute)
	l.earn(-int(passed * leastBulkRate / time.Second))
	l.time = now
}

// note takes the next mutation, whose rows have so many bytes.
func (l *bulkLoad) note(m *event.Mutation, size int) {
	if l.covers(m.Key) {
		l.after, l.covered = append(l.after[:0], m.Key...), l.covered+size
	}
	order := bytes.Compare(m.Key, l.last)
	l.last = append(l.last[:0], m.Key...)
	switch {
	case order > 0 && !m.Before.Exists:
		l.earn(size)
	case order != 0:
		l.earn(-strayCost * size)
	case l.on && m.Op.OnElements(): // a further piece of a collection keeps a load going, but begins none
		l.earn(size)
	}
	l.loaded += size
}

func (l *bulkLoad) earn(bytes int) {
	l.credit = min(max(l.credit+bytes, 0), 2*bulkCredit)
	l.on = l.credit >= bulkCredit || l.on && l.credit > 0
	l.vacant = l.vacant && l.on
}

func (l *bulkLoad) covers(key []byte) bool {
	return l.vacant && bytes.Compare(key, l.after) > 0 && (len(l.before) == 0 || bytes.Compare(key, l.before) < 0)
}

// maybeSurvey finds out how far the keys after the last one are absent. The engine must have the rows of
// all mutations that were noted.
func (l *bulkLoad) maybeSurvey(e *preload.Engine) {
	if !l.on || l.loaded < bulkCredit {
		return
	}
	// The last key may have been overtaken. A survey from there would find a vacancy that ends at once.
	serves := l.vacant && l.covered > l.loaded/4
	if l.covered, l.loaded = 0, 0; serves || e.Slow() { // this goroutine must not wait for a slow disk
		return
	}
	l.vacant = false
	l.after, l.before = append(l.after[:0], l.last...), l.before[:0]
	for _, family := range [...]byte{famMeta, famTombstone} {
		lower, upper := keyRange([]byte{family}, append(bytes.Clone(l.after), 0), l.before)
		// After an error, keys are looked up one by one, and those reads report it.
		if size, err := e.Size(lower, upper); err != nil || size > surveyBytes {
			return
		}
		if scan(e, lower, upper, l.endVacancyAt) != nil {
			return
		}
	}
	l.vacant = true
}

// endVacancyAt takes the first meta row or tombstone that a survey finds.
func (l *bulkLoad) endVacancyAt(row, _ []byte) (more bool, err error) {
	if row[0] == famMeta {
		l.before = append(l.before[:0], row[1:]...)
		return false, nil
	}
	var ok bool
	if l.before, _, ok = cutEscaped(l.before[:0], row[1:]); !ok {
		return false, corruptf("tombstone row: key % x", clip(row))
	}
	return false, nil
}

// Vacant reports whether a key is known to have neither a meta row nor a tombstone. It reads nothing,
// and is false except during a bulk load. Only the goroutine that applies may call it.
func (s *Store) Vacant(key []byte) bool { return s.bulk.covers(key) }
