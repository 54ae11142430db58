package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// follow reads the log. If the log no longer has the next events, it reads them from the archive or
// replaces them by a snapshot. While the source fails, the writer stays open.
func (a *attempt) follow() error {
	for {
		err := a.readLog()
		switch {
		case errors.Is(err, errCompacted):
			err = a.rejoin(err)
		case err == a.sourceErr:
			err = a.retry(err)
		}
		if errors.Is(err, changefeed.ErrNeedsState) {
			err = a.snapshot()
		}
		if err != nil {
			return err
		}
	}
}

// retry waits before the next try to read the source. It returns err if another try makes no sense.
func (a *attempt) retry(err error) error {
	var e *changefeed.Error
	if a.read.Err() != nil || !errors.As(err, &e) || e.Final {
		return err
	}
	if err := a.flush(); err != nil {
		return err
	}
	a.sourceErr, a.lastHeartbeat = nil, time.Time{}
	a.w.track.doubt()
	a.w.failed(e)
	return a.w.pause(a.read)
}

// failed turns a source's error into one that ends or interrupts the attempt.
func (a *attempt) failed(err error) error {
	if problem, ok := errors.AsType[*feed.Error](err); ok && a.decides && problem.Kind == feed.Mismatch && problem.History != 0 {
		if problem.Grown != 0 {
			return &changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeHistory,
				What: "the namespace has grown", Action: "nothing: the link continues with the new partitions"}
		}
		return &changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeNeedsSync, What: "the partition was rebuilt or restored meanwhile", Err: err}
	}
	a.sourceErr = ended(a.read, a.w.sourceError(err))
	return a.sourceErr
}

func (a *attempt) readLog() error {
	stream, err := a.w.o.Source.Open(a.read, a.w.spec.Namespace, a.w.partition, a.at)
	if err != nil {
		return a.failed(err)
	}
	defer stream.Close()
	a.log = true
	err = a.copy(stream)
	if err == io.EOF {
		return a.failed(errors.New("the stream ended unexpectedly"))
	}
	return err
}

// copy gives the writer everything that the stream delivers, until io.EOF or another error.
func (a *attempt) copy(stream changefeed.Stream) error {
	done := a.read.Done()
	for first := true; ; {
		select {
		case <-done: // a stream with buffered events doesn't check its context
			return context.Cause(a.read)
		default:
		}
		item, err := a.next(stream)
		if err != nil {
			return err
		}
		if a.log {
			a.w.setLost(a.repair.why)
			a.log = false
		}
		if after := a.at.After; item.Event != nil {
			if err = a.event(item); first && err == nil {
				a.w.gapFilled(after)
			}
			first = false
		} else {
			err = a.bookmark(item)
		}
		if err == nil {
			err = a.maybeRepair(item)
		}
		if err != nil {
			return err
		}
	}
}

// next returns the next item. If it has to wait for one, it flushes the writer first.
func (a *attempt) next(stream changefeed.Stream) (item *changefeed.Item, err error) {
	if stream.Buffered() {
		item, err = stream.Next(a.read)
	} else {
		if err := a.flushIdle(); err != nil {
			return nil, err
		}
		item, err = a.await(stream)
	}
	if err == nil || err == io.EOF {
		return item, err
	}
	return nil, a.failed(err)
}

// flushIdle makes the writer send what it holds before a wait for the source.
func (a *attempt) flushIdle() error {
	if err := a.beatIfDue(time.Now()); err != nil || !a.dirty {
		return err
	}
	return a.flush()
}

func (a *attempt) await(stream changefeed.Stream) (*changefeed.Item, error) {
	begin := time.Now()
	a.w.waiting.Store(begin.UnixNano())
	item, err := stream.Next(a.read)
	a.w.waiting.Store(0)
	waited := time.Since(begin)
	if err == nil {
		waited -= item.Checking
		a.w.meter.Encoding.Add(int64(item.Checking))
		a.w.meter.SourceNanos.Add(int64(item.Reading))
	}
	a.w.meter.WaitSource.Add(int64(waited))
	return item, err
}

// clockEvery is the number of events after which the clock is read if no wait has done so.
const clockEvery = 1024

