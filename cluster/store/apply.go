package store

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store/rowcache"
)

// Apply collects the rows of consecutive log entries and writes them in one engine write. The
// goroutine that applies reuses it; a store has one at a time. After an error neither the Apply nor
// the replica can be used any more, because the state that the entry should have produced is
// unknown.
type Apply struct {
	// LogOnly leaves out the rows of keys: see CopyLogOnly.
	LogOnly bool
	// OnExpired, if set, gets each key that a page of expired keys removes. The key is borrowed.
	OnExpired func(key []byte)
	// OnIndexDropped, if set, gets the rows of each secondary index that is removed.
	OnIndexDropped func(rows engine.Range)

	s *Store
	projector
	// state becomes current at Commit. It shares Clusters with the current state until a name is
	// added.
	state State
	open  bool // state was copied from the store since the last Commit
	count int
	err   error

	// meta rows in the batch, for the cache; recorded even while it is off, as it may be switched
	// on before the commit
	rows     []span
	jobs     []span // clean-up rows in the batch
	dropped  bool   // the batch deletes a range, which invalidates all cached rows
	rewrites bool   // one of rows belongs to a key that existed
	soonest  []byte // the first row that was written to the expiry index; empty if there is none
	records  changedRecords
	ranked   []*ranking
	stamp    event.Stamp
	scratch  event.Scratch
}

// projector writes rows into a batch.
type projector struct {
	batch    engine.Batch
	key, row []byte
	sub      []byte   // common prefix of the keys of one mutation's element rows
	ranking  *ranking // notes the mutation's changes of score rows; nil if nobody needs them
	listing  *ranking // likewise for its element rows
	// element rows and key tombstones in the batch that the cache may hold or should hold
	touched []span
	due     dueFields
	update  indexUpdate
}

// span locates a row in the batch: its key, and the value after it. The value is empty for a
// removed row.
type span struct{ key, keyEnd, row, rowEnd int }

// keepBatch bounds the memory that an Apply keeps between two commits.
const keepBatch = 8 << 20

// NewApply returns an empty Apply.
func (s *Store) NewApply() *Apply {
	a := &Apply{s: s}
	a.stamp.Cluster, a.stamp.Namespace, a.stamp.Partition = s.id.Cluster, s.id.Namespace, s.id.Partition
	return a
}

// Len is the size of the collected rows in bytes. Count is the number of entries.
func (a *Apply) Len() int   { return a.batch.Len() }
func (a *Apply) Count() int { return a.count }

// begin copies the store's current state when the first entry after a Commit arrives.
func (a *Apply) begin() {
	if a.open {
		return
	}
	a.open = true
	a.state = *a.s.state.Load()
	if a.state.Applied.IsZero() {
		a.key = append(a.key[:0], famOwn, ownIdentity)
		a.row = appendIdentity(a.row[:0], a.s.id)
		a.batch.Put(a.key, a.row)
		a.putMark(0)
	}
}

// advance checks that an entry is the next one. An empty store may begin at any position.
func (a *Apply) advance(pos event.Position) error {
	a.begin()
	at := a.state.Applied
	if a.err == nil && !at.IsZero() && (pos.Index != at.Index+1 || pos.Term < at.Term) {
		a.err = eventf("apply %s to %s: it stands at %s, so that index %d is next, of term %d or later", pos, a.s.id, at, at.Index+1, at.Term)
	}
	if a.err != nil {
		return a.err
	}
	a.state.Applied = pos
	a.count++
	return nil
}

// Skip passes over an entry that changes no rows: an empty one, a rejected one or a configuration
// change. Commit returns the error of this or an earlier call.
func (a *Apply) Skip(pos event.Position) { _ = a.advance(pos) }

// SetConfState records raft's configuration as of the last entry collected. b is copied.
func (a *Apply) SetConfState(b []byte) {
	a.begin()
	a.state.ConfState = append([]byte(nil), b...)
}

// Mark writes a chain mark at the last entry collected.
func (a *Apply) Mark() {
	a.begin()
	a.putMark(a.state.Applied.Index)
}

func (a *Apply) putMark(index uint64) {
	a.key = appendMarkKey(a.key[:0], index)
	a.row = appendMark(a.row[:0], a.state.LastEvent, a.state.Chain)
	a.batch.Put(a.key, a.row)
}

