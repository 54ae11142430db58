package iobudget

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The tests here ask three questions about each decision of the budget. Which setting or consumer can it override?
// Which evidence ends it? Does Strain, the source of the finding disk-saturated, show it without a gap?

// alertFor is longer than the "for" of the alert ZanKVDiskSaturated. One look without the finding restarts that.
const alertFor = 11 * time.Minute

// groupCommit is a log that syncs all waiting writes at once.
type groupCommit struct {
	*world
	appends chan appended
}

type appended struct {
	bytes  int
	synced chan struct{}
}

func (w *world) openLog() *groupCommit {
	l := &groupCommit{w, make(chan appended, 1000)}
	w.repeat(1, func() {
		var group []appended
		select {
		case a := <-l.appends:
			group = append(group, a)
		case <-w.ctx.Done():
			return
		}
		bytes := group[0].bytes
		for range len(l.appends) {
			a := <-l.appends
			group, bytes = append(group, a), bytes+a.bytes
		}
		w.NoteSync(int64(bytes), w.use(bytes))
		for _, a := range group {
			close(a.synced)
		}
	})
	return l
}

// write asks the budget as a partition does.
func (l *groupCommit) write(bytes int) {
	if l.Tight() {
		admitted := make(chan func(), 1)
		l.AdmitWrites(bytes, func(end func()) { admitted <- end })
		defer (<-admitted)()
	}
	a := appended{bytes, make(chan struct{})}
	l.appends <- a
	select {
	case <-a.synced:
	case <-l.ctx.Done():
	}
}

// until repeats do until the returned function is called.
func (w *world) until(goroutines int, do func()) (stop func()) {
	var stopped atomic.Bool
	for range goroutines {
		w.running.Go(func() {
			for w.ctx.Err() == nil && !stopped.Load() {
				do()
			}
		})
	}
	return func() { stopped.Store(true) }
}

// wantStrain looks four times a second for so long, and wants a strain at each look, or at none.
func (w *world) wantStrain(want bool, lasting time.Duration) {
	w.t.Helper()
	for began := time.Now(); time.Since(began) < lasting; time.Sleep(250 * time.Millisecond) {
		synctest.Wait() // the budget ends an interval at this instant
		if s := w.Strain(); (s != Strain{}) != want {
			w.t.Fatalf("after %v, the strain is %+v; want one: %t", time.Since(began), s, want)
		}
	}
}

// wantFree checks that the budget lets go and stays so.
func (w *world) wantFree() {
	w.t.Helper()
	time.Sleep(tightFor + 30*time.Second)
	if w.Tight() {
		w.t.Error("the disk is still tight")
	}
	w.wantStrain(false, 10*time.Second)
}

// Heavy writers fill the disk. Their syncs are all large, and a rare light write rides in them. Turns override no
// setting, and light writers take none. They end when the disk has had no queue for tightFor.
//
//zankv:test system
func TestTurnsShowWhileTheyLast(t *testing.T) {
	for name, c := range map[string]struct {
		writers, bytes int
		speed          float64
		cold           bool // the load is there before the disk's usual latency is known
	}{
		"pipelines":       {writers: 16, bytes: 126 << 10, speed: 0.08},
		"from the start":  {writers: 16, bytes: 126 << 10, speed: 0.08, cold: true},
		"a bulk load":     {writers: 16, bytes: 1 << 20, speed: 1},
		"a single writer": {writers: 1, bytes: 2 << 20, speed: 0.08},
	} {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, func(w *world) {
				w.locked(func() { w.speed = c.speed })
				log := w.openLog()
				w.repeat(1, func() { log.write(100); time.Sleep(time.Second) })
				if !c.cold {
					w.wantStrain(false, 10*time.Second)
				}
				w.repeat(c.writers, func() { log.write(c.bytes); time.Sleep(time.Millisecond) })
				time.Sleep(15 * time.Second)
				w.wantStrain(true, alertFor)
				if s := w.Strain(); s.ByOperations() || s.ByBound {
					t.Errorf("the strain is %+v, want one by bytes", s)
				}
				admitted := false
				if w.AdmitWrites(100, func(end func()) { admitted = true; end() }); !admitted {
					t.Error("a light write waits")
				}
				// The finding's remedy. The writers stay, and their turns alone must not keep the disk tight.
				w.locked(func() { w.speed *= 100 })
				w.wantFree()
			})
		})
	}
}

