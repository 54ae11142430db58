package feed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// subscription is one stream that is being served.
type subscription struct {
	server *Server
	src    Source
	req    *feedpb.SubscribeRequest
	stream grpc.ServerStreamingServer[feedpb.SubscribeResponse]

	hold       Hold
	compressor compressor
	began      time.Time // when gRPC accepted the last batch, or the stream began

	records []byte // the batch that is being filled
	count   uint32
	sent    time.Time // when the last batch or bookmark was sent
	batch   time.Time // when the last batch was sent
	// asOf is when the entries being copied reached the end of the log; zero if that isn't known.
	asOf  time.Time
	led   time.Time // when a leader was last known, or the stream began
	names int       // number of cluster numbers that the reader knows
}

func (s *subscription) name() string { return fmt.Sprintf("%s-%d", s.req.Namespace, s.req.Partition) }

func (s *subscription) serve(ctx context.Context) error {
	s.led = time.Now()
	s.current()
	// Ask before reading the state: a replica that becomes leader in between applies more entries.
	replica, known := s.src.(ConsumerSource)
	unconfirmed := known && !replica.Leading()
	st, err := s.src.State()
	if err != nil {
		return err
	}
	c, want, err := s.start(ctx, st)
	if err != nil {
		return err
	}
	defer c.close()
	if r, ok := c.reader.(interface{ Yield() }); ok && !s.req.Follow {
		r.Yield()
	}
	s.hold = holdLog(ctx, s.src, c.at.Index)
	defer s.hold.Release()
	c.switched = false
	if err := s.sendBase(c, st); err != nil {
		return err
	}
	c.unchained, s.began = s.req.Checksums, time.Now()
	st.Applied.Index = s.stretchEnd(&st)
	for {
		if err := s.copy(ctx, c, want, st.Applied.Index); err != nil {
			return err
		}
		if !s.req.Follow {
			end := &feedpb.End{Position: feedpb.PositionOf(c.at), Unconfirmed: unconfirmed}
			return s.send(&feedpb.SubscribeResponse{Body: &feedpb.SubscribeResponse_End{End: end}})
		}
		if c.switched { // clients wait until a link has told its target that nothing follows
			c.switched = false
			if err := s.report(c); err != nil {
				return err
			}
		}
		if slow(s.src) && checkLed(ctx, s.src) != nil {
			return errUnled
		}
		if st.Applied.Index, err = s.wait(ctx, c); err != nil {
			return err
		}
		s.current()
	}
}

func (s *subscription) sendBase(c *logScanner, st State) error {
	s.names = len(c.names)
	return s.send(&feedpb.SubscribeResponse{Body: &feedpb.SubscribeResponse_Base{Base: &feedpb.Base{
		Cluster: c.stamp.Cluster, Namespace: c.stamp.Namespace, Partition: c.stamp.Partition,
		Prev: feedpb.PositionOf(c.stamp.Position), PrevChain: c.stamp.Chain[:], Names: c.names, Oldest: feedpb.PositionOf(st.Oldest.LastEvent),
		History: uint64(c.stamp.History), LastIndex: st.Head.LastEvent.Index, LogBytes: st.Bytes,
	}}})
}

// copy sends the events up to index.
func (s *subscription) copy(ctx context.Context, c *logScanner, want event.Position, index uint64) error {
	for c.at.Index < index {
		entries, err := c.reader.Next(index)
		if truncated(err) {
			return s.overtaken(ctx, c)
		}
		if err != nil {
			return err
		}
		if len(entries) == 0 {
			return fmt.Errorf("feed %s: the log ends at %d, before %d, which is applied", s.name(), c.at.Index, index)
		}
		for i := range entries {
			is, err := c.step(&entries[i])
			if err == nil {
				err = c.check(want)
			}
			if err != nil {
				return err
			}
			if is {
				logged, _ := event.CutReceipts(entries[i].Data)
				if err := s.add(c, logged); err != nil {
					return err
				}
			}
		}
		s.hold.Move(c.at.Index)
		if time.Since(s.sent) > s.server.opts.Bookmark {
			if err := s.report(c); err != nil {
				return err
			}
		}
	}
	return s.flush(c, c.stamp.Chain)
}

// current records that the applied entries are the end of the log. It does so only if the replica
// knows a leader. Otherwise others may have committed entries that it hasn't heard of.
func (s *subscription) current() {
	if now := timeOf(s.src); led(s.src) {
		s.asOf, s.led = now, time.Now()
	}
}

