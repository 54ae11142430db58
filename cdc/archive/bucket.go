package archive

import (
	"context"
	"path"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cdc/base/s3"
)

// objects are the files of a partition's location in a bucket.
type objects struct {
	ctx    context.Context
	bucket *s3.Bucket
}

func (o objects) Open(name string) (reading, error) {
	object, err := o.bucket.Open(o.ctx, path.Base(name))
	if err != nil {
		return nil, err
	}
	return object, nil
}

func (o objects) Remove(name string) error { return o.bucket.Remove(o.ctx, path.Base(name)) }

func (o objects) List(string) ([]entry, error) {
	found, err := o.bucket.List(o.ctx, "")
	if err != nil {
		return nil, err
	}
	all := make([]entry, 0, len(found))
	for _, e := range found {
		all = append(all, entry{name: e.Name, size: e.Size, modified: e.Modified})
	}
	return all, nil
}

// readPatience is how long a reader repeats a request. An owner repeats its uploads itself, so its
// requests need none.
const readPatience = time.Minute

// openBucket opens a location that Config.Place or below returned.
func openBucket(uri string, patience time.Duration) (*s3.Bucket, error) {
	at, _, err := s3.Parse(uri)
	if err != nil {
		return nil, err
	}
	return s3.Open(at, patience)
}

// folderAt returns the folder of a partition, given by its path or s3:// URI. ctx is for all
// requests to a bucket.
func folderAt(ctx context.Context, at string) (folder, error) {
	if !s3.Is(at) {
		return folder{fs: osFiles{}, path: filepath.Clean(at)}, nil
	}
	b, err := openBucket(at, readPatience)
	if err != nil {
		return folder{}, err
	}
	return inBucket(ctx, b), nil
}

func inBucket(ctx context.Context, b *s3.Bucket) folder {
	at := b.Location()
	at = s3.Location{Bucket: at.Bucket, Prefix: at.Prefix} // a name follows the path
	return folder{fs: objects{ctx, b}, path: at.String()}
}

// Folders returns the folders in a folder, which is given by its path or s3:// URI. OpenFolder and
// Partitions take them.
func Folders(folder string) ([]string, error) {
	names, err := foldersIn(folder)
	for i := range names {
		names[i] = s3.Join(folder, names[i])
	}
	return names, err
}
