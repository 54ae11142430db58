package iobudget

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// world is a disk that serves requests in order, with a budget and a light client.
type world struct {
	*Budget
	t       *testing.T
	ctx     context.Context
	running sync.WaitGroup

	mu             sync.Mutex
	speed          float64 // 1 is 3000 operations and 125 MiB a second
	free, granted  time.Time
	busy           time.Duration
	waits          []time.Duration // of the light client
	written, limit uint64
	most           uint64  // the operator's bound of limit
	tokens         float64 // bytes that the limiter has issued, and that no thread has taken yet
	owed           float64 // bytes that compactions have yet to write
}

const stallAt = 2 << 30

func run(t *testing.T, scene func(w *world)) {
	runEmpty(t, func(w *world) {
		w.repeat(4, func() {
			began := time.Now()
			w.write(100)
			w.locked(func() { w.waits = append(w.waits, time.Since(began)) })
			time.Sleep(20 * time.Millisecond)
		})
		time.Sleep(time.Second)
		scene(w)
	})
}

// runEmpty runs a scene without the light client.
func runEmpty(t *testing.T, scene func(w *world)) {
	testkit.Bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		w := &world{Budget: New(128), t: t, ctx: ctx, speed: 1, limit: Unlimited, most: Unlimited}
		defer w.running.Wait()
		defer cancel()
		w.running.Go(func() { w.Run(ctx, w) })
		synctest.Wait()
		scene(w)
	})
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) Written() (n uint64) { w.locked(func() { n = w.written }); return n }
func (w *world) Debt() (d float64)   { w.locked(func() { d = min(max(w.owed, 0)/stallAt, 1) }); return d }
func (w *world) Most() (n uint64)    { w.locked(func() { n = w.most }); return n }
func (w *world) Limit(n uint64)      { w.locked(func() { w.limit = n }) }

func (w *world) repeat(goroutines int, do func()) {
	for range goroutines {
		w.running.Go(func() {
			for w.ctx.Err() == nil {
				do()
			}
		})
	}
}

func (w *world) use(bytes int) (took time.Duration) {
	w.locked(func() {
		serving := time.Duration(max(1.0/3000, float64(bytes)/(125<<20)) / w.speed * 1e9)
		took = max(time.Until(w.free), 0) + serving
		w.free, w.busy = time.Now().Add(took), w.busy+serving
	})
	time.Sleep(took + time.Millisecond)
	return took + time.Millisecond
}

func (w *world) write(bytes int) {
	admitted := make(chan func(), 1)
	w.AdmitWrites(bytes, func(end func()) { admitted <- end })
	defer (<-admitted)()
	w.NoteSync(int64(bytes), w.use(bytes))
}

func (w *world) read() {
	defer w.ForRead(Batch).End()
	w.NoteRead(w.use(8 << 10))
}

func (w *world) compact(threads int) {
	w.repeat(threads, w.compactStep)
}

// compactStep passes a limiter like RocksDB's. That issues the tokens for 10 ms at once, and never takes them back.
func (w *world) compactStep() {
	const refill = 10 * time.Millisecond
	var pause time.Duration
	w.locked(func() {
		for w.tokens < StepBytes {
			w.granted = time.Now().Add(max(time.Until(w.granted.Add(refill)), 0))
			w.tokens += float64(w.limit) * refill.Seconds()
		}
		w.tokens, pause = w.tokens-StepBytes, time.Until(w.granted)
	})
	time.Sleep(pause)
	w.use(StepBytes)
	w.locked(func() { w.written, w.owed = w.written+StepBytes, max(w.owed-StepBytes, 0) })
}

// want lets the budget settle, and then checks the light client's p99 and the share of the time that the disk works.
func (w *world) want(p99 time.Duration, busy float64) {
	w.t.Helper()
	const watched = 8 * time.Second
	time.Sleep(3 * time.Second)
	w.locked(func() { w.waits, w.busy = nil, 0 })
	time.Sleep(watched)
	w.locked(func() {
		slices.Sort(w.waits)
		if got, share := w.waits[len(w.waits)*99/100], w.busy.Seconds()/watched.Seconds(); got > p99 || share < busy {
			w.t.Errorf("p99 is %v, and the disk works %.2f of the time; want %v and %.2f", got, share, p99, busy)
		}
	})
}

func TestWindowFollowsTheDisk(t *testing.T) {
	run(t, func(w *world) {
		w.repeat(128, w.read)
		w.want(10*time.Millisecond, 0.95)
		if s := w.Strain(); s.Operations < 1500 || !s.ByOperations() {
			t.Errorf("the strain is %+v", s)
		}
		for _, speed := range []float64{3, 0.7} {
			w.locked(func() { w.speed = speed })
			w.want(10*time.Millisecond, 0.95)
		}
	})
}

