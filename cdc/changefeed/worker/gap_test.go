package worker

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

func (w *world) acceptGap() {
	found := w.progress(0).Gap.Found
	w.update(func(s *changefeed.Spec) { s.GapsAccepted = found })
	after(time.Minute)
}

// loseMore stops a process, and truncates the log beyond its checkpoint.
func (w *world) loseMore(p *process) {
	p.stop()
	log := w.source.logs[0]
	log.add(20)
	log.replica.Truncate(uint64(len(log.Stamps()) - 2))
}

func TestGapStaysUntilAccepted(t *testing.T) {
	in(t, 1, func(w *world) {
		wantGap := func(after, through uint64, count uint32) {
			t.Helper()
			g := w.wantState(0, changefeed.Warning, changefeed.CodeGap).Gap
			if g.After.Index != after || g.Through.Index != through || g.Count != count || g.From == 0 || g.Until == 0 {
				t.Errorf("got %+v, want %d gaps from %d to %d", g, count, after, through)
			}
		}
		w.loseTheLog()
		p := w.start("a")
		after(time.Hour)
		wantGap(10, 30, 1)
		w.loseMore(p)
		p = w.start("b")
		after(time.Minute)
		wantGap(10, 50, 2)
		w.acceptGap()
		w.wantState(0, changefeed.Normal, "")
		w.loseMore(p)
		p = w.start("c")
		after(time.Minute)
		wantGap(50, 70, 1)
		p.stop()
	})
}

func (w *world) failOnGap() {
	w.spec.OnGap = changefeed.GapFail
	w.spec.Runner = w.spec.FittingRunner()
}

func TestOnGapFail(t *testing.T) {
	in(t, 1, func(w *world) {
		w.failOnGap()
		w.loseTheLog()
		p := w.start("a")
		for range 2 { // resuming is no acceptance
			w.update(func(*changefeed.Spec) {})
			after(time.Minute)
			w.wantState(0, changefeed.Failed, changefeed.CodeGap)
		}
		before := w.sink.count(0, "rows")
		w.acceptGap()
		if w.wantState(0, changefeed.Normal, ""); before != 0 || w.sink.count(0, "end") != 1 {
			t.Errorf("%d rows before the acceptance, %d snapshots after it", before, w.sink.count(0, "end"))
		}
		w.loseMore(p)
		p = w.start("b")
		after(time.Minute)
		w.wantState(0, changefeed.Failed, changefeed.CodeGap)
		p.stop()
	})
}

func TestArchiveFillsAGap(t *testing.T) {
	in(t, 1, func(w *world) {
		w.failOnGap()
		w.loseTheLog()
		p := w.start("a", func(o *Options) { o.OpenArchive = w.archived(new(uint64(28))) })
		after(time.Minute)
		w.wantState(0, changefeed.Failed, changefeed.CodeGap)
		w.update(func(s *changefeed.Spec) { s.Archive = "file:///archive" })
		after(time.Minute)
		w.wantState(0, changefeed.Normal, "")
		w.wantAll(0)
		p.stop()
	})
}

func TestSnapshotEndsTheGapOfStateRecords(t *testing.T) {
	in(t, 1, func(w *world) {
		w.spec.Records = changefeed.States
		w.spec.Runner = w.spec.FittingRunner()
		w.loseTheLog()
		w.source.slowRows = 10 * time.Second
		p := w.start("a")
		after(10 * time.Second)
		during := w.progress(0).Gap
		after(3 * time.Minute)
		if later := w.wantState(0, changefeed.Normal, "").Gap; during == nil || later != nil {
			t.Errorf("the gap is %+v during the snapshot, and %+v after it", during, later)
		}
		p.stop()
	})
}

func TestSlowSinkIsToldBothRates(t *testing.T) {
	in(t, 1, func(w *world) {
		w.sink.delay, w.sink.batch = time.Second, 1
		w.create()
		p := w.start("a")
		for range 120 {
			w.source.logs[0].add(5)
			after(time.Second)
		}
		both := regexp.MustCompile(`can't catch up: it reads \d.*B/s, and \d.*B/s are written`)
		if got := w.progress(0).Trouble; got == nil || !both.MatchString(got.Reason) {
			t.Errorf("got %+v", got)
		}
		p.stop()
	})
}

// The changefeed has begun in an empty log, and all events came and went while it was away.
func TestGapWithoutALaterEvent(t *testing.T) {
	in(t, 1, func(w *world) {
		w.create()
		began := changefeed.Progress{Began: "earliest", Generation: 1}
		if err := w.reg.SetProgress(t.Context(), w.spec.ID, 0, began); err != nil {
			t.Fatal(err)
		}
		w.source.logs[0].add(256)
		w.source.logs[0].replica.Truncate(256)
		p := w.start("a")
		after(time.Minute)
		w.wantState(0, changefeed.Warning, changefeed.CodeGap)
		p.stop()
	})
}

// A writer may take a whole snapshot into its memory. Only the part that has left it counts as read.
func TestSlowFullSyncIsToldBothRates(t *testing.T) {
	var p pace
	p.inSnapshot.Store(true)
	p.rows.Store(100 << 20)
	began := time.Now()
	p.observe(began, 0, 0, 1<<20, 100<<20)
	p.observe(began.Add(30*time.Second), 90, 0, 1<<20, 70<<20)
	_, got := Diagnose(&Signs{Lost: "a full sync", FullSync: true, Rates: p.rates})
	if !regexp.MustCompile(`reads 1(.0)? MiB/s, and 3(.0)? MiB/s`).MatchString(got.Reason) || strings.HasPrefix(got.Action, "nothing") {
		t.Errorf("got %+v", got)
	}
}
