package store

import (
	"github.com/tidwall/btree"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// Sample visits one element of a collection, which it draws with equal chances. below returns a random number
// less than n. The element is borrowed, and visit must not read the store.
type Sample func(below func(n uint64) uint64, visit func(sub []byte, e *Element)) error

// sampleTries bounds the draws that miss, because the counts differ from the snapshot. Then Sample walks.
const sampleTries = 64

// Sampler returns a Sample that takes O(log n), or nil if the collection has no ranking of its elements. It is
// valid while m is.
func (n *Snapshot) Sampler(key []byte, m *event.Meta) Sample {
	prefix := appendElementsKey(nil, famElement, key, m.Generation)
	r := n.ranking(prefix)
	if r == nil || r.blocks == nil && n.rowsOf(r, prefix) == nil {
		return nil
	}
	return func(below func(uint64) uint64, visit func([]byte, *Element)) error {
		found := false
		for try := 0; try < sampleTries && !found; try++ {
			sub, err := n.draw(r, prefix, below)
			if err == nil && sub != nil {
				found, err = n.visitElement(key, m, sub, func(sub []byte, e *Element) bool { visit(sub, e); return true })
			}
			if err != nil {
				return err
			}
		}
		if found {
			return nil
		}
		err := n.Elements(key, m, Range{Skip: int64(below(m.Count))}, func(sub []byte, e *Element) bool {
			visit(sub, e)
			found = true
			return false
		})
		if err == nil && !found {
			err = corruptf("%q has fewer than %d elements", clip(key), m.Count)
		}
		return err
	}
}

// draw returns the subkey of a random row, or nil for a miss. The overlay may have removed the row.
func (n *Snapshot) draw(r *ranking, prefix []byte, below func(uint64) uint64) (sub []byte, err error) {
	if r.blocks == nil {
		if rows := n.rowsOf(r, prefix); rows != nil && rows.Len() > 0 {
			row, _ := rows.GetAt(int(below(uint64(rows.Len()))))
			sub = append([]byte{}, row...)
		}
		return sub, nil
	}
	applied, over := engine.Reader(n.reader), (*Overlay)(nil)
	written := new(btree.Set[string])
	if both, ok := n.reader.(overlaid); ok && both.over != nil {
		applied, over, written = both.Reader, both.over, both.over.written(prefix)
	}
	start, skip, counted := r.blocks.find(below, written.Len())
	if !counted {
		if row, ok := written.GetAt(int(skip)); ok {
			sub = append([]byte{}, row...)
		}
		return sub, nil
	}
	lower := append(prefix[:len(prefix):len(prefix)], start...)
	err = walk(applied, lower, prefixEnd(nil, prefix), false, skip, func(row, _ []byte) (bool, error) {
		if over == nil || over.rows.get(row) == nil { // otherwise it is among those written, or gone
			sub = append([]byte{}, row[len(prefix):]...)
		}
		return false, nil
	})
	return sub, err
}

// visitElement visits one element if it exists. It returns visit's result, or false.
func (n *Snapshot) visitElement(key []byte, m *event.Meta, sub []byte, visit func([]byte, *Element) bool) (bool, error) {
	e, _, ok, err := n.Element(nil, key, m, sub)
	return err == nil && ok && visit(sub, &e), err
}
