// Package spool keeps a Redis server's dump and replication stream on disk until they are applied. So the
// server needn't buffer them, and a restarted importer needn't ask for them again.
//
// A spool is a directory:
//
//	head.json        the Head; without it the spool is empty
//	copy.rdb         the dump, until it is loaded
//	sorting/         temporary files of the importer
//	OFFSET.stream    a segment of the stream, named by the number of bytes before it
//
// A segment is a sequence of chunks. The numbers are little-endian.
//
//	offset  size
//	0       8     when the chunk arrived, in ms since 1970
//	8       4     n
//	12      n     bytes of the stream
//
// Nothing is synced, so a spool survives a crash of the process, but not of the machine: see Dir. One goroutine
// writes. Any may read and trim. Clear makes the existing Readers fail.
package spool

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/private"
)

const (
	chunkHead    = 12
	segmentBytes = 16 << 20
	headName     = "head.json"
	segmentEnd   = ".stream"
	// Releases up to 1.4.0 load a dump in another order. With this name they fail, where they would
	// otherwise skip keys that a partition lacks.
	dumpName, earlierDumpName = "copy.rdb", "dump.rdb"
)

// Head describes the content of a spool.
type Head struct {
	// Copy identifies the full sync that the stream follows. It is 0 if the spool is empty.
	Copy int64 `json:"copy"`
	// ID is the replication id of the newest bytes.
	ID string `json:"id"`
	// Base is the offset at which the spool began.
	Base int64 `json:"base"`
}

// Spool is the dump and the stream of one server.
type Spool struct {
	dir   string
	file  *os.File // the last segment; nil if the next chunk begins one
	size  int64    // of that file
	chunk []byte
	mu    struct {
		sync.Mutex
		head     Head
		segments []int64
		end      int64
		grown    chan struct{} // closed by the next change; nil if nobody waits
	}
}

// Open opens or creates a spool, and drops a chunk that was written in part. The caller must close it.
func Open(dir string) (*Spool, error) {
	s := &Spool{dir: dir}
	text, err := durable.ReadSealed(filepath.Join(dir, headName))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, durable.ErrDamaged) {
		return s, s.Clear()
	}
	if err == nil {
		err = json.Unmarshal(text, &s.mu.head)
	}
	if err == nil {
		err = s.recover()
	}
	if err != nil {
		return nil, fmt.Errorf("spool %s: %w", dir, err)
	}
	return s, nil
}

func (s *Spool) recover() error {
	err := os.Rename(filepath.Join(s.dir, earlierDumpName), s.DumpPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), segmentEnd); ok {
			first, bad := strconv.ParseInt(name, 10, 64)
			s.mu.segments, err = append(s.mu.segments, first), errors.Join(err, bad)
		}
	}
	if s.mu.end = s.mu.head.Base; err != nil || len(s.mu.segments) == 0 {
		return err
	}
	s.mu.end = s.mu.segments[len(s.mu.segments)-1]
	path := s.segment(s.mu.end)
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for rest := data; len(rest) >= chunkHead; rest = data[s.size:] {
		n := int64(binary.LittleEndian.Uint32(rest[8:]))
		if int64(len(rest)) < chunkHead+n {
			break
		}
		s.size, s.mu.end = s.size+chunkHead+n, s.mu.end+n
	}
	if s.file, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0); err != nil {
		return err
	}
	return s.file.Truncate(s.size)
}

func (s *Spool) segment(first int64) string {
	return filepath.Join(s.dir, fmt.Sprintf("%020d%s", first, segmentEnd))
}

// DumpPath returns the place of the dump. Write it between Clear and Begin.
func (s *Spool) DumpPath() string { return filepath.Join(s.dir, dumpName) }

// SortingPath returns the name of a directory for temporary files. Clear removes it.
func (s *Spool) SortingPath() string { return filepath.Join(s.dir, "sorting") }

// Close closes the last segment.
func (s *Spool) Close() {
	if s.file != nil {
		_ = s.file.Close() // each write has reported its error
		s.file = nil
	}
}

// Clear removes everything.
func (s *Spool) Clear() error {
	s.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.head, s.mu.segments, s.mu.end = Head{}, nil, 0
	s.wakeLocked()
	// The head goes first, so that a crash leaves an empty spool.
	if err := os.Remove(filepath.Join(s.dir, headName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.RemoveAll(s.dir); err != nil {
		return err
	}
	return private.MkdirAll(s.dir)
}

// Begin begins the stream of an empty spool.
func (s *Spool) Begin(h Head) error { return s.setHead(h, h.Base) }

// Rename notes that the stream continues with another replication id.
func (s *Spool) Rename(id string) error {
	h, end := s.State()
	h.ID = id
	return s.setHead(h, end)
}

func (s *Spool) setHead(h Head, end int64) error {
	text, err := json.Marshal(h)
	if err == nil {
		err = durable.ReplacePrivate(filepath.Join(s.dir, headName), ".new", durable.Content(durable.Seal(text)))
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.head, s.mu.end = h, end
	return nil
}

// State returns the head, and the offset behind the last byte of the stream.
func (s *Spool) State() (h Head, end int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.head, s.mu.end
}

// Append adds bytes that have just arrived. After an error the spool must be opened again.
func (s *Spool) Append(p []byte) (err error) {
	if s.file == nil || s.size >= segmentBytes {
		s.Close()
		_, end := s.State()
		if s.file, err = private.Create(s.segment(end)); err != nil {
			return err
		}
		s.size = 0
		s.mu.Lock()
		s.mu.segments = append(s.mu.segments, end)
		s.mu.Unlock()
	}
	s.chunk = binary.LittleEndian.AppendUint64(s.chunk[:0], uint64(time.Now().UnixMilli()))
	s.chunk = append(binary.LittleEndian.AppendUint32(s.chunk, uint32(len(p))), p...)
	if _, err := s.file.Write(s.chunk); err != nil {
		return err
	}
	s.size += int64(len(s.chunk))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.end += int64(len(p))
	s.wakeLocked()
	return nil
}

func (s *Spool) wakeLocked() {
	if s.mu.grown != nil {
		close(s.mu.grown)
		s.mu.grown = nil
	}
}

// Trim removes the dump, and the segments that end at an offset or before it. It does nothing if the spool has
// another copy.
func (s *Spool) Trim(ofCopy, offset int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.head.Copy != ofCopy {
		return nil
	}
	for ; len(s.mu.segments) > 1 && s.mu.segments[1] <= offset; s.mu.segments = s.mu.segments[1:] {
		if err := os.Remove(s.segment(s.mu.segments[0])); err != nil {
			return err
		}
	}
	if err := os.Remove(s.DumpPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
