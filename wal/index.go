package wal

import (
	"slices"
	"sort"
	"sync/atomic"
)

// The index of a group locates its entries in the segments, sparsely. A span is a run of
// consecutive entries within one segment, appended without overwriting: between its first and its
// last entry, the file holds no other entries of the group. An overwrite ends a span and begins
// another, so a scan within a span never meets a superseded entry.

// mark locates one entry. It takes 20 bytes.
type mark struct {
	index uint32 // relative to the span's origin
	bytes uint32 // size of the span's entries before this one
	frame uint32 // offset of the frame
	off   uint32 // offset of the record
	at    uint32 // when its frame was written, in seconds since 1970
}

type span struct {
	seg         *segment
	origin      uint64 // the index to which marks are relative
	first, last uint64 // retained entries
	before      uint64 // sum of the earlier spans' bytes, counted from any point
	bytes       uint32 // size of the entries from origin to last
	newest      uint32 // when the last entry was written, in seconds since 1970
	marks       []mark // marks[0] is at or before first
}

func emptySpan(seg *segment, first uint64) span {
	return span{seg: seg, origin: first, first: first, last: first - 1}
}

// location is the location of a record and the time when it was written.
type location struct {
	seg        *segment
	frame, off uint32
	at         int64 // ns since 1970
}

// indexBudget bounds the marks and spans of all groups together. If the index exceeds the budget,
// every second mark is dropped and new ones are set at twice the distance. The distance shrinks
// again after truncation has freed most marks.
type indexBudget struct {
	max   int64
	min   int64 // smallest distance between marks, in bytes
	count atomic.Int64
	spans atomic.Int64
	dist  atomic.Int64
}

const (
	markBytes       = 20
	spanBytes       = 72
	minMarkDistance = 64 << 10
	// Most readers are near the head. So a group's newest recentSpans have their marks at most
	// recentMarkDistance apart, however long the log is.
	recentSpans, recentMarkDistance = 2, 1 << 20
)

func (b *indexBudget) bytes() int64 { return b.count.Load()*markBytes + b.spans.Load()*spanBytes }

// mostMarks bounds the marks beyond each span's first, whatever the budget. Appends wait while they are thinned.
const mostMarks = 2 << 20

func (b *indexBudget) over() bool { return b.exceeds(1) }

// exceeds reports whether an index of so many times the size would be too large.
func (b *indexBudget) exceeds(times int64) bool {
	return times*b.bytes() > b.max || times*(b.count.Load()-b.spans.Load()) > mostMarks
}

// release takes spans with their marks out of the budget.
func (b *indexBudget) release(spans []span) {
	b.spans.Add(int64(-len(spans)))
	for i := range spans {
		b.count.Add(int64(-len(spans[i].marks)))
	}
}

// maybeRelax halves the distance between new marks when less than a quarter of the budget is in
// use.
func (b *indexBudget) maybeRelax() {
	if d := b.dist.Load(); d > b.min && !b.exceeds(4) {
		b.dist.Store(d / 2)
	}
}

// add appends the next entry to the span.
func (s *span) add(p location, size int, b *indexBudget) {
	n := len(s.marks)
	if n == 0 || int64(p.off)-int64(s.marks[n-1].off) >= min(b.dist.Load(), recentMarkDistance) {
		s.marks = append(s.marks, mark{
			index: uint32(s.last + 1 - s.origin), bytes: s.bytes, frame: p.frame, off: p.off, at: uint32(p.at / 1e9),
		})
		b.count.Add(1)
	}
	s.last++
	s.bytes += uint32(size)
	s.newest = max(s.newest, uint32(p.at/1e9))
}

// extend appends a run of entries that follows the span in its file.
func (s *span) extend(run *span, b *indexBudget) {
	had, dist := len(s.marks), b.dist.Load()
	for _, m := range run.marks {
		if n := len(s.marks); n == 0 || int64(m.off)-int64(s.marks[n-1].off) >= dist {
			m.index, m.bytes = m.index+uint32(run.origin-s.origin), m.bytes+s.bytes
			s.marks = append(s.marks, m)
		}
	}
	b.count.Add(int64(len(s.marks) - had))
	s.last, s.bytes, s.newest = run.last, s.bytes+run.bytes, max(s.newest, run.newest)
}

// best returns the last mark at or before index, from which a scan can start.
func (s *span) best(index uint64) mark {
	rel := uint32(index - s.origin)
	return s.marks[sort.Search(len(s.marks), func(i int) bool { return s.marks[i].index > rel })-1]
}

// bytesBefore returns the size of the entries from origin up to, but without, index. It is exact at
// marks and interpolates between them.
func (s *span) bytesBefore(index uint64) uint64 {
	if index > s.last {
		return uint64(s.bytes)
	}
	if index == s.origin {
		return 0
	}
	rel := uint32(index - s.origin)
	i := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].index > rel })
	m, next := s.marks[i-1], mark{index: uint32(s.last + 1 - s.origin), bytes: s.bytes}
	if i < len(s.marks) {
		next = s.marks[i]
	}
	return uint64(m.bytes) + uint64(next.bytes-m.bytes)*uint64(rel-m.index)/uint64(next.index-m.index)
}

// retained estimates the size of the entries that the span still has.
func (s *span) retained() uint64 { return uint64(s.bytes) - s.bytesBefore(s.first) }

// cut drops the entries from index on (first < index ≤ last). Readers may hold the old slice of
// marks, so its array is never written again.
func (s *span) cut(index uint64, b *indexBudget) {
	s.bytes = uint32(s.bytesBefore(index))
	s.last = index - 1
	rel := uint32(index - s.origin)
	n := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].index >= rel })
	b.count.Add(int64(n - len(s.marks)))
	s.marks = s.marks[:n:n]
}

// trim drops the entries before index (first ≤ index ≤ last), and the marks that no lookup needs
// any more.
func (s *span) trim(index uint64, b *indexBudget) {
	s.first = index
	rel := uint32(index - s.origin)
	n := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].index > rel }) - 1
	if n == 0 {
		return
	}
	b.count.Add(int64(-n))
	s.marks = append([]mark(nil), s.marks[n:]...)
}

// thin keeps the first mark, and of the others only those that are at least dist apart.
func (s *span) thin(dist int64, b *indexBudget) {
	kept := make([]mark, 1, len(s.marks)/2+2)
	kept[0] = s.marks[0]
	for _, m := range s.marks[1:] {
		if int64(m.off)-int64(kept[len(kept)-1].off) >= dist {
			kept = append(kept, m)
		}
	}
	b.count.Add(int64(len(kept) - len(s.marks)))
	s.marks = slices.Clone(kept) // without spare capacity
}
