package serve

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// Apply implements the service.
func (s *Server) Apply(stream grpc.ClientStreamingServer[replaypb.ApplyRequest, replaypb.ApplyResponse]) error {
	return s.withParts(stream, func(in *parts) error {
		first, err := in.next(stream.Context())
		if err != nil {
			return err
		}
		c, err := s.readCall(stream.Context(), in, first)
		if err != nil {
			return err
		}
		resp, err := c.apply()
		if err != nil {
			return err
		}
		return stream.SendAndClose(resp)
	})
}

// withParts counts a call, and lets serve read its parts.
func (s *Server) withParts(stream receiver, serve func(*parts) error) error {
	defer s.calls.Add(-1)
	if s.calls.Add(1) > int64(s.opts.MaxCalls) {
		return s.answer(problem.New(problem.Overload, "replay: %d calls are served already: send it again later",
			s.opts.MaxCalls))
	}
	in := s.receive(stream)
	defer in.end()
	return s.answer(serve(in))
}

type manyStream = grpc.BidiStreamingServer[replaypb.ApplyRequest, replaypb.ApplyResponse]

// ApplyMany implements the service. It reads one request while it applies the one before. That one has all its
// memory by then, so it never waits for memory that its successor holds.
func (s *Server) ApplyMany(stream manyStream) error {
	return s.withParts(stream, func(in *parts) error {
		ctx, stop := context.WithCancel(stream.Context())
		calls := make(chan *call)
		var unread error
		var reading sync.WaitGroup
		reading.Go(func() {
			defer close(calls)
			unread = s.readCalls(ctx, in, calls)
		})
		all, err := applyInOrder(stream, calls)
		stop()
		if reading.Wait(); all {
			return unread
		}
		return err
	})
}

// readCalls reads requests until the sender has no more.
func (s *Server) readCalls(ctx context.Context, in *parts, calls chan<- *call) error {
	// A sender with a bandwidth limit pauses between requests. It holds no memory here meanwhile.
	for patience := s.opts.Quiet; ; patience = s.opts.CallWithin {
		first, err := in.within(ctx, patience)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		c, err := s.readCall(ctx, in, first)
		if err != nil {
			return err
		}
		select {
		case calls <- c:
		case <-ctx.Done():
			c.end()
			return ctx.Err()
		}
	}
}

// applyInOrder applies and answers requests. all is false if it stopped before the channel was closed.
func applyInOrder(stream manyStream, calls <-chan *call) (all bool, err error) {
	var last *replaypb.ApplyResponse
	for c := range calls {
		if c.chunk != nil && last != nil {
			// If the full sync is elsewhere, the part number belongs to another chunk than the previous one.
			if !bytes.Equal(c.chunk.After, last.Through) {
				c.end()
				return false, nil
			}
			c.chunk.Part = last.Part
		}
		if last, err = c.apply(); err == nil {
			err = stream.Send(last)
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}
