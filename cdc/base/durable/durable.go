// Package durable changes files so that the change survives a crash.
//
// A file is replaced through a temporary file in the same directory, which the caller names. The
// commit point is the rename:
//
//  1. The path has either its old content or all of the new content, also after a crash.
//  2. A failure before the rename removes the temporary file. A crash may leave it behind.
//
// Two calls must not use the same temporary file at once.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Replace has write fill temp, an empty file in path's directory, and renames it to path. It closes
// temp. nil promises that the new content and its name are on the disk.
func Replace(path string, temp *os.File, write func(*os.File) error) error {
	err := write(temp)
	if err == nil {
		err = temp.Sync()
	}
	if err = errors.Join(err, temp.Close()); err == nil {
		err = os.Rename(temp.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temp.Name()))
	}
	return SyncDir(filepath.Dir(path))
}

// Content returns a function for Replace that writes data.
func Content(data []byte) func(*os.File) error {
	return func(f *os.File) error {
		_, err := f.Write(data)
		return err
	}
}

// ReplacePrivate calls Replace with the temporary file path+suffix, which only its owner may read.
func ReplacePrivate(path, suffix string, write func(*os.File) error) error {
	temp, err := os.OpenFile(path+suffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return Replace(path, temp, write)
}

// SyncDir makes the creation, renaming and removal of a directory's files durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Remove removes a file or a directory with its content. nil promises that it doesn't come back after a crash.
// A missing one is no error.
func Remove(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) { // its directory may be read-only, or missing
		return nil
	}
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	return SyncParent(path)
}

// SyncParent makes the creation or removal of a file or directory durable.
func SyncParent(path string) error { return SyncDir(filepath.Dir(filepath.Clean(path))) }

// MkdirAll is os.MkdirAll with the mode 0700. nil promises that the directories it has created survive a crash.
func MkdirAll(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return os.MkdirAll(path, 0o700) // fails if it is no directory
	}
	if err := MkdirAll(filepath.Dir(filepath.Clean(path))); err != nil {
		return err
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	return SyncParent(path)
}
