package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

// Object reads an object. It begins with one request for the whole content, and sends another one
// after a Seek or if the connection breaks or stays silent.
type Object struct {
	b        *Bucket
	ctx      context.Context
	name     string
	etag     string
	size     int64
	modified time.Time
	sum      string // the SHA-256, if Upload wrote the object
	offset   int64
	body     io.ReadCloser      // from offset on; nil if a request is due
	cancel   context.CancelFunc // ends the request of body
}

// Open opens an object for reading. ctx is for the reads, too. If there is no object of that name,
// the error is fs.ErrNotExist.
func (b *Bucket) Open(ctx context.Context, name string) (*Object, error) {
	o := &Object{b: b, ctx: ctx, name: name}
	return o, o.request()
}

// request asks for the content from the offset on.
func (o *Object) request() error {
	if err := o.b.login.await(o.ctx); err != nil {
		return o.b.explain(o.ctx, err, "read", o.name)
	}
	var want minio.GetObjectOptions
	var err error
	if o.etag != "" {
		err = want.SetMatchETag(o.etag)
	}
	if o.offset > 0 {
		err = errors.Join(err, want.SetRange(o.offset, 0))
	}
	if err != nil {
		return err
	}
	ctx, cancel := limitStalls(o.ctx)
	body, info, _, err := o.b.client.GetObject(ctx, o.b.at.Bucket, o.b.key(o.name), want)
	if err != nil {
		cancel()
		return o.b.explain(ctx, err, "read", o.name)
	}
	o.body, o.cancel = body, cancel
	if o.etag == "" {
		o.etag, o.size, o.modified, o.sum = info.ETag, info.Size, info.LastModified, info.UserMetadata[sumHeader]
	}
	return nil
}

// Size returns the number of bytes of the object.
func (o *Object) Size() (int64, error) { return o.size, nil }

// Modified returns the time when the object was written, by the server's clock.
func (o *Object) Modified() time.Time { return o.modified }

// breaks is how many connections may break one after the other without bringing any byte.
const breaks = 5

// Read implements io.Reader.
func (o *Object) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for broken := 0; ; broken++ {
		if o.offset >= o.size {
			return 0, io.EOF
		}
		if o.body == nil {
			if err := o.request(); err != nil {
				return 0, err
			}
		}
		n, err := o.body.Read(p)
		o.offset += int64(n)
		if err != nil {
			o.drop()
		}
		switch {
		case n > 0 || err == nil:
			return n, nil
		case o.ctx.Err() != nil:
			return 0, o.ctx.Err()
		case broken == breaks:
			// err isn't wrapped: callers would take io.ErrUnexpectedEOF for an object that is cut short.
			err = fmt.Errorf("the connection broke %d times at byte %d: %v", broken, o.offset, err)
			return 0, o.b.explain(o.ctx, err, "read", o.name)
		}
	}
}

// Seek implements io.Seeker.
func (o *Object) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += o.offset
	case io.SeekEnd:
		offset += o.size
	}
	if offset < 0 {
		return 0, fmt.Errorf("seek to byte %d of %s", offset, o.name)
	}
	if offset != o.offset {
		o.drop()
	}
	o.offset = offset
	return offset, nil
}

func (o *Object) drop() {
	if o.body != nil {
		o.body.Close() // the rest doesn't matter
		o.cancel()
		o.body = nil
	}
}

// Close ends the reading.
func (o *Object) Close() error {
	o.drop()
	return nil
}
