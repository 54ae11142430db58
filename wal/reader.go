package wal

import (
	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// Limits of one batch of Reader.Next.
const (
	batchEntries = 4096
	batchBytes   = 1 << 20
)

// Reader reads a group's entries in order. It remembers where it is in the file, so that continuing
// is cheap. Truncation may go on meanwhile: the segment that the reader is in isn't reused before
// the reader leaves it. A Reader is for one goroutine. Close releases the segment.
type Reader struct {
	s       scanner
	entries []raftpb.Entry
}

// NewReader returns a reader whose first entry is from. It never fails: if from is compacted, Next
// says so.
func (g *Group) NewReader(from uint64) *Reader {
	return &Reader{s: scanner{g: g, next: from}}
}

// AllocateWith makes the reader call allocate for the buffer of an entry of more than 1 MiB, so that the
// caller can bound the memory of many readers. An error of allocate is returned by Next.
func (r *Reader) AllocateWith(allocate func(n int) ([]byte, error)) { r.s.win.allocate = allocate }

// Yield says that the reader needn't keep up with the appends, so that its reads aren't urgent (Options.Step).
func (r *Reader) Yield() { r.s.win.patient = true }

// Index returns the index of the next entry to be read.
func (r *Reader) Index() uint64 { return r.s.next }

// Next returns the next entries up to index max, inclusive. It returns as many as are cheap to get
// and at least one, or none after all up to max were read. The entries and their data are valid
// until the next call. max must not exceed the committed index, because an uncommitted entry may be
// replaced after it was read.
//
// Errors are raft.ErrCompacted if the next entry was truncated, raft.ErrUnavailable if max is above
// LastIndex, ErrRemoved, ErrCorrupt, and read errors. After an error the reader stays before the
// entry that failed.
func (r *Reader) Next(max uint64) ([]raftpb.Entry, error) {
	if r.s.next > max {
		return nil, nil
	}
	clear(r.entries)
	r.entries = r.entries[:0]
	done, err := r.fromCache(max)
	if done || err != nil {
		return r.entries, err
	}
	r.entries, err = r.s.fill(r.entries, min(max, r.s.next+batchEntries-1), batchBytes, false)
	if len(r.entries) > 0 {
		return r.entries, nil // the next call meets the error again
	}
	return nil, err
}

// fromCache serves the batch from the cache if its first entry is there.
func (r *Reader) fromCache(max uint64) (done bool, err error) {
	g := r.s.g
	g.mu.RLock()
	defer g.mu.RUnlock()
	switch {
	case g.mu.removed:
		return false, ErrRemoved
	case r.s.next <= g.mu.base:
		return false, raft.ErrCompacted
	case max > g.mu.last:
		return false, raft.ErrUnavailable
	}
	if first := g.mu.cache.first(); first == 0 || first > r.s.next {
		return false, nil
	}
	hi := min(max+1, r.s.next+batchEntries)
	r.entries = g.mu.cache.appendTo(r.entries, r.s.next, hi, batchBytes, 0)
	r.s.next += uint64(len(r.entries))
	return true, nil
}

// Close releases the reader's segment and its memory.
func (r *Reader) Close() {
	r.s.release()
	r.entries = nil
}
