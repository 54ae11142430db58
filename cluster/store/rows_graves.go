package store

import (
	"bytes"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// tombstoneReader reads the tombstones that a RowReader returns among the keys.
type tombstoneReader struct {
	it        engine.Iterator
	watermark int64
	// The current row's key, decoded, and the rest of the row key after it: nothing for a key's
	// tombstone, tombstoneElement and the subkey for an element's.
	key  []byte
	rest []byte
	// The deleted key whose tombstones are being returned.
	of   []byte
	meta event.Meta
}

func (n *Snapshot) openTombstones(afterKey []byte) (*tombstoneReader, error) {
	watermark, err := n.Watermark()
	if err != nil {
		return nil, err
	}
	lower := []byte{famTombstone}
	if len(afterKey) > 0 {
		// Skip all tombstones of afterKey. They continue with the end of an escaped key, 00 01. A
		// longer key that starts with afterKey continues with 00 FF or a byte above 00.
		lower = append(appendEscapedPrefix(lower, afterKey), escByte, escEnd+1)
	}
	it, err := n.reader.NewIterator(lower, []byte{famTombstone + 1})
	if err != nil {
		return nil, iterateError(lower, err)
	}
	g := &tombstoneReader{it: it, watermark: watermark}
	it.First()
	if err := g.decodeKey(); err != nil {
		it.Close()
		return nil, err
	}
	return g, nil
}

// decodeKey decodes the key of the row that the iterator stands on.
func (g *tombstoneReader) decodeKey() error {
	if !g.it.Valid() {
		return iterateError([]byte{famTombstone}, g.it.Err())
	}
	var ok bool
	g.key, g.rest, ok = cutEscaped(g.key[:0], g.it.Key()[1:])
	if !ok || len(g.rest) > 0 && g.rest[0] != tombstoneElement {
		return corruptf("tombstone row: key % x", clip(g.it.Key()))
	}
	return nil
}

func (g *tombstoneReader) next() error {
	g.it.Next()
	return g.decodeKey()
}

// before reports whether the next tombstone belongs to a key before the one that meta stands on.
func (g *tombstoneReader) before(meta engine.Iterator) bool {
	return g.it.Valid() && (!meta.Valid() || bytes.Compare(g.key, meta.Key()[1:]) < 0)
}

// skipToWanted moves both iterators to the next of the wanted keys that exists or has tombstones.
func (r *RowReader) skipToWanted() (found bool, err error) {
	g := r.tombstones
	for ; r.taken < len(r.only); r.taken++ {
		key := r.only[r.taken]
		if r.meta.Valid() && bytes.Compare(r.key(), key) < 0 {
			r.snap.preloadSeeks(r.taken, r.only)
			if r.meta.SeekGE(appendMetaKey(nil, key)); r.meta.Err() != nil {
				return false, iterateError([]byte{famMeta}, r.meta.Err())
			}
		}
		if g.it.Valid() && bytes.Compare(g.key, key) < 0 {
			g.it.SeekGE(appendEscapedPrefix([]byte{famTombstone}, key))
			if err := g.decodeKey(); err != nil {
				return false, err
			}
		}
		if r.meta.Valid() && bytes.Equal(r.key(), key) || g.it.Valid() && bytes.Equal(g.key, key) {
			return true, nil
		}
	}
	return false, nil
}

// addDeletedKey adds the next row of a deleted key: first its tombstone, then the tombstones of its
// elements.
func (r *RowReader) addDeletedKey() error {
	g := r.tombstones
	if string(g.of) != string(g.key) {
		g.of, g.meta = append(g.of[:0], g.key...), event.Meta{}
	}
	if len(g.rest) > 0 {
		return r.addTombstones(g.of, &g.meta, event.OpHDel)
	}
	if err := decodeMeta(&g.meta, g.it.Value()); err != nil {
		return fmt.Errorf("tombstone of %q: %w", clip(g.key), err)
	}
	g.meta.Value = nil
	if !g.meta.Forgotten(g.watermark) {
		r.addHead(event.Mutation{Op: event.OpDel}, g.key, &g.meta)
	}
	return g.next()
}

// addElementTombstones adds a row with deleted elements of the current key, whose other rows were already
// added. It returns false if none are left.
func (r *RowReader) addElementTombstones() (took bool, err error) {
	g := r.tombstones
	if !g.it.Valid() || !r.meta.Valid() || string(g.key) != string(r.key()) {
		return false, nil
	}
	if len(g.rest) == 0 { // an existing key has no valid tombstone; skip the remains of one
		return true, g.next()
	}
	return true, r.addTombstones(r.key(), &r.m, r.m.Type.RemoveOp())
}

// addTombstones adds one mutation with element tombstones of a key, as many as fit.
func (r *RowReader) addTombstones(key []byte, m *event.Meta, op event.Op) error {
	g := r.tombstones
	floor := m.Floor
	if m.Type.OneValue() {
		floor = m.Version
	}
	first := len(r.parts)
	var e element
	for size := 0; size < r.limit && r.visited < visitedAtOnce && g.it.Valid() && len(g.rest) > 0 && string(g.key) == string(key); r.visited++ {
		if err := decodeElement(&e, g.it.Value()); err != nil {
			return fmt.Errorf("element tombstone of %q: %w", clip(key), err)
		}
		if op != 0 && e.version.Time > g.watermark && r.later(e.version, floor) {
			part := event.Element{Sub: r.hold(g.rest[1:]), Prev: e.version}
			r.parts = append(r.parts, part)
			size += partBytes + len(part.Sub)
		}
		if err := g.next(); err != nil {
			return err
		}
	}
	if len(r.parts) == first {
		return nil
	}
	r.size += partBytes * (len(r.parts) - first)
	row := event.Mutation{Op: op, KeyVersion: m.Version, Generation: m.Generation, Count: m.Count, Prev: m.Version}
	row.Elements = r.parts[first:len(r.parts):len(r.parts)]
	r.addHead(row, key, m)
	if m.Type == event.TypeNone {
		r.rows[len(r.rows)-1].Type = op.ElementType()
	}
	return nil
}

// later reports whether v is later than than: by time, then by the cluster's id.
func (r *RowReader) later(v, than event.Version) bool {
	if v.Time != than.Time {
		return v.Time > than.Time
	}
	return v != than && !v.IsZero() && r.state.Clusters.ID(v.Cluster) > r.state.Clusters.ID(than.Cluster)
}
