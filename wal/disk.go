package wal

import (
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// stepBytes is the most that work beside the appends gives the disk at once. A sync waits for all that the disk has
// got before it.
const stepBytes = 256 << 10

// disk is what the log's files share with other users of their disk.
type disk struct {
	step  func(urgent bool, do func()) // Options.Step
	pages pageCache
	// readTo is the offset at which the last read has ended, in whichever file.
	readTo atomic.Int64
}

// read is ReadAt in steps.
func (s *segment) read(b []byte, off int64, urgent bool) (n int, err error) {
	for n < len(b) && err == nil {
		part, at := b[n:min(n+stepBytes, len(b))], off+int64(n)
		s.disk.step(urgent, func() {
			s.maybePrefetch(at, at+int64(len(part)))
			got, readErr := s.f.ReadAt(part, at)
			n, err = n+got, readErr
		})
	}
	s.disk.pages.note(s, off, int64(n))
	return n, err
}

// maybePrefetch has the kernel read four steps ahead of a sequential reader, if that is the only one. Several readers
// keep the disk busy by themselves.
func (s *segment) maybePrefetch(from, to int64) {
	if f, ok := s.f.(osFile); s.disk.readTo.Swap(to) == from && ok && to-from > stepBytes/8 {
		f.advise(from, to-from+4*stepBytes, unix.FADV_WILLNEED)
	}
}
