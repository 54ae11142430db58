package replay

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// partBytes is the maximum payload of one message of a call.
	partBytes = 512 << 10
	// slowest is the transfer rate, in bytes a second, that the deadline of a call allows for.
	// maxTimeout is the longest deadline.
	slowest    = 256 << 10
	maxTimeout = 4 * time.Minute
	// compressFrom is the smallest size that is compressed.
	compressFrom = 256
)

// encoder compresses for all sinks of the process. Its memory depends on how many of them compress
// at the same time.
var encoder = func() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
	if err != nil {
		panic(err) // the options contradict each other
	}
	return e
}()

// run sends the lane's requests until none is ready, one fails, or other lanes wait for the slot.
func (w *Writer) run(l *lane) {
	defer w.work.Done()
	defer w.sink.gates.leave(l.n)
	for {
		w.mu.Lock()
		p := l.sealNextLocked()
		if p == nil {
			l.busy = false
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
		if !w.guarded(l, p) {
			return
		}
		if w.sink.gates.crowded(l.n) {
			w.work.Add(1)
			w.again(l)
			return
		}
	}
}

// guarded makes one attempt and reports whether the lane may continue at once. It turns a panic
// into a failure of this writer, because an uncaught panic would end the whole process.
func (w *Writer) guarded(l *lane, p *request) (on bool) {
	defer func() {
		if r := recover(); r != nil {
			w.fail(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, Final: true,
				What:   fmt.Sprintf("sending to %s panicked: %v, at %.2000s", w.sink.where(), r, debug.Stack()),
				Action: "report it, with this text; resume to try again"})
			on = false
		}
	}()
	return w.try(l, p)
}

// try makes one attempt to send a request.
func (w *Writer) try(l *lane, p *request) bool {
	begin := time.Now()
	err := w.resolve(l, p)
	var resp *replaypb.ApplyResponse
	if err == nil && !l.has(p) {
		resp, err = w.apply(l, p)
	}
	w.meter.SinkNanos.Add(int64(time.Since(begin)))
	w.meter.SinkCalls.Add(1)
	if err != nil {
		return w.stumbled(l, p, err)
	}
	return w.arrived(l, p, resp)
}

// has reports whether the target already has all of a range.
func (l *lane) has(p *request) bool {
	return !p.chunk && l.checkpoint.Compare(p.to) >= 0 && l.time >= p.time
}

