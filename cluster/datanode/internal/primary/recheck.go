package primary

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
)

const (
	// stallAfter is the time between two readings of the clock from which the node has stood still. It reads the
	// clock every pulseEvery.
	stallAfter = 1500 * time.Millisecond
	pulseEvery = 250 * time.Millisecond
	// holdFor bounds the time from a doubt to its end. roundsApart lies between the beginnings of two rounds, so
	// that many partitions share one.
	holdFor     = 2 * time.Second
	roundsApart = 50 * time.Millisecond
)

// doubt numbers an event after which the peers' earlier answers don't count. The first is 1.
type doubt = uint64

// recheck notices stalls, and ends each doubt with a round of probes that begins after it. Any goroutine may
// call its methods.
type recheck struct {
	now func() time.Time
	// ask is a round. It returns when all peers have answered or failed, or when ctx ends.
	ask func(ctx context.Context)
	// ended is called after doubts have ended.
	ended func()

	wake     chan struct{}
	raised   atomic.Uint64 // the last doubt
	stalled  atomic.Uint64 // the doubt of the last stall
	answered atomic.Uint64 // the last doubt that has ended
	awake    atomic.Pointer[time.Time]
	writing  sync.Mutex // for stalled, answered and awake
}

func newRecheck(now func() time.Time, ask func(context.Context), ended func()) *recheck {
	c := &recheck{now: now, ask: ask, ended: ended, wake: make(chan struct{}, 1)}
	c.awake.Store(new(now()))
	return c
}

// raise begins a doubt.
func (c *recheck) raise() doubt {
	defer wakeup.Send(c.wake)
	return c.raised.Add(1)
}

// pending reports whether a doubt, or that of the last stall, has yet to end. It looks for a stall itself,
// because a write may run before run's goroutines do.
func (c *recheck) pending(d doubt) bool {
	if awake := c.awake.Load(); stoodStill(*awake, c.now()) {
		c.pulse()
	}
	return max(d, c.stalled.Load()) > c.answered.Load()
}

// stoodStill compares both clocks. The monotonic one stops while a machine is suspended, and the wall clock
// may be set back.
func stoodStill(before, now time.Time) bool {
	return now.Sub(before) >= stallAfter || now.UnixNano()-before.UnixNano() >= int64(stallAfter)
}

// pulse notes that the node runs. It stores a stall's doubt first, so a caller of pending sees either the old
// time or the doubt.
func (c *recheck) pulse() {
	c.writing.Lock()
	defer c.writing.Unlock()
	now := c.now()
	if stoodStill(*c.awake.Load(), now) {
		c.stalled.Store(c.raise())
	}
	c.awake.Store(&now)
}

// run reads the clock and makes the rounds, until ctx ends. Rounds overlap, because one that waits for a silent
// peer must not delay the next.
func (c *recheck) run(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() {
		for wait.For(ctx, pulseEvery) == nil {
			c.pulse()
		}
	})
	onEach(ctx, c.wake, func() {
		group.Go(func() { c.round(ctx) })
		_ = wait.For(ctx, roundsApart) // onEach sees the end of ctx
	})
}

func (c *recheck) round(ctx context.Context) {
	covered := c.raised.Load()
	asking, cancel := context.WithTimeout(ctx, holdFor-roundsApart)
	defer cancel()
	if c.ask(asking); ctx.Err() != nil { // a node that stops has learned nothing
		return
	}
	c.writing.Lock()
	c.answered.Store(max(covered, c.answered.Load()))
	c.writing.Unlock()
	c.ended()
}
