// Package private creates files and directories that other local users can't read.
//
// New files get mode 0600 and new directories 0700. To share files with a group, set the setgid
// bit on their directory. New files and directories in it then get its group permissions, whatever
// the umask is.
package private

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/zankv/zankv/cdc/base/durable"
)

// Create is os.Create for a private file.
func Create(path string) (*os.File, error) { return OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC) }

// OpenFile is os.OpenFile for a private file. flags must include os.O_CREATE.
func OpenFile(path string, flags int) (*os.File, error) {
	f, err := os.OpenFile(path, flags, 0o600)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && owned(info) {
		want := 0o600 | groupRights(filepath.Dir(path))&0o060
		if info.Mode().IsRegular() && info.Mode().Perm() != want {
			_ = f.Chmod(want) // fails on file systems without modes, where the mount decides
		}
	}
	return f, nil
}

// Mkdir is os.Mkdir for a private directory that survives a crash.
func Mkdir(path string) error {
	if err := os.Mkdir(path, 0o700); err != nil {
		return err
	}
	if group := groupRights(filepath.Dir(filepath.Clean(path))); group != 0 {
		if err := os.Chmod(path, fs.ModeSetgid|0o700|group); err != nil {
			return err
		}
	}
	if err := durable.SyncParent(path); !errors.Is(err, fs.ErrPermission) { // a drop box can't be read
		return err
	}
	return nil
}

// MkdirAll is os.MkdirAll for private directories. Those that exist keep their modes.
func MkdirAll(path string) error {
	path = filepath.Clean(path)
	err := Mkdir(path)
	if parent := filepath.Dir(path); errors.Is(err, fs.ErrNotExist) && parent != path {
		if err = MkdirAll(parent); err == nil {
			err = Mkdir(path)
		}
	}
	if errors.Is(err, fs.ErrExist) {
		return os.MkdirAll(path, 0o700) // fails if it is no directory
	}
	return err
}

// groupRights returns the permission bits that a directory passes on to its group.
func groupRights(dir string) fs.FileMode {
	if info, err := os.Stat(dir); err == nil && info.Mode()&fs.ModeSetgid != 0 {
		return info.Mode().Perm() & 0o070
	}
	return 0
}

func owned(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid()
}

// Tighten takes all rights of group and others from a directory and from everything in it. It skips links
// below the directory, whatever belongs to another user, and sticky directories such as /tmp. It goes on
// after an error, and returns the first.
func Tighten(dir string) (first error) {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error { // the function returns no error
		switch {
		case info == nil:
		case info.IsDir() && (info.Mode()&fs.ModeSticky != 0 || path != dir && !owned(info)):
			return filepath.SkipDir
		case err == nil && owned(info) && info.Mode()&fs.ModeSymlink == 0 && info.Mode()&0o077 != 0:
			err = os.Chmod(path, info.Mode()&^0o077)
		}
		first = cmp.Or(first, err)
		return nil
	})
	return first
}