func (a *attempt) event(item *changefeed.Item) error {
	st, ev := item.Stamp, item.Event
	if err := a.checkContinues(st); err != nil {
		return err
	}
	if a.to.excludes(st.Position, ev.Time) {
		return errFinished
	}
	if err := a.noteFullSync(item); err != nil {
		return err
	}
	switch err := a.writer.Event(a.write, st, ev, item.Names); {
	case errors.Is(err, changefeed.ErrNeedsState):
		a.replaced = st.Position
		return err
	case err != nil:
		return ended(a.write, asError(err))
	}
	a.dirty, a.last, a.time = true, *st, ev.Time
	a.at = changefeed.Place{After: st.Position, Chain: st.Chain, ChainKnown: true, History: st.History}
	a.w.track.addEvent(st.Position, ev.Time)
	if a.to.reachedBy(st.Position) {
		return errFinished
	}
	if a.count++; a.count%clockEvery == 0 {
		return a.beatIfDue(time.Now())
	}
	return nil
}

func (a *attempt) beatDue(now time.Time) bool {
	every := time.Duration(a.w.spec.Heartbeat)
	return every != changefeed.NoHeartbeat && now.Sub(a.lastHeartbeat) >= every
}

// beatIfDue sends the sink of a busy partition a heartbeat with the current position. If the filter
// drops every event, the sink learns the progress only from heartbeats.
func (a *attempt) beatIfDue(now time.Time) error {
	if a.time == 0 || !a.beatDue(now) {
		return nil
	}
	a.lastHeartbeat, a.dirty = now, true
	if err := a.writer.Heartbeat(a.write, a.at.After, &a.last, a.time); err != nil {
		return ended(a.write, asError(err))
	}
	a.time = 0
	return nil
}

// bookmark handles a bookmark. It passes it to the sink as a heartbeat, as often as the definition
// says. A link also gets the first one after an event, because a planned switch waits for its checkpoints.
func (a *attempt) bookmark(item *changefeed.Item) error {
	if item.Position.Compare(a.at.After) < 0 {
		return nil // from a replica that lags behind the one before
	}
	if err := a.sameHistory(item.Stamp); err != nil {
		return err
	}
	if a.at.After.IsZero() && a.at.ChainKnown && item.Stamp.Chain != a.at.Chain { // the log has dropped all events
		return fmt.Errorf("%w: it has nothing up to %s", errCompacted, item.Position)
	}
	now := time.Now()
	finished := a.to.reachedByBookmark(item.Position, item.Time)
	first := a.at.After == a.last.Position && item.Position != a.at.After
	beat := finished || a.beatDue(now) || first && a.w.spec.IsLink()
	if beat {
		a.lastHeartbeat, a.dirty, a.time = now, true, 0
		if err := a.writer.Heartbeat(a.write, item.Position, item.Stamp, item.Time); err != nil {
			return ended(a.write, asError(err))
		}
		a.at = changefeed.Place{After: item.Position, Chain: item.Stamp.Chain, ChainKnown: true, History: item.Stamp.History}
	}
	a.w.track.addBookmark(item.Position, item.Time, beat)
	switch {
	case finished:
		return errFinished
	case item.Sealed:
		return a.drain()
	}
	return nil
}

// rejoin brings the partition to a position from which the log continues. It uses the archive if
// that has the lost events, otherwise a snapshot.
func (a *attempt) rejoin(cause error) error {
	from := a.at.After.String()
	if a.at.After.IsZero() {
		from = a.at.From
	}
	lost := fmt.Sprintf("the log no longer has what follows %s", from)
	if problem, ok := errors.AsType[*feed.Error](cause); ok && problem.Damaged {
		lost += ", because a file was damaged"
	}
	if a.w.spec.Archive != "" && a.w.o.OpenArchive != nil {
		a.w.setLost(lost + ": it is read from the archive " + changefeed.ListedURI(a.w.spec.Archive))
		if moved, err := a.readArchive(); err != nil || moved {
			return err
		}
		lost += ", nor has the archive"
	}
	if !a.to.isZero() {
		return &changefeed.Error{
			Stage: changefeed.StageCompaction, Code: changefeed.CodeLogCompacted, Final: true, Err: cause,
			What: lost + ", and a snapshot is of a later state than that at its end",
			Action: fmt.Sprintf("set the checkpoint to what the log still has (zankv-cdc checkpoint set -c %s), "+
				"or give it an archive", a.w.spec.ID),
		}
	}
	if err := a.beginGap(); err != nil {
		return err
	}
	a.w.setLost(lost + ": a snapshot of the state replaces it")
	return a.snapshot()
}

