package partition

import "time"

// pacer spreads work of the replica's goroutine over time. It wakes the goroutine for the next part.
type pacer struct {
	next  time.Time
	timer *time.Timer // nil before the first use
	armed bool
}

// wake returns the channel that announces the next part. While none is due it is nil, which never
// delivers. After it has delivered, call woken.
func (p *pacer) wake() <-chan time.Time {
	if !p.armed {
		return nil
	}
	return p.timer.C
}

func (p *pacer) woken() { p.armed = false }

// due reports whether the next part may begin. If not, the goroutine is woken when it may.
func (p *pacer) due(now time.Time) bool {
	wait := p.next.Sub(now)
	if wait > 0 {
		p.arm(wait)
	}
	return wait <= 0
}

// pause ends a part. If there is more to do, the goroutine is woken after the pause.
func (p *pacer) pause(wait time.Duration, more bool) {
	p.next = time.Now().Add(wait)
	if more {
		p.arm(wait)
	}
}

func (p *pacer) arm(wait time.Duration) {
	if p.armed {
		return
	}
	p.armed = true
	if p.timer == nil {
		p.timer = time.NewTimer(wait)
		return
	}
	p.timer.Reset(wait)
}
