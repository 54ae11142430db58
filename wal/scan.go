package wal

import (
	"sync"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// scanner reads a group's entries from disk, in order. It remembers where it is in the file, so
// that continuing is cheap. Whenever its buffer is used up it consults the index again, and jumps
// forward if the next entry is known to be further on. It holds a reference to its current segment,
// so that the file isn't reused meanwhile. A scanner is for one goroutine.
type scanner struct {
	g    *Group
	next uint64
	sp   span   // a copy; sp.seg is referenced
	cuts uint64 // the group's cuts when sp was copied
	recordCursor
}

var scanners = sync.Pool{New: func() any { return new(scanner) }}

// release drops the reference to the segment. The scanner can be used again and continues at its
// next index.
func (s *scanner) release() {
	if s.sp.seg != nil {
		s.g.log.releaseSegment(s.sp.seg)
	}
	s.sp, s.seg, s.end = span{}, nil, 0
	s.win.empty()
}

// locate finds the span of the next entry and moves to the best mark in it, unless the scanner is
// already past that mark.
func (s *scanner) locate() error {
	s.g.mu.RLock()
	defer s.g.mu.RUnlock()
	sp, err := s.g.spanOfLocked(s.next)
	if err != nil {
		return err
	}
	if old := s.sp.seg; old != sp.seg {
		// The group's lock keeps the segment pinned, so it is still in the log and can't be
		// recycled before it is referenced.
		sp.seg.refs.Add(1)
		if old != nil {
			s.g.log.releaseSegment(old)
		}
		s.end, s.win.buf, s.win.chunk = 0, s.win.buf[:0], minChunk
	}
	s.sp, s.seg, s.cuts = sp, sp.seg, s.g.cuts.Load()
	s.skipTo(sp.best(s.next))
	return nil
}

// spanOfLocked returns a copy of the span that has an entry.
func (g *Group) spanOfLocked(index uint64) (span, error) {
	switch {
	case g.mu.removed:
		return span{}, ErrRemoved
	case index <= g.mu.base:
		return span{}, raft.ErrCompacted
	case index > g.mu.last:
		return span{}, raft.ErrUnavailable
	}
	return g.mu.spans[g.spanAfterLocked(index-1)], nil
}

// fill appends entries to dst, up to index max and at most limit bytes, but always at least one.
// With own set, it copies the data. Otherwise the data stays in the scanner's buffer, and fill
// returns early rather than move the buffer.
func (s *scanner) fill(dst []raftpb.Entry, max, limit uint64, own bool) ([]raftpb.Entry, error) {
	taken := uint64(0)
	// An overwrite may have cut the copied span short. Entries up to max are committed, so no later
	// overwrite affects them.
	if s.cuts != s.g.cuts.Load() {
		s.end = 0
	}
	for n := len(dst); s.next <= max; {
		// The buffer holds data of returned entries, so it must not move.
		hold := !own && len(dst) > n
		if s.end == 0 || s.next < s.sp.first || s.next > s.sp.last || s.end > 0 && !s.win.has(s.off, recordHeaderSize) {
			if hold {
				return dst, nil
			}
			if err := s.locate(); err != nil {
				return dst, err
			}
		}
		e, full, err := s.step(hold)
		if err != nil {
			s.g.noteDamage(s.sp.seg, s.sp.last, err)
			return dst, err
		}
		if full {
			return dst, nil
		}
		if e.Index == 0 {
			continue
		}
		taken += uint64(e.Size())
		if len(dst) > n && taken > limit {
			return dst, nil // the record stays the next one
		}
		if own && e.Data != nil {
			e.Data = append(make([]byte, 0, len(e.Data)), e.Data...)
		}
		dst = append(dst, e)
		s.off += int64(entrySize(&e))
		s.next++
	}
	return dst, nil
}

// step looks at the record at off. If it is the next entry, step returns it without moving past it.
// Otherwise step moves past the record. full means that the buffer would have to move although hold
// forbids it.
func (s *scanner) step(hold bool) (e raftpb.Entry, full bool, err error) {
	r, full, err := s.header(hold)
	if r.isEntry && r.group == s.g.id && r.index >= s.next {
		return s.entry(r, s.next, hold)
	}
	s.off += r.size
	return e, full, err
}

// Entries returns the entries in [lo, hi) that fit in maxBytes, and at least one, as raft's Storage
// requires. Their data is shared and must not be changed. Errors are raft.ErrCompacted (lo is
// before FirstIndex), raft.ErrUnavailable (hi is past LastIndex+1), ErrCorrupt, and read errors.
func (g *Group) Entries(lo, hi, maxBytes uint64) ([]raftpb.Entry, error) {
	cached, out, err := g.fromCache(lo, hi, maxBytes)
	if err != nil || cached == lo || lo >= hi {
		return out, err
	}
	upTo := hi - 1
	if cached != 0 {
		upTo = min(upTo, cached-1)
	}
	s := scanners.Get().(*scanner)
	s.g, s.next = g, lo
	out, err = s.fill(nil, upTo, maxBytes, true)
	s.release()
	s.g = nil
	scanners.Put(s)
	if err != nil {
		return nil, err
	}
	if n := lo + uint64(len(out)); n == upTo+1 && n < hi {
		return g.tailFromCache(out, n, hi, maxBytes)
	}
	return out, nil
}

// fromCache checks the range and serves it if lo is cached. cached is the first index in the cache,
// or lo if out is the answer.
func (g *Group) fromCache(lo, hi, maxBytes uint64) (cached uint64, out []raftpb.Entry, err error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	switch {
	case g.mu.removed:
		return 0, nil, ErrRemoved
	case lo <= g.mu.base:
		return 0, nil, raft.ErrCompacted
	case hi > g.mu.last+1:
		return 0, nil, raft.ErrUnavailable
	}
	cached = g.mu.cache.first()
	if cached == 0 || cached > lo || lo >= hi {
		return cached, nil, nil
	}
	n := min(hi-lo, 1+maxBytes/entryOverhead)
	return lo, g.mu.cache.appendTo(make([]raftpb.Entry, 0, n), lo, hi, maxBytes, 0), nil
}

// tailFromCache appends the entries from lo on to out if the cache still has them.
func (g *Group) tailFromCache(out []raftpb.Entry, lo, hi, maxBytes uint64) ([]raftpb.Entry, error) {
	size := uint64(0)
	for i := range out {
		size += uint64(out[i].Size())
	}
	g.mu.RLock()
	defer g.mu.RUnlock()
	if first := g.mu.cache.first(); first == 0 || first > lo || hi > g.mu.last+1 {
		return out, nil
	}
	return g.mu.cache.appendTo(out, lo, hi, maxBytes, size), nil
}
