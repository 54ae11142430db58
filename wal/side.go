package wal

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sort"
	"strings"
)

// A side file holds entries that have outlived their segment. Only readers want them, so losing a side
// file shortens some groups' logs, and does no other harm.
//
// It has a segment's format, and ends with its last frame. Its name is "ID-LIFE.side": the id of the
// newest segment that its entries come from, and the random life of its frames. Each group in it has a
// reset record, and then consecutive entries. Frames keep the entries' times, to the second.
//
// The segments are complete without the side files. A group with entries in side files has two
// truncate records in a row: the first names its floor, after which the segments have all entries, and
// the second its lower, real base. A release that knows no side files ignores the second.
const sideSuffix = ".side"

func parseSideName(name string) (id uint64, ok bool) {
	hex, _, _ := strings.Cut(name, "-")
	id, ok = parseSegmentName(hex + segmentSuffix)
	return id, ok && strings.HasSuffix(name, sideSuffix)
}

// AllowMove lets Compact move the entries up to index to side files. They must be entries that could be
// truncated, because the log begins after index if a side file is lost. They can't be overwritten
// afterwards. An index outside the log changes nothing.
func (g *Group) AllowMove(index uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if term, err := g.termLocked(index); err == nil && index > g.mu.floor.Index {
		g.mu.floor = Base{index, term}
	}
}

// sideSpansLocked returns the number of spans in side files. They come first.
func (g *Group) sideSpansLocked() int {
	if len(g.mu.spans) == 0 || !g.mu.spans[0].seg.side {
		return 0
	}
	return sort.Search(len(g.mu.spans), func(i int) bool { return !g.mu.spans[i].seg.side })
}

// sideWriter writes one side file.
type sideWriter struct {
	file    *segment
	summary *summary
	life    uint64
	frame   []byte // the open frame
	at      int64  // its time
	sealed  []byte // complete frames that aren't written yet
}

// sideFrameBytes is the size at which a side file's frame ends, and at which frames are written out.
const sideFrameBytes = stepBytes

func (l *Log) createSideFile(id uint64) (*sideWriter, error) {
	life := rand.Uint64()
	name := filepath.Join(l.opts.Dir, fmt.Sprintf("%016x-%016x%s", id, life, sideSuffix))
	f, err := l.opts.FS.Create(name)
	if err != nil {
		return nil, err
	}
	return &sideWriter{
		file:    &segment{id: id, name: name, f: f, seed: seed(id), side: true, disk: &l.disk},
		summary: l.newSummary(), life: life, frame: make([]byte, frameHeaderSize), sealed: encodeSegmentHeader(id, 0),
	}, nil
}

// add adds a record that was first written at the given time.
func (w *sideWriter) add(at int64, rec *record) error {
	if len(w.frame) >= sideFrameBytes || at/1e9 != w.at/1e9 {
		if err := w.sealFrame(); err != nil {
			return err
		}
	}
	w.at, w.frame = at, appendRecord(w.frame, rec.kind, rec.etype, rec.group, rec.index, rec.term, rec.body)
	if len(w.sealed) < sideFrameBytes {
		return nil
	}
	return w.writeOut()
}

func (w *sideWriter) sealFrame() error {
	n := len(w.frame) - frameHeaderSize
	if n == 0 {
		return nil
	}
	b := append(w.frame, make([]byte, int(frameSize(n))-len(w.frame))...)
	h := frameHeader{length: uint32(n), seq: w.summary.last.seq + 1, life: w.life, at: w.at}
	sealFrame(b, h, w.file.id, w.summary.end())
	w.sealed, w.frame = append(w.sealed, b...), b[:frameHeaderSize]
	return w.summary.addFrame(w.file.name, h, b)
}

// writeOut syncs each step, so that the log's own syncs don't queue behind many of them.
func (w *sideWriter) writeOut() (err error) {
	w.file.disk.step(true, func() {
		if _, err = w.file.f.WriteAt(w.sealed, w.file.size); err == nil {
			err = w.file.f.Sync()
		}
	})
	w.file.size, w.sealed = w.file.size+int64(len(w.sealed)), w.sealed[:0]
	return err
}

// finish makes the file's content durable.
func (w *sideWriter) finish() error {
	err := cmp.Or(w.sealFrame(), w.writeOut())
	w.file.written.Store(w.file.size)
	return err
}

// sidePart is one group's part of a side file.
type sidePart struct {
	base  Base
	span  span
	terms []termStart
}

