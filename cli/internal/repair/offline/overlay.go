package offline

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/zankv/zankv/wal"
)

// overlay is a file system for wal.Open that changes no file. What is written stays in memory.
type overlay struct {
	mu      sync.Mutex
	created map[string]*overlayFile // files that don't exist on disk, by their present name
	gone    map[string]bool         // files that were removed or renamed
}

func newOverlay() *overlay {
	return &overlay{created: map[string]*overlayFile{}, gone: map[string]bool{}}
}

func (o *overlay) Open(name string) (wal.File, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f := o.created[name]; f != nil {
		return f, nil
	}
	if o.gone[name] {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	base, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	info, err := base.Stat()
	if err != nil {
		return nil, errors.Join(err, base.Close())
	}
	return &overlayFile{base: base, length: info.Size(), pages: map[int64][]byte{}}, nil
}

func (o *overlay) Create(name string) (wal.File, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f := &overlayFile{pages: map[int64][]byte{}}
	o.created[name] = f
	return f, nil
}

func (o *overlay) Rename(from, to string) error {
	f, err := o.Open(from)
	if err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.created, from)
	o.gone[from], o.created[to] = true, f.(*overlayFile)
	return nil
}

func (o *overlay) Remove(name string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.created, name)
	o.gone[name] = true
	return nil
}

func (o *overlay) List(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); !o.gone[path] && o.created[path] == nil {
			names = append(names, e.Name())
		}
	}
	for path := range o.created {
		if filepath.Dir(path) == filepath.Clean(dir) {
			names = append(names, filepath.Base(path))
		}
	}
	return names, nil
}

func (o *overlay) MkdirAll(dir string) error {
	_, err := os.Stat(dir)
	return err
}

func (o *overlay) SyncDir(string) error { return nil }

// Lock needs no lock: the Folder has the node's.
func (o *overlay) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// pageSize is the unit in which an overlayFile keeps what was written.
const pageSize = 4096

// overlayFile is a file with changes in memory. base is nil if it doesn't exist on disk.
type overlayFile struct {
	base   *os.File
	mu     sync.Mutex
	length int64
	pages  map[int64][]byte // by number
}

func (f *overlayFile) ReadAt(p []byte, off int64) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for n < len(p) && off+int64(n) < f.length {
		at := off + int64(n)
		part := p[n:min(len(p), n+int(min(pageSize-at%pageSize, f.length-at)))]
		if page := f.pages[at/pageSize]; page != nil {
			copy(part, page[at%pageSize:])
		} else if err := f.readBase(part, at); err != nil {
			return n, err
		}
		n += len(part)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// readBase reads from the disk. Behind the end of the file there are zeros.
func (f *overlayFile) readBase(p []byte, off int64) error {
	n := 0
	if f.base != nil {
		var err error
		if n, err = f.base.ReadAt(p, off); err != nil && err != io.EOF {
			return err
		}
	}
	clear(p[n:])
	return nil
}

func (f *overlayFile) WriteAt(p []byte, off int64) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for n < len(p) {
		at := off + int64(n)
		page := f.pages[at/pageSize]
		if page == nil {
			page = make([]byte, pageSize)
			if err := f.readBase(page, at/pageSize*pageSize); err != nil {
				return n, err
			}
			f.pages[at/pageSize] = page
		}
		n += copy(page[at%pageSize:], p[n:])
	}
	f.length = max(f.length, off+int64(n))
	return n, nil
}

func (f *overlayFile) Sync() error { return nil }

func (f *overlayFile) Allocate(size int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.length = max(f.length, size)
	return nil
}

func (f *overlayFile) Size() (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.length, nil
}

func (f *overlayFile) Close() error {
	if f.base == nil {
		return nil
	}
	return f.base.Close()
}
