package event

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
)

// Fold is the state that results when a partition's mutations are applied in order: the meta row of
// every key and its elements. It is an independent reading of the feed, made to be compared with a
// store's content.
//
// From mutations of the logged form the state is exact. From lines of the JSON it has all content,
// the counts that follow from the content, and versions. It then lacks generations and the
// Meta.Value of collections. It knows only the floors that set, del and writes of a whole key
// raise, and a collection's version is that of its last mutation.
type Fold struct {
	keys map[string]*folded
	err  error
}

// folded is the state of one key.
type folded struct {
	meta     Meta
	elements map[string]Folded // for hashes, sets, sorted sets and bitmaps
	list     foldedList
}

// Folded is an element of a collection, with the content of its row.
type Folded struct {
	// Sub is the field, the member or the segment's number. For a list item it is the item key,
	// which lines of the JSON don't show.
	Sub     []byte
	Value   []byte
	Score   float64
	Version Version
}

// Apply applies one mutation and copies the data that it keeps. If the mutation contradicts the
// state, Apply does as much as possible, and Err returns the contradiction.
func (f *Fold) Apply(m *Mutation) {
	if f.keys == nil {
		f.keys = make(map[string]*folded)
	}
	switch {
	case m.Op.does(removesKey):
		delete(f.keys, string(m.Key))
	case m.Op == OpRange:
		f.deleteRange(m.Key, m.Value)
	case m.Op.ChangesExpiry():
		if old, ok := f.keys[string(m.Key)]; ok {
			old.meta.ExpireAt, old.meta.ExpiryVersion = m.ExpireAt, m.ExpiryVersion
			// Mutations from other clusters may raise the floor. Lines don't show it.
			if !m.Floor.IsZero() {
				old.meta.Floor = m.Floor
			}
		}
	case m.Op.OnElements():
		f.applyElements(m)
	default:
		f.keys[string(m.Key)] = &folded{meta: metaAfter(m)}
	}
}

// metaAfter returns the meta row after a mutation, as far as the mutation tells.
func metaAfter(m *Mutation) Meta {
	version := m.Version
	if !m.KeyVersion.IsZero() {
		version = m.KeyVersion
	}
	return Meta{Type: m.Type, Version: version, Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion,
		Generation: m.Generation, Count: m.Count, Value: bytes.Clone(m.Value)}
}

// Event applies the mutations of an event.
func (f *Fold) Event(ev *Event) {
	for i := range ev.Mutations {
		f.Apply(&ev.Mutations[i])
	}
}

// Begin empties the state, as the start of a snapshot does.
func (f *Fold) Begin() { f.keys = nil }

// Take moves the keys that has accepts from another Fold into f, as a growth moves them from a partition to its
// child. f also gets the other's Err.
func (f *Fold) Take(from *Fold, has func(key []byte) bool) {
	if f.keys == nil {
		f.keys = make(map[string]*folded)
	}
	for key, k := range from.keys {
		if has([]byte(key)) {
			f.keys[key] = k
			delete(from.keys, key)
		}
	}
	f.err = cmp.Or(f.err, from.err)
}

// Line applies a line: a change, or a snapshot's begin or row. Lines of other kinds change nothing.
// A line without content removes its key, whose content isn't known until it is written as a whole.
func (f *Fold) Line(l *Line) {
	switch l.Kind {
	case LineSnapshotBegin:
		f.Begin()
	case LineChange, LineSnapshotRow:
		if l.Large.Bytes != 0 {
			delete(f.keys, string(l.Mutation.Key))
			return
		}
		f.Apply(&l.Mutation)
	}
}

func (f *Fold) deleteRange(start, end []byte) {
	for key := range f.keys {
		if key >= string(start) && (len(end) == 0 || key < string(end)) {
			delete(f.keys, key)
		}
	}
}

// Get returns a key's meta row. An expired key exists until its removal is applied. The returned
// Value belongs to the Fold.
func (f *Fold) Get(key []byte) (Meta, bool) {
	k, ok := f.keys[string(key)]
	if !ok {
		return Meta{}, false
	}
	return k.meta, true
}

// Elements iterates over the elements of a collection: of a list in its order, of other types in
// the byte order of Sub. An absent key has none. The slices belong to the Fold, and nothing may be
// applied during the iteration.
func (f *Fold) Elements(key []byte) iter.Seq[Folded] {
	return func(yield func(Folded) bool) {
		k, ok := f.keys[string(key)]
		if !ok {
			return
		}
		for _, item := range k.list.items() {
			if !yield(item) {
				return
			}
		}
		for _, sub := range slices.Sorted(maps.Keys(k.elements)) {
			if !yield(k.elements[sub]) {
				return
			}
		}
	}
}

// Keys returns all keys in byte order.
func (f *Fold) Keys() []string { return slices.Sorted(maps.Keys(f.keys)) }

// Len returns the number of keys.
func (f *Fold) Len() int { return len(f.keys) }

// Err returns the first contradiction between a mutation and the state before it: the removal of an
// item that doesn't exist, or a count that differs from the number of elements. It stays nil if all
// mutations are applied from the beginning of a log.
func (f *Fold) Err() error { return f.err }

func (f *Fold) contradicts(m *Mutation, format string, args ...any) {
	if f.err == nil {
		f.err = fmt.Errorf("event: fold %s of %q at version %d: %s", m.Op, m.Key, m.Version.Time, fmt.Sprintf(format, args...))
	}
}
