package wal

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// firstSegment is the id of a log's first segment.
const firstSegment = 1

// Recovery goes through the segments once, oldest first, with memory for the largest frame. It skips
// the frames that a stored summary covers, which were durable when it was written. It stops at
// the first place without a valid next frame. That place is either the end of the log or damage.
// Other frames tell which, because each one records the last frame known durable when it was
// written (synced). Let s be the missing sequence number.
//
//   - If the next segment begins with a valid frame s, the segment just ended there.
//   - If some valid frame further on has synced ≥ s, then s was durable and is lost. That is
//     damage, whatever the reason. Recovery names the file and the offset and changes nothing.
//   - Otherwise nothing shows that s was ever synced. The process died while it wrote s, so neither
//     s nor any later frame was acknowledged as durable: an acknowledgement needs a sync that
//     covers s. The log ends before s.
//
// One case can't be decided: no frame records the sync of the very last frame. If that frame is
// damaged later, it looks like a torn write, since its checksum fails in both cases.
//
// Several frames may share one sync (updates without MustSync, appends over 4 MiB). The rule still
// holds. The disk may keep any of the frames between two syncs, and all of them have synced < s for
// the first frame s that it lost.
//
// Cut frames stay on disk behind the end, and new frames overwrite them from there on. A cut frame
// can't come back into the log: a frame counts only if it carries its predecessor's life or is the
// first frame of its own life, and cut frames carry an older life than the frame that overwrites
// the first of them. Nor can a cut frame serve as a false witness later: it has synced < s, and no
// frame before s goes missing later.
//
// The frames just read may be only in the page cache. They must be durable before Open returns.
// Otherwise a later life could acknowledge an entry on top of a frame that a power failure then
// takes away. A sync alone isn't enough: after a failed sync Linux marks the pages clean, so they
// stay readable but are never written out. Recovery therefore rewrites each frame after the last
// known durable one over itself, and then syncs.
type recovery struct {
	l         *Log
	win       window
	segs      []*segment
	after     []uint64 // the "after" field of each segment's header
	seq       uint64   // number of the last frame applied
	life      uint64
	summary   *summary // of the segment read last
	side      []string // names of the side files
	summaries []string // names of the stored summaries
	frames    uint64

	bound    boundValue // the bound that the previous life left
	reached  bool       // the frame that bound names was read
	durable  uint64     // last frame known to have been synced
	unsynced []int64    // offsets of the frames after durable, all in the segment read last
}

func (l *Log) recover() error {
	start := time.Now()
	r := &recovery{l: l, win: window{chunk: largeBuffer}}
	if l.opts.Bound != "" {
		var err error
		if r.bound, err = readBound(l.opts.FS, l.opts.Bound); err != nil {
			return err
		}
	}
	if err := r.openAll(); err != nil {
		return err
	}
	if len(r.segs) == 0 {
		if r.bound.seq > 0 {
			return fmt.Errorf("%w: the directory %s has no segments, and %s says that frame %d was durable",
				ErrLost, l.opts.Dir, l.opts.Bound, r.bound.seq)
		}
		if l.opts.Existing {
			return fmt.Errorf("%w: the directory %s has no segments", ErrLost, l.opts.Dir)
		}
		r.removeStraySummaries()
		if err := l.create(); err != nil {
			return err
		}
		return l.recoverSideFiles(r.side) // so that Compact removes them
	}
	tail, off, bytes, err := r.readAll()
	if err != nil {
		return err
	}
	// This comes before finish, which writes a new bound. That would erase the proof that frames are
	// lost.
	if err := r.checkBound(tail, off); err != nil {
		return err
	}
	if err := r.finish(tail); err != nil {
		return err
	}
	if err := l.recoverSideFiles(r.side); err != nil {
		return err
	}
	l.reportLost()
	r.removeStraySummaries()
	l.opts.Logger.Info("wal: recovered", "dir", l.opts.Dir, "segments", tail+1, "frames", r.frames, "bytes", bytes,
		"groups", len(l.groups.m), "took", time.Since(start))
	return nil
}

