package worker

import (
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedtest"
)

// rebuild gives the partition a new log with the given number of events, as if its namespace had
// been recreated.
func (w *world) rebuild(events int) {
	h := feedtest.NewHistory()
	w.source.logs[0] = &partitionLog{History: h, replica: feedtest.NewReplica(h)}
	w.source.logs[0].add(events)
	w.source.history++
}

// A sink that holds another history gets no events, heartbeats or snapshots, however long the new
// log is. A position set by hand doesn't change that. The changefeed continues after somebody asks
// for a snapshot.
func TestAnotherHistoryIsRefused(t *testing.T) {
	for name, events := range map[string]int{"shorter": 3, "as long": 10, "longer": 30, "truncated": 31} {
		t.Run(name, func(t *testing.T) {
			in(t, 1, func(w *world) {
				w.source.history = 7
				w.source.logs[0].add(10)
				w.create()
				p := w.start("a")
				after(10 * time.Second)
				if saved := w.progress(0); saved.History != 7 {
					t.Fatalf("the checkpoint is of history %s", saved.History)
				}
				p.stop()
				before := len(w.sink.records(0))
				w.rebuild(events)
				if name == "truncated" {
					w.source.logs[0].replica.Truncate(25)
				}
				refused := func() {
					t.Helper()
					p = w.start("a")
					after(3 * time.Minute)
					if saved := w.wantState(0, changefeed.Failed, changefeed.CodeHistory); !strings.Contains(saved.Trouble.Action, "--snapshot") {
						t.Errorf("action: %s", saved.Trouble.Action)
					}
					p.stop()
					if all := w.sink.records(0); len(all) != before {
						t.Fatalf("the sink got %+v", all[before:])
					}
				}
				refused()
				set := func(p changefeed.Progress) {
					t.Helper()
					w.update(func(s *changefeed.Spec) { s.Paused = true })
					p.Forced, p.State = true, changefeed.Paused
					if err := w.reg.SetProgress(t.Context(), "f", 0, p); err != nil {
						t.Fatal(err)
					}
					w.update(func(s *changefeed.Spec) { s.Paused = false })
				}
				set(changefeed.Progress{Position: event.Position{Term: 1, Index: uint64(events) - 1}})
				refused()
				set(changefeed.Progress{Snapshot: true})
				p = w.start("a")
				after(10 * time.Second)
				w.source.logs[0].add(3)
				after(10 * time.Second)
				w.wantState(0, changefeed.Normal, "")
				w.wantOver(events)
				if saved := w.progress(0); saved.History != 8 || saved.Forced || saved.Snapshot {
					t.Errorf("saved: %+v", saved)
				}
				p.stop()
			})
		})
	}
}

// If the cluster was rebuilt and the changefeed gets a new sink, the state is written there once.
func TestNewSinkOfAnotherHistory(t *testing.T) {
	in(t, 1, func(w *world) {
		w.source.history, w.sink.store = 7, "first"
		w.source.logs[0].add(10)
		w.create()
		p := w.start("a")
		after(10 * time.Second)
		p.stop()
		w.rebuild(3)
		w.sink.remake(0, "second")
		for range 2 {
			p = w.start("a")
			after(2 * time.Minute)
			if saved := w.wantState(0, changefeed.Warning, changefeed.CodeGap); saved.History != 8 ||
				saved.Store != "second" || saved.Position.Index != 3 {
				t.Errorf("saved: %+v", saved)
			}
			p.stop()
		}
		if n := w.source.taken(); n != 1 {
			t.Errorf("%d snapshots", n)
		}
	})
}

// A sink that decides where to continue is opened again when the partition's history changes,
// because it compares the histories itself.
func TestSinkThatDecidesIsAskedAgain(t *testing.T) {
	in(t, 1, func(w *world) {
		w.source.history, w.sink.decides = 7, true
		w.source.logs[0].add(10)
		w.create()
		p := w.start("a")
		after(10 * time.Second)
		w.source.set(func() { w.source.fail = &feed.Error{Kind: feed.Mismatch, History: 8, What: "it was made anew"} })
		w.source.logs[0].add(1)
		after(time.Minute)
		if n := w.sink.opensOf(0); n < 2 {
			t.Errorf("opened %d times", n)
		}
		w.source.set(func() { w.source.fail = nil })
		after(time.Minute)
		w.wantState(0, changefeed.Normal, "")
		p.stop()
	})
}

// A snapshot that was asked for is repeated if it broke off, and isn't repeated once it is
// complete.
func TestSnapshotAskedForOnce(t *testing.T) {
	in(t, 1, func(w *world) {
		w.source.logs[0].add(10)
		w.spec.From = "latest"
		w.create()
		if err := w.reg.SetProgress(t.Context(), "f", 0, changefeed.Progress{Forced: true, Snapshot: true}); err != nil {
			t.Fatal(err)
		}
		w.source.slowRows, w.sink.batch = 2*time.Second, 1
		for range 2 {
			p := w.start("a")
			after(3 * time.Second)
			p.stop()
		}
		if n := w.sink.count(0, "begin"); n != 2 || w.sink.count(0, "end") != 0 {
			t.Fatalf("%d snapshots were begun: %+v", n, w.sink.records(0))
		}
		for range 2 {
			p := w.start("a")
			after(time.Minute)
			p.stop()
		}
		if n := w.source.taken(); n != 3 || w.sink.count(0, "end") != 1 {
			t.Errorf("%d snapshots, %d whole", n, w.sink.count(0, "end"))
		}
	})
}

// TestEndOfAnotherHistory checks that an end position with a history id is valid only in that
// history.
func TestEndOfAnotherHistory(t *testing.T) {
	for history, want := range map[event.History]changefeed.State{7: changefeed.Finished, 8: changefeed.Failed} {
		in(t, 1, func(w *world) {
			w.source.history = 7
			w.source.logs[0].add(10)
			w.spec.To = w.source.logs[0].Stamps()[6].Position.String() + "@" + history.String()
			w.create()
			p := w.start("a")
			after(3 * time.Second)
			var code changefeed.Code
			if want == changefeed.Failed {
				code = changefeed.CodeDefinition
			}
			w.wantState(0, want, code)
			if want == changefeed.Failed && w.sink.count(0, "event") != 0 {
				t.Errorf("%d events came before the refusal", w.sink.count(0, "event"))
			}
			p.stop()
		})
	}
}
