package backupdir

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/failure"
)

// lockName is the file that a run locks. It stays, because another run may be waiting to open it.
const lockName = ".backup.lock"

// Lock makes sure that only one run writes to a folder. The lock ends with unlock, or with the
// process. For a bucket, see bucketLock.
func Lock(dir string) (unlock func(), err error) {
	if s3.Is(dir) {
		l, err := lockBucket(context.Background(), dir)
		if err != nil {
			return nil, err
		}
		return l.unlock, nil
	}
	path := filepath.Join(dir, lockName)
	f, err := private.OpenFile(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, err
	}
	if err := filelock.Take(f); err != nil {
		f.Close()
		if errors.Is(err, filelock.ErrHeld) {
			return nil, failure.New(failure.Conflict, "wait for its end, or use another directory",
				"another run is writing to %s", dir)
		}
		return nil, err
	}
	return func() { f.Close() }, nil
}

// Write replaces a file. After a crash, the file has either the old content or the new one.
func Write(path string, data []byte) error {
	f, err := private.Create(path + ".next")
	if err != nil {
		return err
	}
	return durable.Replace(path, f, durable.Content(data))
}

// Sync makes the content of a file durable, or the names in a folder. In a bucket they are already.
func Sync(path string) error {
	if s3.Is(path) {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
