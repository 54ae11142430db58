package replay

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Writer is the changefeed.Writer of one source partition.
//
// The caller's goroutine fills the sublinks, and their calls empty them. They meet under mu.
type Writer struct {
	sink    *Sink
	target  changefeed.Target
	peer    string // the target's cluster id
	sender  *replaypb.Sender
	growth  *replaypb.Growth // that has made the sender, or nil
	id      store.SenderID
	meter   *changefeed.Meter
	share   *changefeed.Share
	limit   wait.Rate // the changefeed's bandwidth
	limited atomic.Int32
	resume  changefeed.Resume
	// rangeBytes is the size up to which a range grows. mu guards rangeBytes, why and room while the
	// writer is being opened.
	rangeBytes int
	why        string           // reason for the full sync, from a target partition
	room       *changefeed.Room // nil unless a target partition limits a growth
	// interval is how often a sublink without changes gets a new checkpoint while the source is busy.
	interval time.Duration

	// Only the caller's goroutine uses these.
	split   splitter
	joined  bool // the first event was checked against the checkpoint
	snap    snapshot
	counts  counts
	scratch event.Event

	mu struct {
		sync.Mutex
		// sublinks lead to the target partitions that can share keys with the source partition, in
		// order.
		sublinks []sublink
		// The stream has come up to reached, and time is the source's clock there. last is the
		// position of the last event. events counts the events, bytes their size since sublinks were
		// last told a position.
		reached event.Position
		time    int64
		last    event.Position
		events  uint64
		bytes   int64
		marks   samples
		// names maps the cluster numbers in requests to ids. A table is replaced, never changed.
		names event.Names
		// complete is the last key of the snapshot of which all rows came.
		complete  []byte
		confirmed int64
		// moment is the source's latest answer to Confirm. clocked: sublinks have to be told its time.
		moment  Moment
		clocked bool
		// origins are those of the last answer whose position the stream has reached. ahead is the
		// oldest answer with origins that it hasn't reached.
		origins *replaypb.Origins
		ahead   Moment
		trying  int // number of sublinks that retry a call, plus one while confirmations fail
		err     error
		closed  bool
	}
	progress chan struct{} // tells the caller that a request is done
	failed   chan struct{}
	ctx      context.Context
	stop     context.CancelFunc
	work     sync.WaitGroup // busy sublinks, and tend
}

var _ changefeed.StateWriter = (*Writer)(nil)

// newWriter returns a writer with a sublink to each of split's target partitions. cluster is the
// target's id, and source the partition hash of the source's namespace.
func newWriter(s *Sink, t changefeed.Target, cluster string, split splitter, source string) *Writer {
	w := &Writer{
		sink: s, target: t, peer: cluster, split: split, meter: t.Meter, progress: make(chan struct{}, 1), failed: make(chan struct{}),
		sender: &replaypb.Sender{Cluster: t.Cluster, Namespace: t.Spec.Namespace, Partition: t.Partition, Partitions: t.Partitions, Hash: source},
		id:     store.SenderID{Cluster: t.Cluster, Namespace: t.Spec.Namespace, Partition: t.Partition},
	}
	w.rangeBytes = s.config.RangeBytes
	w.limit.PerSecond = t.Spec.BandwidthBytes
	w.share = t.Budget.Join()
	w.split.peer = cluster
	w.mu.sublinks = make([]sublink, split.sublinks.Count)
	for i := range w.mu.sublinks {
		w.mu.sublinks[i].w, w.mu.sublinks[i].n = w, split.sublinks.At(uint32(i))
	}
	// an estimate: the other source partitions have about as many sublinks
	pairs := time.Duration(len(w.mu.sublinks)) * time.Duration(t.Partitions)
	w.interval = min(max(pairs*time.Second/movesPerSecond, s.pace.busy), s.config.Idle)
	return w
}

