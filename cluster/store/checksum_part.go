package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// PartVersion names the rules by which a Part is summed up. Raise it with every change to them, or
// to the rows that an event gives: sums of different versions must not be compared.
const PartVersion = 1

// rowCost is what a row counts in Part.Bytes besides its length.
const rowCost = 64

// Part is the checksum of a range of rows. Replicas at the same position have the same Sum for the
// same range.
//
// It follows Checksum in keys and tombstones. But a range may end within a collection, so each
// element has a hash of its own. And only replicas are compared, so it includes what clusters may
// keep differently: counts, the order of sorted sets, and the partition's own rows. It leaves out
// what each replica cleans or writes at its own time: dead generations, the two expiry indexes,
// clean-up jobs and chain marks.
type Part struct {
	Position event.Position
	History  event.History
	// End is the end of the range that was read; empty after the last row.
	End []byte
	Sum Sum
	// Bytes measures the work. It includes rows that are left out, so it differs between replicas.
	Bytes int64
	// First describes the first row that counts, for people.
	First string
}

// ChecksumPart sums up the rows in [from, to), and ends early after about limit bytes. The bounds
// are empty, or the End of a Part of any replica.
func (n *Snapshot) ChecksumPart(ctx context.Context, from, to []byte, limit int64) (Part, error) {
	st, err := n.State()
	if err != nil {
		return Part{}, err
	}
	part := Part{Position: st.Applied, History: st.History, End: to}
	c := partSummer{summer: summer{
		ctx: ctx, names: st.Clusters, reader: n.reader, out: Checksum{Wall: st.Wall, Watermark: st.Watermark},
		visit: func(_ []byte, hash Sum) { part.Sum = part.Sum.Add(hash) },
	}}
	if c.metas, err = n.reader.NewIterator([]byte{famMeta}, []byte{famMeta + 1}); err != nil {
		return Part{}, err
	}
	defer c.metas.Close()
	var last []byte
	err = scan(n.reader, from, to, func(key, row []byte) (bool, error) {
		if last != nil {
			part.End = between(last, key)
			return false, nil
		}
		err := c.row(key, row, &st)
		if errors.Is(err, ErrCorrupt) || errors.Is(err, ErrFormat) { // the other replicas tell who is wrong
			c.raw(key, row)
		} else if err != nil {
			return false, err
		}
		if part.First == "" && !part.Sum.IsZero() {
			part.First = describeRow(key)
		}
		if part.Bytes += int64(len(key)+len(row)) + rowCost; part.Bytes >= limit {
			last = append([]byte{}, key...)
		}
		return true, c.tick()
	})
	if err != nil {
		return Part{}, fmt.Errorf("store: checksum of a part at %s: %w", st.Applied, err)
	}
	return part, nil
}

// between returns the shortest key in (low, high].
func between(low, high []byte) []byte {
	n := 0
	for n < len(low) && low[n] == high[n] {
		n++
	}
	return bytes.Clone(high[:n+1])
}

// partSummer hashes single rows.
type partSummer struct {
	summer
	metas engine.Iterator
	owner struct { // of the last element
		prefix []byte // esc(key) generation
		live   bool
	}
}

func (c *partSummer) row(key, row []byte, st *State) error {
	if len(key) == 0 {
		return corruptf("a row without a key")
	}
	switch key[0] {
	case famOwn:
		c.own(key, row, st)
	case famMeta:
		return c.meta(key[1:], row)
	case famElement, famScore:
		live, err := c.live(key[1:])
		if err == nil && live {
			c.raw(key, row)
		}
		return err
	case famTombstone:
		return c.tombstone(key, row)
	}
	return nil
}

func (c *partSummer) raw(key, row []byte) {
	c.hash.Reset()
	c.string(key)
	c.string(row)
	c.add(key)
}

func (c *partSummer) own(key, row []byte, st *State) {
	switch {
	case bytes.Equal(key, []byte{famOwn, ownState}):
		content := *st
		content.ConfState = nil // raft lists the same members in any order
		c.raw(key, appendState(nil, &content))
	case len(key) > 1 && (key[1] == ownKind || key[1] == ownCluster):
		c.raw(key, row)
	}
}

func (c *partSummer) meta(key, row []byte) error {
	var m event.Meta
	if err := decodeMeta(&m, row); err != nil || m.Expired(c.out.Wall) {
		return err
	}
	c.head(key, &m)
	c.string(m.Value)
	c.buf = binary.LittleEndian.AppendUint64(c.buf[:0], m.Count)
	c.hash.Write(c.buf)
	c.add(key)
	return nil
}

// live reports whether an element or score row belongs to its key's present generation. row is the
// row's key without the family.
func (c *partSummer) live(row []byte) (bool, error) {
	o := &c.owner
	if len(o.prefix) > 0 && hasPrefix(row, o.prefix) {
		return o.live, nil
	}
	meta, rest, ok := cutEscaped(append(c.buf[:0], famMeta), row)
	if c.buf = meta; !ok || len(rest) < 8 {
		return false, corruptf("element row: key % x", clip(row))
	}
	live := false
	if c.metas.SeekGE(meta) && bytes.Equal(c.metas.Key(), meta) {
		var m event.Meta
		if err := decodeMeta(&m, c.metas.Value()); err != nil {
			return false, err
		}
		live = m.Type.HasElements() && m.Generation == binary.BigEndian.Uint64(rest) && !m.Expired(c.out.Wall)
	} else if err := c.metas.Err(); err != nil {
		return false, err
	}
	o.prefix, o.live = append(o.prefix[:0], row[:len(row)-len(rest)+8]...), live
	return live, nil
}

// describeRow says what a row belongs to.
func describeRow(row []byte) string {
	switch {
	case hasPrefix(row, []byte{famMeta}):
		return fmt.Sprintf("key %q", clip(row[1:]))
	case hasPrefix(row, []byte{famOwn, ownState}):
		return "the partition's counts"
	case len(row) > 0 && row[0] != famOwn:
		key, _, _ := cutEscaped(nil, row[1:])
		return fmt.Sprintf("key %q", clip(key))
	}
	return fmt.Sprintf("the partition's own row %q", clip(row))
}
