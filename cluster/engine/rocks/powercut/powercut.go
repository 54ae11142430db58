// Package powercut shows a test what a loss of power could leave of a directory that RocksDB writes.
//
// It intercepts the C library's calls that sync files or change names, in any program that imports it.
// Go's own calls don't pass the library, so it doesn't see those. One watch may run at a time.
package powercut

// #include "steps.h"
import "C"

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Image is the files of a directory, by name.
type Image map[string][]byte

// Write creates the directory.
func (m Image) Write(dir string) error {
	err := os.Mkdir(dir, 0o700)
	for name, data := range m {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	return err
}

// file follows an inode. It stays open, so that no other file gets its number.
type file struct {
	open            *os.File
	written, synced []byte
}

// disk knows which parts of a directory are durable.
type disk struct {
	dir             string
	files           map[uint64]*file
	written, synced map[string]*file
}

// Watch calls work, and takes all that dir has before as durable. Before each step, and after the last,
// it calls cut with three images: only what was synced, also the names that weren't, and everything.
func Watch(dir string, work func(), cut func(Image)) error {
	d := &disk{dir: dir, files: map[uint64]*file{}}
	defer d.close()
	if err := d.look(); err != nil {
		return err
	}
	d.synced = d.written
	for _, f := range d.files {
		f.synced = f.written
	}
	sockets, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	followed := make(chan error)
	go func() { followed <- d.follow(os.NewFile(uintptr(sockets[0]), "steps"), cut) }()
	C.powercut_report_to(C.int(sockets[1]))
	func() {
		defer syscall.Close(sockets[1])
		defer C.powercut_report_to(-1)
		work()
	}()
	return errors.Join(<-followed, d.step(-1, cut))
}

func (d *disk) close() {
	for _, f := range d.files {
		f.open.Close()
	}
}

// follow answers each step, even after an error: RocksDB waits for that.
func (d *disk) follow(steps *os.File, cut func(Image)) (failed error) {
	defer steps.Close()
	for {
		var synced int32
		if err := binary.Read(steps, binary.NativeEndian, &synced); errors.Is(err, io.EOF) {
			return failed
		} else if err != nil {
			return err
		}
		failed = errors.Join(failed, d.step(synced, cut))
		if _, err := steps.Write([]byte{0}); err != nil {
			return err
		}
	}
}

// step cuts the power before a step, and then notes what the step syncs.
func (d *disk) step(synced int32, cut func(Image)) error {
	if err := d.look(); err != nil {
		return err
	}
	cut(imageOf(d.synced, false))
	cut(imageOf(d.written, false))
	cut(imageOf(d.written, true))
	if synced < 0 {
		return nil
	}
	info, err := os.Stat(fmt.Sprint("/proc/self/fd/", synced))
	if err != nil {
		return err
	}
	if dir, err := os.Stat(d.dir); err == nil && os.SameFile(info, dir) {
		d.synced = d.written
	} else if f := d.files[inode(info)]; f != nil {
		f.synced = f.written
	}
	return nil
}

func imageOf(names map[string]*file, unsynced bool) Image {
	m := Image{}
	for name, f := range names {
		if m[name] = f.synced; unsynced {
			m[name] = f.written
		}
	}
	return m
}

func inode(info fs.FileInfo) uint64 { return info.Sys().(*syscall.Stat_t).Ino }

// look reads the directory as it is.
func (d *disk) look() error {
	entries, err := os.ReadDir(d.dir)
	if err != nil {
		return err
	}
	d.written = map[string]*file{}
	for _, entry := range entries {
		if d.written[entry.Name()], err = d.read(filepath.Join(d.dir, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

// read adds a file's new bytes to those that are known. RocksDB only appends.
func (d *disk) read(path string) (*file, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	f := d.files[inode(info)]
	if f == nil {
		f = new(file)
		if f.open, err = os.Open(path); err != nil {
			return nil, err
		}
		d.files[inode(info)] = f
	}
	added, err := io.ReadAll(f.open)
	f.written = append(f.written, added...)
	return f, err
}
