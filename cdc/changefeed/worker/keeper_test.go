package worker

import (
	"cmp"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// A checkpoint is never ahead of the sink, whatever the writer still holds.
func TestNeverAheadOfTheSink(t *testing.T) {
	in(t, 1, func(w *world) {
		w.sink.delay = 700 * time.Millisecond
		w.reg.onSave = func(partition uint32, p *changefeed.Progress) {
			r := w.sink.resumeOf(partition)
			if p.Position.Compare(r.After) > 0 {
				t.Errorf("saved %s, the sink has %s", p.Position, r.After)
			}
		}
		w.create()
		p := w.start("a", func(o *Options) { o.SaveEvery = time.Second })
		for range 60 {
			w.source.logs[0].add(3)
			after(333 * time.Millisecond)
		}
		w.store.ExpireClaims("a")
		after(3 * time.Second)
		p.stop()
		if n := len(w.reg.saved()); n < 10 {
			t.Fatalf("%d saves in 20 s", n)
		}
	})
}

func TestShutdownSavesEverything(t *testing.T) {
	in(t, 3, func(w *world) {
		w.create()
		w.sink.delay = 300 * time.Millisecond
		p := w.start("a")
		after(time.Second)
		for _, log := range w.source.logs {
			log.add(5)
		}
		time.Sleep(100 * time.Millisecond)
		begin := time.Now()
		p.stop()
		if d := time.Since(begin); d > 3*time.Second {
			t.Fatalf("it took %s", d)
		}
		for n := range w.source.logs {
			w.wantAll(n)
			if saved := w.progress(uint32(n)); saved.Position.Index != 5 {
				t.Fatalf("saved %s", saved.Position)
			}
		}
		if len(w.reg.View().Feeds["f"].Owners) != 0 {
			t.Fatal("claims weren't released")
		}
	})
}

// A sink that hangs doesn't keep a process from ending.
func TestShutdownIsBounded(t *testing.T) {
	in(t, 1, func(w *world) {
		w.create()
		p := w.start("a")
		w.source.logs[0].add(1)
		after(time.Second)
		w.sink.set(func() { w.sink.delay = time.Hour })
		w.source.logs[0].add(30)
		after(time.Second)
		begin := time.Now()
		p.stop()
		if d := time.Since(begin); d > 6*time.Second {
			t.Fatalf("it took %s", d)
		}
		if saved := w.progress(0); saved.Position.Index != 1 {
			t.Fatalf("saved %+v", saved)
		}
	})
}

// After the claim is lost, the writer gets nothing more and nothing is saved.
func TestNothingAfterTheClaimIsLost(t *testing.T) {
	in(t, 1, func(w *world) {
		w.create()
		w.sink.delay = time.Second
		p := w.start("a")
		after(time.Second)
		w.source.logs[0].add(100)
		after(1500 * time.Millisecond)
		before := len(w.reg.saved())
		w.store.ExpireClaims("a")
		synctest.Wait()
		n := len(w.sink.records(0))
		w.source.logs[0].add(1)
		time.Sleep(100 * time.Millisecond)
		synctest.Wait()
		if len(p.Feeds()) != 0 || len(w.sink.records(0)) != n || len(w.reg.saved()) != before {
			t.Fatalf("runs %d; %d records, %d before; %d saves, %d before", len(p.Feeds()), len(w.sink.records(0)), n, len(w.reg.saved()), before)
		}
		p.stop()
	})
}

func TestRegistryDown(t *testing.T) {
	in(t, 1, func(w *world) {
		w.create()
		p := w.start("a")
		after(2 * time.Second)
		w.reg.failSaves(errors.New("etcd: no leader"))
		w.source.logs[0].add(3)
		after(20 * time.Second)
		w.wantAll(0)
		live := p.Feeds()[0].Progress
		if live.State != changefeed.Warning || live.Trouble.Code != changefeed.CodeRegistry {
			t.Fatalf("live: %+v", live.Trouble)
		}
		w.reg.failSaves(nil)
		after(20 * time.Second)
		w.wantState(0, changefeed.Normal, "")
		p.stop()
	})
}

// An outage may end just long enough for one save, which then says "warning". That must not stay.
func TestRegistryFlaps(t *testing.T) {
	in(t, 1, func(w *world) {
		w.create()
		p := w.start("a")
		after(3 * time.Second)
		down := errors.New("etcd: no leader")
		w.reg.failSaves(down)
		w.source.logs[0].add(1)
		after(5 * time.Second)
		w.reg.failSaves(nil)
		for w.progress(0).State != changefeed.Warning {
			after(observeEvery / 10)
		}
		w.reg.failSaves(down)
		after(5 * time.Second)
		w.reg.failSaves(nil)
		after(3 * time.Second)
		w.wantState(0, changefeed.Normal, "")
		p.stop()
	})
}

func TestPlaceAtRisk(t *testing.T) {
	in(t, 1, func(w *world) {
		w.create()
		p := w.start("a")
		w.source.logs[0].add(1)
		after(8 * time.Second)
		w.sink.set(func() { w.sink.delay = time.Hour })
		w.source.set(func() {
			w.source.head.Headroom = map[string]int64{changefeed.ConsumerID("f"): 600, changefeed.ConsumerID("other"): 0}
		})
		w.source.logs[0].add(30)
		after(20 * time.Second)
		saved := w.wantState(0, changefeed.Warning, changefeed.CodePlaceAtRisk)
		if f := saved.Figures; f.LagEntries != 30 || f.LagBytes != 3000 || f.HeadroomBytes != 600 || f.LagSeconds < 15 || f.ETASeconds != -1 {
			t.Fatalf("figures: %+v", f)
		}
		if !strings.Contains(saved.Trouble.Reason, "600 B") {
			t.Fatalf("reason: %s", saved.Trouble.Reason)
		}
		p.stop()
	})
}

// An idle partition makes few registry writes and no log entries.
func TestAtRest(t *testing.T) {
	in(t, 1, func(w *world) {
		w.create()
		p := w.start("a", func(o *Options) { o.RestEvery, o.SavesEvery = 15*time.Second, 5*time.Second })
		w.source.logs[0].add(5)
		after(20 * time.Second)
		saves, holds := len(w.reg.saved()), len(w.source.held())
		for range 10 {
			w.source.logs[0].Append(1, nil) // such as the entries that other consumers' holds leave
			after(30 * time.Second)
		}
		if n := len(w.reg.saved()) - saves; n < 15 || n > 21 {
			t.Errorf("%d saves in 5 minutes", n)
		}
		if n := len(w.source.held()) - holds; n != 0 {
			t.Errorf("%d holds in 5 minutes", n)
		}
		saved := w.wantState(0, changefeed.Normal, "")
		if saved.Position.Index != 15 || saved.Figures.LagSeconds != 0 || saved.Figures.LagEntries != 0 {
			t.Errorf("an idle partition doesn't advance: %+v", saved)
		}
		w.source.logs[0].add(1)
		after(10 * time.Second)
		if n := len(w.source.held()) - holds; n != 1 || w.source.held()[len(w.source.held())-1].Index != 16 {
			t.Errorf("holds after an event: %v", w.source.held())
		}
		p.stop()
	})
}

// The registry keeps each save for a while, so saves must be few. The first ones come soon, for
// people who watch a changefeed start.
func TestSavesAreFew(t *testing.T) {
	for name, load := range map[string]struct {
		between     time.Duration // between two events
		most, soon  int           // saves in 20 minutes, and in the first one
		behindAtEnd uint64
	}{
		"busy": {time.Second, 51, 9, 31},
		"idle": {time.Hour, 5, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			in(t, 1, func(w *world) {
				w.create()
				p := w.start("a")
				soon, next := 0, load.between
				for at := time.Duration(0); at < 20*time.Minute; at += time.Second {
					if at == time.Minute {
						soon = len(w.reg.saved())
					}
					if at >= next {
						w.source.logs[0].add(1)
						next += load.between
					}
					after(time.Second)
				}
				if n := len(w.reg.saved()); n > load.most || soon < load.soon {
					t.Errorf("%d saves in 20 minutes, %d in the first one; want at most %d, at least %d", n, soon, load.most, load.soon)
				}
				if behind := uint64(len(w.source.logs[0].Stamps())) - w.progress(0).Position.Index; behind > load.behindAtEnd {
					t.Errorf("the checkpoint is %d events behind, want at most %d", behind, load.behindAtEnd)
				}
				p.stop()
			})
		})
	}
}

