package imports

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/replaypb"
)

var errLate = status.Error(codes.DeadlineExceeded, "the answer didn't come in time")

// call makes one call to the partition's leader. It sends the queued units, and those that are queued
// while answers are due.
func (s *sender) call(ctx context.Context, c replaypb.ImportClient) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	deadline := time.AfterFunc(callWithin, func() { cancel(errLate) })
	defer deadline.Stop()
	if !s.singly {
		var stream batchStream
		if stream, err = c.ApplyMany(ctx); err == nil {
			err = s.exchange(stream, deadline)
		}
		s.singly = status.Code(err) == codes.Unimplemented
	}
	if s.singly {
		err = s.sendOne(ctx, c)
	}
	if err != nil && errors.Is(context.Cause(ctx), errLate) {
		return errLate
	}
	return err
}

// sendOne is a call to a node without ApplyMany.
func (s *sender) sendOne(ctx context.Context, c replaypb.ImportClient) error {
	units, _ := s.unitsAfter(s.checkpoint)
	if len(units) == 0 {
		return nil
	}
	result, err := c.Apply(ctx, s.batch(s.checkpoint, s.resume, units))
	if err == nil {
		s.learn(result)
	}
	return err
}

type batchStream = grpc.BidiStreamingClient[replaypb.ImportBatch, replaypb.ImportResult]

// exchange returns when all that it has sent is applied, or the partition has ended the call because
// its checkpoint is elsewhere. The window bounds the units in flight.
func (s *sender) exchange(stream batchStream, deadline *time.Timer) error {
	sent, resume := s.checkpoint, s.resume
	for s.pipeline.ctx.Err() == nil {
		answered := compareCheckpoints(s.checkpoint, sent) >= 0
		if answered {
			sent = s.checkpoint
		}
		// Each batch costs the partition a sync of its log, so only a full one follows an unanswered
		// one. None does until the partition has told its checkpoint, which may lie far ahead.
		units, full := s.unitsAfter(sent)
		if len(units) == 0 && answered {
			return stream.CloseSend() // the status would cost a round trip, and say nothing
		}
		if answered || full && s.checkpoint != nil {
			batch := s.batch(sent, resume, units)
			sent, resume = s.checkpointAt(units[len(units)-1], batch.ReplicationId), nil
			// After io.EOF, Recv has the remaining answers and the reason.
			if err := stream.Send(batch); err == nil {
				continue
			} else if !errors.Is(err, io.EOF) {
				return err
			}
		}
		result, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		deadline.Reset(callWithin)
		s.learn(result)
	}
	return nil
}
