package store

import (
	"bytes"

	"github.com/tidwall/btree"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/layer"
)

// Overlay holds the element rows of mutations that aren't applied yet, so that reads can see their
// result. Rows are stored under their engine keys, which contain the generation. Rows of a key's
// former generation may remain in it, but a read under the current generation never sees them. An
// Overlay is for one goroutine. The zero value is empty.
type Overlay struct {
	rows rowList
	made projector
	// rankings are those of collections with these rows, by the rows' prefix. For a collection with blocks they
	// have only these rows.
	rankings map[string]*btree.Set[string]
}

// Add adds the rows of a stamped mutation. The mutations of one key must be added in order. Add
// copies the bytes that it keeps.
func (o *Overlay) Add(m *event.Mutation) {
	if !m.Op.OnElements() {
		return // other ops affect a collection only by giving the key another generation
	}
	o.made.batch.Reset()
	o.made.touched = o.made.touched[:0]
	if problem := o.made.elements(m); problem != "" {
		panic("store: " + m.Op.String() + " was evaluated into what can't be applied: " + problem)
	}
	put := func(key, value []byte) { o.rows.set(key, value, false) }
	del := func(key []byte) { o.rows.set(key, nil, true) }
	if err := o.made.batch.Each(put, del, nil); err != nil {
		panic("store: a batch just made can't be read: " + err.Error())
	}
	o.updateRanking(famElement, m)
	o.updateRanking(famScore, m)
}

// updateRanking updates the ranking of a mutation's rows in a family, if it was read, from the rows just made.
func (o *Overlay) updateRanking(family byte, m *event.Mutation) {
	if len(o.rankings) == 0 {
		return
	}
	prefix := appendElementsKey(nil, family, m.Key, m.Generation)
	rows := o.rankings[string(prefix)]
	if rows == nil {
		return
	}
	put := func(key, _ []byte) {
		if row, ok := bytes.CutPrefix(key, prefix); ok {
			rows.Insert(string(row))
		}
	}
	del := func(key []byte) {
		if row, ok := bytes.CutPrefix(key, prefix); ok {
			rows.Delete(string(row))
		}
	}
	if err := o.made.batch.Each(put, del, nil); err != nil {
		panic("store: a batch just made can't be read: " + err.Error())
	}
}

// written returns the subkeys of the element rows that the overlay writes under a prefix.
func (o *Overlay) written(prefix []byte) *btree.Set[string] {
	return o.ranked(prefix, new(btree.Set[string]))
}

// ranked returns a collection's rows with those of the overlay. applied are those of the store.
func (o *Overlay) ranked(prefix []byte, applied *btree.Set[string]) *btree.Set[string] {
	row, _ := o.rows.find(prefix, nil)
	if row == nil || !bytes.HasPrefix(row.Key, prefix) {
		return applied
	}
	if rows := o.rankings[string(prefix)]; rows != nil {
		return rows
	}
	rows := applied.Copy()
	for ; row != nil && bytes.HasPrefix(row.Key, prefix); row = row.next[0] {
		if at := string(row.Key[len(prefix):]); row.Removed {
			rows.Delete(at)
		} else {
			rows.Insert(at)
		}
	}
	if o.rankings == nil {
		o.rankings = map[string]*btree.Set[string]{}
	}
	o.rankings[string(prefix)] = rows
	return rows
}

// Reset removes all rows.
func (o *Overlay) Reset() {
	o.rows = rowList{}
	clear(o.rankings)
	if o.made.batch.Len() > keepBatch {
		o.made = projector{}
	}
}

// Live returns a Snapshot whose reads see the state applied at the moment of each call, with the
// rows of o on top if o isn't nil. It is for the goroutine that applies. Its Close does nothing.
func (s *Store) Live(o *Overlay) *Snapshot {
	return &Snapshot{reader: overlaid{Reader: cached{s: s, below: trialReader{s}}, over: o}, live: s, of: s}
}

// overlaid reads an engine's state with an overlay on top.
type overlaid struct {
	engine.Reader
	over *Overlay
}

func (r overlaid) Close() {}

func (r overlaid) Get(dst, key []byte) (value []byte, ok bool, err error) {
	if r.over != nil {
		if row := r.over.rows.get(key); row != nil {
			return append(dst, row.Value...), !row.Removed, nil
		}
	}
	return r.Reader.Get(dst, key)
}

func (r overlaid) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	base, err := r.Reader.NewIterator(lower, upper)
	if err != nil || r.over == nil || !r.over.rows.any(lower, upper) {
		return base, err
	}
	return layer.Merge(base, &listCursor{rows: &r.over.rows}, lower, upper), nil
}
