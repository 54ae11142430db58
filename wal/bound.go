package wal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
)

// The bound is a small file outside the log's folder. It records how much of the log is durable at
// least. Recovery finds the end of a log from its frames alone, so a log that lost its last frames,
// or all of them, looks like a shorter log. The bound tells the difference.
//
// It names the last synced frame and the oldest segment that is needed. A frame number alone isn't
// unique: numbers repeat after a recovery cut frames off, and another log has the same ones. So the
// frame's life is stored with its number. Three rules keep the bound true at every moment, whatever
// part of it a crash leaves:
//
//   - A frame is recorded only after its own sync.
//   - Before segments leave the log, the new oldest segment is recorded durably. The recorded frame
//     stays in the log too, because it is in the newest segment, which never leaves.
//   - The whole record fits in one sector, and a disk writes a sector as a whole.
//
// The bound is written after each sync of the log, but not synced itself. After a killed process it
// is exact. After a power failure it is as old as the system's last write-back, which Linux does
// within about 30 seconds. Close syncs it.
//
//	 0  8  magic "ZANKVBND"
//	 8  4  format version, 1
//	12  4  flags, 0
//	16  8  id of the oldest segment that is needed
//	24  8  sequence number of the last frame known durable, 0 in a log without frames
//	32  8  life of that frame
//	40  4  checksum of bytes 0..40; every later version must keep it, as in a segment's header
const (
	boundMagic   = "ZANKVBND"
	boundVersion = 1
	boundSize    = 44
)

// bound is the open bound file. mu may be taken under any other lock and is never held during a
// sync.
type bound struct {
	name string
	f    File // nil if the log has no bound
	mu   struct {
		ioLock
		boundValue
		released uint64 // oldest as it is on the disk
		buf      [boundSize]byte
	}
}

type boundValue struct{ oldest, seq, life uint64 }

func (v boundValue) encode(b []byte) {
	copy(b, boundMagic)
	le.PutUint32(b[8:], boundVersion)
	le.PutUint32(b[12:], 0)
	le.PutUint64(b[16:], v.oldest)
	le.PutUint64(b[24:], v.seq)
	le.PutUint64(b[32:], v.life)
	le.PutUint32(b[40:], crc32.Checksum(b[:40], castagnoli))
}

func decodeBound(b []byte, file string) (v boundValue, err error) {
	switch {
	case len(b) < boundSize:
		return v, corrupt(file, 0, "%d bytes, want %d", len(b), boundSize)
	case string(b[:8]) != boundMagic:
		return v, corrupt(file, 0, "magic %q, want %q", b[:8], boundMagic)
	case le.Uint32(b[40:]) != crc32.Checksum(b[:40], castagnoli):
		return v, corrupt(file, 40, "checksum %#x, want %#x", le.Uint32(b[40:]), crc32.Checksum(b[:40], castagnoli))
	case le.Uint32(b[8:]) != boundVersion || le.Uint32(b[12:]) != 0:
		return v, fmt.Errorf("%w: file %s has %d and flags %#x, this program reads %d without flags", ErrVersion, file, le.Uint32(b[8:]), le.Uint32(b[12:]), boundVersion)
	}
	return boundValue{oldest: le.Uint64(b[16:]), seq: le.Uint64(b[24:]), life: le.Uint64(b[32:])}, nil
}

// readBound returns the bound that an earlier life left, or the zero value if there is none.
func readBound(fs FS, name string) (v boundValue, err error) {
	names, err := fs.List(filepath.Dir(name))
	if err != nil {
		return v, err
	}
	for _, n := range names {
		if n != filepath.Base(name) {
			continue
		}
		f, err := fs.Open(name)
		if err != nil {
			return v, err
		}
		b := make([]byte, boundSize)
		n, err := f.ReadAt(b, 0)
		if err = errors.Join(ignoreEOF(err), f.Close()); err != nil {
			return v, fmt.Errorf("read %s: %w", name, err)
		}
		return decodeBound(b[:n], name)
	}
	return v, nil
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// create writes v to a new file and durably replaces the old one with it. The old one stays valid
// until then.
func (b *bound) create(fs FS, name string, v boundValue) error {
	temp := name + ".new"
	f, err := fs.Create(temp)
	if err != nil {
		return err
	}
	b.name, b.f, b.mu.boundValue = name, f, v
	if err := b.writeLocked(); err != nil {
		return err
	}
	if err := b.sync(); err != nil {
		return err
	}
	if err := fs.Rename(temp, name); err != nil {
		return err
	}
	return fs.SyncDir(filepath.Dir(name))
}

func (b *bound) writeLocked() error {
	b.mu.encode(b.mu.buf[:])
	if _, err := b.f.WriteAt(b.mu.buf[:], 0); err != nil {
		return fmt.Errorf("write %s: %w", b.name, err)
	}
	return nil
}

// sync makes the bound durable.
func (b *bound) sync() error {
	if b.f == nil {
		return nil
	}
	if err := b.f.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", b.name, err)
	}
	return nil
}

// setDurable records that the frame seq is durable.
func (b *bound) setDurable(seq, life uint64) error {
	if b.f == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.seq, b.mu.life = seq, life
	return b.writeLocked()
}

// setOldest durably records that segments before oldest may be missing. After an error the next call
// tries again: a segment may leave only when a call for it has returned nil.
func (b *bound) setOldest(oldest uint64) error {
	if b.f == nil {
		return nil
	}
	b.mu.Lock()
	if b.mu.released >= oldest {
		b.mu.Unlock()
		return nil
	}
	b.mu.oldest = max(b.mu.oldest, oldest)
	err := b.writeLocked()
	b.mu.Unlock()
	if err != nil {
		return err
	}
	if err := b.sync(); err != nil {
		return err
	}
	b.mu.Lock()
	b.mu.released = max(b.mu.released, oldest)
	b.mu.Unlock()
	return nil
}

func (b *bound) close() error {
	if b.f == nil {
		return nil
	}
	return b.f.Close()
}

// checkBound compares the recovered log with the bound that the previous life left. It returns
// ErrLost if the log lacks something that the bound names.
func (r *recovery) checkBound(tail int, end int64) error {
	b, name := r.bound, r.l.opts.Bound
	if b == (boundValue{}) {
		return nil
	}
	if first := r.segs[0]; first.id > b.oldest {
		return fmt.Errorf("%w: the oldest segment is %s, and %s says that %s is needed",
			ErrLost, first.name, name, segmentName(r.l.opts.Dir, b.oldest))
	}
	if r.seq < b.seq {
		return fmt.Errorf("%w: it ends with frame %d, at offset %d of %s, and %s says that frame %d was durable",
			ErrLost, r.seq, end, r.segs[tail].name, name, b.seq)
	}
	if b.seq > 0 && !r.reached {
		return fmt.Errorf("%w: frame %d isn't the one that %s names: the directory %s is of another log, or an "+
			"older copy that was written on",
			ErrLost, b.seq, name, r.l.opts.Dir)
	}
	return nil
}
