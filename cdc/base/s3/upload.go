package s3

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
)

// sumHeader is the metadata with the SHA-256 of an object that Upload wrote.
const sumHeader = "Sha256"

// Upload writes a file of a given SHA-256, unless the object has that already. If the file turns out
// to have another one, there is an error and no object.
func (b *Bucket) Upload(ctx context.Context, name, path, sum string) error {
	switch there, err := b.Open(ctx, name); {
	case err == nil:
		there.Close()
		if there.sum == sum {
			return nil
		}
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	h := sha256.New()
	if err := b.put(ctx, name, io.TeeReader(f, h), info.Size(), minio.PutObjectOptions{UserMetadata: map[string]string{sumHeader: sum}}); err != nil {
		return err
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != sum {
		return errors.Join(fmt.Errorf("%s: its SHA-256 is %s, want %s", path, got, sum), b.Remove(ctx, name))
	}
	return nil
}

// RemoveParts removes what interrupted uploads have left of objects directly below the location, if
// chosen returns true for their names. It returns the number of these uploads. Nobody may upload such
// an object meanwhile.
func (b *Bucket) RemoveParts(ctx context.Context, chosen func(name string) bool) (removed int, err error) {
	if err := b.login.await(ctx); err != nil {
		return 0, b.explain(ctx, err, "list uploads to", "")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for u := range b.first.ListIncompleteUploads(ctx, b.at.Bucket, b.key(""), false) {
		if u.Err != nil {
			return removed, b.explain(ctx, u.Err, "list uploads to", "")
		}
		name := strings.TrimPrefix(u.Key, b.key(""))
		if strings.Contains(name, "/") || !chosen(name) {
			continue
		}
		if err := b.first.AbortMultipartUpload(ctx, b.at.Bucket, u.Key, u.UploadID); err != nil {
			return removed, b.explain(ctx, err, "end the upload of", name)
		}
		removed++
	}
	return removed, ctx.Err()
}
