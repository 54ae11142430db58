package wal

import (
	"slices"
	"sort"
	"time"
)

// RetainPolicy says how much of a group's log is kept although the group's store doesn't need it.
// Consumers, Age and Bytes are independent reasons: an entry stays while any of them applies. The
// limits (MaxBytes and the disk cap) override all three.
type RetainPolicy struct {
	// Consumers keeps the entries that a registered consumer hasn't read yet, except those older
	// than ConsumerAge. A ConsumerAge of 0 means no limit.
	Consumers   bool
	ConsumerAge time.Duration
	// Age keeps entries younger than this. 0 keeps nothing by age.
	Age time.Duration
	// Bytes keeps the latest entries that fit into this size. 0 keeps nothing by size.
	Bytes uint64
	// MaxBytes limits the size of the group's log. Older entries go even if a consumer waits for
	// them. 0 means no limit.
	MaxBytes uint64
}

// RetainState holds the facts that a truncation is decided by.
type RetainState struct {
	Now time.Time
	// Recovering the group's store needs the entries above either of these indexes.
	Applied, Flushed uint64
	// Positions are the last indexes that registered consumers have read.
	Positions []uint64
	// Stats and Outline describe the group's log. Stats.CapIndex tells how far the disk cap wants
	// it truncated.
	Stats   GroupStats
	Outline []Point
}

// Index returns the index up to which the group's log can be truncated. It never exceeds Applied or
// Flushed. If it is below Stats.First, there is nothing to truncate. Age and size are only as exact
// as the outline's points, and in doubt an entry stays.
//
// The disk cap overrides every reason to keep entries, but nothing overrides Applied and Flushed.
// If CapIndex is above them, flush the store first.
func (p RetainPolicy) Index(s RetainState) uint64 {
	most := min(s.Applied, s.Flushed)
	index := most
	if p.Consumers && len(s.Positions) > 0 {
		held := slices.Min(s.Positions)
		if p.ConsumerAge > 0 {
			held = max(held, olderThan(s, s.Now.Add(-p.ConsumerAge)))
		}
		index = min(index, held)
	}
	if p.Age > 0 {
		index = min(index, olderThan(s, s.Now.Add(-p.Age)))
	}
	if p.Bytes > 0 {
		index = min(index, sizeIndex(s, p.Bytes, false))
	}
	limit := s.Stats.CapIndex
	if p.MaxBytes > 0 {
		limit = max(limit, sizeIndex(s, p.MaxBytes, true))
	}
	return min(max(index, limit), most)
}

// olderThan returns the last index that was certainly written before t. A point's time is that of
// its own entry; the entries between it and the next point may be as young as the next one.
func olderThan(s RetainState, t time.Time) uint64 {
	n := sort.Search(len(s.Outline), func(i int) bool { return !s.Outline[i].Time.Before(t.Truncate(time.Second)) })
	if n == 0 {
		return s.Stats.First - 1
	}
	return s.Outline[n-1].Index
}

// sizeIndex returns the index to truncate at so that about bytes are left: at least that many, or
// at most that many if atMost is set.
func sizeIndex(s RetainState, bytes uint64, atMost bool) uint64 {
	if s.Stats.Bytes <= bytes {
		return s.Stats.First - 1
	}
	excess := s.Stats.Bytes - bytes
	// Truncating before the first point that has at least excess bytes before it leaves at most
	// bytes.
	n := sort.Search(len(s.Outline), func(i int) bool { return s.Outline[i].Before >= excess })
	if !atMost && (n == len(s.Outline) || s.Outline[n].Before > excess) {
		n--
	}
	switch {
	case n < 0:
		return s.Stats.First - 1
	case n == len(s.Outline):
		return s.Stats.Last
	}
	return s.Outline[n].Index - 1
}

// Tail describes the part of a group's log that a consumer hasn't read yet.
type Tail struct {
	// Bytes is the size of the retained entries after the index. Oldest is when the first of them
	// was written, or slightly earlier; zero if there are none. Both are exact to the distance
	// between marks.
	Bytes  uint64
	Oldest time.Time
	// DiskLeft is the number of bytes that all groups together can still append before the disk cap
	// takes the first of these entries. -1 means that there is no cap.
	DiskLeft int64
	// Behind is the size of the full segments from the one with the first of these entries on.
	Behind int64
}

// Tail describes the entries after index.
func (g *Group) Tail(index uint64) Tail {
	t := Tail{DiskLeft: -1}
	var from *segment
	g.mu.RLock()
	if n := g.spanAfterLocked(index); n < len(g.mu.spans) {
		s := &g.mu.spans[n]
		from, t.Bytes = s.seg, g.bytesAfterLocked(index)
		t.Oldest = time.Unix(int64(s.best(max(index+1, s.first)).at), 0)
	}
	g.mu.RUnlock()
	l := g.log
	used := l.cappedSideBytes()
	if from != nil {
		live := l.segs.snapshot()
		active := live[len(live)-1]
		t.Behind = active.start - max(from.start, live[0].start)
		used += t.Behind + l.segs.size(active)
	}
	if most := l.diskCap.Load(); most > 0 {
		t.DiskLeft = max(most-used, 0)
	}
	return t
}
