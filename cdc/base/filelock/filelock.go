// Package filelock keeps other processes away from a file or a directory. A lock is advisory, and ends when its file
// is closed or its process dies.
package filelock

import (
	"errors"
	"os"
	"syscall"
)

// ErrHeld means that another process, or another open file of this one, has the lock.
var ErrHeld = errors.New("the lock is held")

// Open opens or creates a private file, and takes its lock. It never waits.
func Open(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := Take(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Take takes the lock of an open file. It never waits.
func Take(f *os.File) error { return lock(f, syscall.LOCK_EX|syscall.LOCK_NB) }

// Share is Take for one of several readers.
func Share(f *os.File) error { return lock(f, syscall.LOCK_SH|syscall.LOCK_NB) }

// Await is Take that waits.
func Await(f *os.File) error { return lock(f, syscall.LOCK_EX) }

func lock(f *os.File, how int) error {
	switch err := syscall.Flock(int(f.Fd()), how); {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return ErrHeld
	case err != nil:
		return &os.PathError{Op: "lock", Path: f.Name(), Err: err}
	}
	return nil
}
