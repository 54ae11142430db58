package wal

import (
	"fmt"
	"time"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"
)

// Base is the position before a group's first entry. A snapshot stands for everything up to it.
type Base struct{ Index, Term uint64 }

// Update is one raft group's part of an Append. It takes effect in the order snapshot, entries,
// hard state.
type Update struct {
	Group uint64
	// HardState is written unless it is empty.
	HardState raftpb.HardState
	// Entries are consecutive. The first one follows LastIndex, or replaces the existing entries
	// from its index on. The log keeps the entries and their data in its cache: nobody may change
	// them afterwards.
	Entries []raftpb.Entry
	// Snapshot drops all entries; the next one is Snapshot.Index+1. It is synced even without
	// MustSync.
	Snapshot *Base
	// MustSync makes Append return only after the update is durable. An update without it becomes
	// durable with the next one that has it.
	MustSync bool
}

// writer writes frames. mu guards all its fields.
type writer struct {
	mu       ioLock
	l        *Log
	life     uint64
	first    bool   // the next frame is the first of this life
	seq      uint64 // number of the last frame
	active   *segment
	summary  *summary    // of active
	direct   *directFile // active's file; may be nil
	off      int64
	dirty    bool  // frames were written since the last sync
	unsynced int64 // their bytes
	closed   bool
	limit    int // bytes of records after which a frame is written out

	at      int64
	buf     []byte
	ops     []op
	located int // ops[:located] are in written frames
}

// op is the effect on a group of one record, or of one run of entries in a frame. publish applies
// it after the write (and the sync, if there is one).
type op struct {
	g        *Group
	kind     uint8
	entries  []raftpb.Entry
	hs       raftpb.HardState
	base     Base
	off      int // offset of the first record within the frame
	location location
}

const (
	softFrame = 4 << 20 // limit for a frame's records, unless a single one is larger
	keepBuf   = 8 << 20 // a buffer larger than this isn't kept

	maxShortRecord = recordHeaderSize + 8 // the largest record that isn't an entry
)

func (w *writer) start(l *Log, life uint64) {
	w.l, w.life, w.first = l, life, true
	w.limit = int(min(softFrame, l.opts.SegmentBytes/4))
	w.buf = make([]byte, frameHeaderSize, 256<<10)
}

// Append writes the updates of any number of groups with one write and at most one sync. It takes
// several writes if the updates exceed 4 MiB or the segment is full.
//
// nil promises that readers see the updates. If any update has MustSync, nil also promises that all
// of them, and everything appended before, are durable. Readers see each group's update as a whole
// or not at all. A crash may leave a prefix of the updates that weren't synced.
//
// ErrGap and ErrTooLarge mean that nothing was written. ErrPoisoned names file and cause: it is
// unknown how much is durable, and the process has to exit. Concurrent calls wait for each other.
// Updates of one group take effect in order.
func (l *Log) Append(updates []Update) error {
	w := &l.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.begin(); err != nil {
		return err
	}
	if err := w.check(updates); err != nil {
		return err
	}
	sync := false
	if err := w.truncations(); err != nil {
		return err
	}
	for i := range updates {
		sync = sync || updates[i].MustSync || updates[i].Snapshot != nil
		if err := w.update(&updates[i]); err != nil {
			return err
		}
	}
	return w.finish(sync)
}

// begin resets the buffers for an append.
func (w *writer) begin() error {
	if w.closed {
		return ErrClosed
	}
	// After a failed sync Linux marks the pages clean. A later sync would succeed, and vouch for
	// frames that are gone.
	if err := w.l.Err(); err != nil {
		return err
	}
	w.at = w.l.opts.Now().UnixNano()
	w.buf, w.located = w.buf[:frameHeaderSize], 0
	clear(w.ops)
	w.ops = w.ops[:0]
	return nil
}

// check refuses updates whose entries leave a gap or are too large, before anything is written.
func (w *writer) check(updates []Update) error {
	for i := range updates {
		g := w.l.Group(updates[i].Group)
		g.mu.RLock()
		g.nextBase, g.nextLast = max(g.mu.base, g.mu.floor.Index), g.mu.last
		removed := g.mu.removed
		g.mu.RUnlock()
		if removed {
			return fmt.Errorf("append to group %d: %w", g.id, ErrRemoved)
		}
	}
	for i := range updates {
		if err := updates[i].check(w.l.Group(updates[i].Group)); err != nil {
			return fmt.Errorf("append to group %d: %w", updates[i].Group, err)
		}
	}
	return nil
}

