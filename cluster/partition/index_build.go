package partition

import (
	"fmt"
	"runtime"
	"sync"
	"time"
)

// Each replica builds its secondary indexes in slices between other work. While the node serves
// anybody, all builds together take a tenth of its cores, and each at most a quarter of its goroutine.
const (
	buildKeys    = 512 // of a slice: about 2 ms
	busyNodeCost = 10
	busyOwnPause = 3
	// busyFor is how long a node counts as busy after its last work. Slices that take all cores would
	// otherwise keep clients from working, and then find the node idle.
	busyFor = 20 * time.Millisecond
)

// BuildPace shares a node's time for building indexes among its replicas. All may use it at once.
type BuildPace struct {
	// Work returns a number that changes whenever the node serves a command or logs an entry.
	Work func() uint64

	mu struct {
		sync.Mutex
		work uint64    // at the last slice
		busy time.Time // until then
		next time.Time // the slices so far are paid for by then
	}
}

// after returns the pause after a slice. A nil BuildPace takes the node for busy.
func (p *BuildPace) after(took time.Duration, now time.Time) time.Duration {
	if p == nil {
		return busyOwnPause * took
	}
	work := p.Work()
	p.mu.Lock()
	defer p.mu.Unlock()
	if work != p.mu.work {
		p.mu.busy = now.Add(busyFor)
	}
	cost, least := took, time.Duration(0)
	if now.Before(p.mu.busy) {
		cost, least = busyNodeCost*took, busyOwnPause*took
	}
	if began := now.Add(-took); p.mu.next.Before(began) {
		p.mu.next = began
	}
	p.mu.work, p.mu.next = work, p.mu.next.Add(cost/time.Duration(runtime.GOMAXPROCS(0)))
	return max(p.mu.next.Sub(now), least)
}

// buildIndexes runs a slice if one is due and an index isn't built.
func (a *applier) buildIndexes() error {
	if a.logOnly || !a.store.BuildDue() || a.buildingReads.loading {
		return nil
	}
	start := time.Now()
	if !a.building.due(start) {
		return nil
	}
	if _, err := a.buildingReads.try(a, func() error { return a.store.BuildIndexes(buildKeys) }); err != nil {
		return fmt.Errorf("partition %s: %w", a.name, err)
	}
	now := time.Now()
	a.building.pause(a.opts.BuildPace.after(now.Sub(start), now), a.store.BuildDue())
	return nil
}
