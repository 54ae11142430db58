package kafka

import (
	"context"
	"fmt"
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
	topic   *RawTopic
	batches batchReader
	next    int64 // the offset after the last record returned
	record  RawRecord
	damage  error // ends the reader, because the next call would skip the damaged records
}

// Reader returns a reader that begins at an offset. It fetches up to size bytes at a time, or one
// record batch if that is larger; 0 means 1 MiB, and the maximum is 4 MiB. The caller closes the reader.
func (t *RawTopic) Reader(partition uint32, offset int64, size int) *RawReader {
	return &RawReader{topic: t, batches: t.batches(partition, offset, min(size, pollBytes)), next: offset}
}

// End returns the partition's end at the last fetch; -1 before the first.
func (r *RawReader) End() int64 { return r.batches.knownEnd() }

// Close releases the reader's memory and its place in the client's polls.
func (r *RawReader) Close() {
	r.batches.close()
	r.record = RawRecord{}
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
			var answered bool
			if answered, err = r.batches.fetch(ctx, timeout); answered && err == nil {
				continue
			}
		}
		if err != nil {
			return nil, r.explain(err)
		}
		return record, nil
	}
}

func (r *RawReader) explain(err error) error {
	return r.topic.explain(err, r.batches.partition, fmt.Sprintf("reading offset %d", r.next))
}

// fetched returns the next record of the last answer; nil if there is none.
func (r *RawReader) fetched() (*RawRecord, error) {
	for more := true; more && r.damage == nil; {
		var ok bool
		switch ok, r.damage = r.batches.records.next(&r.record); {
		case ok && r.record.Offset >= r.next: // the first batch may begin earlier
			r.next = r.record.Offset + 1
			return &r.record, nil
		case !ok && r.damage == nil:
			more, r.damage = r.batches.buffered()
		}
	}
	r.record = RawRecord{}
	return nil, r.damage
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
	var refused error
	err = r.batches.each(ctx, to, func() error {
		for {
			record, err := r.fetched()
			if record == nil || record.Offset >= to {
				return err
			}
			if refused = visit(record); refused != nil {
				return refused
			}
		}
	})
	if err != nil && refused == nil {
		return r.explain(err)
	}
	return refused
}