// openAll opens all files of the folder and sorts them by kind.
func (r *recovery) openAll() error {
	names, err := r.l.opts.FS.List(r.l.opts.Dir)
	if err != nil {
		return err
	}
	names = append(names, r.missingSegments(names)...)
	slices.Sort(names)
	k := &r.l.keeper
	for _, name := range names {
		path := filepath.Join(r.l.opts.Dir, name)
		id, ok := parseSegmentName(name)
		_, isSide := parseSideName(name)
		switch no, isSpare := strings.CutPrefix(name, sparePrefix); {
		case ok:
			err = r.openSegment(path, id)
			k.mu.lastID = max(k.mu.lastID, id)
		case isSide:
			r.side = append(r.side, name)
		case strings.HasSuffix(name, summarySuffix):
			r.summaries = append(r.summaries, path)
		case isSpare:
			if n, e := strconv.ParseUint(no, 10, 64); e == nil {
				k.mu.nameNo = max(k.mu.nameNo, n)
			}
			err = r.openSpare(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// removeStraySummaries removes the summaries of files that have left the log.
func (r *recovery) removeStraySummaries() {
	wanted := map[string]bool{}
	for _, s := range slices.Concat(r.l.segs.live, r.l.segs.side) {
		wanted[s.name+summarySuffix] = true
	}
	for _, path := range r.summaries {
		if !wanted[path] {
			_ = r.l.opts.FS.Remove(path) // nothing reads it
		}
	}
}

func (r *recovery) openSegment(path string, id uint64) error {
	s, err := r.l.openFile(path, id)
	if err != nil {
		return err
	}
	if s.lost != nil && id == r.bound.oldest && s.size == 0 {
		s.lost = fmt.Errorf("%w: %s says that a segment is needed: %v", ErrLost, r.l.opts.Bound, s.lost)
	}
	r.l.segs.push(s) // so that it is closed even after an error
	after, err := s.readHeader()
	r.segs, r.after = append(r.segs, s), append(r.after, after)
	if isDamage(err) {
		s.lose(err)
		return nil
	}
	return err
}

// readHeader checks a segment's header, and returns its "after" field.
func (s *segment) readHeader() (after uint64, err error) {
	head := make([]byte, min(s.size, segmentHeaderSize))
	if len(head) > 0 {
		if _, err := s.f.ReadAt(head, 0); err != nil {
			return 0, fmt.Errorf("read header of %s: %w", s.name, err)
		}
	}
	return decodeSegmentHeader(head, s.name, s.id)
}

func (r *recovery) openSpare(path string) error {
	k := &r.l.keeper
	f, err := r.l.opts.FS.Open(path)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil && k.recycle(&spare{name: path, f: f, size: size}) {
		return nil
	}
	if e := f.Close(); err == nil {
		err = e
	}
	if err != nil {
		return err
	}
	return r.l.opts.FS.Remove(path)
}

// readAll applies all frames up to the end of the log. It returns the segment and the offset of
// that end.
func (r *recovery) readAll() (tail int, off, bytes int64, err error) {
	for i, s := range r.segs {
		sum, stored, err := r.readSegment(i)
		switch {
		case err != nil:
			return 0, 0, 0, err
		case sum.last.seq == 0 && i > 0:
			return tail, off, bytes, r.checkDamage(tail, off)
		case sum.last.seq == 0 && s.id != firstSegment:
			// Older segments leave the log only after a sync of the active one.
			return 0, 0, 0, corrupt(s.name, segmentHeaderSize,
				"the first frame is damaged: this is the oldest segment left, so it had frames")
		}
		if i > 0 && !r.segs[tail].summarized {
			r.l.keeper.storeSummary(r.segs[tail], r.summary)
		}
		for id, part := range sum.groups {
			r.l.Group(id).replay(s, part)
		}
		r.l.maybeShrink()
		r.summary, s.summarized = sum, stored
		tail, off, bytes = i, sum.end(), bytes+sum.end()
		s.written.Store(off)
	}
	return tail, off, bytes, r.checkDamage(tail, off)
}

// readSegment returns the summary of the frames with which segment i continues the log, and whether all
// of it is stored. Frames may follow a stored summary: after a crash, the log continues in the last
// segment that has frames, even if that was full.
func (r *recovery) readSegment(i int) (sum *summary, stored bool, err error) {
	s := r.segs[i]
	sum = r.storedSummary(i)
	r.win.empty()
	if stored = sum != nil; stored {
		r.seq, r.life, r.durable, r.unsynced = sum.last.seq, sum.last.life, sum.last.seq, nil
		r.frames += sum.last.seq - sum.first.seq + 1
		s.unchecked.Store(true)
		r.win.chunk = minChunk
		defer func() { r.win.chunk = largeBuffer }()
	} else {
		sum = r.l.newSummary()
	}
	if s.lost != nil && stored {
		return sum, true, nil
	} else if s.lost != nil {
		return nil, false, s.lost
	}
	for ; ; stored = false {
		off := sum.end()
		h, b, err := r.frame(s, off)
		// A read error stays an error. Taking it for a torn tail would cut off durable frames.
		if err != nil || b == nil || !r.isNextFrame(i, off, h) {
			return sum, stored, err
		}
		// A later release wrote this frame. Ending the log here would drop its acknowledged entries.
		if h.flags&^flagFirst != 0 {
			return nil, false, fmt.Errorf("%w: file %s offset %d: frame flags %#x, this program knows %#x",
				ErrVersion, s.name, off, h.flags, flagFirst)
		}
		if err := sum.addFrame(s.name, h, b); err != nil {
			return nil, false, err
		}
		r.seq, r.life = h.seq, h.life
		r.frames++
		r.reached = r.reached || h.seq == r.bound.seq && h.life == r.bound.life
		r.noteDurable(off, h)
	}
}

// storedSummary returns the summary that can stand for the frames of segment i, or nil. The frame that
// the bound names has to be read, because a summary doesn't have each frame's life.
func (r *recovery) storedSummary(i int) *summary {
	sum := r.l.loadSummary(r.segs[i])
	if sum == nil || !r.isNextFrame(i, segmentHeaderSize, sum.first) {
		return nil
	}
	if sum.first.seq <= r.bound.seq && r.bound.seq <= sum.last.seq {
		return nil
	}
	if !sum.endsIn(r.segs[i]) && !r.standsIn(i, sum) {
		return nil
	}
	return sum
}

// noteDurable records the offset of a frame and drops the offsets of frames that are known to have
// been synced.
func (r *recovery) noteDurable(off int64, h frameHeader) {
	if off == segmentHeaderSize {
		r.unsynced = nil
	}
	r.unsynced = append(r.unsynced, off)
	r.durable = max(r.durable, h.synced)
	if n := int(h.seq - r.durable); n < len(r.unsynced) {
		r.unsynced = append(r.unsynced[:0], r.unsynced[len(r.unsynced)-n:]...)
	}
}

// frame returns the valid frame at off. b is nil if there is none.
func (r *recovery) frame(s *segment, off int64) (h frameHeader, b []byte, err error) {
	return r.win.frame(s, off, s.size)
}

// isNextFrame reports whether a valid frame is the log's next one.
func (r *recovery) isNextFrame(i int, off int64, h frameHeader) bool {
	if i == 0 && off == segmentHeaderSize { // this is the first frame of all
		return h.seq > r.after[0] && (h.seq == 1 || r.segs[0].id != firstSegment)
	}
	// A frame of an earlier life may lie behind a cut, with the right number. It was never
	// acknowledged, and must not come back.
	return h.seq == r.seq+1 && (h.life == r.life || h.flags&flagFirst != 0)
}

// checkDamage searches the bytes after the log's end for a frame that was written after the missing
// frame had been synced. Such a frame proves damage.
func (r *recovery) checkDamage(tail int, end int64) error {
	missing := r.seq + 1
	for i := tail; i < len(r.segs); i++ {
		s, off := r.segs[i], int64(segmentHeaderSize)
		if s.lost != nil {
			return s.lost
		}
		if i == tail {
			off = end
		}
		r.win.buf = r.win.buf[:0]
		for ; ; off += frameAlign {
			var err error
			if off, err = r.nextMagic(s, off); err != nil {
				return err
			}
			if off+frameHeaderSize > s.size {
				break
			}
			h, b, err := r.frame(s, off)
			if err != nil {
				return err
			}
			if b != nil && h.synced >= missing {
				return corrupt(r.segs[tail].name, end, "frame %d is damaged: frame %d at offset %d of %s was written after it was synced",
					missing, h.seq, off, s.name)
			}
		}
	}
	return nil
}

// nextMagic returns the first offset from off on where a frame may begin. If there is none, no header
// fits there. Most of a segment is empty, and each start searches all of that, so this loop is tight.
func (r *recovery) nextMagic(s *segment, off int64) (int64, error) {
	for off+frameHeaderSize <= s.size {
		if _, err := r.win.at(s, off, frameHeaderSize, s.size); err != nil {
			return off, err
		}
		for b := r.win.buf[off-r.win.start:]; len(b) >= frameHeaderSize; b = b[frameAlign:] {
			if le.Uint32(b) == frameMagic {
				return off, nil
			}
			off += frameAlign
		}
	}
	return off, nil
}

// finish makes the log end in segment tail, makes that durable, and prepares the writer to
// continue there.
func (r *recovery) finish(tail int) error {
	l := r.l
	for _, g := range l.groups.m {
		if g.gapErr != nil {
			return g.gapErr
		}
	}
	if err := l.verifyUnsettled(); err != nil {
		return err
	}
	if err := l.giveUp(r.segs[:tail]); err != nil {
		return err
	}
	active, rest := r.segs[tail], r.segs[tail+1:]
	// After kill -9 the tail may be only in the page cache. If new entries followed it without a
	// sync, a power failure could take an older frame and leave a newer, acknowledged one.
	if err := r.writeAgain(active); err != nil {
		return err
	}
	if err := active.f.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", active.name, err)
	}
	if l.opts.Bound != "" {
		if err := l.bound.create(l.opts.FS, l.opts.Bound, boundValue{oldest: r.segs[0].id, seq: r.seq, life: r.life}); err != nil {
			return err
		}
	}
	if err := active.f.Allocate(l.opts.SegmentBytes); err != nil {
		return fmt.Errorf("allocate %d bytes for %s: %w", l.opts.SegmentBytes, active.name, err)
	}
	active.size = max(active.size, l.opts.SegmentBytes)
	if err := r.discard(rest); err != nil {
		return err
	}
	l.segs.live = append([]*segment(nil), r.segs[:tail+1]...)
	for id, g := range l.groups.m {
		if g.repinLocked(); g.mu.pin == nil {
			delete(l.groups.m, id) // removed
		}
	}
	w := &l.writer
	w.use(active, r.summary)
	w.seq = r.seq
	l.synced.Store(r.seq)
	l.opened = r.seq
	return nil
}

// writeAgain rewrites the frames that aren't known to be synced, each over itself. A crash in
// between is harmless: every sector holds the same bytes before and after.
func (r *recovery) writeAgain(s *segment) error {
	if r.bound.seq >= r.seq {
		return nil
	}
	r.win.buf = r.win.buf[:0]
	for _, off := range r.unsynced {
		_, b, err := r.frame(s, off) // checked again: the page may have left the cache since
		if err != nil {
			return err
		}
		if b == nil {
			return corrupt(s.name, off, "the frame could be read before, and can't any more")
		}
		if _, err := s.f.WriteAt(b, off); err != nil {
			return fmt.Errorf("write %d bytes at %d of %s again: %w", len(b), off, s.name, err)
		}
	}
	return nil
}

// discard turns segments that were prepared but never written into spares, newest first.
func (r *recovery) discard(segs []*segment) error {
	k := &r.l.keeper
	for _, s := range slices.Backward(segs) {
		name := k.spareName()
		if err := k.fs.Rename(s.name, name); err != nil {
			return err
		}
		k.mu.ready = append(k.mu.ready, &spare{name: name, f: s.f, size: s.size})
	}
	if len(segs) == 0 {
		return nil
	}
	return k.fs.SyncDir(k.dir)
}

// create begins a new log.
func (l *Log) create() error {
	l.keeper.mu.wanted = true // skip zeroing
	s, err := l.keeper.prepare()
	l.keeper.mu.wanted = false
	if err != nil {
		return err
	}
	l.segs.push(s)
	l.writer.use(s, l.newSummary())
	if l.opts.Bound == "" {
		return nil
	}
	return l.bound.create(l.opts.FS, l.opts.Bound, boundValue{oldest: s.id})
}