// openSublinks asks the target partitions for the sender's checkpoints.
func (w *Writer) openSublinks(ctx context.Context, told func(error)) error {
	err := w.each(ctx, func(ctx context.Context, l *sublink) error {
		began := time.Now()
		place, err := l.open(ctx, told)
		if err != nil {
			return err
		}
		took := time.Since(began)
		w.meter.ToSink.Observe(took)
		w.sink.line.observeCall(took)
		return l.setCheckpoint(place)
	})
	if err != nil {
		return err
	}
	w.resume = w.resumePosition()
	w.mu.reached, w.mu.time, w.mu.last = w.resume.After, w.resume.Time, w.resume.After
	w.mu.marks.begin(sample{position: w.resume.After, time: w.resume.Time})
	return nil
}

// learn takes the event limit and the reason for a full sync from a target partition's answer.
func (w *Writer) learn(r *replaypb.OpenResponse) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if most := r.MaxEventBytes; most > 0 && most < uint64(w.rangeBytes) {
		w.rangeBytes = int(most)
	}
	if !r.FollowsGrowths {
		w.room = oldTarget
	}
	if r.NeedsSync && w.why == "" {
		w.why = cmp.Or(r.Why, "there is no position yet")
	}
}

// each calls do for every sublink, at most openAtOnce at a time in the whole sink.
func (w *Writer) each(ctx context.Context, do func(context.Context, *sublink) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for i := range w.mu.sublinks {
		select {
		case w.sink.opening <- struct{}{}:
		case <-ctx.Done():
			if err := g.Wait(); err != nil {
				return err
			}
			return ctx.Err()
		}
		g.Go(func() error {
			defer func() { <-w.sink.opening }()
			return do(ctx, &w.mu.sublinks[i])
		})
	}
	return g.Wait()
}

// resumePosition returns where to continue reading: after the lowest checkpoint. If that checkpoint lies
// within an event, reading continues after the entry before, so that the event comes again. That
// entry has the event's term, because the first entry of a term is never an event.
func (w *Writer) resumePosition() changefeed.Resume {
	r := changefeed.Resume{Known: true, Decides: true, Time: math.MaxInt64, History: event.History(w.sender.History)}
	first := true
	for i := range w.mu.sublinks {
		l := &w.mu.sublinks[i]
		if l.needs {
			r.InSnapshot, r.Why = true, w.why
			continue
		}
		if at := lastComplete(l.checkpoint); first || at.Compare(r.After) < 0 {
			r.After = at
		}
		r.Time = min(r.Time, l.time)
		first = false
	}
	if first {
		r.Time = 0
	}
	return r
}

// lastComplete returns the last position that a checkpoint covers completely.
func lastComplete(c store.MutationPosition) event.Position {
	p := c.Position
	switch {
	case c.Done == store.AllDone || p.IsZero():
		return p
	case p.Index <= 1:
		return event.Position{}
	}
	return event.Position{Term: p.Term, Index: p.Index - 1}
}

// start begins the periodic work. at is the source's first answer to Confirm.
func (w *Writer) start(ctx context.Context, at Moment) {
	w.mu.moment = at
	if at.Origins != nil {
		w.mu.origins, w.mu.ahead = &replaypb.Origins{}, at
	}
	w.ctx, w.stop = context.WithCancel(context.WithoutCancel(ctx))
	w.work.Add(1)
	go w.tend()
}

// Resume returns where the target's partitions want the stream to continue.
func (w *Writer) Resume() changefeed.Resume { return w.resume }

// Failed is closed at the first failure.
func (w *Writer) Failed() <-chan struct{} { return w.failed }

// Err returns the first failure, a *changefeed.Error, or nil.
func (w *Writer) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.err
}

// fail records a failure, unless there was one before, and returns the first one.
func (w *Writer) fail(err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failLocked(err)
}

func (w *Writer) failLocked(err error) error {
	if w.mu.err != nil {
		return w.mu.err
	}
	w.mu.err = failure(err, "writing to %s", w.sink.where())
	close(w.failed)
	return w.mu.err
}

