package transport

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// restOf returns the folder for what is left of a transfer into dir.
func restOf(dir string) string { return filepath.Join(filepath.Dir(dir), RestName) }

func (rc *receiver) path(f file) string { return filepath.Join(rc.dir, f.name) }

// makeDir creates the snapshot's folder, with the files that are left of an earlier transfer.
func (rc *receiver) makeDir() error {
	if os.Rename(restOf(rc.dir), rc.dir) == nil {
		rc.made = true
		return rc.sweep()
	}
	err := os.Mkdir(rc.dir, 0o700)
	rc.made = err == nil
	return err
}

// sweep removes everything from the folder that can't be one of the snapshot's files or its
// beginning.
func (rc *receiver) sweep() error {
	sizes := make(map[string]int64, len(rc.files))
	for _, f := range rc.files {
		sizes[f.name] = f.size
	}
	entries, err := os.ReadDir(rc.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		size, wanted := sizes[e.Name()]
		if info, err := e.Info(); err == nil && wanted && continues(info, size) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(rc.dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// continues reports whether a file may be the beginning of one of this size. A shorter file with a
// second name belongs to a store, too (see link), so nothing may be appended to it.
func continues(info fs.FileInfo, size int64) bool {
	return info.Mode().IsRegular() && (info.Size() == size || info.Size() < size && !hasOtherName(info))
}

// link gives files of the replica's store a second name in the snapshot's folder, if they have the
// name and the size of one of its files. Often they are the same: if the store came from a
// snapshot, too, and hasn't compacted them since. The digest decides that later.
func (rc *receiver) link() {
	if rc.t.opts.Stored == nil {
		return
	}
	for _, f := range rc.files {
		path := rc.t.opts.Stored(rc.dir, f.name)
		if path == "" {
			continue
		}
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && info.Size() == f.size {
			_ = os.Link(path, rc.path(f)) // the store may have deleted the file by now, or it is left of an earlier transfer
		}
	}
}

// missingBytes returns the size of the parts that the directory lacks.
func (rc *receiver) missingBytes() (n uint64) {
	for _, f := range rc.files {
		n += uint64(f.size)
		if info, err := os.Lstat(rc.path(f)); err == nil {
			n -= uint64(min(info.Size(), f.size))
		}
	}
	return n
}

// claimSpace claims the missing bytes until releaseSpace. If the disk fills up all the same, a write fails.
func (rc *receiver) claimSpace() error {
	claim := rc.t.opts.Claim
	if claim == nil {
		return nil
	}
	if err := claim(rc.dir, rc.missingBytes()); err != nil {
		return refusef(StatusDiskFull, "%v", err)
	}
	ctx, cancel := context.WithCancel(rc.ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for wait.For(ctx, time.Second) == nil {
			_ = claim(rc.dir, rc.missingBytes())
		}
		_ = claim(rc.dir, 0)
	})
	rc.releaseSpace = func() {
		cancel()
		renewing.Wait()
	}
	return nil
}

// survey lists what the folder holds of the files.
func (rc *receiver) survey() (all []held, err error) {
	for i, f := range rc.files {
		h, err := rc.holds(f)
		if err != nil {
			return nil, err
		}
		if h.size > 0 {
			h.index = i
			rc.held[i] = h
			all = append(all, h)
		}
	}
	return all, rc.ctx.Err()
}

func (rc *receiver) holds(f file) (held, error) {
	in, err := os.Open(rc.path(f))
	if errors.Is(err, fs.ErrNotExist) {
		return held{}, nil
	}
	if err != nil {
		return held{}, err
	}
	defer func() { _ = in.Close() }()
	info, err := in.Stat()
	if err != nil {
		return held{}, err
	}
	return digest(rc.t.inSteps(in), info.Size())
}

// openFile opens a file to append what follows the held bytes. Without any, it creates the file
// anew, because the old one may belong to a store.
func (rc *receiver) openFile(f file, from held) (*os.File, error) {
	if from.size > 0 {
		return os.OpenFile(rc.path(f), os.O_WRONLY|os.O_APPEND, 0)
	}
	if err := os.Remove(rc.path(f)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return os.OpenFile(rc.path(f), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

// leave keeps what has arrived for the next transfer, unless the disk is full.
func (rc *receiver) leave(err error) {
	if rc.made && (statusOf(err) == StatusDiskFull || LeaveRest(rc.dir) != nil) {
		rc.remove()
	}
}

// LeaveRest makes the folder of a snapshot that hasn't arrived completely the one with which the
// next transfer begins. Its time of modification is that of the call.
func LeaveRest(dir string) error {
	rest := restOf(dir)
	if err := os.RemoveAll(rest); err != nil {
		return err
	}
	now := time.Now()
	return errors.Join(os.Chtimes(dir, now, now), os.Rename(dir, rest))
}

func (rc *receiver) remove() {
	if err := os.RemoveAll(rc.dir); err != nil {
		rc.t.log.Error("directory of a failed snapshot can't be removed: remove it manually", "dir", rc.dir, "err", err)
	}
}
