package parquet

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/message/label"
)

// maxBytes is the size from which on a line would be split. No line is as long, and no file.
const maxBytes = 1 << 30

// folder is the message.Appender of a partition.
type folder struct {
	bucket *s3.Bucket
	last   uint64 // number of the last file; 0 if there is none
	origin        // of the last file
}

func name(number uint64) string { return fmt.Sprintf("%012d.parquet", number) }

// takeOver finds the end of the stream, and keeps earlier owners from continuing it.
func (f *folder) takeOver(ctx context.Context, t *changefeed.Target) (message.Tail, error) {
	for {
		tail, err := f.findEnd(ctx)
		if err == nil {
			err = label.CheckWriter(t, f.path(f.last), f.writer)
		}
		switch {
		case err != nil:
			return tail, err
		case f.epoch > t.Epoch:
			return tail, fenced(fmt.Sprintf("%s is of epoch %d, this owner's is %d", f.path(f.last), f.epoch, t.Epoch), nil)
		}
		f.epoch, f.writer = t.Epoch, label.WriterOf(t)
		if err := f.write(ctx, nil); !errors.Is(err, fs.ErrExist) { // else another owner has just written
			return tail, err
		}
	}
}

func (f *folder) findEnd(ctx context.Context) (tail message.Tail, err error) {
	all, err := f.bucket.List(ctx, "")
	if err != nil {
		return tail, storage(err, "the partition's directory can't be listed")
	}
	f.last, f.origin = 0, origin{}
	for _, e := range all {
		if n, err := strconv.ParseUint(strings.TrimSuffix(e.Name, ".parquet"), 10, 64); err == nil && e.Name == name(n) {
			f.last = max(f.last, n)
		}
	}
	if f.last == 0 {
		return tail, nil
	}
	var line []byte
	if f.origin, line, err = f.read(ctx, f.last); err == nil && line == nil && f.rows != 0 {
		if _, line, err = f.read(ctx, f.rows); errors.Is(err, fs.ErrNotExist) { // by a rule of the bucket's life cycle
			return message.Tail{Expired: true}, nil
		}
	}
	if err != nil || line == nil {
		return tail, err
	}
	if tail, err = f.tail(line); err != nil {
		return tail, unreadable(f.path(f.rows), err)
	}
	return tail, nil
}

func (f *folder) read(ctx context.Context, number uint64) (of origin, last []byte, err error) {
	content, err := f.bucket.Read(ctx, name(number), maxBytes)
	if err != nil {
		return of, nil, storage(err, f.path(number)+" can't be read")
	}
	if of, last, err = decode(content); err != nil {
		return of, nil, unreadable(f.path(number), err)
	}
	return of, last, nil
}

// path returns the name of a file for people.
func (f *folder) path(number uint64) string {
	at := f.bucket.Location().Join(name(number))
	return s3.Scheme + at.Bucket + "/" + at.Prefix
}

// Append implements message.Appender.
func (f *folder) Append(ctx context.Context, b *message.Batch) error {
	f.rows, f.state = f.last+1, stateLabels(&b.Messages[len(b.Messages)-1])
	return f.write(ctx, b.Messages)
}

// write writes the next file.
func (f *folder) write(ctx context.Context, messages []message.Message) error {
	content, err := encode(f.origin, messages)
	if err != nil {
		return fmt.Errorf("parquet: encode %s: %w", f.path(f.last+1), err)
	}
	switch err := f.bucket.Create(ctx, name(f.last+1), content); {
	case errors.Is(err, fs.ErrExist):
		return fenced(f.path(f.last+1)+" is there already", err)
	case err != nil:
		return storage(err, f.path(f.last+1)+" can't be written")
	}
	f.last++
	return nil
}

// MaxBytes implements message.Appender.
func (f *folder) MaxBytes() int { return maxBytes }

// Close implements message.Appender.
func (f *folder) Close() error { return nil }
