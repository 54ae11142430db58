package replay

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
)

// chunking controls how a snapshot is cut into chunks.
type chunking struct {
	// most is the maximum size of a chunk, unless a single row is larger. least is the size that a
	// chunk reaches before it is sent, even if many sublinks share little memory.
	most, least int
	// Sublinks without rows are told how far the snapshot has come after this many bytes of it, or
	// after this time.
	bytes int64
	every time.Duration
}

var usualChunks = chunking{most: 1 << 20, least: 16 << 10, bytes: 64 << 20, every: 10 * time.Second}

// snapshot is the state of the full sync. The writer's caller owns all fields except base, time and
// next, which sublinks read too.
type snapshot struct {
	// base is the snapshot's position, and time the source's clock there. The stream continues
	// after position next. They are set while no sublink is busy.
	base event.Position
	time int64
	next event.Position

	after    []byte // the source leaves out the keys up to this one
	begun    bool
	done     bool
	sublinks int    // number of sublinks that get rows
	key      []byte // of the last row
	any      bool   // at least one row came
	bytes    int64  // since sublinks were last told
	told     time.Time
}

// Wants asks for a snapshot with tombstones. It leaves out the keys that every target partition
// already has from an interrupted full sync.
func (w *Writer) Wants() changefeed.Want {
	w.mu.Lock()
	defer w.mu.Unlock()
	var after []byte
	first := true
	for _, l := range w.toSyncLocked() {
		through := l.begunThrough()
		if first || bytes.Compare(through, after) < 0 {
			after, first = through, false
		}
	}
	w.snap.after = after
	return changefeed.Want{AfterKey: after, Tombstones: true}
}

// GoOn returns the position after which the log must continue once a snapshot of base is applied.
// It is the lowest checkpoint of all sublinks at that time.
func (w *Writer) GoOn(base event.Position) event.Position {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.goOnLocked(base)
}

func (w *Writer) goOnLocked(base event.Position) event.Position {
	next := base
	syncs := map[*sublink]bool{}
	for _, l := range w.toSyncLocked() {
		syncs[l] = true
		if len(l.begunThrough()) > 0 && l.state.base.Compare(next) < 0 {
			next = l.state.base
		}
	}
	for i := range w.mu.sublinks {
		l := &w.mu.sublinks[i]
		if at := lastComplete(l.checkpoint); !syncs[l] && at.Compare(next) < 0 {
			next = at
		}
	}
	return next
}

// toSyncLocked returns the sublinks that get the snapshot: those that need one. If none does, the
// source's log no longer has the position to continue from, and all sublinks get it.
func (w *Writer) toSyncLocked() []*sublink {
	var need, all []*sublink
	for i := range w.mu.sublinks {
		l := &w.mu.sublinks[i]
		all = append(all, l)
		if l.needs {
			need = append(need, l)
		}
	}
	if len(need) > 0 {
		return need
	}
	return all
}

// begunThrough returns the last key that the target has from a full sync in progress, or nil if
// there is none.
func (l *sublink) begunThrough() []byte {
	if !l.needs || l.state == nil {
		return nil
	}
	return l.state.through
}

// BeginSnapshot begins a full sync in the target partitions that need one. Before that it waits
// until the target has everything that was sent before.
func (w *Writer) BeginSnapshot(ctx context.Context, base *changefeed.Base) error {
	if w.snap.begun && !w.snap.done {
		return w.fail(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal,
			What:   fmt.Sprintf("the snapshot of %s was restarted before its end", w.id),
			Action: "nothing: it continues with another writer"})
	}
	if err := w.until(ctx, w.emptyLocked); err != nil {
		return err
	}
	w.mu.Lock()
	if !w.checkHistoryLocked(base.Stamp.History) {
		defer w.mu.Unlock()
		return w.mu.err
	}
	sublinks := w.toSyncLocked()
	at := base.Stamp.Position
	w.snap = snapshot{base: at, time: base.Time, next: w.goOnLocked(at), after: w.snap.after, begun: true, sublinks: len(sublinks), told: time.Now()}
	w.mu.complete = nil
	w.mu.Unlock()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(w.ctx, stop)()
	picked := map[*sublink]bool{}
	for _, l := range sublinks {
		picked[l] = true
	}
	err := w.each(ctx, func(ctx context.Context, l *sublink) error {
		if !picked[l] {
			return nil
		}
		return w.beginSublink(ctx, l, base)
	})
	if err != nil && ctx.Err() != nil {
		return ended(ctx, w, err)
	}
	if err != nil {
		return w.fail(err)
	}
	w.meter.Trying.Store(nil)
	return nil
}

