package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// partBytes is the size of an upload's parts. Smaller objects are sent in one request.
	partBytes = 16 << 20
	// sendingBytes bounds the memory for parts that are sent at the same time, unless one is larger.
	sendingBytes = 3 * partBytes
	// mostParts is a little less than what servers allow.
	mostParts = 9000
	// firstAttempts is how often Check sends a request before it fails.
	firstAttempts = 4
	// pause is about the time between two attempts: the library draws it from up to a second.
	pause = 500 * time.Millisecond
)

// Bucket reads and writes the objects below a location.
type Bucket struct {
	at       Location
	endpoint endpoint
	login    provider
	client   *minio.Core
	first    *minio.Core
	sse      encrypt.ServerSide // may be nil
}

// Open returns the bucket of a location. It sends nothing. Requests will be repeated for the time
// of patience if the network or the server fails.
func Open(at Location, patience time.Duration) (*Bucket, error) {
	e, err := endpointOf(at)
	if err != nil {
		return nil, err
	}
	b := &Bucket{at: at, endpoint: e}
	if b.sse, err = at.encryption(); err != nil {
		return nil, err
	}
	if err := b.makeClients(patience); err != nil {
		// err isn't wrapped: callers would take a missing file of certificates for a missing object.
		return nil, &Error{Do: "open", At: at, Why: err.Error(), Final: true}
	}
	return b, nil
}

func (b *Bucket) makeClients(patience time.Duration) error {
	from, err := sharedLogin()
	if err != nil {
		return err
	}
	b.login = provider{from, patience}
	keys := credentials.New(b.login)
	if b.client, err = b.endpoint.client(keys, firstAttempts+int(patience/pause)); err != nil {
		return err
	}
	b.first, err = b.endpoint.client(keys, firstAttempts)
	return err
}

// Location returns the location that Open got.
func (b *Bucket) Location() Location { return b.at }

// key returns the full name of an object.
func (b *Bucket) key(name string) string { return b.at.Join(name).Prefix }