// report sends the current batch, or a bookmark if the batch is empty. So the reader hears from the
// server even during a long stretch without events.
func (s *subscription) report(c *logScanner) error {
	if s.count > 0 {
		return s.flush(c, c.stamp.Chain)
	}
	if s.asOf.IsZero() {
		return nil
	}
	s.sent = time.Now()
	mark := &feedpb.Bookmark{Position: feedpb.PositionOf(c.at), Time: s.asOf.UnixNano(), Sealed: c.sealed}
	return s.send(&feedpb.SubscribeResponse{Body: &feedpb.SubscribeResponse_Bookmark{Bookmark: mark}})
}

// overtaken returns the error for a reader that was so slow that the log was truncated before it.
func (s *subscription) overtaken(ctx context.Context, c *logScanner) error {
	if err := s.flush(c, c.stamp.Chain); err != nil {
		return err
	}
	st, err := s.src.State()
	if err != nil {
		return err
	}
	first := c.at.Index + 1
	return s.missingError(ctx, st, "what follows position "+c.stamp.Position.String(), func(r *feedpb.StatusResponse) bool { return r.Oldest.GetIndex() < first })
}

// add adds the cursor's current event to the batch. If it doesn't fit, the batch is sent first.
func (s *subscription) add(c *logScanner, data []byte) error {
	if s.count > 0 && len(s.records)+len(data) > batchBytes {
		if err := s.flush(c, c.stamp.PrevChain); err != nil {
			return err
		}
	}
	s.records = appendRecord(s.records, c.stamp.Position, c.stamp.Prev, data)
	s.count++
	return nil
}

// flush sends the batch. chain is the chain after its last event.
func (s *subscription) flush(c *logScanner, chain event.Chain) error {
	if s.count == 0 {
		return nil
	}
	s.server.metrics.Events.Add(uint64(s.count))
	s.server.metrics.Bytes.Add(uint64(len(s.records)))
	batch := &feedpb.Batch{Chain: chain[:], Count: s.count}
	if c.unchained {
		batch.Chain, batch.Checksum = nil, new(checksum(s.records))
	}
	batch.Records, batch.PlainSize = s.compressor.compress(s.records)
	batch.ReadingNs = max(int64(time.Since(s.began)), 1)
	if len(c.names) > s.names {
		batch.Names, s.names = slices.Clone(c.names), len(c.names)
	}
	s.records, s.count = s.records[:0], 0 // gRPC has copied the message when Send returns
	if cap(s.records) > keptBytes {
		s.records = nil
	}
	err := s.send(&feedpb.SubscribeResponse{Body: &feedpb.SubscribeResponse_Batch{Batch: batch}})
	s.sent = time.Now()
	s.batch, s.began = s.sent, s.sent
	return err
}

// send waits until gRPC accepts the message. That bounds the memory of a stream with a slow reader.
func (s *subscription) send(m *feedpb.SubscribeResponse) error {
	if err := s.stream.Send(m); err != nil {
		return fmt.Errorf("feed %s: send: %w", s.name(), err)
	}
	return nil
}

// wait waits until the applied index is above the cursor's, and returns it. It sends bookmarks
// meanwhile.
func (s *subscription) wait(ctx context.Context, c *logScanner) (uint64, error) {
	for {
		timeout, cancel := context.WithTimeout(ctx, s.server.opts.Bookmark)
		index, err := s.src.WaitApplied(timeout, c.at.Index)
		cancel()
		switch {
		case err == nil && s.lingering():
			if err := s.linger(ctx); err != nil {
				return 0, err
			}
			return s.src.WaitApplied(ctx, c.at.Index) // more entries may be applied by now
		case err == nil:
			return index, nil
		case ctx.Err() != nil:
			return 0, ctx.Err()
		case !errors.Is(err, context.DeadlineExceeded):
			return 0, err
		}
		s.records, s.compressor.buf = nil, nil // an idle stream holds no buffers
		if s.current(); time.Since(s.led) > s.server.opts.Leaderless {
			return 0, status.Errorf(codes.Unavailable, "feed %s: this replica has known no leader for %s: ask another one", s.name(), s.server.opts.Leaderless)
		}
		if err := s.report(c); err != nil {
			return 0, err
		}
	}
}

func (s *subscription) lingering() bool { return time.Since(s.batch) < s.gathering() }

// gathering returns the minimum time between two batches.
func (s *subscription) gathering() time.Duration {
	if s.req.LingerMs == 0 {
		return s.server.opts.Linger
	}
	return min(time.Duration(s.req.LingerMs)*time.Millisecond, s.server.opts.Linger)
}

// linger waits until the next batch is due, so that a busy partition's events gather in it.
func (s *subscription) linger(ctx context.Context) error {
	return wait.For(ctx, s.gathering()-time.Since(s.batch))
}