func (u *Update) check(g *Group) error {
	if u.Snapshot != nil {
		g.nextBase, g.nextLast = u.Snapshot.Index, u.Snapshot.Index
	}
	if g.nextLast > maxIndex || u.HardState.Commit > maxIndex {
		return fmt.Errorf("%w: base %d, commit %d, at most %d is possible", ErrTooLarge, g.nextLast, u.HardState.Commit, uint64(maxIndex))
	}
	if len(u.Entries) == 0 {
		return nil
	}
	first := u.Entries[0].Index
	if first <= g.nextBase || first > g.nextLast+1 {
		return fmt.Errorf("%w: first entry is %d, want %d to %d", ErrGap, first, g.nextBase+1, g.nextLast+1)
	}
	for i := range u.Entries {
		if u.Entries[i].Index != first+uint64(i) {
			return fmt.Errorf("%w: entry %d is followed by %d", ErrGap, first+uint64(i)-1, u.Entries[i].Index)
		}
		if len(u.Entries[i].Data) > MaxEntryBytes {
			return fmt.Errorf("%w: entry %d has %d bytes, at most %d are possible", ErrTooLarge, u.Entries[i].Index, len(u.Entries[i].Data), MaxEntryBytes)
		}
	}
	g.nextLast = first + uint64(len(u.Entries)) - 1
	if g.nextLast > maxIndex {
		return fmt.Errorf("%w: entry %d, at most %d is possible", ErrTooLarge, g.nextLast, uint64(maxIndex))
	}
	return nil
}