// Durable returns the last event or heartbeat up to which the target has everything.
func (w *Writer) Durable() changefeed.Reached {
	w.mu.Lock()
	defer w.mu.Unlock()
	least := w.mu.reached
	for i := range w.mu.sublinks {
		l := &w.mu.sublinks[i]
		if l.syncing || l.needs {
			return changefeed.Reached{}
		}
		if at := lastComplete(l.checkpoint); at.Compare(least) < 0 {
			least = at
		}
	}
	return w.mu.marks.at(least)
}

// Close ends the writer. It drops unsent requests and cancels calls in progress.
func (w *Writer) Close() error {
	w.mu.Lock()
	again := w.mu.closed
	w.mu.closed = true
	if w.mu.err == nil {
		w.mu.err = errClosed()
	}
	w.mu.Unlock()
	if again {
		w.work.Wait()
		return nil
	}
	w.stop()
	for i := range w.mu.sublinks {
		w.mu.sublinks[i].abandon()
	}
	w.work.Wait()
	w.mu.Lock()
	for i := range w.mu.sublinks {
		w.mu.sublinks[i].dropLocked()
	}
	w.mu.Unlock()
	w.meter.Trying.Store(nil)
	w.counts.publish(w.meter)
	w.share.Leave()
	w.sink.forget(w)
	return nil
}

// Event adds the next event.
func (w *Writer) Event(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error {
	if err := w.usable(); err != nil {
		return err
	}
	if err := w.checkFirstEvent(st); err != nil {
		return err
	}
	begin := w.counts.begin()
	need := w.split.assign(ev, names)
	big, err := w.reserve(ctx, need)
	if err != nil {
		return err
	}
	w.put(st, ev, names, big, need)
	w.counts.event(len(ev.Mutations), w.split.dropped, begin, w.meter)
	return nil
}

// reserve waits for the memory that the split event needs. It fails the writer if a key belongs to no
// sublink, because that change would be lost.
func (w *Writer) reserve(ctx context.Context, need int64) (*large, error) {
	if m := w.split.stray; m != nil {
		return nil, w.fail(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, Final: true,
			What: fmt.Sprintf("key %.128q of %s belongs in partition %d of %s, which shares no key with %s as both are cut: the source has it in the wrong partition",
				m.Key, w.id, w.split.hash(m.Key), w.sink.where(), w.id),
			Action: "compare the clusters (zankv-repair), and report it, with this text; nothing is lost, as the source keeps what comes after it"})
	}
	if need == 0 {
		return nil, nil
	}
	return w.reserveMemory(ctx, need)
}

func (w *Writer) usable() error {
	select {
	case <-w.failed:
		return w.Err()
	case <-w.ctx.Done():
		return errClosed()
	default:
		return nil
	}
}

// checkHistoryLocked reports whether the stream still has the history for which the target's checkpoints were
// opened. If the source was rebuilt or restored since, the writer fails. The next writer's sublinks
// will find that they need a full sync.
func (w *Writer) checkHistoryLocked(h event.History) bool {
	if !h.Differs(event.History(w.sender.History)) {
		return true
	}
	w.failLocked(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeNeedsSync,
		What: fmt.Sprintf("%s has another history (%s) than when its position in %s was read (%s): it has grown, "+
			"or was rebuilt or restored",
			w.id, h, w.sink.where(), event.History(w.sender.History))})
	return false
}

// checkFirstEvent checks that no event is missing between the checkpoint and the first event.
func (w *Writer) checkFirstEvent(st *event.Stamp) error {
	if w.joined {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.checkHistoryLocked(st.History) {
		return w.mu.err
	}
	if w.resume.InSnapshot && !w.snap.done {
		return w.failLocked(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeNeedsSync,
			What: fmt.Sprintf("event %s came for %s, which has to get the state of %s first", st.Position, w.sink.where(), w.id)})
	}
	if st.Prev.Compare(w.mu.reached) > 0 {
		return w.failLocked(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTargetGap,
			What: fmt.Sprintf("event %s of %s follows %s, but %s has only what is up to %s", st.Position, w.id, st.Prev, w.sink.where(), w.mu.reached)})
	}
	w.mu.marks.chain(st.PrevChain)
	w.joined = true
	return nil
}

