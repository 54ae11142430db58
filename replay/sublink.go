package replay

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// sublink carries changes from one source partition to one target partition. Writer.mu guards all
// fields except w and n, which are constant, and behind and waits, which gates.mu guards.
type sublink struct {
	w *Writer
	n uint32
	// busy: the sublink belongs to a goroutine, a retry timer or a gate's queue, and to only one of
	// them.
	busy  bool
	needs bool // the sublink needs a full sync before it can take changes from the log
	// syncing: rows of a snapshot go to this sublink.
	syncing bool
	// doubt: it isn't known whether the last request took effect.
	doubt bool

	first, last *request // the queue of requests; those in flight come first
	// checkpoint is the checkpoint that the target has confirmed, and time is the source's clock there.
	// to is the end of the last request; every change of the sublink up to there is in a request.
	checkpoint, to store.MutationPosition
	time           int64

	call    *applyCall // the call in progress, if it takes further requests
	state   *sublinkState
	figures sublinkFigures

	waits  bool
	behind *sublink
}

// sublinkState holds the fields that only a full sync or an error needs. Few sublinks have one at any
// time.
type sublinkState struct {
	// For a full sync in progress, base is the lowest snapshot position among its parts, and the
	// log continues from there. The target has all keys up to through. The queued chunks cover the
	// keys up to covered. part numbers the next chunk.
	base    event.Position
	through []byte
	covered []byte
	part    uint32
	// begun is the value of through when the full sync began or was resumed. Rows up to there
	// aren't sent.
	begun []byte
	// doubted is the last key of the chunks that a broken call had sent. The target may have them all.
	doubted []byte

	tries   client.Tries
	trying  bool
	timer   *time.Timer
	problem string
	at      time.Time
}

type sublinkFigures struct {
	ranges, chunks, retries, applied, skipped, conflicts uint64
}

func (l *sublink) more() *sublinkState {
	if l.state == nil {
		l.state = &sublinkState{}
	}
	return l.state
}

// open asks the target for the sender's checkpoint. persist explains told.
func (l *sublink) open(ctx context.Context, told func(error)) (*replaypb.OpenResponse, error) {
	req := &replaypb.OpenRequest{Namespace: l.w.sink.namespace, Partition: l.n, Sender: l.w.sender, Growth: l.w.growth}
	return l.w.sink.client.openCall(ctx, req.Namespace, l.n, told, func(ctx context.Context, rc replaypb.ReplayClient) (*replaypb.OpenResponse, error) {
		return rc.Open(ctx, req)
	})
}

// setCheckpoint sets the sublink's state from the target's answer. The caller must be the sublink's only user.
func (l *sublink) setCheckpoint(r *replaypb.OpenResponse) error {
	if r.Cluster != "" && r.Cluster != l.w.peer {
		return l.w.sink.unfit("the node that leads partition %d is of cluster %s, not of %s", l.n, r.Cluster, l.w.peer)
	}
	l.checkpoint, l.time, l.needs = cursorOf(r.Reached), r.Time, r.NeedsSync
	l.w.learn(r)
	l.to = withoutPartialEvent(l.checkpoint)
	if l.needs {
		s := l.more()
		s.base, s.through = positionOf(r.Base), r.Through
		l.checkpoint, l.to, l.time = store.MutationPosition{}, store.MutationPosition{}, 0
	}
	return nil
}

// withoutPartialEvent drops a partly applied event from a checkpoint. The source sends that event again, and the
// target skips the mutations that it has.
func withoutPartialEvent(c store.MutationPosition) store.MutationPosition {
	p := lastComplete(c)
	if p.IsZero() {
		return store.MutationPosition{}
	}
	return store.MutationPosition{Position: p, Done: store.AllDone}
}

func cursorOf(c *replaypb.Cursor) store.MutationPosition {
	return store.MutationPosition{Position: positionOf(c.GetPosition()), Done: c.GetDone()}
}

func positionOf(p *replaypb.Position) event.Position {
	return event.Position{Term: p.GetTerm(), Index: p.GetIndex()}
}

func pbPosition(p event.Position) *replaypb.Position {
	return &replaypb.Position{Term: p.Term, Index: p.Index}
}

func pbCursor(c store.MutationPosition) *replaypb.Cursor {
	return &replaypb.Cursor{Position: pbPosition(c.Position), Done: c.Done}
}

// tailLocked returns the last request, or a new one if the last one is sealed.
func (l *sublink) tailLocked(chunk bool) *request {
	if p := l.last; p != nil && !p.sealed {
		return p
	}
	p := &request{from: l.to, chunk: chunk, ready: !chunk}
	if l.last == nil {
		l.first = p
	} else {
		l.last.next = p
	}
	l.last = p
	return p
}

// sliceLocked appends the sublink's part of an event.
func (l *sublink) sliceLocked(at event.Position, numbers []uint32, part *event.Event, big *large) {
	w := l.w
	need := sliceBytes + lengthBytes*len(numbers)
	for i := range part.Mutations {
		need += int(sizeOf(&part.Mutations[i]))
	}
	if p := l.last; p != nil && (big != nil || len(p.buf) > 0 && len(p.buf)+need > w.rangeBytes) {
		// a larger event goes alone: the target's limit allows one event of the maximum size and
		// nothing beside it
		l.sealLocked()
	}
	p := l.tailLocked(false)
	if big != nil {
		p.large = big
		big.refs++
	}
	p.buf = appendSlice(grown(p.buf, need), at, numbers, part)
	p.mutations += len(part.Mutations)
	p.names = w.mu.names
	l.to = store.MutationPosition{Position: at, Done: store.AllDone}
	w.pay(p)
	if big != nil || len(p.buf) >= w.rangeBytes || p.mutations >= maxMutations {
		l.sealLocked()
	}
	l.kickLocked()
}

