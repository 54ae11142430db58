package wal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/raft/v3"
)

// A summary has all that a segment says about the groups, except for the entries' data. So it can stand in for a
// segment that is lost: damaged, missing, or given up for its space. Recovery accepts that if a later segment
// continues the summary's frames, and no store needs the entries. The groups then truncate, and the segment
// leaves the log as any other.
//
// Without the summary, nobody knows whose vote or base the segment had. Open fails then.

// errGivenUp is why a segment is lost that Options.FreeBytes has taken.
var errGivenUp = fmt.Errorf("the segment was given up for its disk space: %w", raft.ErrCompacted)

// lostFile is the File of a lost segment. Nothing writes to it.
type lostFile struct {
	File
	why error
}

func (f lostFile) ReadAt([]byte, int64) (int, error) { return 0, f.why }
func (lostFile) Close() error                        { return nil }

// lose makes all reads of the file fail. The first reason counts.
func (s *segment) lose(why error) {
	if s.lost != nil {
		return
	}
	if s.f != nil {
		_ = s.f.Close() // it was only read
	}
	s.f, s.lost = lostFile{why: why}, why
}

// missingSegments returns the needed segments of which a directory has only the summaries.
func (r *recovery) missingSegments(names []string) (missing []string) {
	present := map[uint64]bool{}
	oldest, newest := cmp.Or(r.bound.oldest, noLimit), uint64(0)
	for _, name := range names {
		if id, ok := parseSegmentName(name); ok {
			present[id], oldest, newest = true, min(oldest, id), max(newest, id)
		}
	}
	for _, name := range names {
		name = strings.TrimSuffix(name, summarySuffix)
		if id, ok := parseSegmentName(name); ok && !present[id] && oldest <= id && id < newest {
			missing = append(missing, name)
		}
	}
	return missing
}

// standsIn reports whether a summary can replace segment i, which lacks the summary's last frame. It marks the segment
// as lost then. A segment that begins with another frame may be whole, and the summary that of another log.
func (r *recovery) standsIn(i int, sum *summary) bool {
	s := r.segs[i]
	if first, ok := s.frameAt(segmentHeaderSize); ok && first != sum.first || i+1 == len(r.segs) {
		return false
	}
	s.lose(corrupt(s.name, min(sum.lastOffset, s.size), "frame %d is damaged or cut off", sum.last.seq))
	return true
}

// giveUp empties the oldest of the full segments, as Options.FreeBytes asks. On a full disk, the groups can't even
// record a truncation before that.
func (l *Log) giveUp(full []*segment) error {
	needed := map[*segment]bool{}
	for _, g := range l.groups.m {
		for _, s := range g.mu.spans[g.spanAfterLocked(g.mu.settled):] {
			needed[s.seg] = true
		}
	}
	left := l.opts.FreeBytes
	for _, s := range full {
		if left <= 0 || needed[s] || !s.summarized || s.lost != nil {
			continue
		}
		if err := l.emptySegment(s); err != nil {
			return fmt.Errorf("give up %s: %w", s.name, err)
		}
		l.opts.Logger.Warn("wal: the disk is full; an old segment is given up", "file", s.name)
		left, s.size = left-s.size, 0
	}
	return nil
}

// emptySegment makes a segment's summary durable, and then frees the segment's space.
func (l *Log) emptySegment(s *segment) error {
	fs := l.opts.FS
	f, err := fs.Open(s.name + summarySuffix)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close(), fs.SyncDir(l.opts.Dir)); err != nil {
		return err
	}
	s.lose(errGivenUp)
	if f, err = fs.Create(s.name); err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close()) // some file systems free the blocks only then
}

// reportLost tells the groups which entries they lack, and has Compact free the lost segments.
func (l *Log) reportLost() {
	for _, s := range l.segs.live {
		if s.lost == nil {
			continue
		}
		s.unchecked.Store(false)
		l.sparse.Store(s.id)
		if s.lost != errGivenUp {
			l.noteDamagedFile(s.name, s.lost)
		}
	}
	for _, g := range l.groups.m {
		for _, s := range slices.Backward(g.mu.spans) {
			if s.seg.lost == nil {
				continue
			}
			if g.mu.damaged = s.last; s.seg.lost != errGivenUp {
				g.mu.harmed = s.last
			}
			break
		}
	}
}