//zankv:test system
func TestLastingQueueDoesNotBecomeUsual(t *testing.T) {
	run(t, func(w *world) {
		w.repeat(128, w.read)
		time.Sleep(7 * usualFor)
		w.want(10*time.Millisecond, 0.95)
	})
}

func TestNoClassStarves(t *testing.T) {
	run(t, func(w *world) {
		steps := map[bool]int{}
		w.repeat(64, w.read)
		for _, urgent := range []bool{true, false} {
			w.repeat(16, func() {
				w.Step(urgent, func() { w.use(StepBytes) })
				w.locked(func() { steps[urgent]++ })
			})
		}
		w.want(20*time.Millisecond, 0.95)
		w.locked(func() {
			if least := 11 * (20 << 20) / StepBytes; steps[true] < least || steps[false] < least/4 {
				t.Errorf("steps by urgency: %v", steps)
			}
		})
	})
}

func TestManyCompactionsGiveWay(t *testing.T) {
	run(t, func(w *world) {
		w.compact(16)
		w.want(25*time.Millisecond, 0.7)
	})
}

// The limiter must not hold tokens from a quiet time, or from a moment of full debt.
func TestCompactionsGiveWayAtOnce(t *testing.T) {
	for name, before := range map[string]func(w *world){
		"at the start":       func(*world) {},
		"after a quiet time": func(*world) { time.Sleep(time.Minute) },
		"after a stall": func(w *world) {
			w.repeat(32, w.read)
			w.locked(func() { w.owed = 2 * stallAt })
			time.Sleep(time.Second)
			for range 50 {
				w.compactStep()
			}
			w.locked(func() { w.owed = 0 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				before(w)
				w.compact(16)
				time.Sleep(time.Second)
				w.locked(func() { w.waits = nil })
				time.Sleep(2 * time.Second)
				w.locked(func() {
					slices.Sort(w.waits)
					if median := w.waits[len(w.waits)/2]; median > 15*time.Millisecond {
						t.Errorf("a light write takes %v; the limiter has %.0f tokens", median, w.tokens)
					}
				})
			})
		})
	}
}

func TestFastDiskFlushesAtFullSpeed(t *testing.T) {
	run(t, func(w *world) {
		w.locked(func() { w.speed = 40 })
		w.compact(4) // each step takes about 1.05 ms
		time.Sleep(5 * time.Second)
		if got, unlimited := float64(w.Written()), 4*StepBytes*5/1.05e-3; got < 0.97*unlimited {
			t.Errorf("compactions wrote %.0f bytes, want about %.0f", got, unlimited)
		}
	})
}

func TestFastDiskLimitsNothing(t *testing.T) {
	run(t, func(w *world) {
		w.locked(func() { w.speed, w.owed = 40, 100*stallAt })
		w.repeat(64, w.read)
		w.compact(4)
		w.use(400 << 20) // a hiccup
		time.Sleep(time.Second)
		before := w.Written()
		time.Sleep(time.Second)
		used := w.Written() - before
		w.locked(func() {
			if w.limit < 3*used || w.Tight() || w.ForStep(Sweep) != (Turn{}) {
				t.Errorf("compactions write %d bytes a second, and may write %d; tight: %t", used, w.limit, w.Tight())
			}
		})
		w.window.mu.Lock()
		defer w.window.mu.Unlock()
		if w.window.size < 64 {
			t.Errorf("the window has %d reads", w.window.size)
		}
	})
}

func TestHeavyWritersTakeTurns(t *testing.T) {
	run(t, func(w *world) {
		for range 2 {
			w.AdmitWrites(heavyRoom, func(func()) {}) // their partition hangs
		}
		w.repeat(32, func() { w.write(500 << 10) })
		w.want(20*time.Millisecond, 0.95)
	})
}

// Each written byte costs five more in compactions, so the disk takes about 20 MiB a second.
func TestWritersSlowDownBeforeAStall(t *testing.T) {
	run(t, func(w *world) {
		const pipeline = 200 << 10
		sent := 0
		w.compact(2)
		w.repeat(8, func() {
			w.write(pipeline)
			w.locked(func() { w.owed, sent = w.owed+5*pipeline, sent+pipeline })
		})
		for second := range 60 {
			time.Sleep(time.Second)
			w.locked(func() {
				if sent < 4<<20 || w.owed >= stallAt {
					t.Errorf("second %d: %d bytes were written, and %.0f are owed", second, sent, w.owed)
				}
				sent = 0
			})
		}
		w.want(20*time.Millisecond, 0.9)
		if s := w.Strain(); s.Bytes < 80<<20 || s.ByOperations() {
			t.Errorf("the strain is %+v", s)
		}
	})
}