// sealLocked closes the last request. It ends at the sublink's current end.
func (l *sublink) sealLocked() {
	p := l.last
	if p == nil || p.sealed {
		return
	}
	p.sealed, p.ready = true, true
	if l.call != nil {
		l.call.wake()
	}
	p.to, p.time, p.origins = l.to, l.w.mu.time, l.w.mu.origins
	if p.chunk && !p.end {
		if s := l.more(); bytes.Compare(s.covered, l.w.mu.complete) < 0 {
			s.covered = l.w.mu.complete
		}
		p.through = l.state.covered
	}
}

// kickLocked starts sending if a request is ready and the sublink isn't busy.
func (l *sublink) kickLocked() {
	w := l.w
	if f := l.call; f != nil && !f.pacing {
		f.wake()
	}
	if l.busy || l.first == nil || !l.first.ready || w.mu.err != nil || w.mu.closed {
		return
	}
	l.busy = true
	w.work.Add(1)
	w.sink.gates.enter(l)
}

// advanceLocked queues a request without changes that only advances the target's checkpoint. It does
// so if the sublink has no other request and the target doesn't know the current position and time
// yet.
func (l *sublink) advanceLocked() {
	w := l.w
	if l.first != nil || l.needs || l.syncing || w.mu.reached.Compare(l.checkpoint.Position) < 0 {
		return
	}
	if l.checkpoint.Done == store.AllDone && l.checkpoint.Position == w.mu.reached && l.time >= w.mu.time {
		return
	}
	l.queueEmptyLocked()
}

// catchUpLocked makes sure that a request covers the last event, even if the sublink got nothing of it. Unlike
// advanceLocked, it also queues one behind a request in flight.
func (l *sublink) catchUpLocked() {
	w := l.w
	if l.needs || l.syncing || l.last != nil && (!l.last.sealed || l.last.chunk) ||
		max(l.to.Position.Index, l.checkpoint.Position.Index) >= w.mu.last.Index {
		return
	}
	l.queueEmptyLocked()
}

func (l *sublink) queueEmptyLocked() {
	p := l.tailLocked(false)
	p.names = l.w.mu.names
	l.w.pay(p)
	l.kickLocked()
}

// sealToSendLocked seals a queued request and returns it. It returns nil if p is nil or may not be sent.
func (l *sublink) sealToSendLocked(p *request) *request {
	w := l.w
	if p == nil || !p.ready || w.mu.err != nil || w.mu.closed {
		return nil
	}
	if p.sealed {
		return p
	}
	if !p.chunk { // the request holds every change of the sublink up to w.mu.reached
		l.to = store.MutationPosition{Position: w.mu.reached, Done: store.AllDone}
	}
	l.sealLocked()
	return p
}

// doneLocked removes the first request after the target has applied it.
func (l *sublink) doneLocked(p *request) {
	l.first = p.next
	if l.first == nil {
		l.last = nil
	}
	l.w.discardLocked(p)
	l.w.signal()
}

// dropLocked discards all requests.
func (l *sublink) dropLocked() {
	for p := l.first; p != nil; p = p.next {
		l.w.discardLocked(p)
	}
	l.first, l.last = nil, nil
}

// wantsRow reports whether the sublink needs a snapshot row, which is so if the row's key is after
// begun. It doesn't compare with through, because the writer's caller calls this while the target's
// answers advance through.
func (l *sublink) wantsRow(key []byte) bool {
	return l.syncing && (len(l.state.begun) == 0 || bytes.Compare(key, l.state.begun) > 0)
}

// abandon takes a sublink out of its gate's queue, or stops its retry timer.
func (l *sublink) abandon() {
	w := l.w
	w.mu.Lock()
	stopped := l.state != nil && l.state.timer != nil && l.state.timer.Stop()
	if stopped {
		l.state.timer = nil
	}
	w.mu.Unlock()
	if stopped || w.sink.gates.withdraw(l) {
		w.mu.Lock()
		l.busy = false
		w.mu.Unlock()
		w.work.Done()
	}
}

// gap is the error for a target whose checkpoint went back.
func (l *sublink) gap(at, from store.MutationPosition) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTargetGap,
		What: fmt.Sprintf("partition %d of %s has %s only up to %s, but had it up to %s", l.n, l.w.sink.where(), l.w.id, at, from)}
}

// overtaken is the error for a full sync from the same base that another process continued or
// restarted.
func (l *sublink) overtaken(at, want []byte) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeFenced,
		Action: "nothing, if it continues by itself; otherwise check that one process alone carries the partition",
		What: fmt.Sprintf("partition %d of %s has the state of %s up to key %.40q, and not %.40q: "+
			"another owner carries it, too", l.n, l.w.sink.where(), l.w.id, at, want)}
}
