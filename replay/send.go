package replay

import (
	"bytes"
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/store"
)

// run sends the sublink's requests until none is ready, one fails, or other sublinks wait for the slot.
func (w *Writer) run(l *sublink) {
	defer w.work.Done()
	defer w.sink.gates.leave(l.n)
	for {
		w.mu.Lock()
		p := l.sealToSendLocked(l.first)
		if p == nil {
			l.busy = false
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
		if !w.try(l, p) {
			return
		}
		if w.sink.gates.crowded(l.n) {
			w.work.Add(1)
			w.again(l)
			return
		}
	}
}

// survivePanic turns a panic into a failure of this writer, because an uncaught panic would end the whole
// process. It must be deferred.
func (w *Writer) survivePanic() {
	if r := recover(); r != nil {
		w.fail(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, Final: true,
			What:   fmt.Sprintf("sending to %s panicked: %v, at %.2000s", w.sink.where(), r, debug.Stack()),
			Action: "report it, with this text; resume to try again"})
	}
}

// try makes one attempt to send a sublink's first request p, and those that follow it. It reports whether the sublink
// may continue at once.
func (w *Writer) try(l *sublink, p *request) bool {
	defer w.survivePanic()
	err := w.resolve(l, p)
	switch {
	case err == nil && l.has(p):
		w.mu.Lock()
		defer w.mu.Unlock()
		w.arrivedLocked(l, p, nil)
	case err == nil:
		err = runCall(l, p)
	}
	if err != nil {
		w.backOffAfterError(l, err)
	}
	return err == nil
}

// has reports whether the target already has all of a range.
func (l *sublink) has(p *request) bool {
	return !p.chunk && l.checkpoint.Compare(p.to) >= 0 && l.time >= p.time
}

// resolve asks the target for its checkpoint if the outcome of the last request is unknown.
func (w *Writer) resolve(l *sublink, p *request) error {
	if !l.doubt {
		return nil
	}
	var r *replaypb.OpenResponse
	err := w.sink.client.once(w.ctx, w.sink.namespace, l.n, callTimeout, func(ctx context.Context, rc replaypb.ReplayClient) (err error) {
		r, err = rc.Open(ctx, &replaypb.OpenRequest{Namespace: w.sink.namespace, Partition: l.n, Sender: w.sender})
		return err
	})
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	l.doubt = false
	at := cursorOf(r.Reached)
	switch {
	case p.chunk:
		return nil // send the same chunk again: the target skips the rows that it has
	case r.NeedsSync:
		return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeNeedsSync,
			What: fmt.Sprintf("partition %d of %s needs a new full sync of %s: %s", l.n, w.sink.where(), w.id, r.Why)}
	case at.Compare(l.checkpoint) < 0:
		return l.gap(at, l.checkpoint)
	}
	l.checkpoint, l.time = at, r.Time
	return nil
}

// arrivedLocked records that the target has applied a sublink's first request, or a part of it. resp is nil if the
// target already had the range. It reports whether the target can take the requests that were sent behind it.
func (w *Writer) arrivedLocked(l *sublink, p *request, resp *replaypb.ApplyResponse) (inStep bool) {
	l.endRetryLocked()
	if resp != nil {
		l.figures.applied += resp.Applied
		l.figures.skipped += resp.Skipped
		l.figures.conflicts += resp.Conflicts
	}
	if p.chunk {
		return w.chunkArrivedLocked(l, p, resp)
	}
	before := l.checkpoint
	if resp != nil {
		l.checkpoint = cursorOf(resp.Reached)
	}
	switch {
	// The target has lost changes that it had confirmed. Going on would leave them out for good.
	case l.checkpoint.Compare(before) < 0:
		w.failLocked(l.gap(l.checkpoint, before))
		return false
	case l.checkpoint.Compare(p.to) < 0 && l.checkpoint == before:
		w.failLocked(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTargetRefused,
			What: fmt.Sprintf("partition %d of %s took nothing of what %s has from %s to %s, and didn't say why", l.n, w.sink.where(), w.id, before, p.to)})
		return false
	case l.checkpoint.Compare(p.to) < 0:
		return false // the target applied a part: continue from there
	}
	l.time = max(l.time, p.time)
	l.figures.ranges++
	w.meter.Messages.Add(uint64(p.mutations))
	// Only the target's own checkpoint frees a request. Until then it may have to be sent again.
	l.doneLocked(p)
	return true
}

// chunkArrivedLocked records that the target has applied a chunk.
func (w *Writer) chunkArrivedLocked(l *sublink, p *request, resp *replaypb.ApplyResponse) (inStep bool) {
	s := l.more()
	switch inStep = true; {
	case p.end:
		l.checkpoint, l.time = cursorOf(resp.Reached), 0
		if l.checkpoint.Position == w.snap.base { // the time of a resumed full sync isn't known
			l.time = w.snap.time
		}
		if l.checkpoint.Position.Compare(w.snap.next) < 0 {
			w.failLocked(l.gap(l.checkpoint, store.MutationPosition{Position: w.snap.next, Done: store.AllDone}))
			return false
		}
		l.to, l.syncing, l.needs = l.checkpoint, false, false
		s.through, s.covered, s.doubted, s.part = nil, nil, nil, 0
	case bytes.Equal(resp.Through, p.through):
		s.through, s.part = resp.Through, resp.Part
	case bytes.Compare(resp.Through, p.through) > 0 && bytes.Compare(resp.Through, s.doubted) <= 0:
		// The answers to later chunks were lost. The target skips those chunks when they come again.
		s.through, s.part, inStep = p.through, 0, false
	default:
		w.failLocked(l.overtaken(resp.Through, p.through))
		return false
	}
	l.figures.chunks++
	w.meter.Messages.Add(uint64(p.mutations))
	l.doneLocked(p)
	return inStep
}

// backOffAfterError handles the error of a sublink's first request: it schedules a retry or ends the writer.
func (w *Writer) backOffAfterError(l *sublink, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := l.first
	l.doubt = l.doubt || judge(err).doubt
	again := w.sink.client.cluster.Repeats(err)
	if at, ok := problem.Of(err); ok && at.Kind == problem.Gap && p.chunk {
		err = l.overtaken(at.Place.GetThrough(), l.more().through)
	}
	e := failure(err, "partition %d of %s: sending %s up to %s", l.n, w.sink.where(), w.id, p.to)
	s := l.more()
	s.problem, s.at = e.Error(), time.Now()
	wait, patient := w.sink.client.cluster.Pause(&s.tries)
	if w.mu.closed || w.mu.err != nil || w.ctx.Err() != nil || !again || !patient {
		if w.ctx.Err() == nil {
			w.failLocked(e)
		}
		l.busy = false
		return
	}
	l.figures.retries++
	w.meter.Retries.Add(1)
	w.meter.Trying.Store(e)
	if !s.trying {
		s.trying = true
		w.mu.trying++
	}
	w.work.Add(1)
	s.timer = time.AfterFunc(wait, func() { w.again(l) })
}

// again queues a sublink for a slot, unless the writer is closed. Close removes sublinks from the gates
// only once, so none may enter a queue after that.
func (w *Writer) again(l *sublink) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.state != nil {
		l.state.timer = nil
	}
	if w.mu.closed {
		l.busy = false
		w.work.Done()
		return
	}
	w.sink.gates.enter(l)
}

// endRetryLocked resets the sublink's failure count after a successful call.
func (l *sublink) endRetryLocked() {
	s := l.state
	if s == nil {
		return
	}
	s.tries = client.Tries{}
	if !s.trying {
		return
	}
	s.trying = false
	l.w.endRetryLocked()
}
