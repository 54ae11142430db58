package kafka

import (
	"context"
	"fmt"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/initproducerid"

	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	// transactionTimeout is a required field of the request for an epoch. It has no effect without
	// transactions.
	transactionTimeout = time.Minute
	// noProducer asks for an epoch as a new owner.
	noProducer = -1
	// maxFences bounds the number of earlier producers that a takeover fences. There is more than
	// one only if the broker forgot our producer id several times and the owners lived on.
	maxFences = 8
)

// transactionalID names a partition of a changefeed to Kafka. All its owners share the id, so each
// gets a higher epoch than the one before. That includes the owners in other clusters.
func transactionalID(id identity) string {
	return fmt.Sprintf("zankv/%s/%s/%s-%d%s", id.founder, id.changefeed, id.namespace, id.partition, id.spread)
}

// takeOver makes this process the partition's only writer, and returns the partition's tail. The
// order of the steps makes it safe:
//
//  1. The coordinator issues the next epoch of our producer id. The partition's leader doesn't know
//     it yet, so the previous owner may still write.
//  2. A fence, a record without content, is written with that epoch. From then on the leader
//     refuses lower epochs.
//  3. The records before the fence are read. Every batch that the previous owner had in flight is
//     among them, or was refused, or will be refused.
//  4. If another producer id wrote the last batch, Kafka has forgotten ours in between. That
//     producer is fenced by a record with its next epoch, and the records between the two fences
//     are read too.
//
// Kafka's epochs follow the order of takeovers, not of claims. Suppose an owner is stopped before
// step 1 and continues much later. It gets the highest epoch. But then it finds a claim above its
// own in the last batch or in a fence after it, and gives up. The true owner opens the stream
// again.
func (s *stream) takeOver(ctx context.Context) (*tail, error) {
	if err := s.initProducer(ctx, noProducer, noProducer); err != nil {
		return nil, err
	}
	s.sink.log.Debug("kafka: takes a partition over", "topic", s.topic, "partition", s.partition, "producer", s.producer.id, "epoch", s.producer.epoch)
	// This is read before the fence is written, so that a disruption during that write counts.
	disruptions := s.sink.cluster.disruptions.Load()
	fence, err := s.fence(ctx, &s.producer)
	if err != nil {
		return nil, err
	}
	s.next = fence + 1
	if err := s.addReceipt(ctx, disruptions); err != nil {
		return nil, err
	}
	s.producer.sequence = s.producer.after(1)
	t := newTail(s.id)
	// The end is read only behind the fence. The old owner could otherwise write in between, and
	// this one would repeat those records.
	if err := s.readTail(ctx, t, fence); err != nil {
		return nil, err
	}
	for range maxFences {
		// This owner may have stood still, and have got the highest epoch after its successor. Only
		// the claims in the tail show that.
		if err := t.check(s); err != nil {
			return nil, err
		}
		other, ok := t.unfenced(s.producer.id)
		if !ok || s.id.spread != "" { // the last producer may be that of another partition of the namespace
			return t, nil
		}
		s.sink.log.Info("kafka: fences an earlier producer", "topic", s.topic, "partition", s.partition, "producer", other.id, "epoch", other.epoch)
		next, err := s.fence(ctx, &other)
		if err != nil {
			return nil, err
		}
		t.fenced(other)
		if _, err := s.scan(ctx, t, fence+1, next); err != nil {
			return nil, err
		}
		fence = max(fence, next)
	}
	return nil, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkDiverged, Action: actionForeign,
		What: fmt.Sprintf("partition %d of topic %s is written by others all the time", s.partition, s.topic)}
}

// initProducer gets an epoch for writing. With the current id and epoch it renews them, and with
// noProducer it gets a new owner's.
func (s *stream) initProducer(ctx context.Context, id int64, epoch int16) error {
	tid := transactionalID(s.id)
	err := retry(ctx, s.retrying, func(ctx context.Context) error {
		addr, err := s.sink.cluster.coordinator(ctx, tid)
		if err != nil {
			return err
		}
		answer, err := s.sink.cluster.ask(ctx, addr, &initproducerid.Request{TransactionalID: tid,
			TransactionTimeoutMs: int32(transactionTimeout.Milliseconds()), ProducerID: id, ProducerEpoch: epoch})
		if err != nil {
			return err
		}
		r := answer.(*initproducerid.Response)
		if err := code(r.ErrorCode); err != nil {
			return err
		}
		s.producer = producer{id: r.ProducerID, epoch: r.ProducerEpoch}
		return nil
	})
	if err != nil {
		return problem(err, "partition %d of topic %s: asking for a producer epoch for %s", s.partition, s.topic, tid)
	}
	s.meter.Trying.Store(nil)
	s.renewed, s.depth = time.Now(), depth{}
	return nil
}

// renew gets a further epoch for the current owner. It fails if another owner got one. If the
// answer is lost and the request repeated, the broker answers with the same epoch.
func (s *stream) renew(ctx context.Context) error {
	return s.initProducer(ctx, s.producer.id, s.producer.epoch)
}

// fence writes the first record of a producer's epoch and returns its offset.
func (s *stream) fence(ctx context.Context, p *producer) (int64, error) {
	b := s.encoder.fence(room(nil, 0))
	now := time.Now().UnixMilli()
	putHeader(b, p, CompressNone, 1, now, now)
	write := func(_ int, send func([]byte) error) error { return send(b) }
	offsets, err := s.send(ctx, &round{batches: 1, write: write})
	offset := offsets[0]
	// Without its offset, nothing tells where the old owner's records end.
	if err == nil && offset < 0 { // a repeated batch whose offset the broker doesn't know any more
		err = kafkago.DuplicateSequenceNumber
	}
	if err != nil {
		return 0, problem(err, "partition %d of topic %s: fencing earlier owners off", s.partition, s.topic)
	}
	return offset, nil
}

// readTail reads backwards from the fence until it finds the stream's last message. The windows
// grow, because every owner without changes leaves only a fence, and other streams may lie between.
func (s *stream) readTail(ctx context.Context, t *tail, fence int64) error {
	for window := int64(1); ; window *= 8 {
		from := max(fence-window, 0)
		first, err := s.scan(ctx, t, from, fence)
		if err != nil {
			return err
		}
		if t.complete() || first >= from {
			t.expired = !t.complete() && first > 0
			return nil
		}
	}
}