func TestLongSyncsAloneAreNoStrain(t *testing.T) {
	for name, load := range map[string]func(w *world, log *groupCommit){
		"large values now and then": func(_ *world, log *groupCommit) {
			log.write(8 << 20)
			time.Sleep(200 * time.Millisecond)
		},
		"hiccups": func(w *world, log *groupCommit) {
			w.running.Go(func() { w.use(100 << 20) })
			for range 500 {
				log.write(200 << 10)
			}
		},
		"a disk whose every sync is slow": func(w *world, _ *groupCommit) {
			for _, bytes := range []int64{100, 100, 200 << 10} {
				time.Sleep(30 * time.Millisecond)
				w.NoteSync(bytes, 30*time.Millisecond)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, func(w *world) {
				log := w.openLog()
				w.repeat(1, func() { load(w, log) })
				for range 600 {
					if time.Sleep(100 * time.Millisecond); w.Tight() {
						t.Fatal("the disk is tight")
					}
				}
				w.wantStrain(false, time.Second)
			})
		})
	}
}

// Each written byte costs five more in compactions. The disk could take them, but the operator's bound is lower.
// That bound holds whatever the debt, so writers pause. The pauses end when compactions have caught up.
func TestPausesKeepAndNameTheOperatorsBound(t *testing.T) {
	const bound, pipeline = 16 << 20, 200 << 10
	run(t, func(w *world) {
		w.locked(func() { w.most = bound })
		w.compact(2)
		w.repeat(8, func() {
			w.write(pipeline)
			w.locked(func() { w.owed += 5 * pipeline })
			time.Sleep(100 * time.Millisecond)
		})
		time.Sleep(time.Minute)
		before := w.Written()
		w.wantStrain(true, 2*usualFor)
		if got := float64(w.Written()-before) / (2 * usualFor).Seconds(); got > 1.01*bound {
			t.Errorf("compactions write %.0f bytes a second, want at most %d", got, bound)
		}
		if s := w.Strain(); !s.ByBound {
			t.Errorf("the strain is %+v, want one by the bound", s)
		}
		w.locked(func() { w.most, w.speed = Unlimited, 10 })
		time.Sleep(30 * time.Second) // the pauses shrink gradually
		w.wantFree()
	})
}

// A batch job reads more than the disk can. The window delays a consumer that catches up, but leaves it its share. It
// opens when the queue is gone.
func TestNarrowWindowShowsWhileItLasts(t *testing.T) {
	run(t, func(w *world) {
		var steps atomic.Int64
		stop := w.until(64, w.read)
		stopConsumer := w.until(1, func() { w.Step(true, func() { w.use(StepBytes); steps.Add(1) }) })
		time.Sleep(15 * time.Second)
		steps.Store(0)
		w.wantStrain(true, 3*usualFor)
		if got := float64(steps.Load()*StepBytes) / (3 * usualFor).Seconds(); got < 20<<20 {
			t.Errorf("the consumer reads %.0f bytes a second", got)
		}
		stop()
		stopConsumer()
		w.wantFree()
	})
}

// The cut of compactions overrides no setting. It delays no client, so it is no strain. It ends with the queue, and
// yields to their debt.
func TestCutOfCompactionsEnds(t *testing.T) {
	for name, end := range map[string]func(w *world){
		"a faster disk": func(w *world) { w.speed = 10 },
		"debt":          func(w *world) { w.owed = 100 * stallAt },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				limit := func() (n uint64) { w.locked(func() { n = w.limit }); return n }
				w.compact(16)
				w.wantStrain(false, 15*time.Second)
				if limit() > 200<<20 {
					t.Fatalf("compactions may write %d bytes a second, want a cut", limit())
				}
				w.locked(func() { end(w) })
				if time.Sleep(5 * time.Second); limit() < 400<<20 {
					t.Errorf("compactions may still write only %d bytes a second", limit())
				}
			})
		})
	}
}

// A load that wavers around the limit must not restart the alert.
func TestStrainOutlastsShortBreaks(t *testing.T) {
	var m strainMeter
	for i := range 100 * strainIntervals {
		m.add(i%200 < 110, false, 0, 1) // 5.5 s of each 10
		if i > 5*strainIntervals && !m.shown {
			t.Fatalf("no strain in interval %d, at a share of %.2f", i, m.held)
		}
	}
}
