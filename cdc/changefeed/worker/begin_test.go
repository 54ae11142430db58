package worker

import (
	"errors"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

var errAway = errors.New("the broker is away")

// stuck makes every "open" or every "write" of the sink fail, as a broker does that can't be
// reached or accepts nothing.
func stuck(what string) func(uint32, uint64, string) error {
	return func(_ uint32, _ uint64, doing string) error {
		if doing == what {
			return errAway
		}
		return nil
	}
}

// "latest" is turned into a position once. Neither the next attempt nor the next owner starts
// further on, even if the sink never got anything.
func TestLatestIsSettledOnce(t *testing.T) {
	for _, what := range []string{"open", "write"} {
		t.Run(what, func(t *testing.T) {
			in(t, 1, func(w *world) {
				w.source.logs[0].add(5)
				w.spec.From = "latest"
				w.sink.failing = stuck(what)
				w.create()
				p := w.start("a")
				after(5 * time.Second)
				w.source.logs[0].add(3)
				after(time.Minute)
				p.stop()
				w.source.logs[0].add(4)
				w.sink.set(func() { w.sink.failing = nil })
				p = w.start("b")
				after(10 * time.Second)
				same(t, w.sink.stamps(0), w.source.logs[0].Stamps()[5:])
				if saved := w.wantState(0, changefeed.Normal, ""); saved.Began != "" {
					t.Errorf("still said to begin at %q, %s", saved.Began, saved.Position)
				}
				p.stop()
			})
		})
	}
}

// The start is saved before the sink is opened or gets anything.
func TestBeginIsSavedFirst(t *testing.T) {
	in(t, 1, func(w *world) {
		w.source.logs[0].add(5)
		w.spec.From = "latest"
		w.reg.failSaves(errors.New("etcd is away"))
		w.create()
		p := w.start("a")
		after(30 * time.Second)
		if n := w.sink.opensOf(0); n != 0 {
			t.Errorf("opened %d times", n)
		}
		w.source.logs[0].add(2)
		w.reg.failSaves(nil)
		after(10 * time.Second)
		same(t, w.sink.stamps(0), w.source.logs[0].Stamps()[5:])
		p.stop()
	})
}

// The log is held from the partition's start on, even before the sink could be opened.
func TestBeginIsHeld(t *testing.T) {
	in(t, 1, func(w *world) {
		log := w.source.logs[0]
		log.add(5)
		w.spec.From = "latest"
		w.sink.failing = stuck("open")
		w.create()
		p := w.start("a")
		after(15 * time.Second)
		want := log.Stamps()[4].Position
		if held := w.source.held(); len(held) != 1 || held[0] != want {
			t.Errorf("held after %v, want after %s", held, want)
		}
		p.stop()
	})
}

// As long as nothing was written, a changed From leads to a new start.
func TestBeginIsDefinedAnew(t *testing.T) {
	for from, first := range map[string]int{"earliest": 0, "latest": 5, "": 3} {
		in(t, 1, func(w *world) {
			log := w.source.logs[0]
			log.add(5)
			w.spec.From = "latest"
			w.sink.failing = stuck("open")
			w.create()
			p := w.start("a")
			after(5 * time.Second)
			w.sink.set(func() { w.sink.failing = nil })
			if from == "" {
				from = log.Stamps()[3].Position.String()
			}
			w.update(func(s *changefeed.Spec) { s.From = from })
			after(5 * time.Second)
			log.add(2)
			after(5 * time.Second)
			same(t, w.sink.stamps(0), log.Stamps()[first:])
			p.stop()
		})
	}
}

// If the log loses its beginning while the sink is away, the loss is noticed. The partition doesn't
// simply start later.
func TestEarliestIsSettledOnce(t *testing.T) {
	in(t, 1, func(w *world) {
		log := w.source.logs[0]
		log.add(9)
		w.sink.failing = stuck("write")
		w.create()
		p := w.start("a")
		after(5 * time.Second)
		// A batch that is on its way has all events, so it must fail before the sink comes back.
		w.sink.set(func() { w.sink.failing = func(uint32, uint64, string) error { return errAway } })
		after(time.Second)
		log.replica.Truncate(6)
		w.sink.set(func() { w.sink.failing = nil })
		after(time.Minute)
		if n := w.source.taken(); n != 1 {
			t.Errorf("%d snapshots of what the log lost", n)
		}
		p.stop()
	})
}

// The sink's end takes precedence over the saved start, and an earlier end doesn't count as a loss.
func TestStartOfBegan(t *testing.T) {
	chain := event.Chain{7}
	began := changefeed.Progress{Position: at(20), Chain: chain, Began: "latest"}
	first := changefeed.Progress{Began: "earliest"}
	there := changefeed.Place{After: at(20), Chain: chain, ChainKnown: true}
	forced := began
	forced.Forced = true
	for _, c := range []struct {
		name  string
		p     changefeed.Progress
		r     changefeed.Resume
		want  changefeed.Place
		began string
	}{
		{name: "an empty sink", p: began, want: there, began: "latest"},
		{name: "a sink with something before", p: began, r: changefeed.Resume{Known: true, After: at(10)}, want: changefeed.Place{After: at(10)}},
		{name: "within a first snapshot", p: began, r: changefeed.Resume{Known: true, InSnapshot: true}, want: there, began: "latest"},
		{name: "a part of the first event", p: began, r: changefeed.Resume{Known: true}, want: changefeed.Place{From: "earliest", ChainKnown: true}},
		{name: "the very beginning", p: first, want: changefeed.Place{From: "earliest", ChainKnown: true}, began: "earliest"},
		{name: "set by hand", p: forced, r: changefeed.Resume{Known: true, After: at(30)}, want: there, began: "latest"},
	} {
		s, err := startOf(&changefeed.Spec{ID: "f", From: "latest"}, 1, &c.p, c.r)
		if err != nil || s.at != c.want || s.began != c.began || s.behind != "" || s.rewind != c.p.Forced {
			t.Errorf("%s: %+v, %v", c.name, s, err)
		}
	}
}