// ended returns the reason why a call was interrupted: the writer's failure, or the end of the
// caller's context.
func ended(ctx context.Context, w *Writer, err error) error {
	if e := w.Err(); e != nil {
		return e
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// beginSublink begins the full sync of one target partition.
func (w *Writer) beginSublink(ctx context.Context, l *sublink, base *changefeed.Base) error {
	req := &replaypb.BeginRequest{Namespace: w.sink.namespace, Partition: l.n, Sender: w.sender, Base: pbPosition(base.Stamp.Position), Time: base.Time, Horizons: base.Horizons, Gaps: gapsPB(base.Gaps)}
	told := func(err error) {
		w.meter.Trying.Store(failure(err, "partition %d of %s: the full sync can't begin", l.n, w.sink.where()))
	}
	r, err := w.sink.client.openCall(ctx, req.Namespace, l.n, told, func(ctx context.Context, rc replaypb.ReplayClient) (*replaypb.OpenResponse, error) {
		return rc.Begin(ctx, req)
	})
	if err != nil {
		return err
	}
	w.sink.warnOfNoWayBack(l.n, r.Sync)
	w.mu.Lock()
	defer w.mu.Unlock()
	if bytes.Compare(r.Through, w.snap.after) < 0 {
		return l.overtaken(r.Through, w.snap.after)
	}
	s := l.more()
	s.through, s.covered, s.begun, s.doubted, s.part = r.Through, r.Through, r.Through, nil, 0
	l.syncing = true
	return nil
}

func gapsPB(gaps map[string]event.Gap) map[string]*replaypb.Gap {
	pb := make(map[string]*replaypb.Gap, len(gaps))
	for cluster, g := range gaps {
		pb[cluster] = &replaypb.Gap{After: g.After, Before: g.Before}
	}
	return pb
}

// Rows adds rows of the snapshot.
func (w *Writer) Rows(ctx context.Context, ev *event.Event, names event.Names) error {
	if err := w.usable(); err != nil {
		return err
	}
	if len(ev.Mutations) == 0 {
		return nil
	}
	begin := w.counts.begin()
	need := w.split.rows(ev, w.mu.sublinks)
	big, err := w.reserve(ctx, need)
	if err != nil {
		return err
	}
	w.putRows(ev, names, big)
	w.snap.bytes += need
	if now := time.Now(); w.snap.bytes >= w.sink.chunks.bytes || now.Sub(w.snap.told) >= w.sink.chunks.every {
		w.cover()
		w.snap.bytes, w.snap.told = 0, now
	}
	w.counts.event(len(ev.Mutations), 0, begin, w.meter)
	return nil
}

// putRows distributes rows to their sublinks. A chunk that is sealed before the new rows are in covers
// only the keys that were complete before them.
func (w *Writer) putRows(ev *event.Event, names event.Names, big *large) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.setNamesLocked(names)
	for _, n := range w.split.touched {
		_, part := w.split.part(n, ev, &w.scratch)
		w.mu.sublinks[n].rowsLocked(part, big)
	}
	if big != nil {
		w.unrefLocked(big)
	}
	w.completeLocked(ev)
	target := w.sink.chunks.target(w.share.Limit(), w.snap.sublinks, w.rangeBytes)
	for _, n := range w.split.touched {
		l := &w.mu.sublinks[n]
		if p := l.last; p != nil && (p.large != nil || len(p.buf) >= target) {
			l.sealLocked()
			l.kickLocked()
		}
	}
}

// target returns the size at which a chunk is sent, if so many sublinks share so much memory.
func (c *chunking) target(share int64, sublinks, rangeBytes int) int {
	return max(min(int(share)/(2*max(sublinks, 1)), c.most, rangeBytes), c.least)
}

// rowsLocked appends rows to the sublink's last chunk.
func (l *sublink) rowsLocked(part *event.Event, big *large) {
	need := 2 * lengthBytes
	for i := range part.Mutations {
		need += int(sizeOf(&part.Mutations[i]))
	}
	if p := l.last; p != nil && len(p.buf) > 0 && (big != nil || len(p.buf)+need > l.w.sink.chunks.most) {
		l.sealLocked()
		l.kickLocked()
	}
	p := l.tailLocked(true)
	if big != nil {
		p.large = big
		big.refs++
	}
	p.buf = appendEvent(grown(p.buf, need), tagSlice, part)
	p.mutations += len(part.Mutations)
	p.names = l.w.mu.names
	l.w.pay(p)
}

// completeLocked updates the last complete key. A key is complete when a row of a later key has
// come.
func (w *Writer) completeLocked(ev *event.Event) {
	last := ev.Mutations[len(ev.Mutations)-1].Key
	for i := len(ev.Mutations) - 1; i >= 0; i-- {
		if key := ev.Mutations[i].Key; !bytes.Equal(key, last) {
			w.mu.complete = bytes.Clone(key)
			break
		}
		if i == 0 && w.snap.any && !bytes.Equal(w.snap.key, last) {
			w.mu.complete = bytes.Clone(w.snap.key)
		}
	}
	w.snap.key, w.snap.any = append(w.snap.key[:0], last...), true
}

// cover has every sublink tell its target up to which key the snapshot has come, with or without rows.
func (w *Writer) cover() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.mu.sublinks {
		l := &w.mu.sublinks[i]
		if !l.syncing || l.first == nil && bytes.Compare(l.more().covered, w.mu.complete) >= 0 {
			continue
		}
		l.endLocked(false)
	}
}

