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
	// reclaimPause is the time between two attempts to free memory.
	reclaimPause = time.Second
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
	// A collection takes long, and the guard must keep looking meanwhile.
	var reclaiming sync.WaitGroup
	defer reclaiming.Wait()
	reclaim := make(chan verdict, 1)
	defer close(reclaim)
	reclaiming.Go(func() { g.reclaim(ctx, reclaim) })
	for limit := before; ; {
		use := measure()
		v := use.judge(g.bound)
		g.short.Store(v.short)
		// To set the limit stops the world, so small changes are left out.
		if ownLimit && max(v.heap-limit, limit-v.heap) > g.bound/64 {
			limit = v.heap
			debug.SetMemoryLimit(limit)
		}
		if v.short || v.trim {
			select {
			case reclaim <- v:
			default: // one is waiting already
			}
		}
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

func (g *Guard) reclaim(ctx context.Context, verdicts <-chan verdict) {
	for v := range verdicts {
		began := time.Now()
		if v.trim {
			g.trim()
		}
		if v.short {
			runtime.GC() // otherwise an idle process never learns that its heap has become garbage
		}
		select {
		case <-time.After(max(reclaimPause, 10*time.Since(began))):
		case <-ctx.Done():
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
	heap  int64 // Go's memory limit
	short bool
	trim  bool // malloc should return its free memory
}

// judge leaves a margin free, for the kernel's buffers and for what is allocated before the next look.
func (u usage) judge(bound int64) verdict {
	margin := min(bound/16*3, gib)
	// Memory that Go has mapped but not touched hides as much of the rest, so assume some.
	outside := max(u.resident-u.runtime, min(bound/4, gib))
	heap := max(bound-margin-outside, bound/4)
	return verdict{
		heap:  heap,
		short: u.live > heap/4*3 || u.resident > bound-margin/2,
		trim:  u.resident > bound-2*margin,
	}
}
