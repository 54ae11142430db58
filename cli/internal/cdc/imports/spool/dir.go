package spool

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/private"
)

// Dir holds the spools of one import, and belongs to one process.
type Dir struct {
	Path string
	// ID identifies the content, after Keep. It changes with each start of the machine, which may have lost writes.
	ID   string
	lock *os.File
}

const bootID = "/proc/sys/kernel/random/boot_id"

// Lock opens or creates a Dir. The caller must close it. The error is filelock.ErrHeld if another
// process uses it.
func Lock(path string) (*Dir, error) {
	if err := private.MkdirAll(path); err != nil {
		return nil, err
	}
	lock, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := filelock.Take(lock); err != nil {
		_ = lock.Close()
		return nil, err
	}
	return &Dir{Path: path, lock: lock}, nil
}

// Keep keeps the content if it has an id. Otherwise it empties the directory, and gives it a new id.
func (d *Dir) Keep(id string) error {
	boot, err := os.ReadFile(bootID)
	if err != nil {
		return err
	}
	path, prefix := filepath.Join(d.Path, "id"), strings.TrimSpace(string(boot))+" "
	stored, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if d.ID = id; string(stored) == id && strings.HasPrefix(id, prefix) {
		return nil
	}
	if err := os.RemoveAll(d.spools()); err != nil {
		return err
	}
	d.ID = prefix + rand.Text()
	return os.WriteFile(path, []byte(d.ID), 0o600)
}

func (d *Dir) spools() string { return filepath.Join(d.Path, "spools") }

// Open opens the n-th spool.
func (d *Dir) Open(n int) (*Spool, error) { return Open(filepath.Join(d.spools(), strconv.Itoa(n))) }

// Remove removes the directory.
func (d *Dir) Remove() error { return durable.Remove(d.Path) }

// Close releases the lock.
func (d *Dir) Close() { _ = d.lock.Close() }
