package wal

import "sort"

// SetMaxDiskBytes replaces Options.MaxDiskBytes. Any goroutine may call it, and it never waits.
func (l *Log) SetMaxDiskBytes(n int64) { l.diskCap.Store(n) }

// MaxDiskBytes returns the disk cap of the log that the group belongs to, or 0 if it has none.
func (g *Group) MaxDiskBytes() int64 { return g.log.diskCap.Load() }

func (l *Log) segmentBytes(live []*segment) int64 {
	active := live[len(live)-1]
	return active.start + l.segs.size(active) - live[0].start
}

// cappedSideBytes returns the size at which the side files count against the cap. It is rounded down,
// because a few bytes would otherwise displace a whole segment.
func (l *Log) cappedSideBytes() int64 {
	return l.segs.sideBytes.Load() / l.opts.SegmentBytes * l.opts.SegmentBytes
}

func (l *Log) overCap() int64 { return l.excess(l.segs.snapshot()) }

// excess returns by how much these segments and the side files exceed the cap.
func (l *Log) excess(live []*segment) int64 {
	most := l.diskCap.Load()
	if most <= 0 {
		return 0
	}
	return max(l.segmentBytes(live)+l.cappedSideBytes()-most, 0)
}

// capSegment returns the id up to which files have to go to bring the log below its disk cap, 0 if it
// is below. The active segment never has to go.
func (l *Log) capSegment() uint64 {
	live := l.segs.snapshot()
	if l.excess(live) == 0 {
		return 0
	}
	return live[sort.Search(len(live)-1, func(i int) bool { return l.excess(live[i:]) == 0 })].id - 1
}

// leavingSegment returns the id up to which segments are over the cap or sparse.
func (l *Log) leavingSegment() uint64 { return max(l.capSegment(), l.sparse.Load()) }

// Reclaim frees the segments that truncations have made superfluous. Otherwise that happens with the
// next synced Append, and on a full disk none may come.
//
// A group's hard state or base record may be older than its entries. If it lies in a segment that is
// over the disk cap, or that Compact wants to free, Reclaim writes it again. No group's content changes.
// nil promises that everything written is durable.
func (l *Log) Reclaim() error {
	w := &l.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.begin(); err != nil {
		return err
	}
	last := l.leavingSegment()
	over := func(s *segment) bool { return s != nil && s.id <= last }
	for _, g := range l.Groups() {
		g.mu.Lock()
		hs, moves := g.mu.hs, over(g.mu.hsSeg)
		if over(g.mu.baseSeg) {
			g.recordBaseLocked()
		}
		g.mu.Unlock()
		if !moves {
			continue
		}
		if err := w.add(op{g: g, kind: kindHardState, hs: hs}); err != nil {
			return err
		}
	}
	if err := w.truncations(); err != nil {
		return err
	}
	return w.finish(true)
}
