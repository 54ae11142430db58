package etcdmeta

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cdc/base/wakeup"
)

// claimKeeper manages the claims of this process. All of them share one lease, so that a thousand claims
// cost etcd one request every ClaimTTL/4 instead of a thousand. In return, a process that can't
// renew the lease for ClaimTTL loses all its claims at once.
type claimKeeper struct {
	store    *Store
	granting chan struct{} // a lock of capacity 1: its holder may request a lease
	wake     chan struct{} // receives after a new lease was granted

	mu struct {
		sync.Mutex
		lease    *lease
		claims   map[feedPartition]*claim
		claiming map[feedPartition]bool
		// owners holds the Owner keys as of revision.
		owners   map[feedPartition]ownerKey
		revision int64
		listing  bool // the owners are being listed again, so owners is incomplete
	}
}

// ownerKey is the revision and the lease of an Owner key.
type ownerKey struct {
	revision int64
	lease    clientv3.LeaseID
}

// lease is an etcd lease. By this process's clock it counts until a moment before etcd may end it:
// etcd counts from the arrival of a request, this process from its sending. Only the keep goroutine
// uses until.
type lease struct {
	id    clientv3.LeaseID
	until time.Time
}

func newTenure(s *Store) *claimKeeper {
	t := &claimKeeper{store: s, granting: make(chan struct{}, 1), wake: make(chan struct{}, 1)}
	t.mu.claims, t.mu.claiming, t.mu.owners = map[feedPartition]*claim{}, map[feedPartition]bool{}, map[feedPartition]ownerKey{}
	return t
}

// counts returns how long a lease counts after a renewal. It is a tenth shorter than ClaimTTL,
// because clocks may run at different rates.
func (t *claimKeeper) counts() time.Duration { return t.store.opts.ClaimTTL * 9 / 10 }

// current returns the lease in force. If there is none, it requests one.
func (t *claimKeeper) current(ctx context.Context) (*lease, error) {
	select {
	case t.granting <- struct{}{}:
		defer func() { <-t.granting }()
	case <-ctx.Done():
		return nil, t.store.unavailable("lease", ctx.Err())
	}
	if l := t.held(); l != nil {
		return l, nil
	}
	sent := time.Now()
	id, err := t.store.grant(ctx, t.store.opts.ClaimTTL)
	if err != nil {
		return nil, err
	}
	l := &lease{id: id, until: sent.Add(t.counts())}
	t.mu.Lock()
	t.mu.lease = l
	t.mu.Unlock()
	wakeup.Send(t.wake)
	return l, nil
}

func (t *claimKeeper) held() *lease {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.lease
}

// keep renews the lease until the store is closed.
func (t *claimKeeper) keep() {
	every := t.store.opts.ClaimTTL / 4
	timer := time.NewTimer(every)
	defer timer.Stop()
	for {
		select {
		case <-t.store.ctx.Done():
			return
		case <-t.wake:
		case <-timer.C:
		}
		next := every
		if l := t.held(); l != nil {
			t.renew(l, every)
			next = min(every, time.Until(l.until))
		}
		timer.Reset(max(next, 0))
	}
}

// renew renews a lease. If etcd or the clock says that the lease is over, renew ends it.
func (t *claimKeeper) renew(l *lease, within time.Duration) {
	left := time.Until(l.until)
	if left <= 0 {
		t.end(l, "etcd didn't answer in time")
		return
	}
	ctx, cancel := context.WithTimeout(t.store.ctx, min(within, left))
	defer cancel()
	sent := time.Now()
	err := t.store.keepAlive(ctx, l.id)
	switch {
	case err == nil:
		l.until = sent.Add(t.counts())
		t.clearOrphans(ctx, l)
	case errors.Is(err, rpctypes.ErrLeaseNotFound):
		t.end(l, "etcd ended the lease")
	}
}

// end marks a lease and its claims as lost.
func (t *claimKeeper) end(l *lease, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.lease != l {
		return
	}
	t.mu.lease = nil
	n := 0
	for _, c := range t.mu.claims {
		if c.lease == l.id {
			t.loseLocked(c)
			n++
		}
	}
	if n > 0 && t.store.ctx.Err() == nil {
		t.store.log.Warn("claims of changefeeds are lost; another process may take them over", "claims", n, "reason", why)
	}
}

func (t *claimKeeper) loseLocked(c *claim) {
	if t.mu.claims[c.feedPartition] == c {
		delete(t.mu.claims, c.feedPartition)
	}
	c.loseOnce.Do(func() { close(c.lost) })
}

// lose marks one claim as lost.
func (t *claimKeeper) lose(c *claim) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loseLocked(c)
}

// begin reserves a partition for one attempt to claim it. It returns false if this process has
// claimed it or is trying to.
func (t *claimKeeper) begin(at feedPartition) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.claims[at] != nil || t.mu.claiming[at] {
		return false
	}
	t.mu.claiming[at] = true
	return true
}

// finish ends an attempt. c is the claim if it succeeded. The followed Owner keys may already show
// that the claim is lost.
func (t *claimKeeper) finish(at feedPartition, c *claim) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.mu.claiming, at)
	if c == nil {
		return
	}
	t.mu.claims[at] = c
	gone := !t.mu.listing && t.mu.revision >= c.revision && t.mu.owners[at].revision != c.revision
	if gone || t.mu.lease == nil || t.mu.lease.id != c.lease {
		t.loseLocked(c)
	}
}

// owned records a change of an Owner key.
func (t *claimKeeper) owned(at feedPartition, ch change) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ch.value == nil {
		delete(t.mu.owners, at)
	} else {
		t.mu.owners[at] = ownerKey{ch.revision, ch.lease}
	}
	if t.mu.listing {
		return
	}
	t.mu.revision = ch.revision
	if c := t.mu.claims[at]; c != nil && ch.revision > c.revision {
		t.loseLocked(c)
	}
}

// relist starts a new listing of the Owner keys.
func (t *claimKeeper) relist() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.mu.owners)
	t.mu.listing, t.mu.revision = true, 0 // a restored etcd has a lower revision
}

// seen says that all Owner keys up to revision are recorded. At the end of a listing, it finds the
// claims that were lost meanwhile.
func (t *claimKeeper) seen(revision int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.revision = max(t.mu.revision, revision)
	if !t.mu.listing {
		return
	}
	t.mu.listing = false
	for at, c := range t.mu.claims {
		if c.revision <= revision && t.mu.owners[at].revision != c.revision {
			t.loseLocked(c)
		}
	}
}

// clearOrphans removes Owner keys under this lease that belong to no claim of this process. They
// remain when the answer to a claim or a release was lost. The lease would keep them alive, and no
// process could claim the partition.
func (t *claimKeeper) clearOrphans(ctx context.Context, l *lease) {
	orphans := map[feedPartition]int64{}
	t.mu.Lock()
	for at, key := range t.mu.owners {
		if key.lease == l.id && t.mu.claims[at] == nil && !t.mu.claiming[at] {
			orphans[at] = key.revision
		}
	}
	t.mu.Unlock()
	for at, revision := range orphans {
		if t.store.disown(ctx, at, revision) != nil {
			return // the next renewal tries again
		}
	}
}

// disown removes an Owner key if it still has the given revision.
func (s *Store) disown(ctx context.Context, at feedPartition, revision int64) error {
	key := s.keys.owner(at)
	_, err := s.txn(ctx, "release "+at.String(),
		[]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", revision)}, []clientv3.Op{clientv3.OpDelete(key)}, nil)
	return err
}
