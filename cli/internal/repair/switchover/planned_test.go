package switchover_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// Under load, no acknowledged write is lost. The switch waits for the syncer from the second
// cluster to the first, which then replicates all later writes.
func TestSwitchover(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		pairtest.Carry(t, w.A, w.B)
		pairtest.MustSet(t, w.A, "before", "1")
		pairtest.Arrives(t, w.B, "before", "1")
		counts := make(chan int, 4)
		// One client writes at full speed during the check, too.
		for i, pause := range []func(context.Context){func(context.Context) {}, w.breathe, w.breathe, w.breathe} {
			go load(pairtest.Context(t), w.A, fmt.Sprintf("load%d", i), pause, counts)
		}
		asked := false
		o := w.options(t, w.A, w.B, func(l switchover.Line) {
			if l.Step == "reverse" && strings.Contains(l.Message, "zankv-cdc sync --source "+w.B.GRPC+" --target "+w.A.GRPC) && !asked {
				asked = true
				pairtest.Carry(t, w.B, w.A)
			}
		})
		if err := switchover.Planned(pairtest.Context(t), o); err != nil {
			t.Fatal(err)
		}
		for range 4 {
			n := <-counts
			if n == 0 {
				t.Error("nothing was written under way")
			}
		}
		for i := range 4 {
			for n := 0; ; n++ {
				key := fmt.Sprintf("load%d:%d", i, n)
				want, err := w.A.Client.Get(t.Context(), key).Result()
				if err != nil {
					break
				}
				if got, err := w.B.Client.Get(t.Context(), key).Result(); err != nil || got != want {
					t.Fatalf("%s: %q, %v", key, got, err)
				}
			}
		}
		if !asked || !pairtest.ClosedTo(t, w.A) || pairtest.ClosedTo(t, w.B) {
			t.Errorf("asked %v, a closed %v, b closed %v", asked, pairtest.ClosedTo(t, w.A), pairtest.ClosedTo(t, w.B))
		}
		pairtest.MustSet(t, w.B, "after", "2")
		pairtest.Arrives(t, w.A, "after", "2")
		if err := switchover.Planned(pairtest.Context(t), o); err != nil {
			t.Errorf("once more: %v", err)
		}
		if err := switchover.Abort(pairtest.Context(t), o); failure.Of(err).Code != failure.Refused {
			t.Errorf("going back: %v", err)
		}
	})
}

var steps = []string{"check", "stop-writes", "catch-up", "verify", "stop-feed", "adopt", "reverse", "open"}

// Wherever the process dies, the same command switches in the end. Clients can never write to both
// clusters, and lose nothing. The test switches over and back with the same syncers.
func TestKilled(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		pairtest.Carry(t, w.A, w.B)
		pairtest.Carry(t, w.B, w.A)
		from, to := w.A, w.B
		for _, killed := range steps {
			key := "k" + killed
			pairtest.MustSet(t, from, key, "1")
			both := false
			look := func(l switchover.Line) {
				if l.State == switchover.Done || l.State == switchover.Undone {
					both = both || !pairtest.ClosedTo(t, from) && !pairtest.ClosedTo(t, to)
				}
			}
			w.died(t, from, to, func(l switchover.Line) bool {
				look(l)
				return l.Step == killed && l.State == switchover.Done
			})
			if err := switchover.Planned(pairtest.Context(t), w.options(t, from, to, look)); err != nil {
				t.Fatalf("%s: once more: %v", killed, err)
			}
			if got := to.Client.Get(t.Context(), key).Val(); got != "1" || both || !pairtest.ClosedTo(t, from) || pairtest.ClosedTo(t, to) {
				t.Fatalf("%s: %q, both open %v", killed, got, both)
			}
			pairtest.MustSet(t, to, key, "2")
			pairtest.Arrives(t, from, key, "2")
			from, to = to, from
		}
	})
}

