package pubsub

import (
	"time"

	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

// A publisher leaves out a node that has no subscriber for the message. But behind a cut line a client may have
// subscribed, and neither side would ever learn what it missed. So the publisher relies on a node's topics only
// under a lease, and the node confirms a subscription only when the publisher knows it or the lease has ended.
//
// Without a lease a message merely goes to one node more. So only a node that publishes asks for leases, and it
// never waits for one.

// leaseTime counts from the request at the publisher, and from the answer at the other node. Settle waits for at
// most settleTime, so it must not be longer.
const leaseTime = settleTime

// lease is a node's promise to confirm no subscription beyond a version without this node, until a time.
type lease struct {
	version uint64
	until   time.Time
}

// clock returns a reading of the monotonic clock that isn't 0.
func (b *Broker) clock() int64 { return int64(time.Since(b.started)) + 1 }

// trusts reports whether at has all subscriptions that the node has confirmed to its clients. It renews the lease.
func (l *link) trusts(at *remote, now time.Time) bool {
	if at.intake.series == 0 { // release 1.4.0 grants no leases
		return true
	}
	held := l.lease.Load()
	left := held.until.Sub(now)
	if left < leaseTime/2 && !l.renewing.Load() && !l.renewing.Swap(true) {
		l.mu.Lock()
		l.mu.asking = true
		l.askLocked()
		l.mu.Unlock()
	}
	return left > 0 && at.version >= held.version
}

// grantLease returns the version for a node's lease, or 0 if it gets none.
func (b *Broker) grantLease(to uint64) (version uint64) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	l := b.links[to]
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// Before its first answer, the node may have the topics of this node's former process. While it is behind,
	// each lease would make subscribers wait again.
	if l.mu.peer == unanswered || l.mu.behind {
		return 0
	}
	l.mu.granted = time.Now().Add(leaseTime)
	return b.version
}

// takeLease notes the answer to a request for a lease, if k is one.
func (l *link) takeLease(k *pubsubpb.Known) {
	if k.Asked == 0 {
		return
	}
	if k.Interests != 0 {
		l.lease.Store(&lease{k.Interests, l.b.started.Add(time.Duration(k.Asked-1) + leaseTime)})
	}
	l.renewing.Store(false)
}
