package wal

import (
	"bytes"
	"cmp"
	"slices"

	"go.etcd.io/etcd/raft/v3/raftpb"
)

// Cached is Entries without the disk. It returns no entries and no error if lo isn't in memory.
func (g *Group) Cached(lo, hi, maxBytes uint64) ([]raftpb.Entry, error) {
	_, entries, err := g.fromCache(lo, hi, maxBytes)
	return entries, err
}

// Want asks ReadAhead for a group's entries from Next to Last, inclusive. It remembers how far the files were
// searched, so pass it again to continue. It holds no file open.
type Want struct {
	Group *Group
	// Next is advanced by ReadAhead. To read from another index, make a new Want.
	Next, Last uint64
	// Entries are those that the last call has found. The caller owns them. Uncommitted ones may have been
	// replaced since, which Group.Term shows.
	Entries []raftpb.Entry
	// Done says that the remaining entries are cached, or that there are none, or that Err is set.
	Done bool
	// Err is as in Group.Entries.
	Err error

	span span // has Next, during a call
	// In the file searched, entry Next doesn't lie before resume.
	searched *segment
	resume   mark
}

// ReadAhead reads about maxBytes of one file, from the oldest wanted entry on, and gives each want the entries that
// lie there. So groups that lack the same part of the log read it only once. A call may find no entries. The
// wants must be for different groups of one log.
func ReadAhead(wants []Want, maxBytes int64) {
	var open []*Want
	for i := range wants {
		if w := &wants[i]; w.locate() {
			defer w.Group.log.releaseSegment(w.span.seg)
			open = append(open, w)
		}
	}
	if len(open) == 0 {
		return
	}
	oldest := slices.MinFunc(open, func(a, b *Want) int { return cmp.Compare(a.span.seg.id, b.span.seg.id) })
	left := map[uint64]*Want{}
	for _, w := range open {
		if w.span.seg == oldest.span.seg {
			left[w.Group.id] = w
		}
	}
	c := recordCursor{seg: oldest.span.seg, win: window{chunk: minChunk}}
	err := c.collect(left, maxBytes)
	for _, w := range left {
		switch {
		case int64(w.start().off) > c.off: // the cursor hasn't reached its entries
		case err != nil:
			w.fail(err)
		default:
			w.stopAt(&c)
		}
	}
}

// locate finds the span of the next entry, and takes a reference to its file. It returns false if w is done.
func (w *Want) locate() bool {
	g := w.Group
	g.mu.RLock()
	defer g.mu.RUnlock()
	last := min(w.Last, g.mu.last)
	if cached := g.mu.cache.first(); cached != 0 {
		last = min(last, cached-1)
	}
	if w.Entries, w.Err, w.Done = nil, nil, true; w.Next > last {
		return false
	}
	if w.span, w.Err = g.spanOfLocked(w.Next); w.Err != nil {
		return false
	}
	w.span.seg.refs.Add(1)
	w.span.last, w.Done = min(w.span.last, last), false
	return true
}

// start returns the record from which the next entry has to be searched.
func (w *Want) start() mark {
	m := w.span.best(w.Next)
	if w.searched == w.span.seg && w.resume.off > m.off {
		return w.resume
	}
	return m
}

func (w *Want) stopAt(c *recordCursor) {
	w.searched, w.resume = c.seg, mark{frame: uint32(c.frame), off: uint32(c.off)}
}

func (w *Want) fail(err error) {
	w.Group.noteDamage(w.span.seg, w.span.last, err)
	w.Err, w.Done = err, true
}

// take adds the entry at the cursor, and reports whether the file has more for w.
func (w *Want) take(c *recordCursor, r recordHeader) bool {
	e, _, err := c.entry(r, w.Next, false)
	if err != nil {
		w.fail(err)
		return false
	}
	if r.size > largeBuffer {
		c.win.empty() // the entry has filled the buffer, and keeps it
	} else {
		e.Data = bytes.Clone(e.Data)
	}
	w.Entries, w.Next, w.Done = append(w.Entries, e), w.Next+1, w.Next == w.Last
	w.stopAt(c)
	return w.Next <= w.span.last
}

// collect gives the wants their entries, and removes those for which the file has no more.
func (c *recordCursor) collect(left map[uint64]*Want, maxBytes int64) error {
	for len(left) > 0 {
		if c.end >= 0 && !c.win.has(c.off, recordHeaderSize) {
			c.skipTo(firstWanted(left))
		}
		r, _, err := c.header(false)
		if err != nil {
			return err
		}
		// An entry before the span was overwritten.
		w := left[r.group]
		if w != nil && r.isEntry && r.index >= w.Next && c.off >= int64(w.span.marks[0].off) && !w.take(c, r) {
			delete(left, r.group)
		}
		if c.off += r.size; r.size > 0 && c.win.read >= maxBytes && !c.win.has(c.off, 2*int(r.size)) {
			break // the buffer is about used up
		}
	}
	return nil
}

func firstWanted(wants map[uint64]*Want) (first mark) {
	for _, w := range wants {
		if m := w.start(); first.off == 0 || m.off < first.off {
			first = m
		}
	}
	return first
}
