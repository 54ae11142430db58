package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/initproducerid"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
)

// RawWriter appends records to a partition as an idempotent producer, so that its retries neither
// repeat nor reorder them. It is for one goroutine.
type RawWriter struct {
	topic     *RawTopic
	partition uint32
	producer  producer
	next      int64     // offset after the last acknowledged record
	holdUntil time.Time // the broker wants no request before this time
	failed    error
}

// Writer returns a writer for a partition. It fences nobody: the record batches of several writers
// interleave.
func (t *RawTopic) Writer(ctx context.Context, partition uint32) (*RawWriter, error) {
	p, err := t.client.newProducer(ctx)
	if err != nil {
		return nil, err
	}
	return &RawWriter{topic: t, partition: partition, producer: p}, nil
}

// newProducer asks for a producer id.
func (c *RawClient) newProducer(ctx context.Context) (p producer, err error) {
	err = c.persist(ctx, func(ctx context.Context) error {
		answer, err := c.cluster.askAny(ctx, &initproducerid.Request{ProducerID: noProducer, ProducerEpoch: noProducer})
		if err != nil {
			return err
		}
		r := answer.(*initproducerid.Response)
		p = producer{id: r.ProducerID, epoch: r.ProducerEpoch}
		return code(r.ErrorCode)
	})
	switch {
	case errors.Is(err, kafkago.ClusterAuthorizationFailed):
		return p, c.denied("IdempotentWrite on the cluster (since Kafka 2.8, Write on a topic includes it)")
	case err != nil:
		return p, c.explain(err, "asking for a producer id")
	}
	return p, nil
}

// Append returns when all in-sync replicas have the records, with the offset of the first one. It
// keeps none of their memory. After an error a prefix of them may be stored, and every further
// Append fails.
func (w *RawWriter) Append(ctx context.Context, records ...RawRecord) (offset int64, err error) {
	offset = w.next
	for rest := records; len(rest) > 0 && w.failed == nil; {
		n, size := w.span(rest)
		w.failed = w.write(ctx, rest[:n], size)
		if len(rest) == len(records) {
			offset = w.next - int64(n)
		}
		rest = rest[n:]
	}
	if w.failed != nil {
		return 0, w.failed
	}
	return offset, nil
}

// span returns the number of records for the next record batch, at least one, and a bound of the
// batch's size.
func (w *RawWriter) span(records []RawRecord) (n, size int) {
	size = batchHeader
	for ; n < len(records); n++ {
		more := varRecord + len(records[n].Value)
		if n > 0 && size+more > min(int(w.topic.limit.Load()), batchTarget) {
			break
		}
		size += more
	}
	return n, size
}

// write sends one record batch until the broker has it. Repeats carry the same sequence number.
func (w *RawWriter) write(ctx context.Context, records []RawRecord, size int) error {
	t := w.topic
	if limit := int(t.limit.Load()); size > limit {
		return unusable(ErrRefused, fmt.Sprintf("topic %s takes %d bytes, and a record has %d", t.name, limit, size),
			"raise the topic's max.message.bytes, and max-message-bytes if the URI has it")
	}
	if hold := time.Until(w.holdUntil); hold > 0 && wait.For(ctx, hold) != nil {
		return t.explain(ctx.Err(), w.partition, "waiting for the broker's quota")
	}
	var answer produced
	err := t.onLeader(ctx, w.partition, func(ctx context.Context, leader string) error {
		err := t.client.cluster.with(ctx, leader, func(c *conn) (err error) {
			answer, err = w.send(ctx, c, records, size)
			return err
		})
		if err != nil {
			return err
		}
		return answer.err()
	})
	if err != nil {
		if judge(err).code == changefeed.CodeMessageTooLarge {
			t.lowerLimit(ctx, size)
		}
		return t.explain(err, w.partition, "writing")
	}
	if answer.offset < w.next { // see stream.advance
		return t.gone(fmt.Sprintf("lost acknowledged records of partition %d", w.partition))
	}
	w.producer.sequence = w.producer.after(len(records))
	w.next, w.holdUntil = answer.offset+int64(len(records)), time.Now().Add(answer.throttled)
	return nil
}

// send encodes a record batch only once it has a connection, so the bound on connections also
// bounds the memory.
func (w *RawWriter) send(ctx context.Context, c *conn, records []RawRecord, size int) (produced, error) {
	client := w.topic.client
	buf, _ := client.buffers.Get().(*buffers)
	if buf == nil {
		buf = &buffers{}
	}
	buf.encoded = room(buf.encoded, size)
	for i := range records {
		buf.encoded = appendRecord(buf.encoded, 0, i, "", nil, records[i].Value, 0, nil, nil)
	}
	client.codecs <- struct{}{}
	batch, compression := buf.compress(client.config.Compression)
	<-client.codecs
	now := time.Now().UnixMilli()
	putHeader(batch, &w.producer, compression, len(records), now, now)
	answer, err := c.produce(ctx, w.topic.name, w.partition, batch)
	if cap(buf.encoded) <= keptBuffer && cap(buf.compressed) <= keptBuffer {
		client.buffers.Put(buf)
	}
	return answer, err
}
