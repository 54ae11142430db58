package wal

import (
	"context"
	"fmt"
	"slices"
)

const (
	// Below the cap, the oldest segments are compacted if they are at least sparseSegments, and at most
	// 1/sparseShare of them is retained. The same share applies to a side file.
	sparseSegments, sparseShare = 2, 8
	// At the cap, dropped entries in side files may take 1/wasteShare of it.
	wasteShare = 16
)

// compactor frees files that hold few retained entries. mu guards all its fields.
type compactor struct {
	mu ioLock
	l  *Log
	// retained has the size of the retained entries in each file, as of the last survey. blocked says
	// whether a side file or the oldest segment has entries that may not move.
	retained map[*segment]int64
	blocked  map[*segment]bool
	oldest   *segment
	leaves   bool // the oldest segment is full, and has to leave
}

// Compact frees the oldest segments if they are over the disk cap, or hold little that is retained.
// GroupStats.MoveIndex tells each group which of its entries are in the way. Once the group has truncated
// them or called AllowMove, a later Compact copies the rest to a side file. Compact also frees the space
// of dropped entries in side files, and does what Reclaim does.
//
// No group's content changes, and appends go on meanwhile. Unless the log is poisoned, Compact may be
// called again after an error.
func (l *Log) Compact(ctx context.Context) error {
	c := &l.compactor
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		c.survey()
		if err := c.freeUnused(); err != nil {
			return err
		}
		files := c.pick()
		if files == nil {
			return nil
		}
		if err := l.moveToSideFile(ctx, files); err != nil {
			return fmt.Errorf("wal: compact %s: %w", files[len(files)-1].name, err)
		}
	}
}

// survey measures the retained entries in each file, and finds the sparse segments.
func (c *compactor) survey() {
	c.l.writer.mu.Lock() // an append that has filled a segment must have published its entries
	live := c.l.segs.snapshot()
	c.l.writer.mu.Unlock()
	c.oldest, c.retained, c.blocked = live[0], map[*segment]int64{}, map[*segment]bool{}
	for _, g := range c.l.Groups() {
		g.mu.RLock()
		for i := range g.mu.spans {
			s := &g.mu.spans[i]
			c.retained[s.seg] += max(int64(s.retained()), 1)
			if (s.seg.side || s.seg == live[0]) && !g.mayMoveLocked(s) {
				c.blocked[s.seg] = true
			}
		}
		g.mu.RUnlock()
	}
	// Only sparse segments may end the run, or it would reach into the entries of busy groups.
	sparse, retained := uint64(0), int64(0)
	for i, s := range live[:len(live)-1] {
		retained += c.retained[s]
		end := live[i+1].start
		if i+1 >= sparseSegments && retained*sparseShare <= end-live[0].start && c.retained[s]*sparseShare <= end-s.start {
			sparse = s.id
		}
	}
	c.l.sparse.Store(max(sparse, c.l.sparse.Load()))
	c.leaves = len(live) > 1 && c.oldest.id <= c.l.leavingSegment()
}

func (g *Group) mayMoveLocked(s *span) bool {
	return s.last <= g.mu.floor.Index && s.first > g.mu.damaged
}

// freeUnused frees the files without retained entries. It first makes the truncations durable: a
// recovery that misses one side file of a group uses none.
func (c *compactor) freeUnused() error {
	l, oldest := c.l, c.oldest
	unused := slices.DeleteFunc(l.segs.sideFiles(), func(s *segment) bool { return c.retained[s] > 0 })
	if len(unused) > 0 || c.leaves && c.retained[oldest] == 0 {
		if err := l.Reclaim(); err != nil {
			return err
		}
	}
	for _, s := range l.segs.retireSide(unused) {
		l.removeSideFile(s)
	}
	if l.segs.snapshot()[0] != oldest {
		c.survey()
	}
	return nil
}

// pick returns the adjacent files to merge into one side file, oldest first, or nil.
func (c *compactor) pick() []*segment {
	side := c.l.segs.sideFiles()
	if i := c.mostWasteful(side); i >= 0 {
		return c.withSmallNeighbours(side[:i+1])
	}
	if s := c.oldest; c.leaves && c.retained[s] > 0 && !c.blocked[s] {
		return c.withSmallNeighbours(append(side, s))
	}
	return nil
}

// mostWasteful returns the index of a side file that is worth copying, or -1.
func (c *compactor) mostWasteful(side []*segment) int {
	worst, most, total := -1, int64(0), int64(0)
	for i, s := range side {
		if c.blocked[s] || c.retained[s] == 0 {
			continue
		}
		if c.retained[s]*sparseShare <= s.entryBytes {
			return i
		}
		waste := s.entryBytes - c.retained[s]
		if total += waste; waste > most {
			worst, most = i, waste
		}
	}
	if c.l.overCap() == 0 || total <= c.l.diskCap.Load()/wasteShare {
		return -1
	}
	return worst
}

// withSmallNeighbours returns the last of the files, with those before it that aren't much larger. So
// side files grow to a segment's size, and an entry is copied only a logarithmic number of times.
func (c *compactor) withSmallNeighbours(files []*segment) []*segment {
	first := len(files) - 1
	for sum := c.retained[files[first]]; first > 0; first-- {
		older := c.retained[files[first-1]]
		if c.blocked[files[first-1]] || older > 2*sum || older+sum > c.l.opts.SegmentBytes {
			break
		}
		sum += older
	}
	return files[first:]
}