// setNamesLocked copies the table of names if it changed. The caller may append to its own.
func (w *Writer) setNamesLocked(names event.Names) {
	if !slices.Equal(w.mu.names, names) {
		w.mu.names = slices.Clone(names)
	}
}

// put distributes an event to its sublinks.
func (w *Writer) put(st *event.Stamp, ev *event.Event, names event.Names, big *large, need int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.setNamesLocked(names)
	for _, n := range w.split.touched {
		l := &w.mu.sublinks[n]
		if l.checkpoint.Position.Compare(st.Position) > 0 || l.checkpoint == (store.MutationPosition{Position: st.Position, Done: store.AllDone}) {
			continue // the target already has it
		}
		numbers, part := w.split.part(n, ev, &w.scratch)
		l.sliceLocked(st.Position, numbers, part, big)
	}
	if big != nil {
		w.unrefLocked(big)
	}
	w.mu.reached, w.mu.last = st.Position, st.Position
	w.mu.time = max(w.mu.time, ev.Time+int64(max(len(ev.Mutations), 1))-1)
	w.originsLocked()
	w.mu.events++
	w.mu.bytes += need
	w.mu.marks.addEvent(sample{position: st.Position, chain: st.Chain, time: ev.Time})
}

// momentLocked advances the writer's clock to the source's latest answer, once the stream has come
// up to that position.
func (w *Writer) momentLocked() {
	if m := w.mu.moment; m.Time > w.mu.time && m.Position.Compare(w.mu.reached) <= 0 {
		w.mu.time, w.mu.clocked = m.Time, true
	}
	w.originsLocked()
}

// originsLocked takes the origins of an answer once the stream has come up to its position. Before
// that they would vouch for changes that are still to be sent.
func (w *Writer) originsLocked() {
	if m := &w.mu.ahead; m.Origins != nil && m.Position.Compare(w.mu.reached) <= 0 {
		w.mu.origins, *m = m.Origins, Moment{}
	}
}

// Heartbeat records that everything up to position came. It doesn't advance the writer's clock: at
// is the wall clock of a replica that may lag behind its leader, so older changes may still come.
func (w *Writer) Heartbeat(_ context.Context, position event.Position, last *event.Stamp, at int64) error {
	if err := w.usable(); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if position.Compare(w.mu.reached) < 0 || w.resume.InSnapshot && !w.snap.done {
		return nil
	}
	w.mu.reached = position
	w.momentLocked()
	w.mu.marks.add(sample{position: position, chain: last.Chain, time: at})
	if position.Compare(w.mu.last) > 0 { // the stream pauses, perhaps because the source has closed
		for i := range w.mu.sublinks {
			w.mu.sublinks[i].catchUpLocked()
		}
	}
	return nil
}

// Flush only publishes counters. Sublinks send without being asked, and positions without changes
// follow when the stream pauses.
func (w *Writer) Flush(context.Context) error {
	if err := w.usable(); err != nil {
		return err
	}
	w.counts.publish(w.meter)
	return nil
}

// waitStep is how often the meter is updated during a wait.
const waitStep = 100 * time.Millisecond

// wait waits until a request is done. The time counts as waiting for the sink, unless a bandwidth
// limit holds a request back: throttle counts that.
func (w *Writer) wait(ctx context.Context) error {
	timer := time.NewTimer(waitStep)
	defer timer.Stop()
	for {
		begin := time.Now()
		var over bool
		var err error
		select {
		case <-w.progress:
			over = true
		case <-w.failed:
			err = w.Err()
		case <-w.ctx.Done():
			err = errClosed()
		case <-ctx.Done():
			err = ctx.Err()
		case <-timer.C:
			timer.Reset(waitStep)
		}
		spent := int64(time.Since(begin))
		w.counts.waited += spent
		if w.limited.Load() == 0 {
			w.meter.WaitSink.Add(spent)
		}
		if over || err != nil {
			return err
		}
	}
}

func (w *Writer) signal() { wakeup.Send(w.progress) }
