package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/listoffsets"
)

// batchReader reads the batches of a partition one after the other, with one fetch's answer in memory.
// It is for one goroutine.
type batchReader struct {
	cluster   *cluster
	topic     string
	partition uint32
	// offset is the next offset to read. It may lie within a batch.
	offset int64
	// established says that all brokers should know the topic. If one doesn't, the reader fails with
	// errNoTopic instead of waiting for it.
	established bool

	leader  string
	buf     []byte
	rest    []byte // batches of the answer that weren't read yet
	info    batchInfo
	records records // of the batch in info
}

func (c *batchReader) close() { c.records.close() }

// batch moves to the next batch, which info and records then describe. It returns false if none
// arrived within wait.
func (c *batchReader) batch(ctx context.Context, wait time.Duration) (bool, error) {
	for {
		b, rest, ok, err := cutBatch(c.rest)
		if err != nil {
			return false, err
		}
		if ok {
			c.rest = rest
			if b.next <= c.offset { // the answer may begin with earlier batches
				continue
			}
			c.info, c.offset = b, b.next
			return true, c.records.open(b)
		}
		if more, err := c.fetch(ctx, wait); err != nil || !more {
			return false, err
		}
	}
}

// fetch gets the next answer. It returns false if that is empty.
func (c *batchReader) fetch(ctx context.Context, wait time.Duration) (bool, error) {
	var got fetched
	err := c.retry(ctx, func(ctx context.Context) error {
		return c.cluster.with(ctx, c.leader, func(n *conn) (err error) {
			got, err = n.fetch(ctx, wanted{source{c.topic, c.partition}, c.offset, fetchBytes}, wait, &c.buf)
			return err
		})
	})
	if err != nil {
		return false, fmt.Errorf("offset %d: %w", c.offset, err)
	}
	c.rest = got.batches
	_, _, ok, err := cutBatch(c.rest)
	if err == nil && !ok && len(c.rest) > 0 {
		err = fmt.Errorf("offset %d: %w: the broker's answer has part of a batch only", c.offset, errCorrupt)
	}
	return ok, err
}

// retry repeats a request to the current leader.
func (c *batchReader) retry(ctx context.Context, do func(context.Context) error) error {
	return retry(ctx, func(error) { c.leader = "" }, func(ctx context.Context) (err error) {
		if c.leader == "" {
			c.leader, err = c.cluster.leader(ctx, c.topic, c.partition)
			if c.established && errors.Is(err, kafkago.UnknownTopicOrPartition) {
				return errNoTopic
			}
			if err != nil {
				return err
			}
		}
		return do(ctx)
	})
}

func (c *batchReader) first(ctx context.Context) (int64, error) {
	return c.ask(ctx, kafkago.FirstOffset)
}
func (c *batchReader) end(ctx context.Context) (int64, error) { return c.ask(ctx, kafkago.LastOffset) }

// ask returns the offset for a special timestamp.
func (c *batchReader) ask(ctx context.Context, place int64) (offset int64, err error) {
	err = c.retry(ctx, func(ctx context.Context) (err error) {
		offset, err = c.cluster.offsetAt(ctx, c.leader, c.topic, c.partition, place)
		return err
	})
	return offset, err
}

// offsetAt asks a partition's leader for the offset at a special timestamp.
func (cl *cluster) offsetAt(ctx context.Context, leader, topic string, partition uint32, place int64) (int64, error) {
	asked := []listoffsets.RequestPartition{{Partition: int32(partition), CurrentLeaderEpoch: -1, Timestamp: place}}
	answer, err := cl.ask(ctx, leader, &listoffsets.Request{ReplicaID: -1,
		Topics: []listoffsets.RequestTopic{{Topic: topic, Partitions: asked}}})
	if err != nil {
		return 0, err
	}
	r := answer.(*listoffsets.Response)
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return 0, fmt.Errorf("offsets of one partition: %w", errNotKafka)
	}
	p := r.Topics[0].Partitions[0]
	return p.Offset, code(p.ErrorCode)
}
