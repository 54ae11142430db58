package replay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

const (
	// maxUnanswered bounds the requests of a call that have no answer. The writer's share of the budget bounds
	// their bytes.
	maxUnanswered = 64
	// leastSpacing is the shortest time after a request at which one that isn't full follows it unanswered.
	leastSpacing = 5 * time.Millisecond
	// slowest is the throughput, in bytes a second, that the deadline of an answer allows for. maxTimeout is the
	// longest deadline.
	slowest    = 256 << 10
	maxTimeout = 4 * time.Minute
	// shortRequest is the size up to which a request's time in transit counts as a round trip.
	shortRequest = 64 << 10
	// singlyFor is how long a target without ApplyMany gets one request a call. It may be upgraded meanwhile.
	singlyFor = 5 * time.Minute
)

var errLate = status.Error(codes.DeadlineExceeded, "the answer didn't come in time")

// applyCall is one call to a target partition. It carries the requests of a sublink in order, and lasts until all of
// them are answered. One goroutine writes the requests, and the sublink's own reads the answers.
//
// A full request is sent at once. One that can still grow waits for the last answer, or for the spacing. So a far
// target gets changes without waiting for a round trip, and a busy one gets fewer and larger requests.
type applyCall struct {
	l       *sublink
	stream  grpc.ClientStream
	single  bool // the call is Apply
	cancel  context.CancelCauseFunc
	sent    chan departure
	changed chan struct{}

	// Writer.mu guards the rest.
	unanswered int
	spacing    time.Duration
	pacing     bool // the next request is known, and waits for the spacing
}

// departure describes a request that is being written, or was.
type departure struct {
	*payload
	at      time.Time
	written chan struct{} // closed when the request's buffer isn't read any more
}

// runCall sends a sublink's first request p, and those that follow while answers are due. After an error, the request
// that failed is the sublink's first.
func runCall(l *sublink, p *request) error {
	w, sink := l.w, l.w.sink
	var after []byte
	var part uint32
	if p.chunk {
		after, part = l.state.through, l.state.part
	}
	first, err := newPayload(w.ctx, l, p, after, part)
	if err != nil {
		return err
	}
	defer first.release()
	f := &applyCall{
		l: l, single: time.Now().UnixNano() < sink.singlyUntil.Load(), unanswered: 1, spacing: leastSpacing,
		sent: make(chan departure, maxUnanswered), changed: make(chan struct{}, 1),
	}
	err = sink.client.once(w.ctx, sink.namespace, l.n, 0, func(ctx context.Context, rc replaypb.ReplayClient) error {
		return f.call(ctx, rc, first)
	})
	switch {
	case err == nil:
		return nil
	case !f.single && status.Code(err) == codes.Unimplemented:
		sink.singlyUntil.Store(time.Now().Add(singlyFor).UnixNano())
		return nil
	}
	return f.broken(err)
}

func (f *applyCall) call(ctx context.Context, rc replaypb.ReplayClient, first *payload) (err error) {
	ctx, f.cancel = context.WithCancelCause(ctx)
	defer f.cancel(nil)
	deadline := time.AfterFunc(f.timeout(first), func() { f.cancel(errLate) })
	defer deadline.Stop()
	if f.single {
		f.stream, err = rc.Apply(ctx)
	} else {
		f.stream, err = rc.ApplyMany(ctx)
	}
	if err == nil {
		var writing sync.WaitGroup
		defer writing.Wait()
		defer f.cancel(nil)
		writing.Go(func() { f.writeAll(ctx, first) })
		err = f.readAll(deadline)
	}
	if err != nil && errors.Is(context.Cause(ctx), errLate) {
		return errLate
	}
	return err
}

// timeout returns how long the answer to a request may take once those before it are answered.
func (f *applyCall) timeout(out *payload) time.Duration {
	return min(f.l.w.sink.pace.apply+time.Duration(out.header.Size)*time.Second/slowest, maxTimeout)
}

// writeAll writes requests until none is due, or the call ends. The reader learns of errors from the stream.
func (f *applyCall) writeAll(ctx context.Context, out *payload) {
	l := f.l
	defer close(f.sent)
	defer l.w.survivePanic()
	defer f.stream.CloseSend() //nolint:errcheck // it always returns nil
	l.setCall(f)
	defer l.setCall(nil)
	for f.write(out) == nil && !f.single {
		last := out.request
		p := f.awaitNext(ctx, last)
		if p == nil {
			return
		}
		var err error
		if out, err = newPayload(ctx, l, p, last.through, 0); err != nil {
			return
		}
	}
}

func (l *sublink) setCall(f *applyCall) {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	l.call = f
}

func (f *applyCall) write(out *payload) error {
	d := departure{out, time.Now(), make(chan struct{})}
	defer close(d.written)
	defer out.release()
	f.sent <- d
	return out.writeTo(f.stream)
}

