package iobudget

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	interval = 50 * time.Millisecond
	// tolerated is the wanted time in the disk's queue. Some is needed to keep the disk busy.
	tolerated = 4 * time.Millisecond
	// A sync of more than smallSync bytes takes time by its size.
	smallSync = 128 << 10
	// The disk counts as tight for tightFor after it has had a queue twice within againWithin. Any disk has a hiccup.
	tightFor, againWithin = 30 * time.Second, 2 * time.Second
	// Once in each usualFor, a tight disk's window is at its least for drainFor. Otherwise a lasting queue would become
	// the usual latency.
	drainFor = 3 * interval
	// A disk is slow if a small operation usually takes slowFrom.
	slowFrom = 500 * time.Microsecond
)

// Budget is the budget of one process.
type Budget struct {
	window      window
	writers     writers
	tight, slow atomic.Bool

	mu struct {
		sync.Mutex
		syncs, reads queueMeter
		backlog      backlogMeter
		now          traffic // of this interval
		strain       strainMeter
	}

	// Run owns the rest.
	queuedAt, tightAt time.Time
	upkeep            upkeepRate
}

// traffic counts what an interval has given the disk.
type traffic struct{ operations, logBytes float64 }

// New returns a budget. It adapts while Run runs. mostReads is the number of reads that the engine can have under
// way. With a larger window, reads would wait in the engine, where none overtakes.
func New(mostReads int) *Budget {
	return &Budget{
		window:  window{size: firstWindow, most: max(mostReads, leastWindow)},
		writers: writers{room: semaphore.NewWeighted(heavyRoom)},
	}
}

// Tight reports whether the disk has had a queue lately.
func (b *Budget) Tight() bool { return b != nil && b.tight.Load() }

// Slow reports whether the disk has the latency of a network disk, even without a queue.
func (b *Budget) Slow() bool { return b != nil && b.slow.Load() }

// Turn is the right to use the disk. The zero Turn holds nothing.
type Turn struct {
	w     *window
	class Class
	cost  int
}

// End gives the turn back.
func (t Turn) End() {
	if t.w != nil {
		t.w.leave(t.class, t.cost)
	}
}

// ForRead waits for a turn to read a block.
func (b *Budget) ForRead(c Class) Turn {
	if b == nil {
		return Turn{}
	}
	b.window.enter(c, 1)
	return Turn{&b.window, c, 1}
}

// ForStep waits for a turn to move up to StepBytes. Unless the disk is tight, that costs one atomic load.
func (b *Budget) ForStep(c Class) Turn {
	if !b.Tight() {
		return Turn{}
	}
	b.window.enter(c, stepCost)
	return Turn{&b.window, c, stepCost}
}

// Step calls do in a turn of CatchUp if the step is urgent, and otherwise of Sweep.
func (b *Budget) Step(urgent bool, do func()) {
	class := Sweep
	if urgent {
		class = CatchUp
	}
	defer b.ForStep(class).End()
	do()
}

// NoteRead takes the time that a read of a block has waited for the disk.
func (b *Budget) NoteRead(took time.Duration) {
	if b == nil || took == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.now.operations++
	b.mu.reads.add(took)
}

// NoteSync takes the size and the time of a sync of the log.
func (b *Budget) NoteSync(bytes int64, took time.Duration) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := &b.mu.now
	now.operations, now.logBytes = now.operations+1, now.logBytes+float64(bytes)
	b.mu.backlog.add(time.Now(), bytes <= smallSync, took, b.mu.syncs.usual())
	if bytes <= smallSync {
		b.mu.syncs.add(took)
	}
}

// Run adapts the limits until ctx ends.
func (b *Budget) Run(ctx context.Context, upkeep Upkeep) {
	b.upkeep.set(upkeep, leastUpkeep)
	defer upkeep.Limit(upkeep.Most())
	for last := time.Now(); wait.For(ctx, interval) == nil; {
		now := time.Now()
		b.adapt(now, now.Sub(last).Seconds(), upkeep)
		last = now
	}
}

// adapt ends an interval of so many seconds.
func (b *Budget) adapt(now time.Time, seconds float64, upkeep Upkeep) {
	b.mu.Lock()
	syncLoad, syncsKnown := b.mu.syncs.take(now)
	readLoad, readsKnown := b.mu.reads.take(now)
	load, seen, backlog := max(syncLoad, readLoad), b.mu.now, b.mu.backlog.exists(now)
	b.mu.now = traffic{}
	b.slow.Store(cmp.Or(b.mu.reads.usual(), b.mu.syncs.usual()) >= slowFrom)
	b.mu.Unlock()
	if load > 1 || backlog || b.writers.pausing() {
		if now.Sub(b.queuedAt) < againWithin {
			b.tightAt = now
		}
		b.queuedAt = now
	}
	tight, debt := now.Sub(b.tightAt) < tightFor, 0.0
	if b.tight.Store(tight); tight || b.Slow() && b.writers.recent > leastBytesPerSecond {
		debt = upkeep.Debt()
	}
	factor := 1.0 // without samples, as when no client is there, the window grows slowly
	if tight && now.Sub(now.Truncate(usualFor)) < drainFor {
		factor = 0
	} else if syncsKnown || readsKnown {
		factor = min(2/(1+load), 1.5)
	}
	waited := b.window.resize(factor)
	written := b.upkeep.measure(upkeep, seconds)
	b.upkeep.adjust(upkeep, written, tight, load, debt)
	b.writers.adjust(seen.logBytes/seconds, debt)
	bounded := b.writers.pausing() && b.upkeep.atBound(upkeep)
	b.mu.Lock()
	defer b.mu.Unlock()
	// Clients wait in four places: for the window, for their turn, in their pause, and for the log itself.
	held := tight && waited || b.writers.queued.Load() > 0 || b.writers.pausing() || backlog
	b.mu.strain.add(held, bounded, seen.operations/seconds, seen.logBytes/seconds+written)
	b.writers.diskBytes.Store(int64(b.mu.strain.mean.Bytes))
}