// truncations adds a record for each truncation since the last append.
func (w *writer) truncations() error {
	for _, g := range w.l.takePending() {
		g.mu.Lock()
		base, due := Base{g.mu.base, g.mu.baseTerm}, g.mu.truncating && !g.mu.removed
		g.mu.truncating = false
		bases := []Base{base}
		if g.sideSpansLocked() > 0 {
			bases = []Base{g.mu.floor, base}
		}
		g.mu.Unlock()
		if !due {
			continue
		}
		if err := w.flushIfFull(len(bases) * maxShortRecord); err != nil { // they share a frame
			return err
		}
		for _, base := range bases {
			if err := w.add(op{g: g, kind: kindTruncate, base: base}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *writer) update(u *Update) error {
	g := w.l.Group(u.Group)
	if u.Snapshot != nil {
		if err := w.add(op{g: g, kind: kindReset, base: *u.Snapshot}); err != nil {
			return err
		}
	}
	for rest := u.Entries; len(rest) > 0; {
		if err := w.flushIfFull(entrySize(&rest[0])); err != nil {
			return err
		}
		n, off := 0, len(w.buf)
		for n < len(rest) && (n == 0 || len(w.buf)+entrySize(&rest[n]) <= frameHeaderSize+w.limit) {
			w.buf = appendEntry(w.buf, g.id, &rest[n])
			n++
		}
		w.ops = append(w.ops, op{g: g, kind: kindEntry, entries: rest[:n:n], off: off})
		rest = rest[n:]
	}
	// The hard state follows the entries. A crash may leave a prefix of the frames, and its commit
	// index must not point beyond them.
	if raft.IsEmptyHardState(u.HardState) {
		return nil
	}
	return w.add(op{g: g, kind: kindHardState, hs: u.HardState})
}

// add lays out the record of an op other than kindEntry.
func (w *writer) add(o op) error {
	if err := w.flushIfFull(maxShortRecord); err != nil {
		return err
	}
	o.off = len(w.buf)
	if o.kind == kindHardState {
		w.buf = appendHardState(w.buf, o.g.id, o.hs)
	} else {
		w.buf = appendRecord(w.buf, o.kind, 0, o.g.id, o.base.Index, o.base.Term, nil)
	}
	w.ops = append(w.ops, o)
	return nil
}

// flushIfFull writes the current frame out if n more bytes would exceed the limit.
func (w *writer) flushIfFull(n int) error {
	if len(w.buf) > frameHeaderSize && len(w.buf)+n > frameHeaderSize+w.limit {
		return w.write(false)
	}
	return nil
}

// finish writes the last frame, syncs it if asked to, and publishes the ops to readers.
func (w *writer) finish(sync bool) error {
	if len(w.buf) > frameHeaderSize {
		if err := w.write(sync); err != nil {
			return err
		}
	}
	if sync {
		if err := w.sync(); err != nil {
			return err
		}
	}
	// Readers see the entries only now. The feed could otherwise show one that a crash takes back.
	w.publish()
	w.l.maybeShrink()
	if sync {
		// Segments may leave the log only after the records that made them superfluous are durable.
		if old, oldest := w.l.segs.shed(); old != nil {
			w.l.keeper.retirer.add(old, oldest)
		}
	}
	if cap(w.buf) > keepBuf {
		w.buf = make([]byte, frameHeaderSize, 256<<10)
	}
	return nil
}

// write completes the frame in buf and writes it to the active segment. If a sync is to follow, the write
// may include it.
func (w *writer) write(beforeSync bool) error {
	n := len(w.buf) - frameHeaderSize
	size := frameSize(n)
	for int64(len(w.buf)) < size {
		w.buf = append(w.buf, 0)
	}
	if w.off+size > w.active.size || w.l.keeper.replaces(w.active) {
		if err := w.rotate(size); err != nil {
			return err
		}
	}
	// synced names only frames that are durable already. Recovery takes it as proof that a missing
	// frame is damage, and no torn write.
	h := frameHeader{length: uint32(n), seq: w.seq + 1, synced: w.l.synced.Load(), life: w.life, at: w.at}
	if w.first {
		h.flags = flagFirst
	}
	sealFrame(w.buf, h, w.active.id, w.off)
	start := time.Now()
	durable, err := w.writeOut(beforeSync)
	if err != nil {
		return w.l.poison(fmt.Errorf("write %d bytes at %d of %s: %w", size, w.off, w.active.name, err))
	}
	if err := w.summary.addFrame(w.active.name, h, w.buf); err != nil {
		return w.l.poison(err)
	}
	for i := w.located; i < len(w.ops); i++ {
		o := &w.ops[i]
		o.location = location{seg: w.active, frame: uint32(w.off), off: uint32(w.off + int64(o.off)), at: w.at}
	}
	w.located = len(w.ops)
	w.seq++
	w.off += size
	w.active.written.Store(w.off)
	w.first, w.dirty, w.unsynced = false, true, w.unsynced+size
	w.l.stats.frame(size)
	w.l.keeper.bulk.note(start, size, w.active.size-w.off, w.active.size)
	w.buf = w.buf[:frameHeaderSize]
	if durable {
		return w.noteSync(start)
	}
	return nil
}

// writeOut writes buf, and reports whether that has made all frames durable. A direct write syncs only its
// own blocks, so it needs all earlier frames to be durable.
func (w *writer) writeOut(beforeSync bool) (durable bool, err error) {
	if beforeSync && !w.dirty {
		if durable, err = w.direct.write(w.buf, w.off, w.active.size); durable || err != nil {
			return durable, err
		}
	}
	_, err = w.active.f.WriteAt(w.buf, w.off)
	return false, err
}

// use makes s the active segment. The frames in its summary are durable.
func (w *writer) use(s *segment, sum *summary) {
	w.direct.close()
	w.active, w.summary, w.off, w.direct = s, sum, sum.end(), openDirect(s.f, s.name)
}

// finishSummary completes the summary of the active segment, and has it stored.
func (w *writer) finishSummary() {
	reset := map[*Group]bool{} // in the file, but not yet in memory
	for _, o := range w.ops[:w.located] {
		reset[o.g] = reset[o.g] || o.kind == kindReset
	}
	for _, g := range w.l.Groups() {
		g.mu.RLock()
		if g.mu.settled > g.mu.base && !reset[g] {
			w.summary.addSettled(g.id, g.mu.settled)
		}
		g.mu.RUnlock()
	}
	w.l.keeper.storeSummary(w.active, w.summary)
}

// rotate switches to the next segment. It syncs the old one first, because recovery assumes that
// everything before a segment's first frame was durable when that frame was written.
func (w *writer) rotate(need int64) error {
	if err := w.sync(); err != nil {
		return err
	}
	w.finishSummary()
	next, err := w.l.keeper.awaitNext()
	if err != nil {
		return w.l.poison(fmt.Errorf("begin a new segment after %s: %w", w.active.name, err))
	}
	w.l.segs.push(next)
	w.use(next, w.l.newSummary())
	if w.off+need > next.size {
		if err := next.f.Allocate(w.off + need); err != nil {
			return w.l.poison(fmt.Errorf("allocate %d bytes for %s: %w", w.off+need, next.name, err))
		}
		next.size = w.off + need
	}
	return nil
}

// sync makes everything written durable.
func (w *writer) sync() error {
	if !w.dirty {
		return nil
	}
	start := time.Now()
	if err := w.active.f.Sync(); err != nil {
		return w.l.poison(fmt.Errorf("sync %s: %w", w.active.name, err))
	}
	return w.noteSync(start)
}

// noteSync records that all frames are durable.
func (w *writer) noteSync(start time.Time) error {
	took := time.Since(start)
	if w.l.stats.sync(took); w.l.opts.OnSync != nil {
		w.l.opts.OnSync(w.unsynced, took)
	}
	w.l.synced.Store(w.seq)
	w.dirty, w.unsynced = false, 0
	// The bound follows the sync. If it ran ahead, a torn write would look like a lost log.
	if err := w.l.bound.setDurable(w.seq, w.life); err != nil {
		return w.l.poison(err)
	}
	return nil
}

// publish applies the ops to their groups. Readers see a group's consecutive ops at once.
func (w *writer) publish() {
	entries := 0
	for i := 0; i < len(w.ops); {
		g := w.ops[i].g
		g.mu.Lock()
		for ; i < len(w.ops) && w.ops[i].g == g; i++ {
			w.ops[i].applyLocked()
			entries += len(w.ops[i].entries)
		}
		g.repinLocked()
		g.mu.Unlock()
	}
	w.l.stats.entries.Add(uint64(entries))
}

func (o *op) applyLocked() {
	g := o.g
	switch o.kind {
	case kindReset:
		g.resetLocked(o.base.Index, o.base.Term, o.location.seg)
	case kindTruncate:
		g.mu.baseSeg = o.location.seg
	case kindHardState:
		g.mu.hs, g.mu.hsSeg = o.hs, o.location.seg
	case kindRemove:
		g.removeLocked()
	case kindEntry:
		g.addAllLocked(o.location, o.entries)
	case opMove:
		g.moveLocked(o)
	}
}

// addAllLocked adds entries whose records are adjacent in the file to the index and the cache.
func (g *Group) addAllLocked(p location, entries []raftpb.Entry) {
	for i := range entries {
		e := &entries[i]
		size := entrySize(e)
		g.addLocked(p, e.Index, e.Term, size)
		g.mu.cache.add(*e)
		g.mu.appended += uint64(size)
		p.off += uint32(size)
	}
}

// maybeShrink brings cache and index back under their budgets.
func (l *Log) maybeShrink() {
	if l.cached.Load() > l.opts.CacheBytes {
		l.shrinkCache()
	}
	for l.index.over() && l.index.dist.Load() < l.opts.SegmentBytes {
		l.thinIndex()
	}
}

func (l *Log) shrinkCache() {
	groups := l.Groups()
	sizes := make([]int64, len(groups))
	for i, g := range groups {
		g.mu.RLock()
		sizes[i] = g.mu.cache.bytes
		g.mu.RUnlock()
	}
	// Shrink to a little below the budget, so that the next appends don't have to shrink again.
	level := waterLevel(sizes, l.opts.CacheBytes-l.opts.CacheBytes/16)
	for _, g := range groups {
		g.mu.Lock()
		g.mu.cache.shrink(level)
		g.mu.Unlock()
	}
}

func (l *Log) thinIndex() {
	dist := 2 * l.index.dist.Load()
	l.index.dist.Store(dist)
	for _, g := range l.Groups() {
		g.mu.Lock()
		for i := range g.mu.spans {
			g.mu.spans[i].thin(dist, &l.index)
		}
		g.mu.Unlock()
	}
}
