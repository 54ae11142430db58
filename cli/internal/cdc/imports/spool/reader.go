package spool

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// Reader reads a spool's stream. It waits at the end until there is more.
type Reader struct {
	// BeforeWait, unless it is nil, is called before each wait. Its error is that of Read.
	BeforeWait func() error

	ctx   context.Context
	spool *Spool
	copy  int64
	from  int64 // the next byte that the caller gets
	at    int64 // the next byte in the file
	left  int   // of the current chunk
	time  int64
	file  *os.File
	in    *bufio.Reader
}

// Read returns a Reader that begins at an offset, and waits until ctx ends. The caller must close it.
func (s *Spool) Read(ctx context.Context, from int64) *Reader {
	head, _ := s.State()
	return &Reader{ctx: ctx, spool: s, copy: head.Copy, from: from, in: bufio.NewReaderSize(nil, 64<<10)}
}

// Time returns when the bytes of the last Read arrived, in ms since 1970.
func (r *Reader) Time() int64 { return r.time }

// Close closes the open segment.
func (r *Reader) Close() {
	if r.file != nil {
		_ = r.file.Close()
	}
}

// Read returns bytes of one chunk.
func (r *Reader) Read(p []byte) (int, error) {
	if err := r.await(); err != nil {
		return 0, err
	}
	err := r.seek()
	n := min(len(p), r.left)
	if err == nil {
		_, err = io.ReadFull(r.in, p[:n])
	}
	if err != nil {
		return 0, fmt.Errorf("spool %s at offset %d: %v", r.spool.dir, r.from, err) //nolint:errorlint // EOF is damage
	}
	r.from, r.at, r.left = r.from+int64(n), r.at+int64(n), r.left-n
	return n, nil
}

// await returns when the spool has the next byte.
func (r *Reader) await() error {
	for s := r.spool; r.ctx.Err() == nil; {
		s.mu.Lock()
		there := s.mu.end > r.from
		if !there && s.mu.grown == nil {
			s.mu.grown = make(chan struct{})
		}
		grown, cleared := s.mu.grown, s.mu.head.Copy != r.copy
		s.mu.Unlock()
		if cleared {
			return errors.New("a full sync has replaced the spooled stream")
		}
		if there {
			return nil
		}
		if r.BeforeWait != nil {
			if err := r.BeforeWait(); err != nil {
				return err
			}
		}
		select {
		case <-grown:
		case <-r.ctx.Done():
		}
	}
	return r.ctx.Err()
}

// seek moves to the next byte for the caller.
func (r *Reader) seek() error {
	for r.left == 0 || r.at < r.from {
		if r.left > 0 {
			n, err := r.in.Discard(int(min(int64(r.left), r.from-r.at)))
			if r.at, r.left = r.at+int64(n), r.left-n; err != nil {
				return err
			}
			continue
		}
		if err := r.nextChunk(); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) nextChunk() error {
	var head [chunkHead]byte
	err := io.EOF
	if r.file != nil {
		_, err = io.ReadFull(r.in, head[:])
	}
	if errors.Is(err, io.EOF) {
		if err = r.openSegment(); err == nil {
			_, err = io.ReadFull(r.in, head[:])
		}
	}
	r.time, r.left = int64(binary.LittleEndian.Uint64(head[:])), int(binary.LittleEndian.Uint32(head[8:]))
	return err
}

// openSegment opens the segment with the next byte for the caller.
func (r *Reader) openSegment() (err error) {
	s := r.spool
	s.mu.Lock()
	i, _ := slices.BinarySearch(s.mu.segments, r.from+1)
	found := i > 0 && (r.file == nil || s.mu.segments[i-1] == r.at)
	if found {
		r.at = s.mu.segments[i-1]
	}
	s.mu.Unlock()
	if !found {
		return errors.New("no segment has it")
	}
	r.Close()
	r.file, err = os.Open(s.segment(r.at))
	r.in.Reset(r.file)
	return err
}
