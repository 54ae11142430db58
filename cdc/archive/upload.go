package archive

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// uploader is the message.Appender for one owner's life in one partition of an archive in a bucket.
// Each batch becomes a segment.
type uploader struct {
	sink   *Sink
	folder folder
	bucket *s3.Bucket
	keeper *keeper
	// meter shows why an upload is repeated. Without one, an upload fails at once.
	meter *changefeed.Meter

	seg  segment // the last one
	size int64   // of its content

	position   event.Position // the stream's current position
	inSnapshot bool           // within a snapshot
	rewound    bool           // the next segment starts at a place set by hand
	// gaps says that some events lack mutations, because a filter leaves them out and no digests
	// take their place. Then nobody can tell from the lines whether an event is complete.
	gaps bool
	// buf has the lines for the next segment. The last event in it begins at event.
	buf    []byte
	event  int
	within event.Position // the last event's position; zero if another line followed it
	packed []byte
	err    error
}

// beginUpload creates the first segment of an owner's life. It is empty, and its name says where
// the stream ended.
func (s *Sink) beginUpload(ctx context.Context, b *s3.Bucket, epoch uint64, end tail, rewind bool) (*uploader, error) {
	d := inBucket(ctx, b)
	u := &uploader{sink: s, folder: d, bucket: b, position: end.position, rewound: rewind, seg: segment{key: key{epoch: epoch}}}
	number, err := d.lastNumber(epoch)
	if err != nil {
		return nil, storage(err, d.path+" can't be listed")
	}
	prev := key{}
	if n := len(end.parts); n > 0 {
		last := &end.parts[n-1]
		prev, u.seg.offset, u.size = last.key, last.offset, last.bytes
	}
	if err := u.upload(ctx, key{epoch, number + 1}, prev, nil); err != nil {
		return nil, err
	}
	u.keeper = s.keep(&u.folder, b, u.seg.key)
	return u, nil
}

// upload writes the next segment. It is durable and in the stream when upload returns nil.
func (u *uploader) upload(ctx context.Context, next, prev key, content []byte) error {
	seg := segment{key: next, after: u.position, inSnapshot: u.inSnapshot, rewound: u.rewound, prev: prev, inBucket: true, offset: u.seg.offset + u.size}
	data := content
	if len(content) > 0 && u.sink.cfg.Compression == Zstd {
		u.packed = u.sink.packer.EncodeAll(content, u.packed[:0])
		seg.packed, data = true, u.packed
	}
	err := u.create(ctx, seg.name(), data)
	if errors.Is(err, fs.ErrExist) {
		return storage(err, seg.name()+" is there already, from an upload whose end was unknown: the stream "+
			"continues after it")
	}
	if err != nil {
		return storage(err, "the segment "+seg.name()+" can't be written")
	}
	u.seg, u.size, u.rewound = seg, int64(len(content)), false
	return nil
}

// create writes an object, and repeats that while the server or the way to it fails. Meanwhile the
// meter shows the reason.
func (u *uploader) create(ctx context.Context, name string, data []byte) error {
	backoff := wait.Backoff{First: 500 * time.Millisecond, Longest: 10 * time.Second}
	for {
		err := u.bucket.Create(ctx, name, data)
		problem, ok := errors.AsType[*s3.Error](err)
		if u.meter == nil || !ok || problem.Final || errors.Is(err, fs.ErrExist) {
			if u.meter != nil {
				u.meter.Trying.Store(nil)
			}
			return err
		}
		u.meter.Retries.Add(1)
		trying, _ := errors.AsType[*changefeed.Error](storage(err, "an upload failed"))
		u.meter.Trying.Store(trying)
		if err := backoff.Wait(ctx); err != nil {
			return err
		}
	}
}

// Append writes a batch. After an error, the next life finds out what was written.
func (u *uploader) Append(ctx context.Context, b *message.Batch) error {
	if u.err == nil {
		u.err = u.append(ctx, b)
	}
	return u.err
}

func (u *uploader) append(ctx context.Context, b *message.Batch) error {
	inSnapshot := u.inSnapshot
	for i := range b.Messages {
		m := &b.Messages[i]
		if err := wholeLine(m); err != nil {
			return err
		}
		u.line(m, &inSnapshot)
	}
	// An event never spans two segments, so an incomplete one waits for its last line. Nobody takes
	// it for durable: b.Last is before it. With gaps, the last line may never come.
	end := len(u.buf)
	if !u.within.IsZero() && b.Last.Position.Compare(u.within) < 0 && !u.gaps {
		end = u.event
	}
	if end > 0 {
		if err := u.checkSegment(ctx); err != nil {
			return err
		}
		if err := u.upload(ctx, key{u.seg.epoch, u.seg.number + 1}, u.seg.key, u.buf[:end]); err != nil {
			return err
		}
		u.keeper.added()
	}
	u.inSnapshot = inSnapshot
	if !b.Last.Position.IsZero() {
		u.position = b.Last.Position
	}
	u.drop(end)
	return nil
}

// line adds a line to the next segment.
func (u *uploader) line(m *message.Message, inSnapshot *bool) {
	switch m.Kind {
	case message.Change, message.Filtered:
		if u.within != m.Position {
			u.within, u.event = m.Position, len(u.buf)
		}
	default:
		u.within = event.Position{}
		*inSnapshot = *inSnapshot && m.Kind != message.SnapshotEnd || m.Kind == message.SnapshotBegin
	}
	u.buf = append(append(u.buf, m.Value...), '\n')
}

// drop removes the first bytes of the buffer, which were uploaded.
func (u *uploader) drop(n int) {
	rest := u.buf[n:]
	if cap(u.buf) > 2*uploadBytes && len(rest) < uploadBytes {
		u.buf, u.packed = nil, nil
	}
	u.buf = append(u.buf[:0], rest...)
	u.event = max(u.event-n, 0)
}

// uploadBytes is the size of a batch for a bucket.
const uploadBytes = 8 << 20

// MaxBytes returns the longest line that a reader accepts. Messages are never split.
func (u *uploader) MaxBytes() int { return maxLine - 1 }

// Close stops the keeper and waits for it.
func (u *uploader) Close() error {
	u.keeper.close()
	return nil
}
