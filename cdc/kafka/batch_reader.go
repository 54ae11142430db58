package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/listoffsets"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
)

// errTruncated says that a new leader lacks records that the reader has returned.
var errTruncated = errors.New("the partition has lost records that were already read")

// batchReader reads the batches of a partition one after the other, with one fetch's answer in memory. All reading
// goes through it. It follows the leader, and waits for a quota for as long as its context lasts. It is for one
// goroutine.
type batchReader struct {
	cluster   *cluster
	topic     string
	partition uint32
	// offset is the next offset to read. It may lie within a batch.
	offset int64
	// The next four are optional. bytes is the size of a fetch, and vet is leaderCall's. meter gets a quota's delays.
	bytes int
	vet   func(*route) error
	meter *changefeed.Meter
	// codecs has a token for each codec in use. With it, a batch is uncompressed at once, because the caller may stop
	// between two records for long, and a codec's memory is larger than a batch.
	codecs chan struct{}

	pending *poll    // outlives a fetch that times out
	got     *fetched // the last answer, with the batches that weren't read yet; nil before the first
	info    batchInfo
	size    int     // of the batch in info, as it was fetched
	records records // of that batch
	plain   bytes.Buffer
}

// close releases the reader's memory and its poll.
func (c *batchReader) close() {
	c.abandon()
	c.release()
}

func (c *batchReader) abandon() {
	if c.pending != nil {
		c.pending.abandoned.Store(true)
		c.pending = nil
	}
}

func (c *batchReader) release() {
	c.records.close()
	if c.records, c.info.records, c.plain = (records{}), nil, (bytes.Buffer{}); c.got != nil {
		c.got.batches = nil
	}
}

// knownEnd returns the partition's end at the last fetch, or unknownEnd.
func (c *batchReader) knownEnd() int64 {
	if c.got == nil {
		return unknownEnd
	}
	return c.got.end
}

// batch moves to the next batch, which info and records then describe. It returns false if the leader shows none.
func (c *batchReader) batch(ctx context.Context) (bool, error) {
	if ok, err := c.buffered(); ok || err != nil {
		return ok, err
	}
	if _, err := c.fetch(ctx, nil); err != nil {
		return false, fmt.Errorf("offset %d: %w", c.offset, err)
	}
	return c.buffered()
}

// buffered is batch within the last answer. At its end, the reader holds no memory.
func (c *batchReader) buffered() (bool, error) {
	for c.got != nil {
		b, rest, ok, err := cutBatch(c.got.batches)
		if err != nil {
			return false, err
		}
		if !ok {
			break
		}
		if c.got.batches = rest; b.next > c.offset { // the answer may begin with earlier batches
			c.info, c.offset, c.size = b, b.next, batchHeader+len(b.records)
			return true, c.open(b)
		}
	}
	c.release()
	return false, nil
}

func (c *batchReader) open(b batchInfo) error {
	if b.control {
		b.count = 0
	}
	if c.codecs == nil || b.compression == CompressNone {
		return c.records.open(b)
	}
	c.codecs <- struct{}{}
	defer func() { <-c.codecs }()
	if err := c.records.open(b); err != nil {
		return err
	}
	c.plain.Reset()
	if _, err := c.plain.ReadFrom(io.LimitReader(c.records.body, maxRecord)); err != nil {
		c.records.close()
		return fmt.Errorf("batch at offset %d: %w: %w", b.offset, errCorrupt, err)
	}
	b.compression, b.records = CompressNone, c.plain.Bytes()
	return c.records.open(b)
}

// each calls visit for each batch before the offset to, and stops at the first error.
func (c *batchReader) each(ctx context.Context, to int64, visit func() error) error {
	var hidden time.Time
	for c.offset < to {
		shown, err := c.batch(ctx)
		switch {
		case err != nil:
		case shown:
			hidden, err = time.Time{}, visit()
		case hidden.IsZero():
			hidden = time.Now()
		case time.Since(hidden) < patience:
			// A new leader doesn't show all acknowledged records before its followers have fetched from it. If this
			// were taken for the end, a stream would continue too early.
			err = wait.For(ctx, firstPause)
		default:
			err = fmt.Errorf("the leader shows nothing from offset %d on, though everything up to %d was acknowledged",
				c.offset, to)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *batchReader) call() *leaderCall {
	return &leaderCall{cluster: c.cluster, place: place{c.topic, c.partition}, trust: readersTrust, vet: c.vet}
}

func (c *batchReader) first(ctx context.Context) (int64, error) {
	return c.offsetAt(ctx, kafkago.FirstOffset)
}

func (c *batchReader) end(ctx context.Context) (int64, error) {
	return c.offsetAt(ctx, kafkago.LastOffset)
}

// offsetAt returns the offset for a special timestamp.
func (c *batchReader) offsetAt(ctx context.Context, timestamp int64) (offset int64, err error) {
	err = c.call().run(ctx, func(ctx context.Context, to leader) error {
		asked := listoffsets.RequestPartition{
			Partition: int32(c.partition), CurrentLeaderEpoch: to.epoch, Timestamp: timestamp,
		}
		answer, err := c.cluster.ask(ctx, to.addr, &listoffsets.Request{ReplicaID: -1,
			Topics: []listoffsets.RequestTopic{{Topic: c.topic, Partitions: []listoffsets.RequestPartition{asked}}}})
		if err != nil {
			return err
		}
		r := answer.(*listoffsets.Response)
		if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
			return fmt.Errorf("offsets of one partition: %w", errNotKafka)
		}
		offset = r.Topics[0].Partitions[0].Offset
		return code(r.Topics[0].Partitions[0].ErrorCode)
	})
	return offset, err
}
