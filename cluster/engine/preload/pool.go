package preload

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/iobudget"
)

// Priority says who waits for a Job.
type Priority int

// Background is for work that no client and no other cluster waits for.
const (
	Foreground Priority = iota
	Background
)

// widths has the reads that one Job, and all of a node, may have under way, and their class at the disk.
var widths = [...]struct {
	job, node int
	class     iobudget.Class
}{Foreground: {64, 128, iobudget.Batch}, Background: {8, 16, iobudget.Sweep}}

// fewReads is the most misses of an ordinary command.
const fewReads = 4

// Pool bounds the reads and the memory of all Jobs of a node. Jobs get their turns in order, so that the rows of
// one are used before those of many others displace them from the caches.
type Pool struct {
	turns [len(widths)]*semaphore.Weighted
	room  atomic.Int64
}

// NewPool returns a pool that keeps so many bytes of rows.
func NewPool(bytes int64) *Pool {
	p := new(Pool)
	p.room.Store(bytes)
	for i, w := range widths {
		p.turns[i] = semaphore.NewWeighted(int64(w.node))
	}
	return p
}

// Room returns the bytes that are left for further rows.
func (p *Pool) Room() int64 { return p.room.Load() }

func (p *Pool) reserve(bytes int64) bool {
	if p.room.Add(-bytes) < 0 {
		p.room.Add(bytes)
		return false
	}
	return true
}

// miss is a miss, and the engine that has the rows.
type miss struct {
	*engine.Miss
	from engine.Cacher
}

func (m miss) row() []byte {
	switch {
	case !m.Walk:
		return m.Key
	case m.Reverse:
		return m.Upper
	}
	return m.Lower
}

// sideBySide calls load for sorted misses, unless ctx ends before their turn. Each goroutine takes neighbours,
// which may share a block. A few reads in the foreground wait for no turn, and overtake others at the disk.
func (p *Pool) sideBySide(ctx context.Context, priority Priority, misses []miss, load func(miss)) {
	width := min(len(misses), widths[priority].job)
	if width == 0 {
		return
	}
	if width == 1 && priority == Foreground {
		load(misses[0])
		return
	}
	if width > fewReads || priority == Background {
		if p.turns[priority].Acquire(ctx, int64(width)) != nil {
			return
		}
		defer p.turns[priority].Release(int64(width))
		for _, m := range misses {
			m.Class = widths[priority].class
		}
	}
	var group sync.WaitGroup
	for run := range slices.Chunk(misses, (len(misses)+width-1)/width) {
		group.Go(func() {
			for _, m := range run {
				load(m)
			}
		})
	}
	group.Wait()
}
