package store

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store/rowcache"
)

// Store is one partition replica's state over an engine. The package comment says which methods may
// run concurrently.
type Store struct {
	engine *preload.Engine
	id     Identity
	cache  *Cache

	// caching is the store's epoch in the cache, 0 while the store doesn't cache. Only the
	// goroutine that applies uses it. epoch is the copy for readers; it is also 0 while rows are
	// being written.
	caching uint64
	epoch   atomic.Uint64
	// removedIn is the last epoch in which a commit has cached the absence of a key.
	removedIn uint64
	// recordEpoch is like epoch, but stays during a commit (cache_records.go).
	recordEpoch atomic.Uint64
	stamps      recordStamps
	misses      atomic.Uint64 // see TakeMisses
	state       atomic.Pointer[State]
	// moment is a commit counter: odd during a commit, even between two. It never repeats a value.
	moment atomic.Uint64
	// loading is held shared while a reader adds a row to the cache, and exclusively to begin a commit.
	loading sync.RWMutex
	// expirySweep is Clean's progress through the expiry index for one clean-up job. Only the goroutine
	// that applies uses it.
	expirySweep struct{ job, at []byte }
	// Only the goroutine that applies uses these.
	queue      cleanQueue
	reclaiming tombstoneSweep
	bulk       bulkLoad
	trial      *preload.Job // see Try
	tallies    []*tally
	split      *Split // nil unless the namespace grows
	// soonest is at or before every row of the expiry index whose key exists. So Expired reads nothing
	// while nothing has expired, and doesn't walk over the rows that were deleted before. soonestField is
	// the same for fields.
	soonest, soonestField []byte
	rankings              rankings
	indexes               atomic.Pointer[indexSet]
	buildTurn             int // see unbuilt
	// expiries counts what was put into both indexes since the store was opened.
	expiries uint64
}

// Open reads the partition's own rows. A fresh engine is an empty store. The caller still owns the
// engine and closes it. cache may be nil. Open returns ErrIdentity if the rows belong to another
// partition.
func Open(e engine.Engine, id Identity, cache *Cache) (*Store, error) {
	if err := checkIdentity(e, id); err != nil {
		return nil, err
	}
	st, err := readState(e)
	if err != nil {
		return nil, err
	}
	s := &Store{
		engine: preload.Wrap(e, cache.Preloads()), id: id, cache: cache, queue: cleanQueue{scan: true},
		soonest: []byte{famExpiry}, soonestField: []byte{famFieldExpiry},
	}
	s.state.Store(&st)
	if err := s.openIndexes(); err != nil {
		return nil, err
	}
	return s, nil
}

// StateOfCheckpoint reads the state and the partition's identity from a checkpoint that was opened
// as an engine. A snapshot's position and ConfState come from here, never from memory.
func StateOfCheckpoint(e engine.Engine) (State, Identity, error) {
	st, err := readState(e)
	if err != nil {
		return st, Identity{}, err
	}
	row, ok, err := e.Get(nil, []byte{famOwn, ownIdentity})
	if err != nil || !ok {
		return st, Identity{}, err
	}
	id, err := decodeIdentity(row)
	return st, id, err
}

// State returns the state after the last Commit. Any goroutine may call it.
func (s *Store) State() State { return *s.state.Load() }

// Moment returns a token for Unchanged. If Unchanged(moment) is true after a series of reads, all
// of them saw one state. ok is false while a commit is being written. Any goroutine may call it.
func (s *Store) Moment() (moment uint64, ok bool) {
	moment = s.moment.Load()
	return moment, moment%2 == 0
}

// Unchanged reports whether nothing was committed since Moment returned the token.
func (s *Store) Unchanged(moment uint64) bool { return s.moment.Load() == moment }

// SetCaching starts using the cache, initially empty, or stops using it. A replica caches while it
// serves clients. Only the goroutine that applies may call it. Concurrent readers stay correct: a
// reader that holds the old epoch began before this call and finds at worst a row that was current
// then.
func (s *Store) SetCaching(on bool) {
	s.caching = 0
	if on && s.cache != nil && !s.cache.off {
		s.caching = s.cache.newEpoch()
	}
	s.publishEpoch()
}

func (s *Store) publishEpoch() {
	s.recordEpoch.Store(s.caching)
	s.epoch.Store(s.caching)
}

// Caching reports whether the store uses the cache. Only the goroutine that applies may call it.
func (s *Store) Caching() bool { return s.caching != 0 }

// Meta reads a key's meta row, expired or not, from the cache or the engine. It overwrites buf from
// its start and returns it, grown if necessary; m.Value points into it. It allocates nothing if buf
// has room for key and row. Any goroutine may call it.
func (s *Store) Meta(buf, key []byte) (m event.Meta, buf2 []byte, ok bool, err error) {
	return s.meta(s.engine, buf, key, false)
}

