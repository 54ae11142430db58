package store

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// A range delete needs exact counts, and counting millions of keys takes seconds. A tally counts them
// in slices between commits, so that writers go on. The projection corrects it for each key that
// comes or goes in the part that is already counted. A complete tally stays exact in the same way.
type tally struct {
	start, end []byte
	Tally
	counted []byte // the keys in [start, counted) are in the counts; end when the tally is complete
	// all is State.Keys as the tally expects it. If they differ, keys have gone without being named,
	// and the count begins again.
	all  int64
	used int64 // time of the last slice, ms since 1970
}

// Tally is the count of a range of keys, including expired keys.
type Tally struct {
	Keys, Expiring int64
	// Complete says that the counts cover the whole range in the applied state.
	Complete bool
}

const (
	// A slice ends after sliceKeys keys or about sliceBytes of their rows: some milliseconds.
	sliceKeys  = 32 << 10
	sliceBytes = 4 << 20
	// skipKeys is the number of rows that are taken to be as large as their first one.
	skipKeys = 64
	// maxTallies bounds a store's tallies. One that nobody has continued for tallyIdle ms is dropped.
	maxTallies = 16
	tallyIdle  = 30_000
)

// Tally counts the next slice of the keys in [start, end), and returns the count so far. start isn't
// empty, and an empty end is after all keys. now is in ms since 1970. ok is false if too many other
// ranges are being counted. Only the goroutine that applies may call Tally, between commits.
func (s *Store) Tally(start, end []byte, now int64) (count Tally, ok bool, err error) {
	s.dropIdleTallies(now)
	state := s.state.Load()
	i := slices.IndexFunc(s.tallies, func(t *tally) bool { return t.is(start, end) })
	if i < 0 && len(s.tallies) == maxTallies {
		return Tally{}, false, nil
	}
	t := &tally{start: bytes.Clone(start), end: bytes.Clone(end), all: -1}
	if i >= 0 {
		t = s.tallies[i]
	}
	if t.all != state.Keys {
		t.Tally, t.counted, t.all = Tally{}, t.start, state.Keys
	}
	t.used = now
	if !t.Complete {
		if err := t.advance(s, state); err != nil {
			return Tally{}, false, err
		}
	}
	if i < 0 && !t.Complete {
		s.tallies = append(s.tallies, t)
	}
	return t.Tally, true, nil
}

func (t *tally) is(start, end []byte) bool {
	return bytes.Equal(t.start, start) && bytes.Equal(t.end, end)
}

// advance adds the next slice to a tally. If all keys of the store are alike in having an expiry, it
// needn't look at their rows.
func (t *tally) advance(s *Store, state *State) error {
	mixed := state.Expiring != 0 && state.Expiring != state.Keys
	keys, expiring, next, err := countSlice(s.trialSweep(s.engine.Engine), t.counted, t.end, mixed)
	if err != nil {
		return err
	}
	if state.Expiring == state.Keys {
		expiring = keys
	}
	t.Keys, t.Expiring = t.Keys+keys, t.Expiring+expiring
	if t.counted, t.Complete = next, next == nil; t.Complete {
		t.counted = t.end
	}
	return nil
}

// CountSlice counts the first slice of the keys in [start, end), including expired keys. next is the key
// that follows, or nil. It leaves the engine's cache to clients. Any goroutine may call it.
func (s *Store) CountSlice(start, end []byte) (keys int64, next []byte, err error) {
	keys, _, next, err = countSlice(sweep(s.engine), start, end, false)
	return keys, next, err
}

// countSlice counts the keys with an expiry only on demand. Otherwise the engine counts by itself,
// which is faster. It closes snap.
func countSlice(snap engine.Snapshot, start, end []byte, expiries bool) (keys, expiring int64, next []byte, err error) {
	defer snap.Close()
	lower, upper := keyRange([]byte{famMeta}, start, end)
	it, err := snap.NewIterator(lower, upper)
	if err != nil {
		return 0, 0, nil, iterateError(lower, err)
	}
	defer it.Close()
	var size int64
	var m event.Meta
	for it.First(); it.Valid() && keys < sliceKeys && size < sliceBytes; {
		row, n := int64(len(it.Key())+len(it.Value())), int64(1)
		if expiries {
			if err := decodeMeta(&m, it.Value()); err != nil {
				return 0, 0, nil, fmt.Errorf("key %q: %w", clip(it.Key()[1:]), err)
			}
			if m.ExpireAt != 0 {
				expiring++
			}
			it.Next()
		} else {
			n = it.Skip(skipKeys, nil)
		}
		keys, size = keys+n, size+n*row
	}
	if it.Valid() {
		next = bytes.Clone(it.Key()[1:])
	}
	return keys, expiring, next, iterateError(lower, it.Err())
}

func (s *Store) dropIdleTallies(now int64) {
	s.tallies = slices.DeleteFunc(s.tallies, func(t *tally) bool { return now-t.used > tallyIdle })
}

// counted changes the numbers of keys and of keys with an expiry, because of one key.
func (a *Apply) counted(key []byte, keys, expiring int64) {
	a.state.Keys += keys
	a.state.Expiring += expiring
	if a.s.split != nil {
		a.s.split.counted(key, keys, expiring)
	}
	for _, t := range a.s.tallies {
		t.all += keys
		if within(key, t.start, t.counted) {
			t.Keys += keys
			t.Expiring += expiring
		}
	}
}

// countedRange is counted for a range delete. It drops the tallies that have counted some of its keys.
func (a *Apply) countedRange(m *event.Mutation) {
	a.state.Keys -= int64(m.Count)
	a.state.Expiring -= int64(m.Before.Expiring)
	a.s.tallies = slices.DeleteFunc(a.s.tallies, func(t *tally) bool {
		t.all -= int64(m.Count)
		return within(m.Key, t.start, t.counted) || within(t.start, m.Key, m.Value)
	})
}
