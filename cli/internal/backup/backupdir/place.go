package backupdir

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Folders are given by their path, or by the s3:// URI of a location in a bucket. So are files.

// source is an open file.
type source interface {
	io.ReadSeekCloser
	Size() (int64, error)
}

type localFile struct{ *os.File }

func (f localFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// patience is how long requests to a bucket are repeated.
const patience = time.Minute

// bucket opens the bucket of an s3:// URI.
func bucket(uri string) (*s3.Bucket, error) {
	at, rest, err := s3.Parse(uri)
	if err == nil && len(rest) > 0 {
		err = errors.New(at.String() + ": want no options but endpoint, region, path-style, sse and sse-kms-key-id")
	}
	if err != nil {
		return nil, failure.New(failure.Invalid, "", "%w", err)
	}
	b, err := s3.Open(at, patience)
	if err != nil {
		return nil, failure.New(failure.Invalid, "", "%w", err)
	}
	return b, nil
}

// Split separates a file's folder from its name.
func Split(path string) (dir, name string) {
	if !s3.Is(path) {
		if dir, name = filepath.Split(path); dir == "" {
			dir = "."
		}
		return dir, name
	}
	at, _, err := s3.Parse(path)
	if err != nil {
		return path, ""
	}
	at.Prefix, name = filepath.Split(at.Prefix)
	at.Prefix = filepath.Clean("/" + at.Prefix)[1:]
	return at.String(), name
}

// list returns the names of the files in a folder, in order.
func list(dir string) (all []string, err error) {
	if !s3.Is(dir) {
		entries, err := os.ReadDir(dir)
		for _, e := range entries {
			all = append(all, e.Name())
		}
		return all, err
	}
	b, err := bucket(dir)
	if err != nil {
		return nil, err
	}
	if err := b.Check(context.Background()); err != nil {
		return nil, err
	}
	entries, err := b.List(context.Background(), "")
	for _, e := range entries {
		all = append(all, e.Name)
	}
	return all, err
}

func openSource(dir, name string) (source, error) {
	if !s3.Is(dir) {
		f, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		return localFile{f}, nil
	}
	b, err := bucket(dir)
	if err != nil {
		return nil, err
	}
	o, err := b.Open(context.Background(), name)
	if err != nil {
		return nil, err
	}
	return o, nil
}

// removeFile removes a file. It is no error if there is none.
func removeFile(dir, name string) error {
	if s3.Is(dir) {
		b, err := bucket(dir)
		if err != nil {
			return err
		}
		return b.Remove(context.Background(), name)
	}
	return durable.Remove(filepath.Join(dir, name))
}

// Make lets write make a file. If the path is in a bucket, write gets that of a local file, which is
// then uploaded.
func Make(ctx context.Context, path string, write func(local string) error) error {
	if !s3.Is(path) {
		return write(path)
	}
	dir, name := Split(path)
	b, err := bucket(dir)
	if err != nil {
		return err
	}
	work, err := Work(dir)
	if err != nil {
		return err
	}
	local := filepath.Join(work, name)
	err = write(local)
	var f *os.File
	if err == nil {
		f, err = os.Open(local)
	}
	if err == nil {
		var size int64
		if size, err = (localFile{f}).Size(); err == nil {
			err = b.Put(ctx, name, f, size)
		}
		err = errors.Join(err, f.Close())
	}
	return errors.Join(err, removeFile(work, name))
}

// Work returns the folder for the temporary files of a run that reads or writes backups in dir. It
// is dir itself, but for a bucket it is a folder of the user's cache, which XDG_CACHE_HOME moves.
func Work(dir string) (string, error) {
	if !s3.Is(dir) {
		return dir, nil
	}
	at, _, err := s3.Parse(dir)
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", failure.New(failure.Invalid, "set HOME or XDG_CACHE_HOME", "there is no place for temporary files: %w", err)
	}
	sum := sha256.Sum256([]byte(at.String()))
	work := filepath.Join(cache, "zankv", "s3-"+hex.EncodeToString(sum[:8]))
	return work, durable.MkdirAll(work)
}
