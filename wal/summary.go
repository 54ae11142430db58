package wal

import (
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// summary holds the effects of a file's frames on the groups, without the entries' data. Recovery
// applies nothing but summaries. It reads a stored one if there is one, and makes it from the frames
// otherwise.
type summary struct {
	// first and last are the headers of the first and the last frame. last.seq is 0 if there is none.
	first, last frameHeader
	lastOffset  int64
	groups      map[uint64]*groupSummary
	index       indexBudget // counts and spaces the marks of the runs
}

// groupSummary is one group's part of a summary.
type groupSummary struct {
	effects []effect
	hs      raftpb.HardState // the last one, unless a removal follows it
}

// effect is a reset, a truncation, a removal, a run of entries of one term, or a Group.Settle.
type effect struct {
	kind uint8
	// base is the record's position. Of a run it has only the term.
	base Base
	// floor belongs to the truncation of a group with entries in side files; see side.go.
	floor Base
	run   span
}

// kindSettled is the kind of the effect of Group.Settle. No record has this kind.
const kindSettled = 254

// summaryMarks is the number of marks to which a summary is thinned before it is stored, besides the
// first mark of each run. A start then reads about a thousandth of the log.
const summaryMarks = 4096

func (l *Log) newSummary() *summary {
	s := &summary{groups: map[uint64]*groupSummary{}}
	s.index.dist.Store(l.index.dist.Load())
	return s
}

// end returns the offset after the last frame.
func (s *summary) end() int64 {
	if s.last.seq == 0 {
		return segmentHeaderSize
	}
	return s.lastOffset + frameSize(int(s.last.length))
}

func (s *summary) group(id uint64) *groupSummary {
	g := s.groups[id]
	if g == nil {
		g = &groupSummary{}
		s.groups[id] = g
	}
	return g
}

// addFrame adds the frame b, which lies at the summary's end in the named file.
func (s *summary) addFrame(file string, h frameHeader, b []byte) error {
	off := s.end()
	var g *groupSummary
	var before record
	err := eachRecord(file, off, h, b, func(p location, rec record) error {
		if g == nil || rec.group != before.group {
			g, before = s.group(rec.group), record{}
		}
		if rec.kind == kindTruncate && before.kind == kindTruncate && rec.index < before.index {
			e := &g.effects[len(g.effects)-1]
			e.floor, e.base = e.base, Base{rec.index, rec.term}
		} else {
			g.add(p, &rec, &s.index)
		}
		before = rec
		return nil
	})
	if s.last.seq == 0 {
		s.first = h
	}
	s.last, s.lastOffset = h, off
	return err
}

func (g *groupSummary) add(p location, rec *record, index *indexBudget) {
	switch rec.kind {
	case kindEntry:
		if n := len(g.effects); n == 0 || !g.effects[n-1].continuesWith(rec) {
			g.effects = append(g.effects, effect{kind: kindEntry, base: Base{Term: rec.term}, run: emptySpan(nil, rec.index)})
		}
		g.effects[len(g.effects)-1].run.add(p, rec.size, index)
	case kindHardState:
		g.hs = rec.hardState()
	case kindRemove:
		*g = groupSummary{effects: []effect{{kind: kindRemove}}}
	default:
		g.effects = append(g.effects, effect{kind: rec.kind, base: Base{rec.index, rec.term}})
	}
}

func (e *effect) continuesWith(rec *record) bool {
	return e.kind == kindEntry && e.base.Term == rec.term && e.run.last+1 == rec.index
}

// addSettled notes that a group's entries up to index are settled.
func (s *summary) addSettled(group, index uint64) {
	g := s.group(group)
	g.effects = append(g.effects, effect{kind: kindSettled, base: Base{Index: index}})
}

// thin reduces the marks to summaryMarks.
func (s *summary) thin() {
	var runs []*span
	for _, g := range s.groups {
		for i := range g.effects {
			if g.effects[i].kind == kindEntry {
				runs = append(runs, &g.effects[i].run)
			}
		}
	}
	for dist := int64(2 * minMarkDistance); s.index.count.Load() > int64(summaryMarks+len(runs)); dist *= 2 {
		for _, run := range runs {
			run.thin(dist, &s.index)
		}
	}
}

// entryBytes returns the size of all entries.
func (s *summary) entryBytes() (n int64) {
	for _, g := range s.groups {
		for i := range g.effects {
			n += int64(g.effects[i].run.bytes)
		}
	}
	return n
}
