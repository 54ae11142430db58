package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// attempt covers the life of one writer. It is for one goroutine.
type attempt struct {
	w      *worker
	writer changefeed.Writer
	// read ends when the worker has to stop, the claim is lost, or the writer failed.
	read context.Context
	// write ends when the claim is lost, the writer failed, or stopping took too long.
	write context.Context
	// at is where reading continues: after the last event or heartbeat that the writer accepted.
	at changefeed.Place
	// replaced is the last event that the writer couldn't express. A snapshot has to include it.
	replaced event.Position
	repair   repair
	// sinkHistory is the history of the sink's content; zero if unknown. Only a snapshot that somebody
	// asked for may follow it with another history.
	sinkHistory event.History
	// decides says that the sink compares histories itself when it is opened, and asks for a
	// snapshot.
	decides bool
	last    event.Stamp // the last event's
	time    int64       // the last event's time; 0 once a heartbeat has reported it
	to      until
	lineage *changefeed.Lineage
	grown   bool // the next snapshot is that of the partition's first state
	// takeover is set if the next snapshot follows another cluster's stream, and repeats if it follows one that broke
	// off.
	takeover *takeover
	repeats  bool

	sourceErr     error     // the source's last error
	dirty         bool      // the writer got something since the last flush
	count         int       // events so far; the clock is read every clockEvery
	lastHeartbeat time.Time // time of the last heartbeat
	log           bool      // the log was opened, and has delivered nothing yet
	begins        bool      // the definition begins with a snapshot, so none replaces lost events
}

// attempt opens the sink and copies the stream until something ends it.
func (w *worker) attempt() error {
	read, cancel := context.WithCancelCause(w.reading)
	defer cancel(nil)
	write, refuse := context.WithCancelCause(w.work)
	defer refuse(nil)
	to, err := parseUntil(w.spec, w.partition)
	if err != nil {
		return err
	}
	sink, release, err := w.sinks.acquire(w.spec)
	defer w.releaseSink(release)
	if err != nil {
		return err
	}
	_, broker := sink.(changefeed.BrokerSink)
	w.broker.Store(broker)
	partitions, err := w.o.Source.Partitions(read, w.spec.Namespace)
	if err != nil {
		return ended(read, w.sourceError(err))
	}
	ofStream := w.streamLineage()
	lineage := ofStream.IfGrown()
	if lineage != nil {
		partitions = lineage.Growth.To
	}
	w.notePartitions(partitions)
	if w.spec.OldValue {
		if err := w.askForOldValues(read); err != nil {
			return err
		}
	}
	if lineage == nil || w.checkpoint().Forced { // otherwise a snapshot of the first state is the beginning
		if err := w.settleBegin(read); err != nil {
			return err
		}
	}
	before := w.checkpoint()
	a := &attempt{w: w, read: read, write: write, to: to, lineage: lineage}
	writer, err := sink.Open(read, changefeed.Target{
		Spec: w.spec, Cluster: w.o.Source.Cluster(), Partition: w.partition, Partitions: partitions, Epoch: w.claim.Epoch(),
		Rewind: before.Forced, Budget: w.o.Budget, Meter: &w.meter, States: a.states, Owned: w.owns,
		Leftovers: a.leftovers, Acknowledged: acknowledged(&before), Store: before.Store, Lineage: ofStream,
		Receipts: before.Receipts, Inherited: before.Inherited,
		Redefined: redefined(w.spec, &before),
	})
	if err != nil {
		return ended(read, asError(err))
	}
	a.writer = writer
	defer a.close()
	select {
	case w.watched <- watched{writer, func(err error) { cancel(err); refuse(err) }}:
	case <-read.Done():
		return context.Cause(read)
	}
	return a.retryHistory(a.run(&before))
}

// retryHistory makes a history mismatch worth a retry if the sink decides where its stream continues. When
// such a sink is opened again, it compares the histories and asks for what it needs. So does any sink after a growth.
func (a *attempt) retryHistory(err error) error {
	r := a.writer.Resume()
	e, ok := errors.AsType[*changefeed.Error](err)
	if !ok || e.Code != changefeed.CodeHistory || (!r.Decides || r.History == 0) && !a.outgrown(err) {
		return err
	}
	again := *e
	again.Final = false
	return &again
}

func (w *worker) releaseSink(release func() error) {
	if err := w.guard("closing the sink", release); err != nil {
		w.log.Warn("a sink failed to close", "err", err)
	}
}

