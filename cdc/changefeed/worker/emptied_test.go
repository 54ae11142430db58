package worker

import (
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// remake deletes a partition's stream in the sink and recreates the store, with another name or
// without one.
func (r *recorder) remake(partition uint32, store string) {
	r.set(func() { r.stream(partition).records, r.store = nil, store })
}

// wantOver checks that the sink has a complete snapshot of the state, and every event after the
// log's first events.
func (w *world) wantOver(events int) {
	w.t.Helper()
	all := w.sink.records(0)
	begin := 0
	for i := range all {
		if all[i].kind == "begin" {
			begin = i
		}
	}
	if len(all) < 5 || all[begin].kind != "begin" || all[begin+4].kind != "end" {
		w.t.Fatalf("the sink has no whole snapshot: %+v", all)
	}
	got := w.sink.stamps(0)
	for i := range got {
		got[i].History = 0 // the test logs have no history id
	}
	same(w.t, got[len(got)-min(len(got), 3):], w.source.logs[0].Stamps()[events:])
}

// If a sink loses everything while its changefeed doesn't run, it gets a snapshot of the state.
// Otherwise the lost events would be missing for ever.
func TestEmptiedSinkGetsASnapshot(t *testing.T) {
	for _, stores := range [][2]string{{"", ""}, {"first", "second"}} {
		in(t, 1, func(w *world) {
			w.sink.store = stores[0]
			w.source.logs[0].add(10)
			w.create()
			p := w.start("a")
			after(10 * time.Second)
			p.stop()
			w.sink.remake(0, stores[1])
			p = w.start("b")
			after(10 * time.Second)
			if saved := w.wantState(0, changefeed.Warning, changefeed.CodeSinkBehind); !strings.Contains(saved.Trouble.Reason, "snapshot") {
				t.Errorf("reason: %s", saved.Trouble.Reason)
			}
			w.source.logs[0].add(3)
			after(2 * time.Minute)
			w.wantOver(10)
			w.wantState(0, changefeed.Warning, changefeed.CodeGap)
			w.acceptGap()
			w.wantState(0, changefeed.Normal, "")
			p.stop()
			p = w.start("a")
			after(10 * time.Second)
			if n := w.source.taken(); n != 1 {
				t.Errorf("%d snapshots", n)
			}
			p.stop()
		})
	}
}

// A sink that is recreated under its writer may get some events before the writer notices. The next
// owner must not take these for the stream, wherever the snapshot broke off.
func TestRemadeSinkGetsASnapshot(t *testing.T) {
	in(t, 1, func(w *world) {
		w.sink.store = "first"
		w.source.logs[0].add(10)
		w.create()
		p := w.start("a")
		after(10 * time.Second)
		w.sink.remake(0, "second")
		w.sink.set(func() {
			w.sink.failing = func(_ uint32, _ uint64, what string) error {
				if what != "write" {
					return nil
				}
				w.sink.set(func() { w.sink.failing = nil })
				return &torn{&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkBehind, What: "an offset went back"}, 1}
			}
		})
		w.source.slowRows, w.sink.batch = 2*time.Second, 1
		w.source.logs[0].add(1)
		after(4 * time.Second)
		if w.sink.count(0, "event") != 1 || w.sink.count(0, "rows") == 0 || w.sink.count(0, "end") != 0 {
			t.Fatalf("not within the snapshot: %+v", w.sink.records(0))
		}
		p.stop()
		p = w.start("b")
		after(30 * time.Second)
		w.source.logs[0].add(3)
		after(2 * time.Minute)
		w.wantOver(11)
		w.wantState(0, changefeed.Warning, changefeed.CodeGap)
		w.acceptGap()
		w.wantState(0, changefeed.Normal, "")
		p.stop()
	})
}

func TestEmptiedSinkStopsWithOnGapFail(t *testing.T) {
	in(t, 1, func(w *world) {
		w.failOnGap()
		w.source.logs[0].add(10)
		w.create()
		for taken := range 2 {
			p := w.start("a")
			after(time.Minute)
			p.stop()
			w.sink.remake(0, "")
			p = w.start("b")
			after(time.Minute)
			if w.wantState(0, changefeed.Failed, changefeed.CodeGap); w.source.taken() != taken {
				t.Errorf("%d snapshots before acceptance %d", w.source.taken(), taken+1)
			}
			w.acceptGap()
			w.source.logs[0].add(3)
			after(2 * time.Minute)
			w.wantState(0, changefeed.Normal, "")
			p.stop()
		}
	})
}

// A changefeed that ends at a position can't use a snapshot of a later state.
func TestEmptiedSinkWithTo(t *testing.T) {
	in(t, 1, func(w *world) {
		w.spec.To = "1-28"
		w.source.logs[0].add(10)
		w.create()
		p := w.start("a")
		after(10 * time.Second)
		p.stop()
		w.sink.remake(0, "")
		p = w.start("a")
		after(10 * time.Second)
		w.wantState(0, changefeed.Failed, changefeed.CodeSinkBehind)
		p.stop()
	})
}
