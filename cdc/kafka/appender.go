package kafka

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

const (
	// batchTarget is the size of a record batch before compression while there is more to send.
	// Larger batches make only a far broker faster: see depth.
	batchTarget = 512 << 10
	// maxBatchBytes is the largest record batch that we send, whatever the topic allows. A broker
	// accepts requests of up to 100 MiB.
	maxBatchBytes = 64 << 20
	// renewAfter is how often an owner asks for a new producer epoch. Otherwise the broker forgets
	// the transactional id after 7 days (transactional.id.expiration.ms). The next owner would then
	// get another producer id, which fences nobody.
	renewAfter = time.Hour
)

// stream appends record batches to one partition of a topic, in rounds. It is the sink's
// message.Appender, for one goroutine. Close may be called from any.
type stream struct {
	sink      *Sink
	topic     string
	topicID   string // "" if unknown
	partition uint32
	id        identity
	budget    *changefeed.Budget
	meter     *changefeed.Meter

	encoder  *recordEncoder
	auditor  *auditor // nil unless the stream has state records
	limit    int      // largest record batch in bytes
	producer producer
	renewed  time.Time // when the epoch was issued
	next     int64     // offset after the last acknowledged record

	holdUntil time.Time // the broker wants no request before this time
	depth     depth
	failed    error // the error that ended the stream
	closed    atomic.Bool
}

var _ message.Appender = (*stream)(nil)

// MaxBytes returns the room for one message's key and value in a record batch.
func (s *stream) MaxBytes() int { return s.limit - s.encoder.overhead() }

// Close ends the stream. The connections belong to the sink.
func (s *stream) Close() error {
	s.closed.Store(true)
	return nil
}

// Append writes a batch as one or more record batches.
func (s *stream) Append(ctx context.Context, b *message.Batch) error {
	if s.failed == nil && s.closed.Load() {
		s.failed = &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, What: "kafka: append to a closed stream", Action: actionBug}
	}
	for rest := b.Messages; len(rest) > 0 && s.failed == nil; {
		var batches [][]message.Message
		for most := s.depth.batches(); len(rest) > 0 && len(batches) < most; {
			n := s.span(rest)
			batches, rest = append(batches, rest[:n]), rest[n:]
		}
		s.failed = s.write(ctx, batches)
	}
	return s.failed
}

// span returns the number of messages for the next record batch, at least one.
func (s *stream) span(messages []message.Message) int {
	most := min(s.limit, s.depth.batchBytes())
	size := batchHeader + len(s.encoder.closing)
	for i := range messages {
		size += s.encoder.bound(&messages[i])
		if i > 0 && size > most {
			return i
		}
	}
	return len(messages)
}

// write sends some messages as one record batch each. It encodes one batch at a time.
func (s *stream) write(ctx context.Context, batches [][]message.Message) error {
	if time.Since(s.renewed) > renewAfter {
		if err := s.renew(ctx); err != nil {
			return err
		}
	}
	size := s.largest(batches)
	buf, err := s.sink.memory.acquire(ctx, s.budget, 2*int64(size))
	if err != nil {
		return problem(err, "partition %d of topic %s: waiting for memory to encode a batch", s.partition, s.topic)
	}
	defer s.sink.memory.release(buf)
	if hold := time.Until(s.holdUntil); hold > 0 && wait.For(ctx, hold) != nil {
		return s.refused(ctx, ctx.Err(), size)
	}
	r, began := &round{batches: len(batches)}, time.Now()
	r.write = func(i int, send func([]byte) error) error {
		p := s.producer
		for _, before := range batches[:i] {
			p.sequence = p.after(len(before))
		}
		batch := s.encode(buf, &p, batches[i], size, began)
		if len(batch) > s.limit {
			return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, Action: actionBug,
				What: fmt.Sprintf("kafka: a message of %d bytes, for a record batch of at most %d",
					len(batch), s.limit)}
		}
		return send(batch)
	}
	disruptions := s.sink.cluster.disruptions.Load()
	offsets, err := s.send(ctx, r)
	if err != nil {
		return s.refused(ctx, err, r.failedSize())
	}
	s.depth.succeeded(began, s.holdUntil)
	for i, messages := range batches {
		if err := s.advance(offsets[i], len(messages)); err != nil {
			return err
		}
		if offsets[i] >= 0 {
			if err := s.addReceipt(ctx, disruptions); err != nil {
				return err
			}
		}
		s.producer.sequence = s.producer.after(len(messages))
	}
	return nil
}

// addReceipt records the batch that has the producer's present sequence number and ends before s.next. disruptions is
// the cluster's count from before it was sent.
func (s *stream) addReceipt(ctx context.Context, disruptions int64) error {
	if s.auditor == nil {
		return nil
	}
	r := sinkReceipt{topic: hashTopicID(s.topicID), next: s.next, batch: s.producer.hash(), checked: disruptions}
	return s.auditor.add(ctx, place{s.topic, s.partition}, r)
}

