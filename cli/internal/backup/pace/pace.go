// Package pace limits how fast a command works.
package pace

import (
	"context"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Pace limits a rate over several goroutines.
type Pace struct {
	perSecond int64

	mu   sync.Mutex
	free time.Time // when the next may pass
}

// New returns a Pace for a number per second; 0 means no limit.
func New(perSecond int64) *Pace { return &Pace{perSecond: perSecond} }

// Wait lets n pass. It returns when their time is over, or ctx's error if ctx ends first. So the
// rate is kept over any time, but n may pass at once.
func (p *Pace) Wait(ctx context.Context, n int64) error {
	if p.perSecond <= 0 || n <= 0 {
		return ctx.Err()
	}
	return wait.For(ctx, time.Until(p.take(n)))
}

func (p *Pace) take(n int64) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); p.free.Before(now) {
		p.free = now
	}
	p.free = p.free.Add(time.Duration(float64(n) / float64(p.perSecond) * float64(time.Second)))
	return p.free
}