// newSidePart indexes a group's entries in a side file.
func newSidePart(file *segment, s *groupSummary, index *indexBudget) sidePart {
	base := s.effects[0].base
	p := sidePart{base: base, span: emptySpan(file, base.Index+1)}
	for _, e := range s.effects[1:] {
		p.terms = append(p.terms, termStart{e.run.first, e.base.Term})
		p.span.extend(&e.run, index)
	}
	return p
}

func (l *Log) removeSideFile(s *segment) {
	l.keeper.removeSummary(s)
	if err := errors.Join(s.f.Close(), l.opts.FS.Remove(s.name)); err != nil {
		l.opts.Logger.Warn("wal: a side file can't be removed", "file", s.name, "err", err)
	}
}

// recoverSideFiles puts the entries of the named side files, oldest first, before those of the
// segments. After a crash, files may be incomplete, or overlap. Compact removes the unused ones.
func (l *Log) recoverSideFiles(names []string) error {
	found := map[uint64][]sideContent{}
	for _, name := range names {
		file, sum, err := l.openSideFile(name)
		if err != nil {
			return err
		}
		file.entryBytes = sum.entryBytes()
		l.segs.addSide(file)
		for id, s := range sum.groups {
			found[id] = append(found[id], sideContent{file, s})
		}
	}
	for id, g := range l.groups.m {
		if g.mu.floor.Index > 0 && g.recordedBase.Index < g.mu.base {
			g.prepend(g.missingParts(found[id]))
		}
	}
	l.maybeShrink()
	return nil
}

// openSideFile returns a side file with the summary of its readable frames.
func (l *Log) openSideFile(name string) (*segment, *summary, error) {
	id, _ := parseSideName(name)
	file, err := l.openFile(filepath.Join(l.opts.Dir, name), id)
	if err != nil {
		return nil, nil, err
	}
	if file.side = true; file.lost != nil {
		l.noteDamagedFile(file.name, file.lost)
		return file, l.newSummary(), nil
	}
	if sum := l.loadSummary(file); sum != nil && sum.endsIn(file) {
		file.unchecked.Store(true)
		return file, sum, nil
	}
	sum := l.newSummary()
	if eachFrame(file, func(h frameHeader, b []byte) error { return sum.addFrame(file.name, h, b) }) == nil {
		l.keeper.writeSummary(file, sum.encode(file.seed))
	}
	return file, sum, nil
}

// sideContent is one group's summary in a side file.
type sideContent struct {
	file *segment
	*groupSummary
}

func (c sideContent) has(index uint64) bool {
	return c.effects[0].base.Index < index && index <= c.effects[len(c.effects)-1].run.last
}

// missingParts returns the entries from the group's first one back to its recorded base, newest first. Of
// two files with an index, the newer one counts: the older one may be from before a removal of the group.
func (g *Group) missingParts(found []sideContent) (parts []sidePart) {
	slices.Reverse(found)
	for missing := g.mu.base; missing > g.recordedBase.Index; {
		i := slices.IndexFunc(found, func(c sideContent) bool { return c.has(missing) })
		if i < 0 {
			break
		}
		p := newSidePart(found[i].file, found[i].groupSummary, &g.log.index)
		if missing < p.span.last {
			p.span.cut(missing+1, &g.log.index)
			p.terms = slices.DeleteFunc(p.terms, func(t termStart) bool { return t.index > missing })
		}
		parts, missing = append(parts, p), p.base.Index
	}
	return parts
}

// prepend makes the group begin at its recorded base. If parts, newest first, don't reach back that
// far, it begins at its floor. The caller has chosen both positions, and may not cope with another.
func (g *Group) prepend(parts []sidePart) {
	var spans []span
	var terms []termStart
	for _, p := range slices.Backward(parts) {
		spans, terms = append(spans, p.span), append(terms, p.terms...)
		g.mu.base, g.mu.baseTerm = min(g.mu.base, p.base.Index), parts[len(parts)-1].base.Term
	}
	g.replaceSpansLocked(0, 0, spans...)
	g.mu.terms = slices.CompactFunc(append(terms, g.mu.terms...), func(a, b termStart) bool { return a.term == b.term })
	base := g.recordedBase
	if term, err := g.termLocked(base.Index); err != nil || term != base.Term {
		g.log.opts.Logger.Warn("wal: a side file is missing or damaged; a group's log begins later",
			"group", g.id, "first", g.mu.floor.Index+1, "was", base.Index+1)
		g.log.damaged.CompareAndSwap(nil, &damagedFile{filepath.Join(g.log.opts.Dir, "*"+sideSuffix), g.log.opts.Now()})
		base, g.mu.harmed = g.mu.floor, g.mu.floor.Index
		g.recordBaseLocked()
	}
	g.forgetLocked(base.Index, base.Term)
}
