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
)

const (
	// The guard looks often while the process has more than a quarter of its bound.
	often, seldom = 20 * time.Millisecond, 100 * time.Millisecond
	// looksToForget is the number of looks in which the guard forgets a peak as large as the bound: a
	// quarter of it in five minutes.
	looksToForget = 1 << 16
)

// Guard keeps the resident size of the process below its bound. A nil Guard never reports a shortage.
type Guard struct {
	bound int64
	trim  func()
	short atomic.Bool
}

// NewGuard returns a guard for a bound in bytes, or for none with 0. trim gives malloc's free memory
// back to the system.
func NewGuard(bound int64, trim func()) *Guard { return &Guard{bound: bound, trim: trim} }

// Short reports whether memory is short. The caller should then take little new work.
func (g *Guard) Short() bool { return g != nil && g.short.Load() }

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
	release := chore(ctx, &working, often, 1, debug.FreeOSMemory)
	var v verdict
	for limit := before; ; {
		use := measure()
		v = use.judge(g.bound, v.outside)
		g.short.Store(v.short)
		// To set the limit stops the world, so small changes are left out.
		if ownLimit && max(v.heap-limit, limit-v.heap) > g.bound/64 {
			limit = v.heap
			debug.SetMemoryLimit(limit)
		}
		trim(v.trim)
		collect(v.short)
		release(v.release)
		pause := seldom
		if use.resident > g.bound/4 {
			pause = often
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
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
			select {
			case <-time.After(max(pause, rest*time.Since(began))):
			case <-ctx.Done():
			}
		}
	})
	return func(due bool) {
		if due {
			select {
			case asked <- struct{}{}:
			default: // one is waiting already
			}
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
	short   bool
	trim    bool // malloc should return its free memory
	release bool // Go should return its garbage and free memory at once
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
	return verdict{
		outside: outside,
		heap:    heap,
		short:   u.live > heap/4*3 || u.resident > bound-margin/2,
		trim:    u.resident > bound-2*margin,
		release: u.runtime > heap && u.resident > bound-margin,
	}
}
