package wal

import (
	"errors"
	"fmt"
	"io"
)

// window reads a file through a buffer that moves over it. Set chunk before use.
type window struct {
	buf   []byte
	start int64 // offset of buf[0]
	chunk int   // bytes to read at a time
	read  int64 // bytes read so far
	// patient says that the reads are not urgent; see Options.Step.
	patient bool
	// allocate provides the buffers above largeBuffer. If it is nil, they are made at once.
	allocate func(n int) ([]byte, error)
}

// largeBuffer is the size above which a buffer is kept only for large records.
const largeBuffer = 1 << 20

// empty forgets the buffer's content, and gives up a large buffer.
func (w *window) empty() {
	if w.buf = w.buf[:0]; cap(w.buf) > largeBuffer {
		w.buf = nil
	}
}

// has reports whether the buffer holds the n bytes at off.
func (w *window) has(off int64, n int) bool {
	return off >= w.start && off+int64(n) <= w.start+int64(len(w.buf))
}

// at returns n bytes at off, which must lie before end. The slice is valid until the next read of
// the file.
func (w *window) at(s *segment, off int64, n int, end int64) ([]byte, error) {
	if !w.has(off, n) {
		if err := w.load(s, off, n, end); err != nil {
			return nil, err
		}
	}
	p := int(off - w.start)
	return w.buf[p : p+n : p+n], nil
}

func (w *window) load(s *segment, off int64, n int, end int64) error {
	if off+int64(n) > end {
		return corrupt(s.name, off, "%d bytes wanted, the segment ends at %d", n, end)
	}
	want := int(min(int64(max(n, w.chunk)), end-off))
	var begun []byte // of the wanted bytes
	if w.has(off, 1) {
		begun = w.buf[off-w.start:]
	}
	if want <= largeBuffer {
		w.empty()
	}
	if err := w.grow(want); err != nil {
		return err
	}
	w.buf, w.start = w.buf[:want], off
	kept := copy(w.buf, begun)
	got, err := s.read(w.buf[kept:], off+int64(kept), !w.patient)
	w.read += int64(got)
	got += kept
	w.buf = w.buf[:got]
	if got < n {
		w.buf = w.buf[:0]
		if err == nil || errors.Is(err, io.EOF) {
			return corrupt(s.name, off, "%d bytes wanted, the file has %d", n, got)
		}
		return fmt.Errorf("wal: read %d bytes at %d of %s: %w", n, off, s.name, err)
	}
	return nil
}

// grow makes room for n bytes. It may drop the buffer's content.
func (w *window) grow(n int) (err error) {
	switch {
	case cap(w.buf) >= n:
	case n > largeBuffer && w.allocate != nil:
		w.buf = nil // allocate may wait for memory
		w.buf, err = w.allocate(n)
	default:
		w.buf = make([]byte, n)
	}
	return err
}
