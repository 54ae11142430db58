package partition

import (
	"runtime"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Under Settings.LocalDeletion the leader removes expired keys in pages, whose entries name no key
// (store.PickExpired). It holds a page's keys in flight, as it does the keys of any batch. One page is
// in flight at a time.
const (
	// pageKeys is the size of a page. An entry and its commit take up to 250 bytes of the log, so a
	// million keys take 60 KB. A page has up to pageMost keys while clients add expiries faster than that.
	pageKeys = 4096
	pageMost = 2 * pageKeys
	// pageFill is how long expired keys wait for their page to fill.
	pageFill = 10 * time.Second
	// pageRest is the shortest pause after a page, as a multiple of the time that it took to pick. Picking
	// and applying take about 2.5 times that. So clients keep nine tenths of the replica's goroutine.
	pageRest = 22
	// nodeShare is the inverse of the share of a node's CPU time that the backlog of expired keys gets.
	nodeShare = 10
)

// ExpiryBudget spreads the pages of all partitions of a node over time. The zero value is ready, and
// any goroutine may use it.
type ExpiryBudget struct {
	mu   sync.Mutex
	paid time.Time // when all pages so far are paid for
}

// spend accounts for the CPU time of a page, and returns when its partition may have the next one.
// Partitions get their turns in the order of their calls.
func (b *ExpiryBudget) spend(now time.Time, cost time.Duration) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.paid.Before(now) {
		b.paid = now
	}
	b.paid = b.paid.Add(cost * nodeShare / time.Duration(runtime.GOMAXPROCS(0)))
	return b.paid
}

// pages is the expirer's state under LocalDeletion.
type pages struct {
	last time.Time // when the last page was proposed
	turn time.Time // when the backlog may have the next one
	// matched is the store's count of expiries up to which each one is matched by a removal. Pages for
	// the others don't wait for their turn, so the backlog doesn't grow however fast clients write.
	matched uint64
}

// inPages reports whether expired keys are removed in pages.
func (w *wiring) inPages() bool {
	s := w.settings.Load()
	return s.LocalDeletion && s.EventFormat >= event.ExpiredFormat
}

// expirePage proposes a page if one is due, of keys that have expired by until. wall is the partition's time in ms.
func (e *expirer) expirePage(until, wall int64) error {
	p, s, now := &e.pages, e.applier.store, time.Now()
	owed := s.Expiries() - min(p.matched, s.Expiries()) // a snapshot resets the count
	if e.more = e.flights.page != nil || owed < pageKeys && now.Before(p.turn); e.more {
		return nil
	}
	want := store.Pick{Keys: int(min(max(owed, pageKeys), pageMost)), Until: until}
	due, err := e.pageDue(want.Until, wall)
	var keys [][]byte
	if due {
		keys, err = e.proposePage(want)
	}
	if err != nil {
		return err
	}
	p.matched = s.Expiries() - owed
	switch {
	case !e.more:
		p.matched = s.Expiries()
	case owed >= pageKeys:
		p.matched += min(owed, uint64(len(keys)))
		return nil
	}
	if len(keys) > 0 {
		// The pages of other nodes cost this one as much as this page costs its followers.
		took := time.Since(now)
		p.turn = e.opts.ExpiryBudget.spend(now, took+took*3/2*time.Duration(len(*e.members.Load())))
		if rested := now.Add(pageRest * took); rested.After(p.turn) {
			p.turn = rested
		}
	}
	return nil
}

// pageDue reports whether the keys that have expired by until are worth an entry. They are if they
// fill a page or have waited long enough, or if the partition has had no page for that long.
func (e *expirer) pageDue(until, wall int64) (due bool, err error) {
	if until <= 0 {
		return false, nil
	}
	quiet, n := time.Since(e.pages.last) >= pageFill, 0
	err = e.applier.store.Expired(until, pageKeys, func(_ []byte, at int64) bool {
		n++
		due = quiet || n == pageKeys || at <= wall-pageFill.Milliseconds()
		return !due
	})
	return due && err == nil, err
}

// proposePage picks a page, and closes a batch with it. It returns the page's keys.
func (e *expirer) proposePage(want store.Pick) (keys [][]byte, err error) {
	s, f := e.applier.store, e.flights
	if e.peers.Replicates() { // see command.Context.Expire
		want.Watermark = s.Watermark()
	}
	want.Busy = func(key []byte) bool { return f.keys[string(key)].batch != nil }
	for _, at := range f.keys {
		if m := &at.batch.ev.Mutations[at.mutation]; m.ExpireAt != 0 && m.ExpireAt <= want.Until {
			want.Arriving = append(want.Arriving, m.Key)
		}
	}
	var change event.OwnChange
	if keys, change, e.more, err = s.PickExpired(want); len(keys) == 0 {
		return nil, err
	}
	e.proposer.takeBackOffer()
	e.proposer.closeBatch()
	b := e.evaluator.openBatch()
	b.ev.Format, b.expired, b.preloaded = event.ExpiredFormat, keys, e.keyRound.job.Detach()
	b.Put(change)
	for _, key := range keys {
		f.keys[asString(key)] = flightKey{batch: b}
	}
	f.page, e.pages.last = b, time.Now()
	e.proposer.closeBatch()
	return keys, nil
}

// pageApplied counts the keys of a page that this replica has proposed, and tells OnApplied of them.
func (e *expirer) pageApplied(b *batch) {
	e.figures.expired.Add(uint64(len(b.expired)))
	if !e.opts.Observer.Listened() {
		return
	}
	ev := event.Event{Wall: b.ev.Wall, Mutations: make([]event.Mutation, len(b.expired))}
	for i, key := range b.expired {
		ev.Mutations[i] = event.Mutation{Op: event.OpExpire, Key: key}
	}
	e.opts.Observer.OnApplied(&ev, nil, e.expired.told)
}
