package wal

import (
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// Group is one raft group's part of the log. Its methods may be called from any goroutine, also
// during an Append.
type Group struct {
	id  uint64
	log *Log

	mu struct {
		sync.RWMutex
		removed  bool
		hs       raftpb.HardState
		base     uint64 // entries up to this index are dropped
		baseTerm uint64
		last     uint64
		appended uint64 // bytes of entries since Open
		fresh    bool   // the next entry begins a span
		spans    []span
		terms    []termStart // by index; terms[0].index may be before the first entry
		cache    cache
		// The segments that recovery needs for this group: those of its hard state and of its base
		// record, and pin, the oldest of all.
		hsSeg, baseSeg, pin *segment
		// truncating says that base was raised and the log has no record of it yet.
		truncating bool
		// The entries up to settled aren't needed for recovery, and those up to floor may be in side
		// files. Some entry up to damaged can't be read.
		settled, damaged uint64
		floor            Base
		// harmed is the last entry in a damaged file, until the second truncation beyond it.
		harmed uint64
	}

	// cuts counts how often entries were replaced. When it changes, a scanner has to locate its
	// next entry again.
	cuts atomic.Uint64

	// Used by the writer only: the group's base and last index after the updates checked so far.
	nextBase, nextLast uint64
	// Used by recovery only: the error to report unless a later record closes the gap before the
	// entries (see replayRun), and the position in the last truncate record.
	gapErr       error
	recordedBase Base
}

// termStart says that the entries from index on have this term.
type termStart struct{ index, term uint64 }

// ID returns the group's id.
func (g *Group) ID() uint64 { return g.id }

// HardState returns the last hard state appended, or an empty one.
func (g *Group) HardState() raftpb.HardState {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.mu.hs
}

// FirstIndex returns the index of the oldest entry left. If there is none, it returns the index of
// the next entry.
func (g *Group) FirstIndex() uint64 {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.mu.base + 1
}

// LastIndex returns the index of the last entry. If there is none, it returns FirstIndex - 1.
func (g *Group) LastIndex() uint64 {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.mu.last
}

// Term returns the term of entry i, which may also be FirstIndex - 1. It never reads the disk.
// Errors are raft.ErrCompacted and raft.ErrUnavailable.
func (g *Group) Term(i uint64) (uint64, error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.termLocked(i)
}

func (g *Group) termLocked(i uint64) (uint64, error) {
	switch {
	case i < g.mu.base:
		return 0, raft.ErrCompacted
	case i == g.mu.base:
		return g.mu.baseTerm, nil
	case i > g.mu.last:
		return 0, raft.ErrUnavailable
	}
	n := sort.Search(len(g.mu.terms), func(k int) bool { return g.mu.terms[k].index > i })
	return g.mu.terms[n-1].term, nil
}

// Truncate drops the entries up to index and keeps the term of index. Readers lose them at once.
// The next Append of any group writes the truncation record, and disk space is freed only after
// that. A crash before that brings the entries back. An index below FirstIndex changes nothing. An
// index above LastIndex is raft.ErrUnavailable.
func (g *Group) Truncate(index uint64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.removed {
		return fmt.Errorf("truncate group %d: %w", g.id, ErrRemoved)
	}
	if index <= g.mu.base {
		return nil
	}
	term, err := g.termLocked(index)
	if err != nil {
		return fmt.Errorf("truncate group %d to %d, last is %d: %w", g.id, index, g.mu.last, err)
	}
	if g.mu.harmed <= g.mu.base {
		g.mu.harmed = 0
	}
	g.forgetLocked(index, term)
	g.recordBaseLocked()
	return nil
}

// recordBaseLocked makes the next append write the group's base.
func (g *Group) recordBaseLocked() {
	if !g.mu.truncating {
		g.mu.truncating = true
		g.log.queueTruncation(g)
	}
}

// spanAfterLocked returns the number of spans that end at or before index.
func (g *Group) spanAfterLocked(index uint64) int {
	return sort.Search(len(g.mu.spans), func(i int) bool { return g.mu.spans[i].last > index })
}

// replaceSpansLocked replaces the spans in [from, to) by others, whose marks are counted already.
func (g *Group) replaceSpansLocked(from, to int, with ...span) {
	g.log.index.release(g.mu.spans[from:to])
	g.log.index.spans.Add(int64(len(with)))
	spans := slices.Replace(g.mu.spans, from, to, with...)
	for i := max(from, 1); i < len(spans) && len(with) > 0; i++ {
		spans[i].before = spans[i-1].before + uint64(spans[i-1].bytes)
	}
	if g.mu.spans = spans; len(spans) < cap(spans)/4 {
		g.mu.spans = append([]span(nil), spans...)
	}
}

// forgetLocked drops the entries up to index and makes it the base.
func (g *Group) forgetLocked(index, term uint64) {
	b := &g.log.index
	if n := g.spanAfterLocked(index); n > 0 {
		g.replaceSpansLocked(0, n)
	}
	if len(g.mu.spans) > 0 && g.mu.spans[0].first <= index {
		g.mu.spans[0].trim(index+1, b)
	}
	t := sort.Search(len(g.mu.terms), func(k int) bool { return g.mu.terms[k].index > index+1 })
	if t > 1 {
		g.mu.terms = append([]termStart(nil), g.mu.terms[t-1:]...)
	}
	g.mu.cache.dropThrough(index)
	g.mu.base, g.mu.baseTerm = index, term
	b.maybeRelax()
}

// cutLocked drops the entries from index on, because new ones are about to replace them.
func (g *Group) cutLocked(index uint64) {
	g.cuts.Add(1)
	b := &g.log.index
	for n := len(g.mu.spans); n > 0 && g.mu.spans[n-1].first >= index; n-- {
		g.replaceSpansLocked(n-1, n)
	}
	if n := len(g.mu.spans); n > 0 && g.mu.spans[n-1].last >= index {
		g.mu.spans[n-1].cut(index, b)
	}
	t := sort.Search(len(g.mu.terms), func(k int) bool { return g.mu.terms[k].index >= index })
	g.mu.terms = g.mu.terms[:t]
	g.mu.cache.cut(index)
	g.mu.last, g.mu.fresh = index-1, true
	g.mu.settled, g.mu.damaged = min(g.mu.settled, g.mu.last), min(g.mu.damaged, g.mu.last)
}

// addLocked adds one entry, of size bytes in the file, to the index. Its index follows last or
// overwrites.
func (g *Group) addLocked(p location, index, term uint64, size int) {
	g.spanForLocked(p.seg, index, term).add(p, size, &g.log.index)
	g.mu.last = index
}

// spanForLocked prepares the group for entries of a term from index on, and returns the span for them.
func (g *Group) spanForLocked(seg *segment, index, term uint64) *span {
	if index <= g.mu.last {
		g.cutLocked(index)
	}
	if n := len(g.mu.spans); n == 0 || g.mu.fresh || g.mu.spans[n-1].seg != seg {
		g.replaceSpansLocked(n, n, emptySpan(seg, index))
		g.mu.fresh = false
		if b := &g.log.index; n >= recentSpans {
			g.mu.spans[n-recentSpans].thin(b.dist.Load(), b)
		}
	}
	if t := len(g.mu.terms); t == 0 || g.mu.terms[t-1].term != term {
		g.mu.terms = append(g.mu.terms, termStart{index, term})
	}
	return &g.mu.spans[len(g.mu.spans)-1]
}

// resetLocked drops all entries; the next one is index+1.
func (g *Group) resetLocked(index, term uint64, seg *segment) {
	g.cuts.Add(1)
	g.log.index.release(g.mu.spans)
	g.mu.settled, g.mu.damaged, g.mu.harmed, g.mu.floor = 0, 0, 0, Base{}
	g.mu.spans, g.mu.terms, g.mu.truncating = nil, nil, false
	g.mu.cache.drop(len(g.mu.cache.entries) - g.mu.cache.head)
	g.mu.base, g.mu.baseTerm, g.mu.last = index, term, index
	g.mu.baseSeg = seg
}

// repinLocked moves the group's pin to the oldest segment that the group needs. While a truncation
// isn't recorded, the old pin stays: a recovery without that record needs the truncated entries.
func (g *Group) repinLocked() {
	if g.mu.truncating {
		return
	}
	pin := older(g.mu.hsSeg, g.mu.baseSeg)
	if n := g.sideSpansLocked(); n < len(g.mu.spans) {
		pin = older(pin, g.mu.spans[n].seg)
	}
	if pin != g.mu.pin {
		g.log.segs.move(g.mu.pin, pin)
		g.mu.pin = pin
	}
}

func older(a, b *segment) *segment {
	if a == nil || b != nil && b.id < a.id {
		return b
	}
	return a
}