// wake makes the writing goroutine look at the sublink again.
func (f *applyCall) wake() { wakeup.Send(f.changed) }

// awaitNext returns the request after last when it is due. It returns nil when the call is over: everything is
// answered and nothing is ready, or another sublink waits for the slot.
func (f *applyCall) awaitNext(ctx context.Context, last *request) *request {
	w, began := f.l.w, time.Now()
	for ctx.Err() == nil && !w.sink.gates.crowded(f.l.n) {
		w.mu.Lock()
		p, pause := f.takeLocked(last, time.Since(began))
		over := f.unanswered == 0
		w.mu.Unlock()
		if p != nil || over {
			return p
		}
		var due <-chan time.Time
		if pause > 0 {
			due = time.After(pause)
		}
		select {
		case <-f.changed:
		case <-due:
		case <-ctx.Done():
		}
	}
	return nil
}

// takeLocked seals the request after last, if it is due. Otherwise pause, unless it is 0, says when it will be.
func (f *applyCall) takeLocked(last *request, waited time.Duration) (p *request, pause time.Duration) {
	p, f.pacing = last.next, false
	switch {
	case f.unanswered == 0: // last has left the queue
		p = f.l.first
	case p == nil || f.unanswered == maxUnanswered:
		return nil, 0
	case p.ready && !p.sealed && waited < f.spacing:
		f.pacing = true
		return nil, f.spacing - waited
	}
	// A full sync begins and ends outside the call, so the next chunk may not follow the last request.
	if last.end || p != nil && p.chunk != last.chunk {
		return nil, 0
	}
	if p = f.l.sealToSendLocked(p); p != nil {
		f.unanswered++
	}
	return p, 0
}

// readAll reads the answers. It returns nil early if the requests without an answer have to be sent again.
func (f *applyCall) readAll(deadline *time.Timer) error {
	var answered time.Time
	for d := range f.sent {
		deadline.Reset(f.timeout(d.payload))
		resp := new(replaypb.ApplyResponse)
		if err := f.stream.RecvMsg(resp); errors.Is(err, io.EOF) {
			return status.Error(codes.Unavailable, "the call ended before its last answer")
		} else if err != nil {
			return err
		}
		// The next step may free the request's buffer, which the writing goroutine could still be
		// reading.
		<-d.written
		deadline.Stop()
		f.measure(d, resp, answered)
		if answered = time.Now(); !f.arrived(d.request, resp) {
			return nil
		}
	}
	return nil
}

// measure counts an answer. previous is when the one before came.
func (f *applyCall) measure(d departure, resp *replaypb.ApplyResponse, previous time.Time) {
	w, h, took := f.l.w, d.header, time.Since(d.at)
	w.sink.sent.Add(h.Size)
	w.sink.content.Add(h.PlainSize)
	w.meter.Bytes.Add(h.Size)
	w.meter.SinkCalls.Add(1)
	// Until the previous answer the request may have waited for the target, and not for the line.
	alone := min(took, time.Since(previous))
	w.meter.SinkNanos.Add(int64(alone))
	w.sink.line.observeCall(took - time.Duration(resp.HeldNs))
	w.sink.line.observeWait(h.PlainSize, alone-time.Duration(resp.HeldNs), time.Now())
	w.meter.TargetNanos.Add(resp.ApplyingNs)
	if h.Size <= shortRequest {
		w.meter.ToSink.Observe(took - time.Duration(resp.HeldNs))
	}
}

func (f *applyCall) arrived(p *request, resp *replaypb.ApplyResponse) (inStep bool) {
	w := f.l.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.arrivedLocked(f.l, p, resp) {
		return false
	}
	f.unanswered--
	f.spacing = max(leastSpacing, time.Duration(resp.ApplyingNs))
	f.wake()
	return true
}

// broken notes the chunks that may have taken effect although the call failed, and returns the error to handle.
// After a refusal there are none, because the target stops there.
func (f *applyCall) broken(err error) error {
	l := f.l
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	if _, refused := problem.Of(err); refused || !l.first.chunk {
		return err
	}
	for p, n := l.first, 1; n < f.unanswered && !p.next.end; p, n = p.next, n+1 {
		if bytes.Equal(p.next.through, p.through) {
			// Nothing tells how many of these chunks the target has, and it would take each for the next one.
			// The error doesn't wrap err, because the sublink would retry that.
			return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTargetDown,
				What: fmt.Sprintf("partition %d of %s: the full sync was interrupted within a large key, and "+
					"continues at the start of that key: %v", l.n, l.w.sink.where(), err)}
		}
		if bytes.Compare(p.next.through, l.state.doubted) > 0 {
			l.state.doubted = p.next.through
		}
	}
	return err
}
