package wal

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
)

// moving is the part of one group's log that is being copied to a side file.
type moving struct {
	g     *Group
	base  Base
	next  uint64 // the next entry to copy
	spans []span // copies of those that aren't done
}

// moveToSideFile copies the retained entries of adjacent files to a new side file, and points the groups
// to it. The commit point is the sync of the directory. The old files stay until a Reclaim has recorded
// the groups' floors.
func (l *Log) moveToSideFile(ctx context.Context, files []*segment) error {
	// A file that a group still uses after this can't be recycled.
	for _, s := range files {
		s.refs.Add(1)
		defer l.releaseSegment(s)
	}
	groups := map[uint64]*moving{}
	for _, g := range l.Groups() {
		if m := g.movingPart(files); m != nil {
			groups[g.id] = m
		}
	}
	w, err := l.createSideFile(slices.MaxFunc(files, func(a, b *segment) int { return cmp.Compare(a.id, b.id) }).id)
	if err != nil {
		return err
	}
	if err = w.copyFiles(ctx, files, groups); err == nil {
		err = l.opts.FS.SyncDir(l.opts.Dir)
	}
	if err != nil {
		l.removeSideFile(w.file)
		return err
	}
	l.keeper.writeSummary(w.file, w.summary.encode(w.file.seed))
	w.file.entryBytes = w.summary.entryBytes()
	l.writer.mu.Lock() // no base record may be under way
	defer l.writer.mu.Unlock()
	l.segs.addSide(w.file)
	for id, m := range groups {
		m.g.useSideFile(files, w.file, w.summary.groups[id])
	}
	return nil
}

// spansInLocked returns the group's first run of spans that lie in the files. Only the overlapping side
// files that a crash leaves can have a second run.
func (g *Group) spansInLocked(files ...*segment) (from, to int) {
	in := func(s span) bool { return slices.Contains(files, s.seg) }
	from = max(slices.IndexFunc(g.mu.spans, in), 0)
	for to = from; to < len(g.mu.spans) && in(g.mu.spans[to]); {
		to++
	}
	return from, to
}

// movingPart returns the group's entries in the files, or nil if it has none there.
func (g *Group) movingPart(files []*segment) *moving {
	g.mu.RLock()
	defer g.mu.RUnlock()
	from, to := g.spansInLocked(files...)
	if from == to {
		return nil
	}
	first := g.mu.spans[from].first
	term, _ := g.termLocked(first - 1) // the base is at or before it
	return &moving{g: g, base: Base{first - 1, term}, next: first, spans: slices.Clone(g.mu.spans[from:to])}
}

// useSideFile replaces the group's spans in the old files. The group may have dropped some or all of
// their entries during the copy.
func (g *Group) useSideFile(old []*segment, file *segment, s *groupSummary) {
	g.mu.Lock()
	defer g.mu.Unlock()
	from, to := g.spansInLocked(old...)
	if from == to || !(sideContent{file, s}).has(g.mu.spans[from].first) {
		return
	}
	moved := newSidePart(file, s, &g.log.index).span
	moved.trim(g.mu.spans[from].first, &g.log.index)
	g.replaceSpansLocked(from, to, moved)
	g.recordBaseLocked()
}

func (w *sideWriter) copyFiles(ctx context.Context, files []*segment, groups map[uint64]*moving) error {
	// One pass over the files is enough, unless a crash has left them in another order than a group's spans.
	for again := true; again; {
		again = false
		for _, s := range files {
			left := maps.Clone(groups)
			maps.DeleteFunc(left, func(_ uint64, m *moving) bool { return !m.continuesIn(s) })
			again = again || len(left) > 0
			if err := w.copyFile(ctx, s, left); err != nil {
				return err
			}
		}
	}
	return w.finish()
}

func (m *moving) continuesIn(s *segment) bool { return len(m.spans) > 0 && m.spans[0].seg == s }

// copyFile copies the groups' entries from one file, and removes each group from left when it is done.
// It skips the frames that the index shows to have none of the entries.
func (w *sideWriter) copyFile(ctx context.Context, s *segment, left map[uint64]*moving) error {
	win := window{chunk: minMarkDistance}
	for off := int64(0); len(left) > 0; {
		if !win.has(off, frameHeaderSize) {
			off = max(off, firstWantedFrame(left))
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		h, b, err := win.writtenFrame(s, off)
		if err != nil {
			for _, m := range left {
				m.g.noteDamage(s, m.spans[0].last, err)
			}
			return err
		}
		err = eachRecord(s.name, off, h, b, func(p location, rec record) error {
			m := left[rec.group]
			if m == nil || !m.wants(p, &rec) {
				return nil
			}
			err := w.copyEntry(m, p.at, &rec)
			if !m.continuesIn(s) {
				delete(left, rec.group)
			}
			return err
		})
		if err != nil {
			return err
		}
		off += int64(len(b))
	}
	return nil
}

func firstWantedFrame(groups map[uint64]*moving) int64 {
	first := uint32(math.MaxUint32)
	for _, m := range groups {
		first = min(first, m.spans[0].best(m.next).frame)
	}
	return int64(first)
}

// wants reports whether a record is the next entry. One with that index before the span was overwritten.
func (m *moving) wants(p location, rec *record) bool {
	return rec.kind == kindEntry && rec.index == m.next && p.off >= m.spans[0].marks[0].off
}

func (w *sideWriter) copyEntry(m *moving, at int64, rec *record) error {
	if rec.index == m.base.Index+1 {
		if err := w.add(at, &record{kind: kindReset, group: rec.group, index: m.base.Index, term: m.base.Term}); err != nil {
			return err
		}
	}
	if m.next++; m.next > m.spans[0].last {
		m.spans = m.spans[1:]
	}
	return w.add(at, rec)
}
