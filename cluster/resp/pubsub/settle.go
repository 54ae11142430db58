package pubsub

import (
	"context"
	"maps"
	"slices"
	"time"
)

// settleTime bounds a wait for the other nodes.
const settleTime = time.Second

// Settle waits until each other node knows all subscriptions made before, or sends all its messages here. It waits
// only once for a node that is slow or can't be reached.
func (b *Broker) Settle() {
	b.mu.RLock()
	version, changes, links := b.version, b.local.changes > 0, slices.Collect(maps.Values(b.links))
	b.mu.RUnlock()
	if len(links) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(b.ctx, settleTime)
	defer cancel()
	for _, l := range links {
		l.settle(ctx, version, changes)
	}
}

// settle is Settle for one node. changes says whether Changes have a subscriber.
func (l *link) settle(ctx context.Context, version uint64, changes bool) {
	var granted time.Time
	known := func() bool { return l.mu.known >= version }
	l.await(ctx, func() bool { granted = l.mu.granted; return known() || l.mu.behind })
	// When ctx ends, so have the leases from before the subscription.
	leased, cancel := context.WithDeadline(ctx, granted)
	defer cancel()
	if l.await(leased, known) {
		return
	}
	l.progress(func() {
		if !known() {
			l.mu.behind = true
			if changes {
				l.mu.unheard = max(l.mu.unheard, version)
			}
		}
	})
}

// drain waits until the nodes that answer have all messages.
func (b *Broker) drain() {
	b.mu.RLock()
	links := slices.Collect(maps.Values(b.links))
	b.mu.RUnlock()
	ctx, cancel := context.WithTimeout(b.ctx, settleTime)
	defer cancel()
	for _, l := range links {
		l.await(ctx, func() bool {
			if len(l.mu.out.queue) == 0 || l.mu.behind || l.down.Load() {
				return true
			}
			l.askLocked()
			return false
		})
	}
}

// await waits until done, which runs under the link's lock, returns true. It returns false if ctx ends first.
func (l *link) await(ctx context.Context, done func() bool) bool {
	for {
		l.mu.Lock()
		ok, progress := done(), l.mu.progress
		l.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-progress:
		case <-ctx.Done():
			return false
		}
	}
}
