package kafka

import (
	"context"
	"fmt"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/changefeed"
)

// briefThrottle is the longest delay by a quota that requests simply wait out on their connection.
const briefThrottle = time.Second

// ackReader reads the answers to a round's Produce requests while the round writes further ones.
//
// A broker enforces a quota by naming a delay in an answer, and by reading nothing from that
// connection meanwhile. So the next write may block. If the answer stayed unread until that write
// ends, a quota would look like a broker that hangs.
type ackReader struct {
	conn     *conn
	requests chan int32 // the numbers of the requests that were written
	acks     chan ack
}

type ack struct {
	produced
	failure error
}

// readAcks starts the reader. The caller has called bound, and must call stop.
func (c *conn) readAcks(ctx context.Context, version int16, meter *changefeed.Meter) *ackReader {
	r := &ackReader{c, make(chan int32, maxUnanswered), make(chan ack, maxUnanswered)}
	go func() {
		defer close(r.acks)
		for request := range r.requests {
			answer, err := c.produced(ctx, request, version)
			if err == nil && answer.throttled > 0 {
				meter.Throttle(time.Now(), answer.throttled)
				c.mute(ctx, answer.throttled)
			}
			if r.acks <- (ack{answer, err}); err != nil {
				return
			}
		}
	}()
	return r
}

// stop waits for the reader's end. It returns the round's error err, with the quota as its cause if
// time ran out while the broker throttled the connection.
func (r *ackReader) stop(err error) error {
	if close(r.requests); err != nil {
		r.conn.Close()
	}
	for range r.acks {
	}
	if answerOverdue(err) && time.Now().Before(r.conn.mutedUntil) {
		return fmt.Errorf("%w (%w)", kafkago.ThrottlingQuotaExceeded, err)
	}
	return err
}

// mute records that the broker reads nothing for d, and gives the requests in flight that much more
// time. Repeating them would use up the quota again.
func (c *conn) mute(ctx context.Context, d time.Duration) {
	c.noteDelay(d)
	c.SetDeadline(c.mutedUntil.Add(requestTimeout))
	if ctx.Err() != nil { // the line above may have replaced the deadline by which bound ends the requests
		c.SetDeadline(time.Unix(1, 0))
	}
}