// run finds where to start, takes a snapshot if the sink needs one, and then follows the log.
func (a *attempt) run(before *changefeed.Progress) error {
	r := a.writer.Resume()
	s, err := startOf(a.w.spec, a.w.partition, before, r)
	if err != nil {
		return err
	}
	if r.Decides && !r.After.IsZero() && !s.at.ChainKnown {
		if err := a.w.sameHistory(a.read, before); err != nil {
			return err
		}
	}
	if a.lineage != nil && !r.Decides {
		s.followGrowth(&a.lineage.Growth)
		s.inherit(&a.lineage.Growth, &r)
	}
	if err := a.planTakeover(&s, &r); err != nil {
		return err
	}
	if err := a.planGap(&s, before, &r); err != nil {
		return err
	}
	a.at, a.grown, s.snapshot = s.at, s.grown, s.snapshot || before.InSnapshot
	if a.decides = r.Decides; !r.Decides && !(s.rewind && s.snapshot) && !s.grown {
		a.sinkHistory = cmp.Or(r.History, s.at.History)
	}
	if err := a.planRepair(&s, &r); err != nil {
		return err
	}
	work, err := a.planRework(&s, before)
	if err != nil {
		return err
	}
	a.w.begin(&s, a.writer, before.Position)
	if a.begins = s.first || s.grown; s.snapshot {
		switch {
		case r.Decides:
			a.w.setFullSync(r.Why)
		case s.emptied, r.Lost != "":
			a.w.setLost(s.behind)
		case s.rewind, s.first, s.grown: // the snapshot was asked for
		default:
			a.w.setLost("the sink ends within a snapshot, which is written again")
		}
		if err := a.snapshot(); err != nil {
			return a.end(err)
		}
	}
	if work != nil {
		if err := work.finish(); err != nil {
			return a.end(err)
		}
	}
	return a.end(a.follow())
}

// begin publishes a new writer to the keeper and sets the checkpoint to where it starts.
func (w *worker) begin(s *startPoint, writer changefeed.Writer, before event.Position) {
	w.track.restart(s.durable.Position, s.durable.Time)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.writer, w.mu.opened, w.mu.stale = writer, time.Now(), changefeed.Reached{}
	if s.rewind || s.emptied {
		w.mu.stale = writer.Durable()
	}
	p, h := &w.mu.progress, &w.mu.health
	if w.mu.resume = writer.Resume(); !s.emptied {
		p.Store = w.mu.resume.Store
	}
	if (s.rewind || s.durable.Position.Compare(before) < 0) && s.durable.Position != w.mu.held {
		w.mu.held, w.mu.saved, w.mu.back = event.Position{}, event.Position{}, true
		w.mu.unheldAt = changefeed.Reached{}
	}
	p.Position, p.Chain, p.History, p.Time, p.Began = s.durable.Position, s.durable.Chain, s.durable.History, s.durable.Time, s.began
	if w.mu.snapshotAfter = nil; s.emptied {
		p.Leftovers = ""
	}
	if w.mu.resume.Lost != "" || s.emptied && w.spec.Records == changefeed.States {
		p.InSnapshot = true // the writer's receipts don't tell the next owner of the loss
	}
	if s.inherited { // without heartbeats, nothing else would end the trouble that the growth has caused
		h.recover()
	}
	if s.behind != "" {
		h.behind, h.behindTo, h.behindAt = s.behind, before, time.Now()
		if s.emptied { // the snapshot restores everything at once
			h.behindTo = event.Position{}
		}
		w.log.Warn("a changefeed's sink lost data", "reason", s.behind)
	}
	w.wake()
}

// close records the writer's last durable position and closes the writer.
func (a *attempt) close() {
	w := a.w
	w.mu.Lock()
	w.takeDurableLocked()
	w.mu.writer = nil
	w.mu.Unlock()
	if err := w.guard("closing the writer", a.writer.Close); err != nil {
		w.log.Warn("a writer failed to close", "err", err)
	}
}

// end handles the end of reading. If the worker has to stop or the changefeed reached its end, it
// first waits until the sink has everything that the writer accepted.
func (a *attempt) end(err error) error {
	switch err {
	case errFinished:
		err = a.finish()
		if err != errStop {
			return err
		}
		fallthrough
	case errStop:
		if err := a.flush(); err != nil {
			return err
		}
		if err := a.wait(a.write, a.w.track.lastEvent()); err != nil {
			return err
		}
		return errStop
	}
	return err
}