// After an interruption at any step, clients write to the first cluster as before, and their writes
// reach the second. The same is true after an abort if the process died.
func TestAborted(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		pairtest.Carry(t, w.A, w.B)
		pairtest.Carry(t, w.B, w.A)
		asBefore := func(value string) {
			t.Helper()
			if pairtest.ClosedTo(t, w.A) || !pairtest.ClosedTo(t, w.B) {
				t.Fatalf("%s: it isn't as before", value)
			}
			pairtest.MustSet(t, w.A, "after", value)
			pairtest.Arrives(t, w.B, "after", value)
		}
		for _, killed := range steps[1 : len(steps)-1] {
			pairtest.MustSet(t, w.A, "k", killed)
			ctx, interrupt := context.WithCancel(pairtest.Context(t))
			err := switchover.Planned(ctx, w.options(t, w.A, w.B, func(l switchover.Line) {
				if l.Step == killed && l.State == switchover.Done {
					interrupt()
				}
			}))
			interrupt()
			if err == nil || !strings.Contains(failure.Of(err).Action, "Clients can write to dc-a again") {
				t.Fatalf("%s: %+v", killed, failure.Of(err))
			}
			asBefore("interrupted after " + killed)
			w.died(t, w.A, w.B, func(l switchover.Line) bool { return l.Step == killed && l.State == switchover.Done })
			if !pairtest.ClosedTo(t, w.A) {
				t.Fatalf("%s: it was open", killed)
			}
			if err := switchover.Abort(pairtest.Context(t), w.options(t, w.A, w.B, nil)); err != nil {
				t.Fatalf("%s: %v", killed, err)
			}
			asBefore("died after " + killed)
		}
		if err := switchover.Planned(pairtest.Context(t), w.options(t, w.A, w.B, nil)); err != nil {
			t.Fatal(err)
		}
	})
}

// A dry run changes neither the clusters nor the disk.
func TestDry(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		pairtest.Carry(t, w.A, w.B)
		pairtest.MustSet(t, w.A, "k", "1")
		pairtest.Arrives(t, w.B, "k", "1")
		var said []string
		o := w.options(t, w.A, w.B, func(l switchover.Line) {
			if l.State == switchover.Proposed {
				said = append(said, l.Step)
			}
		})
		o.DryRun = true
		if err := switchover.Planned(pairtest.Context(t), o); err != nil || !slices.Equal(said, steps[1:]) {
			t.Errorf("%v: %q", err, said)
		}
		if all, err := os.ReadDir(w.dir); err != nil || len(all) > 0 || pairtest.ClosedTo(t, w.A) || !pairtest.ClosedTo(t, w.B) {
			t.Errorf("it has changed something: %v, %v", all, err)
		}
	})
}

func refusal(t *testing.T, err error, words string) {
	t.Helper()
	if f := failure.Of(err); err == nil || f.Code != failure.Refused || !strings.Contains(f.Message, words) {
		t.Errorf("want a refusal with %q, got %v", words, err)
	}
}

// An unsafe switch isn't begun.
func TestRefused(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		w.B.SetClosed(t, false)
		refusal(t, switchover.Planned(pairtest.Context(t), w.options(t, w.A, w.B, nil)), "clients can write to dc-b")
		w.B.SetClosed(t, true)
		refusal(t, switchover.Planned(pairtest.Context(t), w.options(t, w.B, w.A, nil)), "clients can write to dc-a")
		w.A.SetClosed(t, true)
		refusal(t, switchover.Planned(pairtest.Context(t), w.options(t, w.B, w.A, nil)), "no syncer has ever replicated")
		o := w.options(t, w.A, w.A, nil)
		if err := switchover.Planned(pairtest.Context(t), o); failure.Of(err).Code != failure.Invalid {
			t.Errorf("to itself: %v", err)
		}
		w.A.SetClosed(t, false)
		pairtest.MustSet(t, w.A, "k", "1") // no syncer carries this write
		o = w.options(t, w.A, w.B, nil)
		o.MaxLag = 1
		refusal(t, switchover.Planned(pairtest.Context(t), o), "behind dc-a")
		if pairtest.ClosedTo(t, w.A) {
			t.Error("it was begun")
		}
	})
}

