package partition

import (
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/store"
)

// A leader uses the node's cache of rows, because its writes read their keys. A follower uses it only
// while its node's clients use the partition: otherwise each write would cost it a put, and displace rows
// that are read. Their writes count, too, because clients read where they write.

// cacheFor is how long a follower goes on caching after the last use. Then it loses all cached rows.
const cacheFor = 10 * time.Minute

// ExpectReads tells the replica that its node has forwarded a client's command to the leader. Any
// goroutine may call it.
func (a *applier) ExpectReads() { a.demand.note() }

// Prefetch adds the row of a key that is about to be read to p. Any goroutine may call it.
func (a *applier) Prefetch(p *store.Prefetcher, key []byte) {
	if s := a.lastStore.Load(); s != nil {
		s.Prefetch(p, key)
	}
}

// prefetchKeys is the number of rows that fit into the processor's cache beside the work on them.
const prefetchKeys = 1024

// prefetchLanes loads the cached rows of the first keys of some lanes into the processor's cache.
func (a *applier) prefetchLanes(lanes []*queuedLane) {
	var p store.Prefetcher
	left := prefetchKeys
	add := func(key []byte) bool {
		if !a.store.Vacant(key) {
			a.store.Prefetch(&p, key)
		}
		left--
		return left > 0
	}
	for _, l := range lanes {
		for i := 0; i < len(l.reqs) && left > 0 && l.task == nil; i++ {
			eachKey(l.reqs[i], add)
		}
	}
	p.Fetch()
}

// demand tells whether clients read from this replica, or may soon.
type demand struct {
	read atomic.Bool // since the last tick
	last time.Time   // the last tick that found read set
}

// note records a read. Any goroutine may call it.
func (d *demand) note() {
	if !d.read.Load() { // readers share the flag's cache line as long as nobody writes it
		d.read.Store(true)
	}
}

// tendCache starts or stops caching. It is called with each tick.
func (a *applier) tendCache(now time.Time) {
	if a.demand.read.Swap(false) {
		a.demand.last = now
	}
	a.setCaching(a.servingNow() || now.Sub(a.demand.last) < cacheFor)
	a.uncached.Store(a.store.TakeMisses() >= manyUncached)
}

// setCaching keeps the cached rows if the store caches already. So a follower that becomes leader
// begins with them.
func (a *applier) setCaching(on bool) {
	if a.store.Caching() != on {
		a.store.SetCaching(on)
	}
}
