package wal

import (
	"errors"
	"os"
	"syscall"
	"unsafe"
)

const (
	// directBlock is the unit of direct writes: their memory, offset and length are multiples of it.
	directBlock = 4096
	// mostDirect is the most bytes of one direct write.
	mostDirect = 1 << 20
)

// directFile makes bytes durable with one system call, past the kernel's cache. That takes less CPU time
// than a write and an fdatasync. It writes whole blocks: before the new bytes those that the file has, and
// after them zeros. The kernel drops its cached copies of these blocks, so other descriptors read the new
// bytes.
//
// A nil directFile writes nothing. Only one goroutine at a time may use a directFile.
type directFile struct {
	cached File // the same file
	f      *os.File
	buf    []byte // begins with the bytes from the start of end's block to end
	end    int64  // of the last write
	// refused says that the file system or the disk needs another alignment.
	refused bool
}

// openDirect opens a file a second time. It returns nil if the file isn't the operating system's, or
// can't be opened for direct writes.
func openDirect(cached File, name string) *directFile {
	if _, ok := cached.(osFile); !ok {
		return nil
	}
	f, err := os.OpenFile(name, os.O_WRONLY|syscall.O_DIRECT|syscall.O_DSYNC, 0)
	if err != nil {
		return nil
	}
	buf := make([]byte, mostDirect+directBlock)
	skip := -uintptr(unsafe.Pointer(&buf[0])) % directBlock
	return &directFile{cached: cached, f: f, buf: buf[skip:][:mostDirect]}
}

// write makes p durable at off, in a file of size bytes. Nothing that is needed may lie behind p, and
// nothing before off may have changed since it was first written. Other unsynced writes stay unsynced.
//
// If write returns false and no error, the caller has to write and sync p in the usual way.
func (d *directFile) write(p []byte, off, size int64) (done bool, err error) {
	head := int(off % directBlock)
	start, used := off-int64(head), head+len(p)
	whole := (used + directBlock - 1) / directBlock * directBlock
	if d == nil || d.refused || whole > mostDirect || start+int64(whole) > size {
		return false, nil
	}
	if off != d.end {
		if _, err := d.cached.ReadAt(d.buf[:head], start); err != nil {
			return false, err
		}
	}
	copy(d.buf[head:], p)
	clear(d.buf[used:whole])
	if _, err := d.f.WriteAt(d.buf[:whole], start); err != nil {
		if d.refused = errors.Is(err, syscall.EINVAL); d.refused {
			return false, nil
		}
		return false, err
	}
	copy(d.buf, d.buf[used-used%directBlock:used])
	d.end = off + int64(len(p))
	return true, nil
}

// close can't lose anything, because all writes were durable when they returned.
func (d *directFile) close() {
	if d != nil {
		_ = d.f.Close()
	}
}
