package serve

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// MaxPart is the maximum size of one part of a call, in bytes.
const MaxPart = 4 << 20

// receiver is the gRPC stream that parts come from.
type receiver interface {
	Recv() (*replaypb.ApplyRequest, error)
}

// parts reads the parts of a call, with a time limit for each.
type parts struct {
	want  chan struct{}
	found chan part
	quiet time.Duration
}

type part struct {
	msg *replaypb.ApplyRequest
	err error
}

// receive starts a goroutine that reads one part on request, because a stream can't be read with a
// deadline. A pending read ends with the call. Call end before the call returns.
func (s *Server) receive(from receiver) *parts {
	p := &parts{want: make(chan struct{}), found: make(chan part, 1), quiet: s.opts.Quiet}
	s.receivers.Go(func() {
		for range p.want {
			msg, err := from.Recv()
			p.found <- part{msg, err}
		}
	})
	return p
}

func (p *parts) end() { close(p.want) }

// next returns the next part of a request that is incomplete, so the end of the stream is an error. It
// waits for at most p.quiet.
func (p *parts) next(ctx context.Context) (*replaypb.ApplyRequest, error) {
	msg, err := p.within(ctx, p.quiet)
	if errors.Is(err, io.EOF) {
		return nil, malformed("the stream ended before its last part")
	}
	return msg, err
}

// within returns the next part, or io.EOF if the sender has closed the stream. No call may follow an error.
func (p *parts) within(ctx context.Context, patience time.Duration) (*replaypb.ApplyRequest, error) {
	timer := time.NewTimer(patience)
	defer timer.Stop()
	p.want <- struct{}{}
	select {
	case got := <-p.found:
		if got.err == nil && len(got.msg.Data) > MaxPart {
			return nil, problem.New(problem.Invalid, "replay: a part of %d bytes: want at most %d", len(got.msg.Data), MaxPart)
		}
		return got.msg, got.err
	case <-timer.C:
		return nil, status.Errorf(codes.DeadlineExceeded, "replay: nothing was sent for %s", patience)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// gather joins a call's parts, beginning with first. The result has exactly size bytes.
func (p *parts) gather(ctx context.Context, first *replaypb.ApplyRequest, size int) ([]byte, error) {
	if first.Last && len(first.Data) == size {
		return first.Data, nil
	}
	all := make([]byte, 0, size)
	for m := first; ; {
		if len(all)+len(m.Data) > size {
			return nil, malformed("its parts have over %d bytes, which is the size that the header says", size)
		}
		all = append(all, m.Data...)
		if m.Last {
			break
		}
		var err error
		if m, err = p.next(ctx); err != nil {
			return nil, err
		}
		if m.Header != nil {
			return nil, malformed("a header in a later part")
		}
	}
	if len(all) != size {
		return nil, malformed("its parts have %d bytes, and the header says %d", len(all), size)
	}
	return all, nil
}
