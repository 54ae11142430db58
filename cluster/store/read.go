package store

import (
	"bytes"
	"fmt"
	"math"
	"sync"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// Snapshot is the state of a store at one moment. Several goroutines may use it at once. Close
// releases it.
type Snapshot struct {
	reader  engine.Snapshot
	live    *Store // set if the reads follow the store instead of one moment: see Store.Live
	of      *Store
	touched []byte // see TouchMeta
	// A ClientSnapshot includes all commits up to moment, and uses the cache unless epoch is 0.
	moment, epoch uint64
	client        bool
	// applied is read when it is needed.
	applied struct {
		once  sync.Once
		index uint64
	}
}

// Snapshot takes a snapshot. Taking one is cheap, but a snapshot that is held for long costs disk
// space: close it.
func (s *Store) Snapshot() *Snapshot { return &Snapshot{reader: s.engine.NewSnapshot(), of: s} }

// Sweep is Snapshot for a reader of all rows. It leaves the engine's cache to clients.
func (s *Store) Sweep() *Snapshot { return &Snapshot{reader: sweep(s.engine), of: s} }

func sweep(e engine.Engine) engine.Snapshot {
	snap := e.NewSnapshot()
	if cached, ok := snap.(engine.Sweeper); ok {
		cached.Sweep()
	}
	return snap
}

// Close releases the snapshot.
func (n *Snapshot) Close() { n.reader.Close() }

// State reads the state from the snapshot's own rows, so it matches the other rows exactly.
func (n *Snapshot) State() (State, error) { return readState(n.reader) }

// Meta is Store.Meta on the snapshot.
func (n *Snapshot) Meta(buf, key []byte) (m event.Meta, buf2 []byte, ok bool, err error) {
	buf = appendMetaKey(buf[:0], key)
	size := len(buf)
	buf, ok, err = n.reader.Get(buf, buf[:size])
	if err != nil {
		return m, buf, false, metaError(key, err)
	}
	if !ok {
		return m, buf, false, nil
	}
	if err := decodeMeta(&m, buf[size:]); err != nil {
		return m, buf, false, fmt.Errorf("key %q: %w", clip(key), err)
	}
	return m, buf, true, nil
}

// Tombstone is Store.Tombstone on the snapshot.
func (n *Snapshot) Tombstone(buf, key []byte) (m event.Meta, buf2 []byte, ok bool, err error) {
	buf = appendTombstoneKey(buf[:0], key)
	size := len(buf)
	buf, ok, err = n.reader.Get(buf, buf[:size])
	if err != nil || !ok {
		return m, buf, false, err
	}
	if err := decodeMeta(&m, buf[size:]); err != nil {
		return m, buf, false, fmt.Errorf("tombstone of %q: %w", clip(key), err)
	}
	watermark, err := n.Watermark()
	if err != nil || m.Forgotten(watermark) {
		return event.Meta{}, buf, false, err
	}
	return m, buf, true, nil
}

// Keys visits the keys ≥ from in byte order with their meta rows, including expired keys, until
// visit returns false. key and m are valid only during the call.
func (n *Snapshot) Keys(from []byte, visit func(key []byte, m *event.Meta) bool) error {
	return visitKeys(n.reader, Range{From: from}, visit)
}

// KeysIn is Keys for a range. It passes over no deleted row outside of the range.
func (n *Snapshot) KeysIn(in Range, visit func(key []byte, m *event.Meta) bool) error {
	return visitKeys(n.reader, in, visit)
}

// Own is Store.Own on the snapshot.
func (n *Snapshot) Own(kind event.OwnKind, visit func(id, value []byte) bool) error {
	return visitOwn(n.reader, kind, visit)
}

// Keys is Snapshot.Keys on the state at the time of the call. Any goroutine may call it.
func (s *Store) Keys(from []byte, visit func(key []byte, m *event.Meta) bool) error {
	return visitKeys(s.engine, Range{From: from}, visit)
}

func visitKeys(r engine.Reader, in Range, visit func(key []byte, m *event.Meta) bool) error {
	upper := []byte{famMeta + 1}
	if in.To != nil {
		upper = appendMetaKey(nil, in.To)
	}
	var m event.Meta
	return walk(r, appendMetaKey(nil, in.From), upper, in.Reverse, in.Skip, func(key, value []byte) (bool, error) {
		if err := decodeMeta(&m, value); err != nil {
			return false, fmt.Errorf("key %q: %w", clip(key[1:]), err)
		}
		return visit(key[1:], &m), nil
	})
}

// lookAhead is how far beyond the present Expired looks for the next expiry, in ms. It needn't read
// the index again before that. Further on, rows that were removed could make the search long.
const lookAhead = 10_000

// staleAtOnce bounds the index rows without a key that one call of Expired passes over. A range delete
// may leave millions. Clean removes them in the same order, so a later call gets further.
const staleAtOnce = 1000

// Expired visits at most limit keys whose expiry is at or before now (ms since 1970), the longest
// expired first, until visit returns false. key is valid only during the call. Expired reads only
// the expiry index. The exception is the time after a partial range delete: until Clean has removed
// the index rows that it left, Expired also checks each key's meta row. Only the goroutine that
// applies may call it.
func (s *Store) Expired(now int64, limit int, visit func(key []byte, expireAt int64) bool) error {
	if limit <= 0 {
		return nil
	}
	var buf []byte
	known, check, stale := false, false, 0
	return s.due(&s.soonest, now, func(snap engine.Reader, row []byte) (more bool, err error) {
		if !known {
			if check, err = hasRows(snap, []byte{famCleanup, cleanRange}); err != nil {
				return false, err
			}
			known = true
		}
		key, at, err := splitExpiryKey(row)
		if err != nil {
			return false, err
		}
		if check {
			var live bool
			if live, buf, err = expiresAt(snap, buf, key, at); err != nil || !live {
				stale++
				return stale < staleAtOnce, exceptMiss(err)
			}
		}
		limit--
		return visit(key, at) && limit > 0, nil
	})
}

// due visits the rows of an index by time whose time is at or before now, until visit returns false. soonest
// is at or before every row of the index, and due moves it.
func (s *Store) due(soonest *[]byte, now int64, visit func(snap engine.Reader, row []byte) (bool, error)) error {
	family := (*soonest)[0]
	if bytes.Compare(*soonest, indexAfter(family, now)) >= 0 {
		return nil
	}
	snap := trialReader{s}
	var first []byte
	end := indexAfter(family, max(now, now+lookAhead)) // times have an end
	err := scan(snap, *soonest, end, func(row, _ []byte) (bool, error) {
		if len(row) < 9 {
			return false, corruptf("expiry row: key % x", row)
		}
		if first == nil {
			first = bytes.Clone(row)
		}
		if readInt64(row[1:]) > now {
			return false, nil
		}
		return visit(snap, row)
	})
	switch {
	case err != nil:
		return err
	case first == nil:
		first = end
	}
	*soonest = first
	return s.Miss()
}

// Expiries counts how often a key or a field got an expiry since the store was opened. Only the goroutine that
// applies may call it.
func (s *Store) Expiries() uint64 { return s.expiries }

// hasRows reports whether any row's key starts with prefix.
func hasRows(r engine.Reader, prefix []byte) (found bool, err error) {
	err = scan(r, prefix, prefixEnd(nil, prefix), func(_, _ []byte) (bool, error) {
		found = true
		return false, nil
	})
	return found, err
}

// expiryKeyAfter returns the end of the rows of the expiry index with times up to t.
func expiryKeyAfter(t int64) []byte { return indexAfter(famExpiry, t) }

// indexAfter is expiryKeyAfter for an index by time of any family.
func indexAfter(family byte, t int64) []byte {
	if t == math.MaxInt64 {
		return []byte{family + 1}
	}
	return appendInt64([]byte{family}, t+1)
}

func splitExpiryKey(row []byte) (key []byte, expireAt int64, err error) {
	if len(row) < 9 {
		return nil, 0, corruptf("expiry row: key % x", row)
	}
	return row[9:], readInt64(row[1:]), nil
}

// ExpiringAfter visits at most limit keys that expire after one time and not after another (ms since 1970), in
// the order of their expiry. It continues after the row where a former call ended, and returns such a row if it
// has reached the limit, otherwise nil. A key whose row is gone after a range delete may be among them. key is
// valid only during the call.
func (s *Store) ExpiringAfter(after, until int64, row []byte, limit int, visit func(key []byte, expireAt int64)) (next []byte, err error) {
	from := append(bytes.Clone(row), 0)
	if row == nil {
		from = expiryKeyAfter(after)
	}
	err = scan(s.engine, from, expiryKeyAfter(until), func(row, _ []byte) (bool, error) {
		key, at, err := splitExpiryKey(row)
		if err != nil {
			return false, err
		}
		visit(key, at)
		if limit--; limit == 0 {
			next = bytes.Clone(row)
		}
		return limit > 0, nil
	})
	return next, err
}

// expiresAt reports whether the key's meta row has exactly this expiry.
func expiresAt(r engine.Reader, buf, key []byte, at int64) (bool, []byte, error) {
	buf = appendMetaKey(buf[:0], key)
	n := len(buf)
	buf, ok, err := r.Get(buf, buf[:n])
	if err != nil || !ok {
		return false, buf, err
	}
	var m event.Meta
	if err := decodeMeta(&m, buf[n:]); err != nil {
		return false, buf, err
	}
	return m.ExpireAt == at, buf, nil
}

// OwnIn works like Own, for the rows whose ids lie in a range with both bounds.
func (s *Store) OwnIn(kind event.OwnKind, in Range, visit func(id, value []byte) bool) error {
	return visitOwnIn(s.engine, kind, in, visit)
}

// OwnIn is Store.OwnIn on the snapshot.
func (n *Snapshot) OwnIn(kind event.OwnKind, in Range, visit func(id, value []byte) bool) error {
	return visitOwnIn(n.reader, kind, in, visit)
}

func visitOwnIn(r engine.Reader, kind event.OwnKind, in Range, visit func(id, value []byte) bool) error {
	prefix := len(appendOwnKey(nil, kind, nil))
	return walk(r, appendOwnKey(nil, kind, in.From), appendOwnKey(nil, kind, in.To), in.Reverse, in.Skip, func(key, value []byte) (bool, error) {
		return visit(key[prefix:], value), nil
	})
}

// OwnAfter works like Own but starts after the row with the id after. An empty after starts at the
// first row.
func (s *Store) OwnAfter(kind event.OwnKind, after []byte, visit func(id, value []byte) bool) error {
	prefix := appendOwnKey(nil, kind, nil)
	lower := append(appendOwnKey(nil, kind, after), 0)
	if len(after) == 0 {
		lower = prefix
	}
	return scan(s.engine, lower, prefixEnd(nil, prefix), func(key, value []byte) (bool, error) {
		return visit(key[len(prefix):], value), nil
	})
}
