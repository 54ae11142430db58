package webhook

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

const (
	firstPause = 100 * time.Millisecond
	// longestPause bounds the pauses between two tries, longestWish those that the server asked for.
	longestPause = 30 * time.Second
	longestWish  = time.Hour
	// maxBytes is the size from which on a line is split. No line is as long.
	maxBytes = 1 << 30
)

// sender is the message.Appender of a partition.
type sender struct {
	sink      *Sink
	meter     *changefeed.Meter
	partition string
	headers   map[string]string
}

// MaxBytes implements message.Appender.
func (s *sender) MaxBytes() int { return maxBytes }

// Close implements message.Appender.
func (s *sender) Close() error { return nil }

// Append implements message.Appender. It repeats the request until the server accepts it: to open the
// stream anew wouldn't help, but send more again.
func (s *sender) Append(ctx context.Context, b *message.Batch) error {
	first, last := name(&b.Messages[0]), name(&b.Messages[len(b.Messages)-1])
	// Receivers drop a request whose id they know. Positions don't name a body: another changefeed has the
	// same ones, and so have all rows of a snapshot. Even an equal body is no repeat in a second snapshot.
	id := s.partition + "_" + first + "_" + last + "_" + rand.Text()
	r := request{id: id, headers: s.headers, first: first, last: last, body: s.sink.body(b.Messages)}
	backoff := wait.Backoff{First: firstPause, Longest: longestPause}
	for {
		wish, problem := s.sink.post(ctx, &r)
		if problem == nil {
			s.meter.Trying.Store(nil)
			return nil
		}
		if ctx.Err() != nil || problem.Code == changefeed.CodeFenced {
			return problem
		}
		s.meter.Retries.Add(1)
		s.meter.Trying.Store(problem)
		if err := wait.For(ctx, max(backoff.Next(), min(wish, longestWish))); err != nil {
			return err
		}
	}
}

// name returns a line's position with its number in the event, as in "2-1041/0".
func name(m *message.Message) string { return fmt.Sprintf("%s/%d", m.Position, m.Seq) }
