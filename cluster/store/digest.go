package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// DigestOf selects keys, and the parameters of their digests. Digests of two clusters can be
// compared only if Watermark and Wall are equal.
type DigestOf struct {
	// From and To select the keys in [From, To). A nil To is above all keys.
	From, To []byte
	// Watermark (ns) must not be below the store's own. Tombstones up to there don't count.
	Watermark int64
	// Wall (ms) leaves out the keys that have expired by then.
	Wall int64
	// Since (ns) leaves out keys and tombstones without a version above it. 0 leaves out none.
	Since int64
	// Content compares only what clients see: digests are those of ContentHash, and tombstones don't
	// count.
	Content bool
}

// Digests calls visit with the hashes of the selected keys. A key can have several, and its digest
// is their sum: they are hashes of its content, as in Checksum, and of its tombstones. Keys come in
// byte order, and after them tombstones in the order of their keys. key is valid only during the
// call.
func (n *Snapshot) Digests(ctx context.Context, of DigestOf, visit func(key []byte, hash Sum)) error {
	return n.digests(ctx, of, func(c *summer) error { return c.keysOf(of.From, of.To) }, visit)
}

// KeyDigests returns the digest of each key; the zero Sum for a key without content and tombstone.
// It ignores From and To.
func (n *Snapshot) KeyDigests(ctx context.Context, of DigestOf, keys [][]byte) ([]Sum, error) {
	sums := make([]Sum, len(keys))
	i := 0
	err := n.digests(ctx, of, func(c *summer) error {
		for ; i < len(keys); i++ {
			n.preloadSeeks(i, keys)
			if err := c.keysOf(keys[i], append(bytes.Clone(keys[i]), 0)); err != nil {
				return err
			}
		}
		return nil
	}, func(_ []byte, hash Sum) { sums[i] = sums[i].Add(hash) })
	return sums, err
}

func (n *Snapshot) digests(ctx context.Context, of DigestOf, read func(*summer) error, visit func([]byte, Sum)) error {
	state, err := n.State()
	if err != nil {
		return err
	}
	c := &summer{ctx: ctx, names: state.Clusters, reader: n.reader, visit: visit, since: of.Since, content: of.Content, out: Checksum{Wall: of.Wall, Watermark: of.Watermark}}
	defer c.close()
	if err := read(c); err != nil {
		return fmt.Errorf("store: digests at %s: %w", state.Applied, err)
	}
	return nil
}

// keysOf hashes the keys in [from, to) and their tombstones.
func (c *summer) keysOf(from, to []byte) error {
	meta, tombstones := []byte{famMeta + 1}, []byte{famTombstone + 1}
	if to != nil {
		meta, tombstones = appendMetaKey(nil, to), appendEscapedPrefix([]byte{famTombstone}, to)
	}
	if err := c.keys(appendMetaKey(nil, from), meta); err != nil || c.content {
		return err
	}
	return c.tombstones(appendEscapedPrefix([]byte{famTombstone}, from), tombstones)
}

// Ahead returns a key above from such that at most about count keys, and as many tombstones, are in
// between. It returns false if fewer are left.
func (n *Snapshot) Ahead(from []byte, count int64) (key []byte, ok bool, err error) {
	if key, err = rowAhead(n.reader, appendMetaKey(nil, from), famMeta, count); err != nil {
		return nil, false, err
	}
	row, err := rowAhead(n.reader, appendEscapedPrefix([]byte{famTombstone}, from), famTombstone, count)
	if err != nil || row == nil {
		return trimFamily(key), key != nil, err
	}
	deleted, _, err := splitTombstoneKey(row)
	if err != nil {
		return nil, false, err
	}
	if string(deleted) == string(from) { // all these rows belong to from
		deleted = append(deleted, 0)
	}
	if key == nil || bytes.Compare(deleted, key[1:]) < 0 {
		return deleted, true, nil
	}
	return key[1:], true, nil
}

func trimFamily(row []byte) []byte {
	if row == nil {
		return nil
	}
	return row[1:]
}

// rowAhead returns the key of the row that follows count rows of a family from lower on; nil if
// there is none.
func rowAhead(r engine.Reader, lower []byte, family byte, count int64) ([]byte, error) {
	it, err := r.NewIterator(lower, []byte{family + 1})
	if err != nil {
		return nil, iterateError(lower, err)
	}
	defer it.Close()
	if it.First() {
		it.Skip(max(count, 1), nil)
	}
	if !it.Valid() {
		return nil, iterateError(lower, it.Err())
	}
	return bytes.Clone(it.Key()), nil
}

// seen passes on the digest of what clients see of a key.
func (c *summer) seen(key []byte, m *event.Meta) error {
	h := &c.contents
	h.Begin(key, m.Type, m.ExpireAt)
	if m.Type.OneValue() {
		h.Value(m.Value)
	}
	if m.Type != event.TypeBitmap {
		h.End()
	}
	end := uint64(0) // of the bitmap's bytes so far
	err := c.each(key, m, func(sub []byte, e *element) error {
		if e.expired(c.out.Wall) {
			return nil
		}
		switch m.Type {
		case event.TypeBitmap:
			if len(sub) != segmentSize {
				return corruptf("segment of %q: number % x", clip(key), sub)
			}
			h.zeros(uint64(binary.BigEndian.Uint32(sub))*event.SegmentBytes - end)
			h.Value(e.payload)
			end = uint64(binary.BigEndian.Uint32(sub))*event.SegmentBytes + uint64(len(e.payload))
		case event.TypeList:
			h.Item(e.payload)
		default:
			h.Field(sub, e.payload, e.expireAt)
		}
		return nil
	})
	if m.Type == event.TypeBitmap {
		h.zeros(m.Count - min(end, m.Count))
		h.End()
	}
	c.visit(key, h.Sum())
	return err
}
