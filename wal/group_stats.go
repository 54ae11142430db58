package wal

import (
	"sort"
	"time"
)

// GroupStats describes a group at one moment.
type GroupStats struct {
	Group       uint64
	First, Last uint64 // as FirstIndex and LastIndex
	// Bytes is the size of the retained entries on disk, exact to the distance between marks (64
	// KiB or more).
	Bytes uint64
	// Oldest is when the oldest entry left was written, zero if there is none. It is exact to the
	// second and to the distance between marks.
	Oldest time.Time
	// CapIndex is the group's last index in the segments that have to go to bring the log below its
	// disk cap. It is 0 if the log is below the cap or the group has no entries in those segments.
	// Entries in side files count as if they were in the oldest segment.
	CapIndex uint64
	// MoveIndex is the group's last index in the segments that Compact wants to free. It is 0 if the
	// group has no entries there, or has allowed them to move.
	MoveIndex uint64
	// DamagedIndex is the index up to which the group has to be truncated to get rid of entries that
	// can't be read. It is 0 if none are known.
	DamagedIndex uint64
	// Appended is the size of the entries that were appended since Open.
	Appended uint64
}

// Stats returns the group's statistics.
func (g *Group) Stats() GroupStats {
	overCap, leaving := g.log.capSegment(), g.log.leavingSegment()
	g.mu.RLock()
	defer g.mu.RUnlock()
	s := GroupStats{Group: g.id, First: g.mu.base + 1, Last: g.mu.last, Bytes: g.bytesLocked()}
	s.CapIndex, s.Appended = g.lastInLocked(overCap), g.mu.appended
	if index := g.lastInLocked(leaving); index > g.mu.floor.Index {
		s.MoveIndex = index
	}
	if g.mu.damaged > g.mu.base {
		s.DamagedIndex = g.mu.damaged
	}
	if len(g.mu.spans) > 0 {
		s.Oldest = time.Unix(int64(g.mu.spans[0].best(g.mu.spans[0].first).at), 0)
	}
	return s
}

// lastInLocked returns the group's last index in the side files and the segments up to an id, or 0.
func (g *Group) lastInLocked(id uint64) uint64 {
	n := sort.Search(len(g.mu.spans), func(i int) bool { s := g.mu.spans[i].seg; return !s.side && s.id > id })
	if n == 0 || id == 0 {
		return 0
	}
	return g.mu.spans[n-1].last
}

// Bytes returns the size on disk of the entries left.
func (g *Group) Bytes() uint64 {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.bytesLocked()
}

func (g *Group) bytesLocked() uint64 { return g.bytesAfterLocked(g.mu.base) }

// bytesAfterLocked returns the size of the retained entries after index.
func (g *Group) bytesAfterLocked(index uint64) uint64 {
	spans := g.mu.spans[g.spanAfterLocked(index):]
	if len(spans) == 0 {
		return 0
	}
	first, last := &spans[0], &spans[len(spans)-1]
	return last.before + uint64(last.bytes) - first.before - first.bytesBefore(max(index+1, first.first))
}

// Point is a sample of a group's log: the entry at Index was written at Time, and the retained
// entries before it take Before bytes.
type Point struct {
	Index  uint64
	Before uint64
	Time   time.Time
}

// Outline samples the group's log for RetainPolicy. It returns about max points, at least one per
// span, oldest first.
func (g *Group) Outline(max int) []Point {
	g.mu.RLock()
	defer g.mu.RUnlock()
	marks := 0
	for i := range g.mu.spans {
		marks += len(g.mu.spans[i].marks)
	}
	step := marks/max + 1
	var out []Point
	var before uint64
	for i := range g.mu.spans {
		s := &g.mu.spans[i]
		skip := s.bytesBefore(s.first)
		for k := 0; k < len(s.marks); k += step {
			m := s.marks[k]
			p := Point{Index: s.origin + uint64(m.index), Before: before, Time: time.Unix(int64(m.at), 0)}
			if p.Index < s.first {
				p.Index = s.first
			} else {
				p.Before += uint64(m.bytes) - skip
			}
			out = append(out, p)
		}
		before += s.retained()
	}
	return out
}
