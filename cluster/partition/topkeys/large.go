package topkeys

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

const (
	// leastElements is the size from which a collection is tracked. Writes of smaller ones cost a
	// comparison.
	leastElements = 32
	// kept is the number of tracked collections. The spare ones move up when others shrink.
	kept = 2 * shown
	// stepBytes is about how much a search reads between two questions whether it has had enough. A
	// row counts rowBytes more than its value.
	stepBytes = 256 << 10
	rowBytes  = 1 << 10
)

// isLarge reports whether a key is tracked. A bitmap is a string to clients.
func isLarge(t event.Type, count uint64) bool {
	return count >= leastElements && t.HasElements() && t != event.TypeBitmap
}

// large holds the largest collections that writes and searches have shown. A search walks over all
// keys, in as many calls of Largest as it takes. One is needed after a start, and when so many
// collections have shrunk that an untracked one may belong into the list.
type large struct {
	known map[string]*collection
	floor uint64 // no known collection is smaller
	// refused is the size of the largest collection that found no room since the search began.
	refused uint64

	search   uint64 // the number of the search
	next     []byte // the key at which it continues
	searched bool   // it has reached the end
}

type collection struct {
	count uint64
	kind  event.Type
	index uint64 // in the log: the figures are of that state
}

// offer notes a collection's size. It displaces the smallest one if there is no room.
func (l *large) offer(key []byte, c collection) {
	if known := l.known[string(key)]; known != nil {
		if c.index >= known.index {
			*known, l.floor = c, min(l.floor, c.count)
		}
		return
	}
	if len(l.known) == kept && !l.evictBelow(c.count) {
		l.refused = max(l.refused, c.count)
		return
	}
	if l.known == nil {
		l.known = make(map[string]*collection)
	}
	l.known[string(key)], l.floor = new(c), min(l.floor, c.count)
}

// evictBelow removes the smallest collection if it has fewer elements than count.
func (l *large) evictBelow(count uint64) bool {
	if count <= l.floor {
		return false
	}
	var smallest string
	l.floor = math.MaxUint64
	for key, c := range l.known {
		if c.count < l.floor {
			smallest, l.floor = key, c.count
		}
	}
	if count <= l.floor {
		return false
	}
	delete(l.known, smallest)
	l.refused = max(l.refused, l.floor)
	return true
}

// list returns the largest known collections, and whether no other can be larger.
func (l *large) list() (all []Key, complete bool) {
	for key, c := range l.known {
		all = append(all, Key{Name: key[:min(len(key), keyBytes)], Length: len(key), Count: c.count, Type: c.kind})
	}
	all = top(all)
	return all, l.searched && (l.refused == 0 || len(all) == shown && all[shown-1].Count >= l.refused)
}

// Rows reads the meta rows of one state, as store.Snapshot does.
type Rows interface {
	Meta(buf, key []byte) (m event.Meta, buf2 []byte, ok bool, err error)
	Keys(from []byte, visit func(key []byte, m *event.Meta) bool) error
}

// State is a state of the store.
type State struct {
	Rows  Rows
	Index uint64 // of the last applied entry
	Now   int64  // ms since 1970; keys that have expired by then don't count
}

// collection returns what to track of a key, or false if nothing.
func (s *State) collection(m *event.Meta) (collection, bool) {
	return collection{m.Count, m.Type, s.Index}, isLarge(m.Type, m.Count) && (m.ExpireAt == 0 || m.ExpireAt > s.Now)
}

// Largest returns the largest collections. If the list isn't complete, it searches on until enough
// returns true.
func (t *Tracker) Largest(s *State, enough func() bool) (all []Key, complete bool, err error) {
	err = t.verify(s)
	// The second round is for a search that ends after collections which it had found have shrunk.
	for round := 0; err == nil; round++ {
		t.mu.Lock()
		l := &t.large
		if all, complete = l.list(); !complete && l.searched {
			l.search, l.next, l.searched, l.refused = l.search+1, nil, false, 0
		}
		search, from := l.search, l.next
		t.mu.Unlock()
		if complete || round == 2 || round == 1 && enough() {
			return all, complete, nil
		}
		err = t.searchOn(s, search, from, enough)
	}
	return nil, false, err
}

// verify reads the known collections again. Writes tell the tracker only of those that stay large.
func (t *Tracker) verify(s *State) error {
	t.mu.Lock()
	keys := slices.Collect(maps.Keys(t.large.known))
	t.mu.Unlock()
	for _, key := range keys {
		m, _, _, err := s.Rows.Meta(nil, []byte(key)) // m is zero if the key is absent
		if err != nil {
			return err
		}
		c, stays := s.collection(&m)
		t.mu.Lock()
		switch known := t.large.known[key]; {
		case known == nil || known.index > s.Index: // a write has come in between
		case stays:
			t.large.offer([]byte(key), c)
		default:
			delete(t.large.known, key)
		}
		t.mu.Unlock()
	}
	return nil
}

// searchOn continues a search at a key. It notes its progress unless another search has begun.
func (t *Tracker) searchOn(s *State, search uint64, from []byte, enough func() bool) error {
	var next []byte
	read := 0
	err := s.Rows.Keys(from, func(key []byte, m *event.Meta) bool {
		if read >= stepBytes {
			if read = 0; enough() {
				next = bytes.Clone(key)
				return false
			}
		}
		read += rowBytes + len(m.Value)
		if c, ok := s.collection(m); ok {
			t.mu.Lock()
			t.large.offer(key, c)
			t.mu.Unlock()
		}
		return true
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := &t.large; err == nil && l.search == search && !l.searched {
		l.next, l.searched = next, next == nil
	}
	return err
}