// endLocked makes the last chunk ready to send at its current size.
func (l *sublink) endLocked(end bool) {
	if p := l.last; p != nil && p.sealed && !end && bytes.Compare(l.more().covered, l.w.mu.complete) >= 0 {
		return
	}
	p := l.tailLocked(true)
	p.ready, p.end = true, end
	p.names = l.w.mu.names
	l.w.pay(p)
	if end {
		l.sealLocked()
	}
	l.kickLocked()
}

// flushLargeChunks frees memory: it sends the unfinished chunks that are at least of average size.
func (w *Writer) flushLargeChunks() {
	w.mu.Lock()
	defer w.mu.Unlock()
	var sum, n int
	waiting := func(l *sublink) bool { return l.last != nil && !l.last.ready }
	for i := range w.mu.sublinks {
		if l := &w.mu.sublinks[i]; waiting(l) {
			sum += len(l.last.buf)
			n++
		}
	}
	for i := range w.mu.sublinks {
		if l := &w.mu.sublinks[i]; waiting(l) && len(l.last.buf)*n >= sum {
			l.last.ready = true
			l.kickLocked()
		}
	}
}

// EndSnapshot sends the last chunks and waits until the target has everything. The target deletes
// the keys after the snapshot's last one.
func (w *Writer) EndSnapshot(ctx context.Context) error {
	if err := w.usable(); err != nil {
		return err
	}
	w.mu.Lock()
	for i := range w.mu.sublinks {
		if l := &w.mu.sublinks[i]; l.syncing {
			l.endLocked(true)
		}
	}
	w.mu.Unlock()
	if err := w.until(ctx, w.emptyLocked); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.snap.done, w.joined = true, false
	w.mu.reached, w.mu.last, w.mu.time = w.snap.next, w.snap.next, w.snap.time
	for i := range w.mu.sublinks {
		w.mu.time = min(w.mu.time, w.mu.sublinks[i].time)
	}
	w.mu.marks.begin(sample{position: w.snap.next, time: w.mu.time})
	return nil
}

// emptyLocked reports whether all sublinks are empty.
func (w *Writer) emptyLocked() bool {
	for i := range w.mu.sublinks {
		if w.mu.sublinks[i].first != nil {
			return false
		}
	}
	return true
}

// until waits for a condition that can become true when a request is done.
func (w *Writer) until(ctx context.Context, ok func() bool) error {
	for {
		w.mu.Lock()
		met, err := ok(), w.mu.err
		w.mu.Unlock()
		if err != nil {
			return err
		}
		if met {
			return nil
		}
		if err := w.wait(ctx); err != nil {
			return err
		}
	}
}