// A switch between clusters that differ is refused unless it is forced. It can be aborted.
func TestDiffer(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		pairtest.Carry(t, w.A, w.B)
		w.B.SetClosed(t, false)
		pairtest.MustSet(t, w.B, "only", "here")
		w.B.SetClosed(t, true)
		err := switchover.Planned(pairtest.Context(t), w.options(t, w.A, w.B, nil))
		refusal(t, err, `step check: namespace default differs between dc-a and dc-b: "only"`)
		o := w.options(t, w.A, w.B, nil)
		o.Verify, o.NoReverse = switchover.VerifyFull, true
		err = switchover.Planned(pairtest.Context(t), o)
		refusal(t, err, "step verify: namespace default differs between dc-a and dc-b: in 1 of 16384 hash slots")
		if !strings.Contains(failure.Of(err).Action, "Clients can write to dc-a again") || pairtest.ClosedTo(t, w.A) {
			t.Errorf("%+v", failure.Of(err))
		}
		o.Verify, o.Force = switchover.VerifyBefore, true
		if err := switchover.Planned(pairtest.Context(t), o); err != nil || pairtest.ClosedTo(t, w.B) {
			t.Fatal(err)
		}
	})
}

// Nobody can open the first cluster by hand in the middle. If somebody closes it by hand, which ends the
// switch, and opens it then, the second one stays closed.
func TestOpenedMeanwhile(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		pairtest.Carry(t, w.A, w.B)
		o := w.options(t, w.A, w.B, func(l switchover.Line) {
			if l.Step == "verify" && l.State == switchover.Done {
				_, err := w.A.Peer.SetRole(pairtest.Context(t), "default", false)
				refusal(t, err, "a switchover to dc-b is under way")
				w.A.SetClosed(t, true)
				w.A.SetClosed(t, false)
				pairtest.MustSet(t, w.A, "k", "1")
			}
		})
		o.NoReverse = true
		if f := failure.Of(switchover.Planned(pairtest.Context(t), o)); f.Code != failure.Conflict {
			t.Errorf("%+v", f)
		}
		if pairtest.ClosedTo(t, w.A) || !pairtest.ClosedTo(t, w.B) {
			t.Error("it isn't as before")
		}
	})
}

// A second operator finishes the switch while the first one's run checks. That run must not move the start of
// the reverse link past the writes that clients have made since.
func TestOvertakenDuringCheck(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		pairtest.Carry(t, w.A, w.B)
		overtake := sync.OnceFunc(func() {
			second := w.options(t, w.A, w.B, nil)
			second.File, second.NoReverse = second.File+".second", true
			if err := switchover.Planned(pairtest.Context(t), second); err != nil {
				t.Error(err)
			}
			pairtest.MustSet(t, w.B, "after", "1")
		})
		first := w.options(t, w.A, w.B, func(switchover.Line) { overtake() })
		first.Verify, first.Timeout = switchover.VerifyNone, 5*time.Second
		if err := switchover.Planned(pairtest.Context(t), first); err != nil {
			t.Error(err)
		}
		pairtest.Carry(t, w.B, w.A)
		pairtest.Arrives(t, w.A, "after", "1")
	})
}

// Clients that try both clusters lose nothing while they are moved to and fro, with syncers running
// in both directions all the time.
func TestToAndFro(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		pairtest.Carry(t, w.A, w.B)
		pairtest.Carry(t, w.B, w.A)
		ctx, stop := context.WithCancel(pairtest.Context(t))
		defer stop()
		const clients = 4
		var written [clients]int
		var all sync.WaitGroup
		for i := range clients {
			all.Go(func() { written[i] = w.roam(ctx, t, fmt.Sprint("client", i)) })
		}
		from, to := w.A, w.B
		for range 2 {
			if err := switchover.Planned(pairtest.Context(t), w.options(t, from, to, nil)); err != nil {
				t.Fatal(err)
			}
			from, to = to, from
		}
		stop()
		all.Wait()
		hasAll := func(s *pairtest.Side) {
			for i, n := range written {
				if got := s.Client.SCard(t.Context(), fmt.Sprint("client", i)).Val(); n == 0 || got < int64(n) {
					t.Errorf("%s has %d of %d writes of client %d", s.ID, got, n, i)
				}
			}
		}
		hasAll(from) // clients write to it, so nothing may be on its way there
		pairtest.AllArrives(t, from, to)
		hasAll(to)
	})
}
