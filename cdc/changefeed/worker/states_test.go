package worker

import (
	"context"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// A snapshot in records of state that broke off is written again, even if the sink can't tell and the
// log has everything after the checkpoint.
func TestSnapshotOfStatesIsFinished(t *testing.T) {
	in(t, 1, func(w *world) {
		w.spec.Records = changefeed.States
		w.source.logs[0].add(10)
		w.create()
		p := w.start("a")
		after(10 * time.Second)
		p.stop()
		w.sink.remake(0, "")
		w.source.logs[0].add(3)
		w.source.slowRows = 2 * time.Second
		p = w.start("b")
		after(4 * time.Second)
		p.stop()
		w.sink.set(func() { w.sink.forgetful = true })
		for range 2 {
			p = w.start("a")
			after(20 * time.Second)
			p.stop()
			if n, ends := w.source.taken(), w.sink.count(0, "end"); n != 2 || ends != 1 || w.progress(0).InSnapshot {
				t.Fatalf("%d snapshots, %d of them complete; %+v", n, ends, w.progress(0))
			}
		}
	})
}

// leaving is a sink whose writers report leftovers at each event.
type leaving struct{ *recorder }

type leavingWriter struct {
	changefeed.Writer
	target changefeed.Target
}

func (s leaving) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	w, err := s.recorder.Open(ctx, t)
	return leavingWriter{w, t}, err
}

func (w leavingWriter) Event(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error {
	if err := w.target.Leftovers(ctx, "FLUSHDB"); err != nil {
		return err
	}
	return w.Writer.Event(ctx, st, ev, names)
}

// The warning that readers keep keys outlives the owner, and ends with the sink.
func TestLeftoversOutliveTheOwner(t *testing.T) {
	in(t, 1, func(w *world) {
		w.opener = func(*changefeed.Spec) (changefeed.Sink, error) { return leaving{w.sink}, nil }
		w.source.logs[0].add(1)
		w.create()
		for _, name := range []string{"a", "b"} {
			p := w.start(name)
			after(2 * time.Minute)
			w.wantState(0, changefeed.Warning, changefeed.CodeSinkBehind)
			p.stop()
		}
		w.sink.remake(0, "")
		p := w.start("a")
		after(2 * time.Minute)
		w.acceptGap()
		w.wantState(0, changefeed.Normal, "")
		p.stop()
	})
}

// unable is a sink whose writers can't express any event.
type unable struct{ *recorder }

type unableWriter struct{ changefeed.Writer }

func (s unable) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	w, err := s.recorder.Open(ctx, t)
	return unableWriter{w}, err
}

func (unableWriter) Event(context.Context, *event.Stamp, *event.Event, event.Names) error {
	return changefeed.ErrNeedsState
}

// A snapshot replaces an event that the sink can't express, without a failure.
func TestSnapshotReplacesEvent(t *testing.T) {
	in(t, 1, func(w *world) {
		w.opener = func(*changefeed.Spec) (changefeed.Sink, error) { return unable{w.sink}, nil }
		w.source.logs[0].add(3)
		w.create()
		p := w.start("a")
		after(time.Minute)
		w.wantState(0, changefeed.Normal, "")
		n, ends, opens := w.source.taken(), w.sink.count(0, "end"), w.sink.opensOf(0)
		if n != 1 || ends != 1 || opens != 1 {
			t.Errorf("%d snapshots, %d of them complete, %d writers", n, ends, opens)
		}
		p.stop()
	})
}