// resolve asks the target for its checkpoint if the outcome of the last request is unknown.
func (w *Writer) resolve(l *lane, p *request) error {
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

// header returns the header that precedes the request's data.
func (w *Writer) header(l *lane, p *request) *replaypb.Header {
	h := &replaypb.Header{Namespace: w.sink.namespace, Partition: l.n, Sender: w.sender, Names: p.names}
	if !p.chunk {
		h.Covers = &replaypb.Header_Range{Range: &replaypb.RangeHeader{
			From: pbCursor(p.from), To: pbCursor(p.to), Time: p.time, Origins: p.origins,
		}}
		return h
	}
	h.Covers = &replaypb.Header_Chunk{Chunk: &replaypb.ChunkHeader{Base: pbPosition(w.snap.base), After: l.state.through, Through: p.through, End: p.end, Part: l.state.part}}
	return h
}

// apply sends a request and waits for the answer.
func (w *Writer) apply(l *lane, p *request) (*replaypb.ApplyResponse, error) {
	h := w.header(l, p)
	body, free := w.compressed(h, p.buf)
	defer free()
	if err := w.throttle(w.ctx, len(body)); err != nil {
		return nil, err
	}
	timeout := min(w.sink.pace.apply+time.Duration(len(body))*time.Second/slowest, maxTimeout)
	var resp *replaypb.ApplyResponse
	err := w.sink.client.once(w.ctx, w.sink.namespace, l.n, timeout, func(ctx context.Context, rc replaypb.ReplayClient) (err error) {
		resp, err = send(ctx, rc, h, body)
		return err
	})
	if err == nil {
		w.sink.sent.Add(uint64(len(body)))
		w.sink.content.Add(uint64(len(p.buf)))
		w.meter.Bytes.Add(uint64(len(body)))
	}
	return resp, err
}

func send(ctx context.Context, rc replaypb.ReplayClient, h *replaypb.Header, body []byte) (*replaypb.ApplyResponse, error) {
	stream, err := rc.Apply(ctx)
	if err != nil {
		return nil, err
	}
	req := replaypb.ApplyRequest{Header: h}
	for !req.Last {
		n := min(len(body), partBytes)
		req.Data, body = body[:n], body[n:]
		req.Last = len(body) == 0
		if err := stream.Send(&req); err == io.EOF {
			break // the server has already answered
		} else if err != nil {
			return nil, err
		}
		req.Header = nil
	}
	return stream.CloseAndRecv()
}

// compressed returns the request's data, compressed if that saves at least a sixteenth, and sets
// the header accordingly. Call free when the data was sent.
func (w *Writer) compressed(h *replaypb.Header, content []byte) (body []byte, free func()) {
	h.Size, h.PlainSize = uint64(len(content)), uint64(len(content))
	if !w.sink.config.Zstd || len(content) < compressFrom {
		return content, func() {}
	}
	buf := encoder.EncodeAll(content, newBuffer(len(content)/2))
	if len(buf) >= len(content)-len(content)/16 {
		freeBuffer(buf)
		return content, func() {}
	}
	h.Encoding, h.Size = replaypb.Header_ZSTD, uint64(len(buf))
	held := int64(cap(buf))
	w.charge(held)
	return buf, func() {
		w.charge(-held)
		freeBuffer(buf)
	}
}

// arrived records that the target has applied a request, or a part of it. resp is nil if the target
// already had the range.
func (w *Writer) arrived(l *lane, p *request, resp *replaypb.ApplyResponse) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	l.easeLocked()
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
	case l.checkpoint.Compare(before) < 0:
		w.failLocked(l.gap(l.checkpoint, before))
		return true
	case l.checkpoint.Compare(p.to) < 0 && l.checkpoint == before:
		w.failLocked(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTargetRefused,
			What: fmt.Sprintf("partition %d of %s took nothing of what %s has from %s to %s, and didn't say why", l.n, w.sink.where(), w.id, before, p.to)})
		return true
	case l.checkpoint.Compare(p.to) < 0:
		return true // the target applied a part: continue from there
	}
	l.time = max(l.time, p.time)
	l.figures.ranges++
	w.meter.Messages.Add(uint64(p.mutations))
	l.doneLocked(p)
	return true
}

// chunkArrivedLocked records that the target has applied a chunk.
func (w *Writer) chunkArrivedLocked(l *lane, p *request, resp *replaypb.ApplyResponse) bool {
	s := l.more()
	switch {
	case p.end:
		l.checkpoint, l.time = cursorOf(resp.Reached), 0
		if l.checkpoint.Position == w.snap.base { // the time of a resumed full sync isn't known
			l.time = w.snap.time
		}
		if l.checkpoint.Position.Compare(w.snap.next) < 0 {
			w.failLocked(l.gap(l.checkpoint, store.MutationPosition{Position: w.snap.next, Done: store.AllDone}))
			return true
		}
		l.to, l.syncing, l.needs = l.checkpoint, false, false
		s.through, s.covered, s.part = nil, nil, 0
	case !bytes.Equal(resp.Through, p.through):
		w.failLocked(l.overtaken(resp.Through, p.through))
		return true
	default:
		s.through, s.part = resp.Through, resp.Part
	}
	l.figures.chunks++
	w.meter.Messages.Add(uint64(p.mutations))
	l.doneLocked(p)
	return true
}

// stumbled handles an error: it schedules a retry or ends the writer. It returns false, because the
// lane can't continue at once.
func (w *Writer) stumbled(l *lane, p *request, err error) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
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
		return false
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
	return false
}

// again queues a lane for a slot, unless the writer is closed. Close removes lanes from the gates
// only once, so none may enter a queue after that.
func (w *Writer) again(l *lane) {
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

// easeLocked resets the lane's failure count after a successful call.
func (l *lane) easeLocked() {
	s := l.state
	if s == nil {
		return
	}
	s.tries = client.Tries{}
	if !s.trying {
		return
	}
	s.trying = false
	l.w.easeLocked()
}
