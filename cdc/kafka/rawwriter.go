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
	depth     depth
	failed    error
	meter     *changefeed.Meter
}

// Writer returns a writer for a partition. It fences nobody: the record batches of several writers
// interleave.
func (t *RawTopic) Writer(ctx context.Context, partition uint32) (*RawWriter, error) {
	p, err := t.client.newProducer(ctx)
	if err != nil {
		return nil, err
	}
	return &RawWriter{topic: t, partition: partition, producer: p, meter: new(changefeed.Meter)}, nil
}

// ReportTo makes the writer record in m the delays by quotas, and the requests that it repeats.
func (w *RawWriter) ReportTo(m *changefeed.Meter) { w.meter = m }

// retrying records why a request is repeated.
func (w *RawWriter) retrying(err error) {
	w.meter.Retries.Add(1)
	w.meter.Trying.Store(problem(err, "partition %d of topic %s: a request failed", w.partition, w.topic.name))
}

// newProducer asks for a producer id.
func (c *RawClient) newProducer(ctx context.Context) (p producer, err error) {
	err = c.retry(ctx, func(ctx context.Context) error {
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
	for rest, first := records, true; len(rest) > 0 && w.failed == nil; first = false {
		var batches []rawBatch
		batches, rest = w.cut(rest)
		if w.failed = w.write(ctx, batches); first {
			offset = batches[0].offset
		}
	}
	if w.failed != nil {
		return 0, w.failed
	}
	return offset, nil
}

// rawBatch is the content of a record batch.
type rawBatch struct {
	records  []RawRecord
	size     int // a bound
	producer producer
	offset   int64 // once it is stored
}

// cut returns the record batches of the next round, and the remaining records.
func (w *RawWriter) cut(records []RawRecord) (batches []rawBatch, rest []RawRecord) {
	p := w.producer
	for most := w.depth.batches(); len(records) > 0 && len(batches) < most; {
		n, size := w.span(records)
		batches = append(batches, rawBatch{records: records[:n], size: size, producer: p})
		records, p.sequence = records[n:], p.after(n)
	}
	return batches, records
}

// span returns the number of records for the next record batch, at least one, and a bound of the
// batch's size.
func (w *RawWriter) span(records []RawRecord) (n, size int) {
	size = batchHeader
	for ; n < len(records); n++ {
		more := varRecord + len(records[n].Value)
		if n > 0 && size+more > min(int(w.topic.limit.Load()), w.depth.batchBytes()) {
			break
		}
		size += more
	}
	return n, size
}

// write sends record batches until the broker has them.
func (w *RawWriter) write(ctx context.Context, batches []rawBatch) error {
	t := w.topic
	for _, b := range batches {
		if limit := int(t.limit.Load()); b.size > limit {
			return unusable(ErrRefused,
				fmt.Sprintf("topic %s takes %d bytes, and a record has %d", t.name, limit, b.size),
				"raise the topic's max.message.bytes, and max-message-bytes if the URI has it")
		}
	}
	if hold := time.Until(w.holdUntil); hold > 0 && wait.For(ctx, hold) != nil {
		return t.explain(ctx.Err(), w.partition, "waiting for the broker's quota")
	}
	began := time.Now()
	r := round{
		topic: t.name, partition: w.partition, batches: len(batches), meter: w.meter,
		write: func(i int, send func([]byte) error) error { return w.encode(&batches[i], began.UnixMilli(), send) },
		answered: func(i int, answer produced) error {
			batches[i].offset, w.holdUntil = answer.offset, time.Now().Add(answer.throttled)
			return answer.err()
		},
	}
	call := leaderCall{
		cluster: t.client.cluster, place: place{t.name, w.partition}, vet: t.vet, onRetry: w.retrying,
		trust: readersTrust, // for the topic's id
	}
	err := call.run(ctx, func(ctx context.Context, to leader) error { return r.send(ctx, call.cluster, to.addr) })
	if err != nil {
		if judge(err).code == changefeed.CodeMessageTooLarge {
			t.lowerLimit(ctx, batches[r.stored].size)
		}
		return t.explain(err, w.partition, "writing")
	}
	for _, b := range batches {
		if b.offset < w.next { // see stream.advance
			return t.gone(fmt.Sprintf("lost acknowledged records of partition %d", w.partition))
		}
		w.producer.sequence, w.next = b.producer.after(len(b.records)), b.offset+int64(len(b.records))
	}
	w.meter.Trying.Store(nil)
	w.depth.succeeded(began, w.holdUntil)
	return nil
}

// encode passes a record batch to send. It is called only with a connection at hand, so the bound on connections
// also bounds the memory.
func (w *RawWriter) encode(b *rawBatch, now int64, send func([]byte) error) error {
	client := w.topic.client
	buf, _ := client.buffers.Get().(*buffers)
	if buf == nil {
		buf = &buffers{}
	}
	buf.encoded = room(buf.encoded, b.size)
	for i := range b.records {
		buf.encoded = appendRecord(buf.encoded, 0, i, "", nil, b.records[i].Value, 0, nil, nil)
	}
	client.codecs <- struct{}{}
	batch, compression := buf.compress(client.config.Compression)
	<-client.codecs
	putHeader(batch, &b.producer, compression, len(b.records), now, now)
	err := send(batch)
	if cap(buf.encoded) <= keptBuffer && cap(buf.compressed) <= keptBuffer {
		client.buffers.Put(buf)
	}
	return err
}