// LiveMeta is Meta for the goroutine that applies: see Try.
func (s *Store) LiveMeta(buf, key []byte) (m event.Meta, buf2 []byte, ok bool, err error) {
	return s.meta(trialReader{s}, buf, key, false)
}

// LoadMeta is Meta for a client's read: it adds the row to the cache if that lacks it. A write uses
// Meta, because its commit adds the new row.
func (s *Store) LoadMeta(buf, key []byte) (m event.Meta, buf2 []byte, ok bool, err error) {
	return s.meta(s.engine, buf, key, true)
}

func (s *Store) meta(from engine.Reader, buf, key []byte, load bool) (m event.Meta, buf2 []byte, ok bool, err error) {
	epoch := s.epoch.Load()
	buf = binary.LittleEndian.AppendUint64(buf[:0], epoch)
	buf = appendMetaKey(buf, key)
	n := len(buf)
	var hit bool
	if epoch != 0 {
		buf, hit = s.cache.rows.Get(buf, buf[:n])
		ok = len(buf) > n
	}
	if !hit {
		moment, still := s.Moment()
		buf, ok, err = from.Get(buf, buf[epochSize:n])
		if err != nil {
			return m, buf, false, metaError(key, err)
		}
		if ok && epoch != 0 && len(buf) <= rowcache.MaxEntry {
			s.misses.Add(1)
			if load && still {
				s.load(moment, buf[:n], buf[n:])
			}
		}
	}
	if !ok {
		return m, buf, false, nil
	}
	if err := decodeMeta(&m, buf[n:]); err != nil {
		return m, buf, false, fmt.Errorf("key %q: %w", clip(key), err)
	}
	return m, buf, true, nil
}

// metaError names the key in an error. A miss is too frequent for that, and nobody reads its text.
func metaError(key []byte, err error) error {
	if preload.IsMiss(err) {
		return err
	}
	return fmt.Errorf("store: read meta of %q: %w", clip(key), err)
}

// clip shortens a key for an error text.
func clip(key []byte) []byte { return key[:min(len(key), 128)] }

// Tombstone reads a deleted key's tombstone as a Meta of type none, with version, floor, expiry and
// expiry version. A tombstone at or below the watermark counts as absent. Any goroutine may call
// it.
func (s *Store) Tombstone(buf, key []byte) (m event.Meta, buf2 []byte, ok bool, err error) {
	buf = appendTombstoneKey(buf[:0], key)
	n := len(buf)
	buf, ok, err = cached{s: s, below: s.engine}.Get(buf, buf[:n])
	if err != nil {
		return m, buf, false, fmt.Errorf("store: read tombstone of %q: %w", clip(key), err)
	}
	if !ok {
		return m, buf, false, nil
	}
	if err := decodeMeta(&m, buf[n:]); err != nil {
		return m, buf, false, fmt.Errorf("tombstone of %q: %w", clip(key), err)
	}
	if m.Forgotten(s.Watermark()) {
		return event.Meta{}, buf, false, nil
	}
	return m, buf, true, nil
}

// Own visits the partition's own rows of one kind in the order of their ids, until visit returns
// false. id and value are valid only during the call. Any goroutine may call it.
func (s *Store) Own(kind event.OwnKind, visit func(id, value []byte) bool) error {
	return visitOwn(s.engine, kind, visit)
}

func visitOwn(r engine.Reader, kind event.OwnKind, visit func(id, value []byte) bool) error {
	return visitOwnRows(r, kind, func(id, value []byte) (bool, error) { return visit(id, value), nil })
}

// OwnValue appends the value of one of the partition's own rows to dst. If the row doesn't exist,
// ok is false and dst is returned unchanged. Any goroutine may call it.
func (s *Store) OwnValue(dst []byte, kind event.OwnKind, id []byte) (value []byte, ok bool, err error) {
	value, ok, err = s.engine.Get(dst, appendOwnKey(nil, kind, id))
	if err != nil {
		return dst, false, fmt.Errorf("store: read own row of kind %d, %q: %w", kind, clip(id), err)
	}
	return value, ok, nil
}

// Flush makes the applied entries durable. It returns a position that is durable for certain: the
// applied position when the flush began.
func (s *Store) Flush() (event.Position, error) {
	applied := s.state.Load().Applied
	if err := s.engine.Flush(); err != nil {
		return event.Position{}, fmt.Errorf("store: flush %s at %s: %w", s.id, applied, err)
	}
	return applied, nil
}

// Checkpoint writes a durable copy of the store to dir, which must not exist. StateOfCheckpoint
// reads the copy's position from its rows.
func (s *Store) Checkpoint(dir string) error {
	if err := s.engine.Checkpoint(dir); err != nil {
		return fmt.Errorf("store: checkpoint %s into %s: %w", s.id, dir, err)
	}
	return nil
}