// readArchive reads the archive to its end and reports whether that moved the stream forward. If
// the archive ends before the log begins, the caller tries the log and then the archive again,
// which may have grown by then.
func (a *attempt) readArchive() (moved bool, err error) {
	before := a.at.After
	stream, err := a.w.o.OpenArchive(a.read, a.w.spec, a.w.partition, a.at)
	if err == nil {
		defer stream.Close()
		a.log = false
		err = a.copy(stream)
	} else {
		err = ended(a.read, a.w.sourceError(err))
	}
	moved = a.at.After != before
	var problem *changefeed.Error
	switch {
	case err == io.EOF, errors.Is(err, errCompacted), errors.As(err, &problem) && problem.Code == changefeed.CodeLogCompacted:
		return moved, nil
	case problem != nil && problem.Stage == changefeed.StageLogRead && problem.Action == "":
		clear := *problem
		clear.Action = fmt.Sprintf("repair the archive, or do without it, so that a snapshot replaces "+
			"what was lost: zankv-cdc changefeed update -c %s --archive ''", a.w.spec.ID)
		return moved, &clear
	}
	return moved, err
}

// snapshot gives the writer a snapshot of the state. The stream then continues after it.
func (a *attempt) snapshot() error {
	w := a.w
	want, goOn := a.wants()
	rows, err := w.o.Source.Snapshot(a.read, w.spec.Namespace, w.partition, want)
	if err != nil {
		return ended(a.read, w.sourceError(err))
	}
	rows = w.meter.Copy(rows)
	defer rows.Close()
	base := *rows.Base()
	if err := a.sameHistory(&base.Stamp); err != nil {
		return err
	}
	if err := a.noteSnapshot(&base); err != nil {
		return err
	}
	next := changefeed.Place{After: goOn(base.Stamp.Position), History: base.Stamp.History}
	if next.After == base.Stamp.Position {
		next.Chain, next.ChainKnown = base.Stamp.Chain, true
	}
	if !next.After.IsZero() {
		// Reading may take longer than the log is kept, so hold the log after the snapshot. The
		// place before it is lost anyway.
		w.hold(a.read, next.After, next.Chain)
	}
	if err := a.saveGapEnd(&base); err != nil {
		return err
	}
	if err := a.saveInSnapshot(); err != nil {
		return err
	}
	w.pace.inSnapshot.Store(true)
	defer w.pace.inSnapshot.Store(false)
	if err := a.writer.BeginSnapshot(a.write, &base); err != nil {
		return ended(a.write, asError(err))
	}
	if err := a.copyRows(rows); err != nil {
		return err
	}
	if err := a.writer.EndSnapshot(a.write); err != nil {
		return ended(a.write, asError(err))
	}
	a.endRepair()
	if !a.begins {
		w.meter.Snapshots.Add(1)
	}
	a.begins, a.grown = false, false
	a.dirty, a.last, a.time = true, base.Stamp, base.Time
	a.at, a.sinkHistory = next, base.Stamp.History
	if next.After.IsZero() {
		a.at.From = "earliest"
	}
	w.track.addEvent(next.After, base.Time)
	return nil
}

// wants returns which snapshot the writer needs. The returned function gives the position after
// which the stream continues once the snapshot is complete.
func (a *attempt) wants() (changefeed.Want, func(event.Position) event.Position) {
	want, goOn := changefeed.Want{}, func(base event.Position) event.Position { return base }
	if s, ok := a.writer.(changefeed.StateWriter); ok {
		want, goOn = s.Wants(), s.GoOn
	}
	want.AtLeast, want.MostBytes, want.Start = a.at.After, a.writer.Resume().MostBytes, a.grown
	if a.replaced.Compare(want.AtLeast) > 0 {
		want.AtLeast = a.replaced
	}
	return want, goOn
}

func (a *attempt) copyRows(rows changefeed.Rows) error {
	for {
		begin := time.Now()
		ev, names, err := rows.Next(a.read)
		a.w.meter.WaitSource.Add(int64(time.Since(begin)))
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return ended(a.read, a.w.sourceError(err))
		}
		a.w.pace.addRows(ev)
		if err := a.writer.Rows(a.write, ev, names); err != nil {
			return ended(a.write, asError(err))
		}
	}
}
