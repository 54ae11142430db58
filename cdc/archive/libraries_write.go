package archive

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cdc/message"
)

// librariesWithin bounds the question to the partition's leader. Events are archived without an answer
// too, because a partition that has lost its majority may never have a leader again.
const librariesWithin = 5 * time.Second

// libraryAppender is the Appender of a first partition. It archives the changes of libraries before
// each batch.
type libraryAppender struct {
	message.Appender
	cluster *client.Client
	source  *libraries.Namespace
	files   libraryFiles
	epoch   uint64
	count   int // of the files
	// until and sum are those of the newest record that isn't blind.
	until int64
	sum   []byte
	// written: the newest record is this appender's. blind: it is blind.
	written, blind bool
	// failed is when the leader last failed to answer.
	failed time.Time
}

// withLibraries returns the Appender for a partition, given the one for its lines and its folder. After
// an error, a is closed.
func (s *Sink) withLibraries(ctx context.Context, t *changefeed.Target, a message.Appender, place string,
) (message.Appender, error) {
	if t.Partition != 0 || len(s.source.Nodes) == 0 {
		return a, nil
	}
	c := client.New(s.source)
	l := &libraryAppender{
		Appender: a, cluster: c, epoch: t.Epoch, source: libraries.Through(c, t.Spec.Namespace, 1, librariesWithin),
	}
	if err := l.resume(ctx, place); err != nil {
		return nil, storage(errors.Join(err, l.Close()), "the archived function libraries can't be read")
	}
	if err := l.record(ctx); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// resume finds out up to which time the folder has the changes. If the record that says so is damaged or
// in cold storage, the next one gets all changes that the cluster still has.
func (l *libraryAppender) resume(ctx context.Context, place string) (err error) {
	if l.files, err = librariesIn(ctx, place); err != nil {
		return err
	}
	keys, err := l.files.list()
	for _, k := range keys {
		l.count = max(l.count, int(k.number))
	}
	for i := len(keys) - 1; i >= 0 && err == nil && l.sum == nil; i-- {
		var r libraryRecord
		r, err = l.files.read(keys[i])
		if err != nil && !unavailable(err) && !errors.Is(err, errNewerRecord) {
			return nil
		}
		l.until, l.sum = r.Until, r.Sum
	}
	return err
}

// Append implements message.Appender.
func (l *libraryAppender) Append(ctx context.Context, b *message.Batch) error {
	if err := l.record(ctx); err != nil {
		return err
	}
	return l.Appender.Append(ctx, b)
}

// record writes a record, unless the newest one still tells the truth.
func (l *libraryAppender) record(ctx context.Context) error {
	r := l.ask(ctx)
	same := r.Blind == l.blind && (r.Blind || len(r.Changes) == 0 && r.From == l.until && bytes.Equal(r.Sum, l.sum))
	if l.written && same {
		return nil
	}
	if err := l.files.writeJSON(ctx, libraryFileName(l.epoch, l.count+1), &r); err != nil {
		return storage(err, "the function libraries can't be archived in "+l.files.path)
	}
	if l.count, l.written, l.blind = l.count+1, true, r.Blind; !r.Blind {
		l.until, l.sum = r.Until, r.Sum
	}
	return nil
}

// ask returns the record of the changes since the newest one.
func (l *libraryAppender) ask(ctx context.Context) libraryRecord {
	r := libraryRecord{Format: librariesFormat, Blind: true}
	if time.Since(l.failed) < time.Second {
		return r
	}
	within, cancel := context.WithTimeout(ctx, librariesWithin)
	defer cancel()
	p, err := l.source.Changes(within, l.until)
	if err != nil || p.Older {
		l.failed = time.Now()
		return r
	}
	sum := p.Versions.Sum()
	r.Blind, r.From, r.Until, r.Sum = false, max(l.until, p.Forgotten), p.Until, sum[:]
	for _, c := range p.Changes {
		r.Changes = append(r.Changes, libraryChange{Name: c.Name, Time: c.Time, After: c.After, Code: c.Code})
		if library.IsIndex(c.Name) {
			r.Format = indexesFormat
		}
	}
	for name, v := range p.Versions {
		if library.IsIndex(name) && v.Exists() {
			r.Format = indexesFormat
		}
	}
	return r
}

// Close implements message.Appender.
func (l *libraryAppender) Close() error { return errors.Join(l.Appender.Close(), l.cluster.Close()) }
