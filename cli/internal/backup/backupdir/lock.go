package backupdir

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/failure"
)

// bucketLock makes sure that only one run writes backups to a location in a bucket. On this machine,
// a lock of the work folder does that, and ends with the process. For other machines there is an
// object with an id that the work folder keeps. So after a kill, a new run on the same machine takes
// over at once, and one on another machine after lockAge.
//
// Two machines may take over an old lock at the same time, and an owner may sleep for longer than
// lockAge. So check has to say that the lock is still there, before anything is written.
type bucketLock struct {
	bucket  *s3.Bucket
	work    string
	content []byte
	local   func()
}

// lockAge is how old another machine's lock must be before it counts as left behind.
const lockAge = 20 * time.Hour

func lockBucket(ctx context.Context, dir string) (l *bucketLock, err error) {
	l = &bucketLock{}
	if l.bucket, err = bucket(dir); err != nil {
		return nil, err
	}
	if err := l.bucket.Check(ctx); err != nil {
		return nil, err
	}
	if l.work, err = Work(dir); err != nil {
		return nil, err
	}
	if l.local, err = Lock(l.work); err != nil {
		return nil, err
	}
	if l.content, err = owner(l.work); err == nil {
		err = l.take(ctx)
	}
	if err != nil {
		l.local()
		return nil, err
	}
	return l, nil
}

// owner returns the content of this machine's locks.
func owner(work string) ([]byte, error) {
	path := filepath.Join(work, "owner")
	content, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return content, err
	}
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	content = []byte(host + " " + rand.Text())
	return content, Write(path, content)
}

func (l *bucketLock) take(ctx context.Context) error {
	err := l.bucket.Create(ctx, lockName, l.content)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	there, err := l.bucket.Open(ctx, lockName)
	if errors.Is(err, fs.ErrNotExist) {
		return l.bucket.Create(ctx, lockName, l.content)
	}
	if err != nil {
		return err
	}
	since := there.Modified()
	if err := there.Close(); err != nil {
		return err
	}
	if time.Since(since) < lockAge {
		return l.foreign(ctx, since)
	}
	if err := l.bucket.Remove(ctx, lockName); err != nil {
		return err
	}
	return l.bucket.Create(ctx, lockName, l.content)
}

// foreign returns the error for another machine's lock.
func (l *bucketLock) foreign(ctx context.Context, since time.Time) error {
	content, err := l.bucket.Read(ctx, lockName, 1<<10)
	if err != nil {
		return err
	}
	host, _, _ := strings.Cut(string(content), " ")
	return failure.New(failure.Conflict, fmt.Sprintf("wait for its end. If it has died, remove %s, or wait until %s", l.bucket.Location().Join(lockName), since.Add(lockAge).UTC().Format(time.RFC3339)),
		"a run on %s is writing to %s since %s", host, l.bucket.Location(), since.UTC().Format(time.RFC3339))
}

// check returns an error if another machine has taken the lock.
func (l *bucketLock) check(ctx context.Context) error {
	content, err := l.bucket.Read(ctx, lockName, 1<<10)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if string(content) != string(l.content) {
		return failure.New(failure.Conflict, "repeat the command", "the lock of %s was taken away from this run", l.bucket.Location())
	}
	return nil
}

// unlock ends the lock. If the object can't be removed, it is this machine's next run that can.
func (l *bucketLock) unlock() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if l.check(ctx) == nil {
		_ = l.bucket.Remove(ctx, lockName)
	}
	l.local()
}