// Check lists a little, to find a wrong bucket, wrong credentials or a missing permission. It gives
// up soon if the server doesn't answer.
func (b *Bucket) Check(ctx context.Context) error {
	if err := b.login.await(ctx); err != nil {
		return b.explain(ctx, err, "list", "")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for o := range b.first.ListObjectsIter(ctx, b.at.Bucket, minio.ListObjectsOptions{Prefix: b.key(""), MaxKeys: 1}) {
		return b.explain(ctx, o.Err, "list", "")
	}
	return ctx.Err()
}

// Entry is an object, or a folder: the common beginning of some names, up to a slash.
type Entry struct {
	// Name is relative to what was listed, and without a slash.
	Name     string
	Folder   bool
	Size     int64
	Modified time.Time
}

// Stat returns nil if an object exists. Its error is fs.ErrNotExist if it doesn't.
func (b *Bucket) Stat(ctx context.Context, name string) error {
	if err := b.login.await(ctx); err != nil {
		return b.explain(ctx, err, "read", name)
	}
	ctx, cancel := limitStalls(ctx)
	defer cancel()
	if _, err := b.client.StatObject(ctx, b.at.Bucket, b.key(name), minio.StatObjectOptions{}); err != nil {
		return b.explain(ctx, err, "read", name)
	}
	return nil
}

// List returns the objects and folders of a folder, sorted by name. "" is the bucket's location. A
// folder that doesn't exist is empty.
func (b *Bucket) List(ctx context.Context, folder string) (all []Entry, err error) {
	if err := b.login.await(ctx); err != nil {
		return nil, b.explain(ctx, err, "list", folder)
	}
	prefix := b.key(folder)
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	ctx, cancel := limitStalls(ctx)
	defer cancel()
	for o := range b.client.ListObjectsIter(ctx, b.at.Bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if o.Err != nil {
			return nil, b.explain(ctx, o.Err, "list", folder)
		}
		name, isFolder := strings.CutSuffix(strings.TrimPrefix(o.Key, prefix), "/")
		if name != "" {
			all = append(all, Entry{Name: name, Folder: isFolder, Size: o.Size, Modified: o.LastModified})
		}
	}
	return all, ctx.Err()
}

// Create writes an object if there is none of that name. Otherwise the error is fs.ErrExist, unless
// the existing one has the same content: then an earlier attempt may have succeeded although its
// answer was lost. The content must be small enough for one request, and for memory.
func (b *Bucket) Create(ctx context.Context, name string, content []byte) error {
	// A server also refuses while another write of the name is under way, such as that of an owner
	// that has just died. That one may still fail, so there is no answer until it has ended.
	backoff := wait.Backoff{First: 10 * time.Millisecond, Longest: longestConflict}
	for {
		pause := backoff.Next()
		err := b.tryCreate(ctx, name, content)
		if !errors.Is(err, fs.ErrNotExist) || pause == longestConflict {
			return err
		}
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
}

// longestConflict bounds Create's pauses. Together they take about twice as long.
const longestConflict = 3 * time.Second

// tryCreate returns fs.ErrNotExist if the write was refused although there is no such object.
func (b *Bucket) tryCreate(ctx context.Context, name string, content []byte) error {
	if err := b.login.await(ctx); err != nil {
		return b.explain(ctx, err, "write", name)
	}
	ctx, cancel := limitStalls(ctx)
	defer cancel()
	o := minio.PutObjectOptions{SendContentMd5: true, DisableMultipart: true}
	o.DisableContentSha256 = b.endpoint.unsignedContent(int64(len(content)))
	o.ServerSideEncryption = b.sse
	o.SetMatchETagExcept("*")
	_, err := b.client.Client.PutObject(ctx, b.at.Bucket, b.key(name), bytes.NewReader(content), int64(len(content)), o)
	if err = b.explain(ctx, err, "write", name); !errors.Is(err, fs.ErrExist) {
		return err
	}
	there, failed := b.Read(ctx, name, int64(len(content))+1)
	if failed != nil {
		return failed
	}
	if !bytes.Equal(there, content) {
		return err
	}
	return nil
}

// Put writes an object, in place of one of the same name. size is the length of the content.
func (b *Bucket) Put(ctx context.Context, name string, content io.Reader, size int64) error {
	return b.put(ctx, name, content, size, minio.PutObjectOptions{})
}

func (b *Bucket) put(ctx context.Context, name string, content io.Reader, size int64, o minio.PutObjectOptions) error {
	if err := b.login.await(ctx); err != nil {
		return b.explain(ctx, err, "write", name)
	}
	ctx, cancel := limitStalls(ctx)
	defer cancel()
	o.SendContentMd5, o.PartSize, o.ConcurrentStreamParts = true, partBytes, true
	o.DisableContentSha256 = b.endpoint.unsignedContent(size)
	o.ServerSideEncryption = b.sse
	sent := size
	if size > partBytes {
		// Without a size, the library sends each part with its checksum.
		o.PartSize, sent = uint64(max(partBytes, size/mostParts+1)), -1
	}
	o.NumThreads = uint(max(1, sendingBytes/o.PartSize))
	info, err := b.client.Client.PutObject(ctx, b.at.Bucket, b.key(name), content, sent, o)
	if err == nil && info.Size != size {
		err = fmt.Errorf("%d bytes arrived, want %d", info.Size, size)
	}
	return b.explain(ctx, err, "write", name)
}

// Read returns the content of an object, but at most the given number of bytes.
func (b *Bucket) Read(ctx context.Context, name string, most int64) ([]byte, error) {
	o, err := b.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer o.Close()
	return io.ReadAll(io.LimitReader(o, most))
}

// Remove removes an object. It is no error if there is none.
func (b *Bucket) Remove(ctx context.Context, name string) error {
	if err := b.login.await(ctx); err != nil {
		return b.explain(ctx, err, "remove", name)
	}
	ctx, cancel := limitStalls(ctx)
	defer cancel()
	err := b.client.RemoveObject(ctx, b.at.Bucket, b.key(name), minio.RemoveObjectOptions{})
	return b.explain(ctx, err, "remove", name)
}
