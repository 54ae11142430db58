package kafka

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"time"
)

// RawRecord is a record whose value the caller encodes. It is written without a key and headers,
// and reading ignores those.
type RawRecord struct {
	// Offset is set by reading and ignored by writing.
	Offset int64
	Value  []byte
}

// parse implements parser.
func (r *RawRecord) parse(b []byte, batch *batchInfo) error {
	w := wire{b: b}
	w.take(1)  // attributes
	w.varint() // time
	r.Offset = batch.offset + w.varint()
	w.varBytes() // key
	if r.Value = w.varBytes(); w.short {
		return errShort
	}
	return nil
}

// RawReader reads the records of a partition that all in-sync replicas have. It holds one fetch's
// answer and one uncompressed record batch, and nothing while it waits. It is for one goroutine.
type RawReader struct {
	topic *RawTopic
	next  wanted // its offset follows the last record returned
	end   int64

	pending *poll  // outlives the call of Next that began it
	rest    []byte // batches of the answer that weren't opened yet
	records records
	plain   bytes.Buffer // the open batch, if it was compressed
	record  RawRecord
	damage  error // ends the reader, because the next call would skip the damaged records
}

// Reader returns a reader that begins at an offset. It fetches up to size bytes at a time, or one
// record batch if that is larger; 0 means 1 MiB, and the maximum is 4 MiB. The caller closes the reader.
func (t *RawTopic) Reader(partition uint32, offset int64, size int) *RawReader {
	size = min(cmp.Or(size, fetchBytes), pollBytes)
	return &RawReader{topic: t, next: wanted{source{t.name, partition}, offset, size}, end: -1}
}

// End returns the partition's end at the last fetch; -1 before the first.
func (r *RawReader) End() int64 { return r.end }

// Close releases the reader's memory and its place in the client's polls.
func (r *RawReader) Close() {
	if r.pending != nil {
		r.pending.abandoned.Store(true)
		r.pending = nil
	}
	r.release()
}

func (r *RawReader) release() {
	r.records.close()
	r.rest, r.records, r.plain, r.record = nil, records{}, bytes.Buffer{}, RawRecord{}
}

// Next returns the next record, which is valid until the next call, or nil if none arrived within
// wait. With a wait of 0 it only returns records that are already fetched. Retries may take longer
// than wait. After a temporary error it may be called again.
func (r *RawReader) Next(ctx context.Context, wait time.Duration) (*RawRecord, error) {
	var timeout <-chan time.Time
	for {
		record, err := r.fetched()
		if err == nil && record == nil && wait > 0 {
			if timeout == nil {
				timeout = time.After(wait)
			}
			var more bool
			if more, err = r.fetch(ctx, timeout); more && err == nil {
				continue
			}
		}
		if err != nil {
			return nil, r.topic.explain(err, r.next.partition, fmt.Sprintf("reading offset %d", r.next.offset))
		}
		return record, nil
	}
}

// fetched returns the next record of the last answer; nil if there is none.
func (r *RawReader) fetched() (*RawRecord, error) {
	for r.damage == nil {
		var ok bool
		if ok, r.damage = r.records.next(&r.record); ok {
			if r.record.Offset < r.next.offset { // the first batch may begin earlier
				continue
			}
			r.next.offset = r.record.Offset + 1
			return &r.record, nil
		}
		if r.damage != nil {
			break
		}
		r.next.offset = max(r.next.offset, r.records.batch.next)
		var b batchInfo
		if b, r.rest, ok, r.damage = cutBatch(r.rest); !ok {
			r.release()
			break
		}
		r.damage = r.open(b)
	}
	return nil, r.damage
}

// open begins a batch. It uncompresses all of it at once, because the caller may stop between two
// records for long, and a codec's memory is larger than a batch.
func (r *RawReader) open(b batchInfo) error {
	if b.control {
		b.count = 0
	}
	if b.compression == CompressNone {
		return r.records.open(b)
	}
	r.topic.client.codecs <- struct{}{}
	defer func() { <-r.topic.client.codecs }()
	if err := r.records.open(b); err != nil {
		return err
	}
	r.plain.Reset()
	if _, err := r.plain.ReadFrom(io.LimitReader(r.records.body, maxRecord)); err != nil {
		r.records.close()
		return fmt.Errorf("batch at offset %d: %w: %w", b.offset, errCorrupt, err)
	}
	b.compression, b.records = CompressNone, r.plain.Bytes()
	return r.records.open(b)
}

// fetch waits for the answer to the reader's poll. It returns false at the timeout.
func (r *RawReader) fetch(ctx context.Context, timeout <-chan time.Time) (bool, error) {
	t := r.topic
	if r.pending == nil {
		err := t.onLeader(ctx, r.next.partition, nil, func(_ context.Context, leader string) error {
			r.pending = t.client.poller.add(leader, r.next, r.end)
			return nil
		})
		if err != nil {
			return false, err
		}
	}
	var got fetched
	var answered bool
	select {
	case got, answered = <-r.pending.answer:
		r.pending = nil
	case <-timeout:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	// Without a failure, this only looks at the topic's id. After one it fetches with retries.
	err := t.onLeader(ctx, r.next.partition, nil, func(ctx context.Context, leader string) error {
		if got.err == nil {
			return nil
		}
		got.err = t.client.cluster.with(ctx, leader, func(c *conn) (err error) {
			got, err = c.fetch(ctx, r.next, 0, new([]byte))
			return err
		})
		return got.err
	})
	if err == nil && answered {
		r.rest, r.end = got.batches, got.end
	}
	return answered, err
}

// Scan calls visit for each record from the offset from, or from the partition's first, to before
// the offset to. The partition must have reached to. A record is valid only during its visit. Scan
// stops at visit's first error and returns it.
func (t *RawTopic) Scan(ctx context.Context, partition uint32, from, to int64, visit func(*RawRecord) error) error {
	has, err := t.Range(ctx, partition)
	if err != nil {
		return err
	}
	r := t.Reader(partition, max(from, has.First), 0)
	defer r.Close()
	for r.next.offset < to {
		// A new leader shows the last records only after its followers have fetched from it.
		record, err := r.Next(ctx, patience)
		switch {
		case err != nil:
			return err
		case record == nil && r.next.offset < to:
			return t.explain(fmt.Errorf("the leader shows nothing from offset %d on", r.next.offset), partition,
				fmt.Sprintf("reading up to offset %d", to))
		case record != nil && record.Offset < to:
			if err := visit(record); err != nil {
				return err
			}
		}
	}
	return nil
}