// The log is never asked to keep less than what follows the saved checkpoint.
func TestHoldsWhatIsSaved(t *testing.T) {
	in(t, 1, func(w *world) {
		w.create()
		p := w.start("a")
		for range 100 {
			w.source.logs[0].add(2)
			after(500 * time.Millisecond)
			if n := len(w.source.held()); n > 0 && w.source.held()[n-1].Compare(cmp.Or(w.progress(0).Position, event.LogStart)) > 0 {
				t.Fatalf("held at %s, saved %s", w.source.held()[n-1], w.progress(0).Position)
			}
		}
		if n := len(w.source.held()); n < 5 || n > 25 {
			t.Fatalf("%d holds in 50 s", n)
		}
		p.stop()
	})
}

func TestHeartbeats(t *testing.T) {
	in(t, 1, func(w *world) {
		w.spec.Heartbeat = changefeed.Duration(10 * time.Second)
		w.create()
		p := w.start("a")
		w.source.logs[0].add(1)
		after(2 * time.Minute)
		if n := w.sink.count(0, "beat"); n < 10 || n > 14 {
			t.Fatalf("%d heartbeats in 2 minutes", n)
		}
		p.stop()
	})
}

// If a checkpoint is set by hand to a position before the log's hold, the hold is set again.
// Otherwise the log would keep only what follows the later position.
func TestHoldGoesBack(t *testing.T) {
	in(t, 1, func(w *world) {
		log := w.source.logs[0]
		log.add(9)
		w.create()
		p := w.start("a")
		after(15 * time.Second)
		w.update(func(s *changefeed.Spec) { s.Paused = true })
		after(2 * time.Second)
		first := log.Stamps()[1]
		w.sink.failing = stuck("write")
		if err := w.reg.SetProgress(t.Context(), "f", 0, changefeed.Progress{Position: first.Position, Chain: first.Chain, Forced: true}); err != nil {
			t.Fatal(err)
		}
		w.update(func(s *changefeed.Spec) { s.Paused = false })
		after(15 * time.Second)
		if held := w.source.held(); len(held) < 2 || held[len(held)-1] != first.Position || !held[len(held)-2].IsZero() {
			t.Errorf("held after %v, want nothing and then after %s", held, first.Position)
		}
		p.stop()
	})
}
