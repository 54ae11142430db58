package wal

import (
	"fmt"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

const (
	segmentSuffix = ".wal"
	sparePrefix   = "spare-"
	lockName      = "LOCK"
)

// segment is one file of the log. Its id and name never change: a recycled file becomes a new
// segment.
type segment struct {
	id   uint64
	name string
	f    File
	disk *disk
	size int64
	seed uint32
	// raw says that a bulk load has kept the file from being filled with zeros.
	raw bool
	// start is the size of all earlier segments, counted from the oldest one at Open. A side file has 0.
	start int64
	// side says that this is a side file. entryBytes is the size of its entries, retained or not.
	side       bool
	entryBytes int64
	// unchecked says that only the file's summary was read since Open.
	unchecked atomic.Bool
	// summarized says that Open has found a summary of all its frames. lost is why Open has gone by the summary
	// alone (lost.go).
	summarized bool
	lost       error
	// written is the offset at which the next frame goes. Everything before it is complete.
	written atomic.Int64
	// refs counts readers. A file that left the log is reused or closed only after refs has dropped
	// to 0.
	refs atomic.Int32

	// pins counts the groups whose oldest live record is in this segment; segments.mu guards it.
	pins int
}

func segmentName(dir string, id uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016x%s", id, segmentSuffix))
}

func parseSegmentName(name string) (id uint64, ok bool) {
	hex, found := strings.CutSuffix(name, segmentSuffix)
	if !found || len(hex) != 16 {
		return 0, false
	}
	id, err := strconv.ParseUint(hex, 16, 64)
	return id, err == nil
}

// openFile opens a segment or a side file, and takes all of it as written. A damaged file comes back as lost.
func (l *Log) openFile(path string, id uint64) (s *segment, err error) {
	s = &segment{id: id, name: path, seed: seed(id), disk: &l.disk}
	f, err := l.opts.FS.Open(path)
	if err == nil {
		s.f = f
		s.size, err = f.Size()
	}
	if err != nil {
		s.lose(corrupt(path, 0, "%v", err))
	}
	if err != nil && !isDamage(err) {
		return nil, err
	}
	s.written.Store(s.size)
	return s, nil
}

// segments holds the log's files in order.
type segments struct {
	nominal   int64 // Options.SegmentBytes
	sideBytes atomic.Int64

	mu          sync.Mutex
	live        []*segment // the last one is being written
	side        []*segment
	retiredSide []*segment // unused, but with readers
}

// size counts a segment at its nominal size, or at its written size if a large entry made it longer.
func (s *segments) size(seg *segment) int64 { return max(s.nominal, seg.written.Load()) }

func (s *segments) push(seg *segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.live); n > 0 {
		seg.start = s.live[n-1].start + s.size(s.live[n-1])
	}
	s.live = append(s.live, seg)
}

// addSide adds a side file after the others of its id.
func (s *segments) addSide(file *segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.side = slices.Insert(s.side, sort.Search(len(s.side), func(i int) bool { return s.side[i].id > file.id }), file)
	s.sideBytes.Add(file.size)
}

// sideFiles returns the side files, oldest first. The caller owns the slice.
func (s *segments) sideFiles() []*segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.side)
}

// retireSide takes side files out of the log. It returns all retired ones that have no readers left.
func (s *segments) retireSide(files []*segment) (unread []*segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, file := range files {
		s.side = slices.DeleteFunc(s.side, func(other *segment) bool { return other == file })
		s.sideBytes.Add(-file.size)
	}
	var read []*segment
	for _, file := range slices.Concat(s.retiredSide, files) {
		if file.refs.Load() > 0 {
			read = append(read, file)
		} else {
			unread = append(unread, file)
		}
	}
	s.retiredSide = read
	return unread
}

// acquire takes a reader's reference to a file. It returns false if the file has left the log.
func (s *segments) acquire(file *segment) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.live, file) && !slices.Contains(s.side, file) {
		return false
	}
	file.refs.Add(1)
	return true
}

// move moves a group's pin from one segment to another. Either may be nil.
func (s *segments) move(from, to *segment) {
	s.mu.Lock()
	if from != nil {
		from.pins--
	}
	if to != nil {
		to.pins++
	}
	s.mu.Unlock()
}

// shed removes the oldest segments that no group needs from the log and returns them, with the id
// of the oldest one left. It never removes the last segment. It removes them only in order, because
// the record that removes or truncates a group must outlive the entries that it drops.
func (s *segments) shed() (out []*segment, oldest uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for n < len(s.live)-1 && s.live[n].pins == 0 {
		n++
	}
	if n == 0 {
		return nil, 0
	}
	out = append([]*segment(nil), s.live[:n]...)
	s.live = append([]*segment(nil), s.live[n:]...)
	return out, s.live[0].id
}

// snapshot returns the live segments, oldest first. The caller must not change the slice.
func (s *segments) snapshot() []*segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clip(s.live)
}
