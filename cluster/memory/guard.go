package memory

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
)

const (
	// The guard looks often while the process has more than a quarter of its bound.
	often, seldom = 20 * time.Millisecond, 100 * time.Millisecond
	// looksToForget is the number of looks in which the guard forgets a peak as large as the bound: a
	// quarter of it in five minutes.
	looksToForget = 1 << 16
	// leastRoom is the size of work that never waits for room.
	leastRoom = 8 * mib
)

// Guard keeps the resident size of the process below its bound. A nil Guard never reports a shortage.
type Guard struct {
	bound   int64
	trim    func()
	ration  func(short bool)
	short   atomic.Bool
	room    atomic.Int64
	awaited atomic.Bool // somebody has waited for room since Run's last look
	last    atomic.Pointer[sight]
	turn    chan struct{} // full while Allocate runs
	recent  []allocation  // of the last second; guarded by turn
}

// sight is the result of a look.
type sight struct {
	at  time.Time
	use usage
	verdict
}

// NewGuard returns a guard for a bound in bytes, or for none with 0. trim gives malloc's free memory
// back to the system. ration tells users of malloc, at each look, whether memory is short.
func NewGuard(bound int64, trim func(), ration func(short bool)) *Guard {
	g := &Guard{bound: bound, trim: trim, ration: ration, turn: make(chan struct{}, 1)}
	g.room.Store(unbounded)
	return g
}

// Short reports whether memory is short. The caller should then take little new work.
func (g *Guard) Short() bool { return g != nil && g.short.Load() }

// Refresh brings Short and HasRoom up to date if Run is late. Call it before taking much memory. A burst of
// work can keep Run from the processor for a second, just when memory grows fastest.
func (g *Guard) Refresh() {
	if g == nil {
		return
	}
	if last := g.last.Load(); last != nil && time.Since(last.at) > often {
		g.look()
	}
}

// look measures the process and publishes the verdict. Of two looks at once, either may prevail.
func (g *Guard) look() *sight {
	var outside int64
	if last := g.last.Load(); last != nil {
		outside = last.outside
	}
	s := &sight{at: time.Now(), use: measure()}
	s.verdict = s.use.judge(g.bound, outside)
	g.short.Store(s.short)
	g.room.Store(s.room)
	g.ration(s.short)
	g.last.Store(s)
	return s
}

// HasRoom reports whether work may begin that takes n more bytes for a moment. It reserves nothing, so
// callers must take turns.
func (g *Guard) HasRoom(n int64) bool { return g == nil || n <= g.room.Load() }

// AwaitRoom waits until HasRoom(n) is true. It returns ctx's error if ctx ends first.
func (g *Guard) AwaitRoom(ctx context.Context, n int64) error {
	for !g.HasRoom(n) {
		if err := g.pause(ctx); err != nil {
			return err
		}
	}
	return nil
}

// pause asks for a collection, and waits for the next look.
func (g *Guard) pause(ctx context.Context) error {
	g.awaited.Store(true)
	return wait.For(ctx, often)
}

// Run watches the process until ctx ends. It sets Go's memory limit, unless GOMEMLIMIT does.
func (g *Guard) Run(ctx context.Context) {
	if g.bound == 0 {
		return
	}
	ownLimit := os.Getenv("GOMEMLIMIT") == ""
	before := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(before)
	var working sync.WaitGroup
	defer working.Wait()
	trim := chore(ctx, &working, time.Second, 10, g.trim)
	// Without this an idle process never learns that its heap has become garbage.
	collect := chore(ctx, &working, time.Second, 10, runtime.GC)
	// Go returns free memory slowly unless it allocates. RocksDB may need that memory within a second.
	release := chore(ctx, &working, often, 1, func() {
		g.trim()
		debug.FreeOSMemory()
	})
	for limit := before; ; {
		v := g.look()
		// To set the limit stops the world, so small changes are left out.
		if ownLimit && max(v.heap-limit, limit-v.heap) > g.bound/64 {
			limit = v.heap
			debug.SetMemoryLimit(limit)
		}
		trim(v.trim)
		collect(g.awaited.Swap(false) || v.short)
		release(v.release)
		pause := seldom
		if v.use.resident > g.bound/4 {
			pause = often
		}
		if wait.For(ctx, pause) != nil {
			return
		}
	}
}

// chore returns a function that asks for a call of do, and doesn't wait: a collection takes long, and the
// guard must keep looking meanwhile. After each call comes a pause, of at least rest times its duration.
func chore(ctx context.Context, working *sync.WaitGroup, pause, rest time.Duration, do func()) (ask func(bool)) {
	asked := make(chan struct{}, 1)
	working.Go(func() {
		for {
			select {
			case <-asked:
			case <-ctx.Done():
				return
			}
			began := time.Now()
			do()
			_ = wait.For(ctx, max(pause, rest*time.Since(began))) // the select above sees the end of ctx
		}
	})
	return func(due bool) {
		if due {
			wakeup.Send(asked)
		}
	}
}

// usage is the memory of the process in bytes.
type usage struct {
	resident int64
	runtime  int64 // all that Go's runtime holds, garbage included
	live     int64 // the heap that the last collection kept
}

func measure() usage {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	return usage{resident: Resident(), runtime: value(0) - value(1), live: value(2)}
}

// Heap returns the memory that Go's runtime holds, and its limit, in bytes.
func Heap() (used, limit int64) {
	sample := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(sample)
	return measure().runtime, int64(sample[0].Value.Uint64())
}

// verdict is what follows from a usage.
type verdict struct {
	outside int64 // the memory to keep for what isn't Go's
	heap    int64 // Go's memory limit
	room    int64 // see Guard.HasRoom
	short   bool
	trim    bool // malloc should return its free memory
	release bool // Go and malloc should return their garbage and free memory at once
}

// judge leaves a margin free, for the kernel's buffers and for what is allocated before the next look.
// outside is that of the last verdict. Compactions of large values take hundreds of MiB for a moment, again
// and again, so their room stays free in between.
func (u usage) judge(bound, outside int64) verdict {
	margin := min(bound/16*3, gib)
	// The first such peak comes without warning, and memory that Go has mapped but not touched hides as much
	// of the rest. So assume some.
	outside = max(u.resident-u.runtime, min(bound/8*3, gib), outside-bound/looksToForget)
	heap := max(bound-margin-outside, bound/4)
	// live is as old as the last collection. A heap well above its limit shows a burst sooner.
	full, room := u.resident > bound-margin/2 || u.runtime > heap+margin/4, heap-u.live
	switch {
	case full:
		room = 0
	case u.live <= heap/8*5: // the largest work may never fit, so it gets its turn when little else runs
		room = unbounded
	}
	return verdict{
		outside: outside,
		heap:    heap,
		room:    max(room, leastRoom),
		short:   full || u.live > heap/4*3,
		trim:    u.resident > bound-2*margin,
		release: u.runtime > heap && u.resident > bound-margin,
	}
}