// largest returns a bound of the sizes of some record batches.
func (s *stream) largest(batches [][]message.Message) (most int) {
	for _, messages := range batches {
		size := batchHeader + len(s.encoder.closing)
		for i := range messages {
			size += s.encoder.bound(&messages[i])
		}
		most = max(most, size)
	}
	return most
}

// advance records the offset of a batch. Offsets only grow. A smaller one means that the partition
// lost its records, usually because somebody deleted and recreated the topic. The broker doesn't
// know our producer then and accepts every batch.
func (s *stream) advance(offset int64, n int) error {
	if offset < 0 { // a repeated batch whose offset the broker doesn't report
		return nil
	}
	if offset < s.next {
		e := &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkBehind, Action: actionReopen,
			What: fmt.Sprintf("partition %d of topic %s lost records: a batch got offset %d, although everything "+
				"up to %d was acknowledged", s.partition, s.topic, offset, s.next)}
		if s.topicID == "" && s.auditor == nil { // the next owner couldn't notice the loss
			e.Final, e.Action = true, "Find out who deleted the topic. Then write a snapshot: pause the "+
				"changefeed, run zankv-cdc checkpoint set -c ID --partition all --snapshot, and resume it."
		}
		return e
	}
	s.next = offset + int64(n)
	return nil
}

// encode encodes messages as a record batch of about size bytes.
func (s *stream) encode(buf *buffers, p *producer, messages []message.Message, size int, now time.Time) []byte {
	b := room(buf.encoded, size)
	first := recordTime(&messages[0], now)
	latest := first
	for i := range messages {
		at := recordTime(&messages[i], now)
		latest = max(latest, at)
		b = s.encoder.append(b, &messages[i], first, at, i, i == len(messages)-1)
	}
	buf.encoded = b
	b, c := buf.compress(s.sink.config.Compression)
	putHeader(b, p, c, len(messages), first, latest)
	return b
}

// compress returns the encoded batch in the shorter of its two forms, and that form's compression.
func (b *buffers) compress(c Compression) ([]byte, Compression) {
	if c != CompressNone {
		var ok bool
		if b.compressed, ok = appendCompressed(room(b.compressed, 0), b.encoded[batchHeader:], c); ok {
			return b.compressed, c
		}
	}
	return b.encoded, CompressNone
}

// room returns a buffer for about size bytes that begins with room for the batch's header.
func room(buf []byte, size int) []byte {
	if cap(buf) < size {
		buf = make([]byte, 0, size)
	}
	return append(buf[:0], make([]byte, batchHeader)...)
}

// send completes a round, and repeats its batches until the broker has them. It returns the offset of each one's
// first record. If the broker already has a batch, it only says so.
func (s *stream) send(ctx context.Context, r *round) (offsets [roundBatches]int64, err error) {
	r.topic, r.partition, r.meter = s.topic, s.partition, s.meter
	r.answered = func(i int, answer produced) error {
		s.throttled(answer.throttled)
		if offsets[i] = answer.offset; answer.code == int16(kafkago.DuplicateSequenceNumber) {
			return nil
		}
		return answer.err()
	}
	cl := s.sink.cluster
	call := leaderCall{cluster: cl, place: place{s.topic, s.partition}, trust: writersTrust, onRetry: s.retrying}
	err = call.run(ctx, func(ctx context.Context, to leader) error { return r.send(ctx, cl, to.addr) })
	if err == nil {
		s.meter.Trying.Store(nil)
	}
	return offsets, err
}

// retrying records that a request is repeated. The meter shows the reason, so that people see it before the
// retries end.
func (s *stream) retrying(err error) {
	s.sink.cluster.disruptions.Add(1)
	s.meter.Retries.Add(1)
	s.meter.Trying.Store(problem(err, "partition %d of topic %s: a request failed", s.partition, s.topic))
	s.sink.log.Debug("kafka: a request is repeated", "topic", s.topic, "partition", s.partition, "error", err)
}

// throttled obeys a quota: the broker wants no further request for d.
func (s *stream) throttled(d time.Duration) {
	if d <= 0 {
		return
	}
	s.holdUntil = time.Now().Add(d)
}

// refused returns the error of a batch that the broker didn't accept.
func (s *stream) refused(ctx context.Context, err error, size int) error {
	e := problem(err, "partition %d of topic %s: writing a batch of %d bytes", s.partition, s.topic, size)
	if e.Code == changefeed.CodeMessageTooLarge {
		// The next stream reads the setting. A guess would be too low, and would outlast a raise.
		if _, lowered := s.sink.cluster.loweredLimit(ctx, s.topic, size); !lowered {
			s.sink.catalog.learn(s.topic, s.limit/2)
		}
	}
	return e
}