// Commit writes the collected rows and the state row in one engine write, and then publishes the
// new state. It does nothing if nothing was collected. After an error none of the entries count as
// applied, although their rows may be in the engine.
//
// Reads by other goroutines never go backward, whether the cache or the engine answers them:
//
//   - Before the write, Commit turns readers from the cache to the engine. Otherwise a reader could
//     find the new row in the engine, where a snapshot always reads, and a later reader the old row
//     in the cache. A reader that chose the cache before that began before the write, so it may
//     return the old row.
//   - After the write, Commit puts the new rows into the cache, turns readers back to it, and only
//     then publishes the state. So a reader that has seen the state reads rows that are at least as
//     new.
func (a *Apply) Commit() error {
	if a.err != nil {
		return a.err
	}
	if !a.open {
		return nil
	}
	if a.err = a.updateIndexes(); a.err != nil {
		return a.err
	}
	// The applied position is in the same batch as the rows. Otherwise a start after a crash would
	// apply an entry twice, or leave one out.
	a.key = append(a.key[:0], famOwn, ownState)
	a.row = appendState(a.row[:0], &a.state)
	a.batch.Put(a.key, a.row)
	if a.s.bulk.on {
		a.batch.MarkBulk()
	}
	a.publishRankings()
	a.s.loading.Lock()
	moment := a.s.moment.Add(1)
	for prefix := range a.records.each {
		a.s.stamps.of(prefix).Store(moment)
	}
	a.s.loading.Unlock()
	// Readers pass the cache by until refresh. One of them could otherwise see a new row in the
	// engine, and the next one the old row in the cache.
	a.s.epoch.Store(0)
	if err := a.s.write(&a.batch); err != nil {
		a.err = fmt.Errorf("store: write %d entries up to %s to %s: %w", a.count, a.state.Applied, a.s.id, err)
		return a.err
	}
	a.refresh()
	a.s.bulk.maybeSurvey(a.s.engine)
	for _, j := range a.jobs {
		a.s.queue.add(a.batch.Rep()[j.key:j.keyEnd], a.batch.Rep()[j.row:j.rowEnd])
	}
	if len(a.soonest) > 0 && bytes.Compare(a.soonest, a.s.soonest) < 0 {
		a.s.soonest = append(a.s.soonest[:0], a.soonest...)
	}
	if d := &a.due; len(d.soonest) > 0 && bytes.Compare(d.soonest, a.s.soonestField) < 0 {
		a.s.soonestField = append(a.s.soonestField[:0], d.soonest...)
	}
	a.s.expiries += a.due.count
	a.s.dropIdleTallies(a.state.Wall)
	published := a.state
	a.s.state.Store(&published)
	a.s.moment.Add(1)
	a.reset()
	return nil
}

func (a *Apply) reset() {
	if a.batch.Len() > keepBatch {
		a.batch, a.row = engine.Batch{}, nil
	}
	a.batch.Reset()
	a.records.reset()
	a.rows, a.touched, a.jobs = a.rows[:0], a.touched[:0], a.jobs[:0]
	a.open, a.dropped, a.count, a.soonest = false, false, 0, a.soonest[:0]
	a.rewrites = false
	a.due = dueFields{soonest: a.due.soonest[:0]}
}

// refresh updates the cache from the batch. If a key was changed twice, its last row wins, as in
// the engine.
func (a *Apply) refresh() {
	s := a.s
	if s.caching == 0 {
		return
	}
	if a.dropped {
		s.caching = s.cache.newEpoch()
	} else {
		rep := a.batch.Rep()
		a.refreshMetaRows()
		for prefix := range a.records.each {
			a.key = appendRecordKey(a.key[:0], s.caching, prefix)
			s.cache.rows.Blank(a.key)
		}
		for _, r := range a.touched {
			a.key = appendCacheKey(a.key[:0], s.caching, rep[r.key:r.keyEnd])
			if r.row == r.rowEnd {
				s.cache.rows.Delete(a.key)
			} else {
				s.cache.rows.Set(a.key, rep[r.row:r.rowEnd])
			}
		}
	}
	s.publishEpoch()
}

// refreshMetaRows puts the batch's meta rows into the cache. Those of a bulk load would displace rows
// that clients read, so they only replace the entries that they outdate.
func (a *Apply) refreshMetaRows() {
	s, rep := a.s, a.batch.Rep()
	// A new key has an entry only if it was once removed.
	if s.bulk.on && !a.rewrites && s.removedIn != s.caching {
		return
	}
	for rows := range slices.Chunk(a.rows, rowcache.PrefetchKeys) {
		a.prefetch(rows)
		for _, r := range rows {
			a.key = appendCacheKey(a.key[:0], s.caching, rep[r.key:r.keyEnd])
			if r.row == r.rowEnd {
				s.removedIn = s.caching
			}
			if s.bulk.on {
				s.cache.rows.Replace(a.key, rep[r.row:r.rowEnd])
			} else {
				s.cache.rows.Set(a.key, rep[r.row:r.rowEnd])
			}
		}
	}
}

// prefetch fetches the cache's entries for rows of the batch.
func (a *Apply) prefetch(rows []span) {
	var p Prefetcher
	for _, r := range rows {
		a.key = appendCacheKey(a.key[:0], a.s.caching, a.batch.Rep()[r.key:r.keyEnd])
		p.Add(a.s.cache.rows, a.key)
	}
	p.Fetch()
}
