package archive

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/private"
)

// files has the operations that files in a folder and objects in a bucket have in common. Errors
// wrap fs.ErrNotExist and fs.ErrExist where these apply.
type files interface {
	Open(name string) (reading, error)
	Remove(name string) error
	// List returns the files of a folder in any order.
	List(folder string) ([]entry, error)
}

// fileSystem has the operations for writing an archive into a folder. osFiles is the real one, and
// tests use one that injects failures and power losses.
type fileSystem interface {
	files
	// Create creates a new file for appending. It fails if the file exists.
	Create(name string) (file, error)
	Rename(from, to string) error
	// MakeFolder creates a folder and its parents durably.
	MakeFolder(folder string) error
	// SyncFolder makes the creation, renaming and removal of files in it durable.
	SyncFolder(folder string) error
	// Date sets a file's modification time.
	Date(name string, modified time.Time) error
	// Renew writes a file's last bytes over themselves and syncs them. After that, the bytes that a
	// reader sees are really on the disk. A sync alone isn't enough after one that failed: the
	// failed one leaves pages in memory that no later sync writes.
	Renew(name string, bytes int64) error
}

type entry struct {
	name     string
	size     int64
	modified time.Time
}

type file interface {
	io.Writer
	Sync() error
	Close() error
}

// reading is a file that is open for reading.
type reading interface {
	io.ReadSeeker
	Size() (int64, error)
	Close() error
}

type osFiles struct{}

type osReading struct{ *os.File }

func (f osReading) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (osFiles) Create(name string) (file, error) {
	f, err := private.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (osFiles) Open(name string) (reading, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	return osReading{f}, nil
}

func (osFiles) Rename(from, to string) error        { return os.Rename(from, to) }
func (osFiles) Remove(name string) error            { return os.Remove(name) }
func (osFiles) Date(name string, t time.Time) error { return os.Chtimes(name, time.Time{}, t) }

func (osFiles) Renew(name string, last int64) error {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	size, err := osReading{f}.Size()
	piece := make([]byte, min(size, last, 1<<20))
	for off := size - min(size, last); off < size && err == nil; off += int64(len(piece)) {
		piece = piece[:min(int64(len(piece)), size-off)]
		if _, err = f.ReadAt(piece, off); err == nil {
			_, err = f.WriteAt(piece, off)
		}
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func (osFiles) List(folder string) ([]entry, error) {
	names, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	var out []entry
	for _, n := range names {
		info, err := n.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // removed meanwhile
		}
		if err != nil {
			return nil, err
		}
		out = append(out, entry{name: n.Name(), size: info.Size(), modified: info.ModTime()})
	}
	return out, nil
}

func (o osFiles) MakeFolder(folder string) error {
	if info, err := os.Stat(folder); err == nil && info.IsDir() {
		return nil
	}
	parent := filepath.Dir(folder)
	if err := o.MakeFolder(parent); err != nil {
		return err
	}
	if err := private.Mkdir(folder); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return o.SyncFolder(parent)
}

func (osFiles) SyncFolder(folder string) error { return durable.SyncDir(folder) }

func notExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }
