// Package layer shows changes that are in memory on top of an engine's rows.
//
// A [Builder] collects batches in the order of their keys, and hands out a [Layer] for each state. A
// [Stack] reads several layers as one. [Merge] does that for any other sorted changes.
//
// Concurrency: a Builder and an iterator are for one goroutine. A Layer and a Stack never change, so
// any number of goroutines may read them.
package layer

import (
	"bytes"
	"iter"
	"slices"

	"github.com/tidwall/btree"

	"github.com/zankv/zankv/cluster/engine"
)

// Change is a key's new value, or its removal.
type Change struct {
	Key, Value []byte
	Removed    bool
}

// changeOverhead is about what a change takes in a tree whose nodes are half full.
const changeOverhead = 128

// Layer holds the last change of each of some keys.
type Layer struct {
	changes *btree.BTreeG[Change]
	bytes   int
}

// Bytes returns the memory that the layer takes, including that of changes which were replaced.
func (l Layer) Bytes() int { return l.bytes }

// All yields the changes in the order of their keys.
func (l Layer) All() iter.Seq[Change] { return l.changes.Scan }

// Builder makes layers.
type Builder struct {
	layer Layer
	// hints lead to the last change among the keys with the same first byte, modulo their number.
	hints [16]btree.PathHint
}

// NewBuilder returns a Builder without changes.
func NewBuilder() *Builder {
	less := func(a, b Change) bool { return bytes.Compare(a.Key, b.Key) < 0 }
	return &Builder{layer: Layer{changes: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}}
}

// Add copies the changes of a batch that deletes no ranges. It is fastest if the keys with each
// first byte ascend.
func (b *Builder) Add(batch *engine.Batch) error {
	b.layer.bytes += batch.Len() + batch.Count()*changeOverhead
	put := func(key, value []byte) { b.set(Change{Key: key, Value: value}) }
	del := func(key []byte) { b.set(Change{Key: key, Removed: true}) }
	return batch.Clone().Each(put, del, nil)
}

func (b *Builder) set(c Change) {
	hint := 0
	if len(c.Key) > 0 {
		hint = int(c.Key[0]) % len(b.hints)
	}
	b.layer.changes.SetHint(c, &b.hints[hint])
}

// Layer returns the changes so far, in constant time. Later calls of Add don't alter the result.
func (b *Builder) Layer() Layer { return Layer{changes: b.layer.changes.Copy(), bytes: b.layer.bytes} }

// Bytes is Layer().Bytes().
func (b *Builder) Bytes() int { return b.layer.bytes }

// Stack is layers, the oldest first.
type Stack []Layer

// Get appends the key's value to dst, unless the key was removed. known is false if no layer has a
// change of the key.
func (s Stack) Get(dst, key []byte) (value []byte, exists, known bool) {
	if len(s) == 0 {
		return dst, false, false
	}
	// The tree passes its argument to a function value. Without a copy, every caller's key would
	// have to live on the heap, even while there are no layers.
	wanted := Change{Key: bytes.Clone(key)}
	for _, l := range slices.Backward(s) {
		if c, ok := l.changes.Get(wanted); ok {
			return append(dst, c.Value...), !c.Removed, true
		}
	}
	return dst, false, false
}

// Over puts the layers on top of base, an iterator with these bounds. It returns base itself if they
// change nothing within the bounds.
func (s Stack) Over(base engine.Iterator, lower, upper []byte) engine.Iterator {
	for _, l := range s {
		changes := &treeCursor{it: l.changes.Iter()}
		if c := changes.SeekGE(lower); c != nil && below(c.Key, upper) {
			base = Merge(base, changes, lower, upper)
		}
	}
	return base
}

// Size returns the lengths of the keys and values that the layers put into [lower, upper).
func (s Stack) Size(lower, upper []byte) (size uint64) {
	for _, l := range s {
		l.changes.Ascend(Change{Key: lower}, func(c Change) bool {
			within := below(c.Key, upper)
			if within && !c.Removed {
				size += uint64(len(c.Key) + len(c.Value))
			}
			return within
		})
	}
	return size
}

// treeCursor implements Cursor for a layer.
type treeCursor struct {
	it btree.IterG[Change]
	at Change
}

func (c *treeCursor) moved(valid bool) *Change {
	if !valid {
		return nil
	}
	c.at = c.it.Item()
	return &c.at
}

func (c *treeCursor) SeekGE(key []byte) *Change { return c.moved(c.it.Seek(Change{Key: key})) }
func (c *treeCursor) Last() *Change             { return c.moved(c.it.Last()) }
func (c *treeCursor) Next() *Change             { return c.moved(c.it.Next()) }
func (c *treeCursor) Prev() *Change             { return c.moved(c.it.Prev()) }

func (c *treeCursor) SeekLT(key []byte) *Change {
	if c.SeekGE(key) == nil {
		return c.Last()
	}
	return c.Prev()
}
