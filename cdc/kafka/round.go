package kafka

import (
	"cmp"
	"context"
	"time"

	"github.com/segmentio/kafka-go/protocol"

	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	// maxUnanswered is the number of a producer's last record batches whose repeats a broker recognizes.
	maxUnanswered = 5
	// roundBatches is the most record batches in a round. Each round ends with a round trip without traffic.
	roundBatches = 8
	// quickRound is the duration up to which a round is followed by one of several batches. After a slower one,
	// several might not be written within the patience.
	quickRound = time.Second
	// rememberedFor is how long after a round the broker is trusted to know the producer.
	rememberedFor = 10 * time.Second
)

// depth decides how many record batches a producer sends without waiting for each answer. A broker takes them
// only in the order of their sequence numbers, provided that it knows the producer. Otherwise it could refuse the
// first and take the second. So a producer begins with one batch, also after a pause.
type depth struct{ deepUntil time.Time }

// batches returns the most record batches that the next round may have.
func (d *depth) batches() int {
	if time.Now().Before(d.deepUntil) {
		return roundBatches
	}
	return 1
}

// batchBytes returns the size of a full record batch in the next round. Five of them are all that a far broker gets
// in a round trip.
func (d *depth) batchBytes() int { return min(d.batches(), 2) * batchTarget }

// succeeded records a round that has just ended. The delay until holdUntil, which a quota imposes, counts as
// part of it.
func (d *depth) succeeded(began, holdUntil time.Time) {
	if d.deepUntil = (time.Time{}); max(time.Since(began), holdUntil.Sub(began)) < quickRound {
		d.deepUntil = time.Now().Add(rememberedFor)
	}
}

// round is some consecutive record batches of a producer. Up to maxUnanswered of them are in flight.
type round struct {
	topic     string
	partition uint32
	batches   int
	meter     *changefeed.Meter // gets the delays by quotas
	// write encodes batch i and passes it to send. Each time, the batch must get the same sequence numbers.
	write func(i int, send func(batch []byte) error) error
	// answered returns nil if the answer says that the broker has batch i.
	answered func(i int, answer produced) error

	stored int // number of batches that the broker has
	sizes  [roundBatches]int
}

// send sends the batches that the broker doesn't have yet. It returns nil if it has all, and otherwise the error
// of the first one that is missing.
func (r *round) send(ctx context.Context, cl *cluster, leader string) error {
	var refusal error
	err := cl.with(ctx, leader, func(c *conn) (err error) {
		refusal, err = r.sendOn(ctx, c)
		return err
	})
	return cmp.Or(err, refusal)
}

// sendOn is send for one connection. After a refusal it sends nothing more, but reads the remaining answers, so
// that the connection can be used again. The broker refuses those batches as out of order.
func (r *round) sendOn(ctx context.Context, c *conn) (refusal, err error) {
	version, err := c.version(protocol.Produce, leastProduce, mostProduce)
	if err != nil {
		return nil, err
	}
	defer c.bound(ctx)()
	answers := c.readAcks(ctx, version, r.meter)
	defer func() { err = answers.stop(err) }()
	for next, unanswered := r.stored, 0; ; unanswered-- {
		for ; refusal == nil && next < r.batches && unanswered < maxUnanswered; next++ {
			unanswered++
			err := r.write(next, func(batch []byte) error {
				r.sizes[next] = len(batch)
				return c.produce(r.topic, r.partition, version, batch)
			})
			if err != nil {
				return nil, c.explain(ctx, err)
			}
			answers.requests <- c.correlation
		}
		if unanswered == 0 {
			return refusal, nil
		}
		answer := <-answers.acks
		if answer.failure != nil {
			return nil, answer.failure
		}
		if refusal == nil {
			if refusal = r.answered(r.stored, answer.produced); refusal == nil {
				r.stored++
			}
		}
	}
}

// failedSize returns the size of the first batch that the broker doesn't have.
func (r *round) failedSize() int { return r.sizes[min(r.stored, r.batches-1)] }
