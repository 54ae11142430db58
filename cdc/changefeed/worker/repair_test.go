package worker

import (
	"context"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// losing is a sink that has lost the records of every receipt but its present one.
type losing struct {
	*recorder
	receipt string
}

type losingWriter struct {
	changefeed.Writer
	saved, receipt string
}

func (s losing) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	w, err := s.recorder.Open(ctx, t)
	return losingWriter{w, t.Receipts, s.receipt}, err
}

func (w losingWriter) Receipts() string { return w.receipt }

func (w losingWriter) Resume() changefeed.Resume {
	r := w.Writer.Resume()
	if w.saved != "" && w.saved != w.receipt {
		r.Lost = "records are lost"
	}
	return r
}

// A loss gets one complete snapshot, even if the partition is idle or the owner that found it stops too early.
func TestLossIsRepairedOnce(t *testing.T) {
	for _, finder := range []time.Duration{3 * time.Second, 30 * time.Second} {
		in(t, 1, func(w *world) {
			w.spec.Records, w.source.slowRows = changefeed.States, 2*time.Second
			w.source.logs[0].add(10)
			w.create()
			start := func(receipt string, d time.Duration) *process {
				w.opener = func(*changefeed.Spec) (changefeed.Sink, error) { return losing{w.sink, receipt}, nil }
				defer after(d)
				return w.start("a")
			}
			start("before", 30*time.Second).stop()
			ends := w.sink.count(0, "end")
			p := start("after", finder)
			w.wantState(0, changefeed.Warning, changefeed.CodeSinkBehind)
			p.stop()
			start("after", 30*time.Second).stop()
			if n := w.sink.count(0, "end") - ends; n != 1 {
				t.Errorf("after an owner of %s: %d snapshots", finder, n)
			}
		})
	}
}

// Without heartbeats or writes, no checkpoint shows that the sink is back.
func TestWarningEndsWhileIdle(t *testing.T) {
	in(t, 1, func(w *world) {
		w.spec.Records, w.spec.Heartbeat = changefeed.States, changefeed.Duration(changefeed.NoHeartbeat)
		w.source.logs[0].add(10)
		w.create()
		first := w.start("a")
		after(30 * time.Second)
		first.stop()
		back := time.Now().Add(time.Minute)
		w.opener = func(*changefeed.Spec) (changefeed.Sink, error) {
			if time.Now().Before(back) {
				return nil, &changefeed.Error{Stage: changefeed.StageBroker, Code: changefeed.CodeBrokerDown}
			}
			return w.sink, nil
		}
		defer w.start("a").stop()
		after(50 * time.Second)
		w.wantState(0, changefeed.Warning, changefeed.CodeBrokerDown)
		after(2 * time.Minute)
		w.wantState(0, changefeed.Normal, "")
	})
}