// finish waits without a time limit until the sink has all events. It waits only StopWithin for the
// heartbeat after them, because a sink may skip that.
func (a *attempt) finish() error {
	if err := a.flush(); err != nil {
		return err
	}
	if err := a.wait(a.read, a.w.track.lastEvent()); err != nil {
		return err
	}
	read, cancel := context.WithTimeout(a.read, a.w.o.StopWithin)
	defer cancel()
	if err := a.wait(read, a.w.track.last()); err != nil && err != context.DeadlineExceeded {
		return err
	}
	return errFinished
}

func (a *attempt) flush() error {
	a.dirty = false
	if err := a.writer.Flush(a.write); err != nil {
		return ended(a.write, asError(err))
	}
	return nil
}

// wait returns when the sink has everything up to a position durably, or when ctx or the writer
// ends.
func (a *attempt) wait(ctx context.Context, upTo event.Position) error {
	return poll(ctx, a.writer, func() bool { return a.w.hasDurably(a.writer, upTo) })
}

// poll polls ok until it returns true, or until ctx ends or the writer fails. writer may be nil.
func poll(ctx context.Context, writer changefeed.Writer, ok func() bool) error {
	var failed <-chan struct{}
	if writer != nil {
		failed = writer.Failed()
	}
	backoff := wait.Backoff{First: time.Millisecond, Longest: 50 * time.Millisecond}
	for !ok() {
		timer := time.NewTimer(backoff.Next())
		select {
		case <-timer.C:
		case <-failed:
			timer.Stop()
			return asError(writer.Err())
		case <-ctx.Done():
			timer.Stop()
			return context.Cause(ctx)
		}
	}
	return nil
}

// setFullSync records that the sink asked for the state or the rest of it. Nothing was lost.
func (w *worker) setFullSync(why string) {
	w.mu.Lock()
	w.mu.health.lost, w.mu.health.full = "the target needs a full sync, which is running", true
	if why != "" {
		w.mu.health.lost += " (" + why + ")"
	}
	w.mu.Unlock()
	w.log.Info("a full sync of a changefeed's target has begun")
	w.wake()
}

// setLost records how a lost place in the log is being replaced. "" means that the stream has a
// place again.
func (w *worker) setLost(what string) {
	w.mu.Lock()
	changed, full := w.mu.health.lost != what, w.mu.health.full
	w.mu.health.lost, w.mu.health.full = what, false
	w.mu.Unlock()
	if full && what == "" {
		w.log.Info("a full sync of a changefeed's target is done; the stream continues")
	}
	if changed && what != "" {
		w.log.Warn("a changefeed lost its position", "reason", what)
	}
	if changed {
		w.wake()
	}
}

func (w *worker) checkpoint() changefeed.Progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.progress
}

// sameHistory refuses an event of another history than the sink holds, or than the definition's end
// belongs to. Both histories use the same positions for different events, so a reader that skips
// positions it has seen would skip events that it never got.
func (a *attempt) sameHistory(st *event.Stamp) error {
	if st.History.Differs(a.to.history) {
		return badDefinition(a.w.spec, "to", fmt.Errorf("%s is a position of history %s, but %s-%d has history %s",
			a.to.position, a.to.history, a.w.spec.Namespace, a.w.partition, st.History))
	}
	if !st.History.Differs(a.sinkHistory) {
		return nil
	}
	return &changefeed.Error{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeHistory, Final: true,
		What: fmt.Sprintf("the sink holds history %s of %s-%d, but the partition has another one, %s", a.sinkHistory, a.w.spec.Namespace, a.w.partition, st.History),
	}
}

// checkContinues checks that an event continues the stream after the event before it.
func (a *attempt) checkContinues(st *event.Stamp) error {
	if err := a.sameHistory(st); err != nil {
		return err
	}
	if !a.at.ChainKnown || st.PrevChain == a.at.Chain {
		return nil
	}
	if a.at.After.IsZero() { // the partition's first event was expected, but the log begins later
		return fmt.Errorf("%w: its first event is %s, after %s", errCompacted, st.Position, st.Prev)
	}
	return &changefeed.Error{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeHistory, Final: true,
		What: fmt.Sprintf("event %s of %s-%d doesn't follow %s: it continues chain %s, but the chain was %s",
			st.Position, a.w.spec.Namespace, a.w.partition,
			a.at.After, st.PrevChain, a.at.Chain),
	}
}
