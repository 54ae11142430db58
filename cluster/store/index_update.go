package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// indexUpdate keeps the entries of secondary indexes in step with a batch. While the batch grows, it
// notes the rows that have entries. At the commit it compares their last values with those in the engine.
// So a row that changes many times in a batch changes its entries once.
type indexUpdate struct {
	changes []rowChange
	holders []*secondary // of the key of the current mutation
	maker   entryMaker
	old     []byte
	key     []byte
	// before and after are the entries of one row, in arena.
	before, after [][]byte
	arena         []byte
}

// rowChange is a put or a delete in the batch: of a hash field's row, or of a document's meta row.
type rowChange struct {
	span
	index *secondary
	// replaces says that the row had a value for the index before this change.
	replaces bool
}

// beginHash prepares for the elements of a mutation.
func (a *Apply) beginHash(m *event.Mutation) {
	u := &a.update
	u.holders = u.holders[:0]
	for _, x := range a.s.indexes.Load().all {
		if m.Type == event.TypeHash && x.holds(m.Key, event.TypeHash) {
			u.holders = append(u.holders, x)
		}
	}
}

// noteField notes the row of an element that was just put or deleted.
func (u *indexUpdate) noteField(row span, m *event.Mutation, e *event.Element) {
	for _, x := range u.holders {
		if x.sources[string(e.Sub)] != nil {
			replaces := e.Exists && m.Before.Exists && m.Before.Generation == m.Generation
			u.changes = append(u.changes, rowChange{row, x, replaces})
		}
	}
}

// noteDocument notes the meta row that a mutation has just put or deleted, if it is or was a document.
func (a *Apply) noteDocument(m *event.Mutation) {
	was := m.Before.Exists && m.Before.Type == event.TypeJSON
	if !was && m.Type != event.TypeJSON || m.Op.ChangesExpiry() {
		return
	}
	for _, x := range a.s.indexes.Load().all {
		if x.holds(m.Key, event.TypeJSON) {
			a.update.changes = append(a.update.changes, rowChange{a.rows[len(a.rows)-1], x, was})
		}
	}
}

// clearIndexes removes all entries, because all keys are removed.
func (a *Apply) clearIndexes() {
	a.update.changes = a.update.changes[:0]
	for _, x := range a.s.indexes.Load().all {
		entries := x.entries()
		a.batch.DeleteRange(entries.Lower, entries.Upper)
	}
}

// updateIndexes adds the changes of entries to the batch, which isn't written yet.
func (a *Apply) updateIndexes() error {
	u := &a.update
	if len(u.changes) == 0 {
		return nil
	}
	rep := a.batch.Rep() // what is in it stays valid while the batch grows
	compare := func(c, d rowChange) int {
		byRow := bytes.Compare(rep[c.key:c.keyEnd], rep[d.key:d.keyEnd])
		return cmp.Or(byRow, bytes.Compare(c.index.prefix, d.index.prefix))
	}
	changes := slices.DeleteFunc(u.changes, func(c rowChange) bool { return c.index.dropped })
	slices.SortFunc(changes, func(c, d rowChange) int { return cmp.Or(compare(c, d), c.key-d.key) })
	touchOld := func(rows *Snapshot) {
		for _, c := range changes {
			if c.replaces {
				u.old, _, _ = rows.reader.Get(u.old[:0], rep[c.key:c.keyEnd])
			}
		}
	}
	var old *preload.Job
	defer func() { old.Release() }()
	for len(changes) > 0 {
		if old == nil { // the reads so far may have shown a slow disk
			old = a.s.Preload(touchOld)
		}
		n := 1
		for n < len(changes) && compare(changes[0], changes[n]) == 0 {
			n++
		}
		first, last := changes[0], changes[n-1]
		if err := u.replace(a, first, rep[last.key:last.keyEnd], rep[last.row:last.rowEnd]); err != nil {
			return fmt.Errorf("store: update index %q of %s: %w", first.index.Name, a.s.id, err)
		}
		changes = changes[n:]
	}
	clear(u.changes)
	if u.changes = u.changes[:0]; cap(u.old)+cap(u.arena) > keepBatch {
		u.old, u.arena, u.before, u.after = nil, nil, nil, nil
	}
	return nil
}

// replace changes the entries of a row in the engine into those of its new value, which is empty if the
// row is deleted.
func (u *indexUpdate) replace(a *Apply, first rowChange, rowKey, row []byte) (err error) {
	u.old, u.arena = u.old[:0], u.arena[:0]
	if first.replaces {
		if u.old, _, err = (cached{s: a.s, below: a.s.engine}).Get(u.old, rowKey); err != nil {
			return err
		}
	}
	if u.before, err = u.collect(u.before[:0], first.index, rowKey, u.old); err != nil {
		return err
	}
	if u.after, err = u.collect(u.after[:0], first.index, rowKey, row); err != nil {
		return err
	}
	each := func(entries, except [][]byte, do func([]byte)) {
		for _, entry := range entries {
			if _, found := slices.BinarySearchFunc(except, entry, bytes.Compare); !found {
				do(entry)
			}
		}
	}
	each(u.before, u.after, a.batch.Delete)
	each(u.after, u.before, func(entry []byte) { a.batch.Put(entry, nil) })
	return nil
}

// collect appends the entries of a row to dst, and sorts them.
func (u *indexUpdate) collect(dst [][]byte, x *secondary, rowKey, row []byte) ([][]byte, error) {
	err := u.ofRow(x, rowKey, row, func(entry []byte) {
		u.arena = append(u.arena, entry...)
		dst = append(dst, u.arena[len(u.arena)-len(entry):])
	})
	slices.SortFunc(dst, bytes.Compare)
	return slices.CompactFunc(dst, bytes.Equal), err
}

// ofRow visits the entries of a meta row in an index of documents, or of a field's row in an index of
// hashes. An empty row has none.
func (u *indexUpdate) ofRow(x *secondary, rowKey, row []byte, visit func(entry []byte)) error {
	if len(row) == 0 {
		return nil
	}
	if x.JSON {
		var m event.Meta
		if err := decodeMeta(&m, row); err != nil || m.Type != event.TypeJSON {
			return err
		}
		for _, name := range x.names {
			for _, field := range x.sources[name] {
				u.maker.ofValue(x, field, m.Value, rowKey[1:], 0, visit)
			}
		}
		return nil
	}
	key, rest, ok := cutEscaped(u.key[:0], rowKey[1:])
	if u.key = key; !ok || len(rest) < 8 {
		return corruptf("element row: key % x", clip(rowKey))
	}
	var e element
	if err := decodeElement(&e, row); err != nil {
		return err
	}
	for _, field := range x.sources[string(rest[8:])] {
		u.maker.ofValue(x, field, e.payload, key, binary.BigEndian.Uint64(rest), visit)
	}
	return nil
}

// hashIndexes returns the indexes that may have entries for the hash of a clean-up job.
func (c *cleaner) hashIndexes(job []byte) (all []*secondary) {
	indexes := c.s.indexes.Load().all
	if len(indexes) == 0 {
		return nil
	}
	key, _, _ := cutEscaped(nil, job[2:])
	for _, x := range indexes {
		if x.holds(key, event.TypeHash) {
			all = append(all, x)
		}
	}
	return all
}

// removeEntries removes the entries of a field in a dead generation.
func (c *cleaner) removeEntries(rowKey, row []byte) error {
	for _, x := range c.indexes {
		err := c.update.ofRow(x, rowKey, row, func(entry []byte) {
			c.batch.Delete(entry)
			c.left--
		})
		if c.charge(row); err != nil {
			return err
		}
	}
	return nil
}

// workPerRow is the number of bytes that take as long to read as a row takes to remove.
const workPerRow = 1 << 10

// charge counts the making of a row's entries, so that a slice with large values has few of them.
func (c *cleaner) charge(row []byte) { c.left -= (len(row) + c.update.maker.takeWork()) / workPerRow }

// entryStays is keyExpires for the rows of secondary indexes.
func (c *cleaner) entryStays(row, start, end []byte) (stays bool, err error) {
	all := c.s.indexes.Load().all
	i := slices.IndexFunc(all, func(x *secondary) bool { return hasPrefix(row, x.prefix) })
	if i < 0 {
		return true, nil
	}
	x, e := all[i], &c.entry
	if err := e.decode(x, row); err != nil || !within(e.key, start, end) {
		return true, err
	}
	rowKey := appendMetaKey(nil, e.key)
	if !x.JSON {
		// The row of a dead generation counts too: its own job removes the entry.
		rowKey = appendElementKey(nil, e.key, e.generation, []byte(x.Fields[e.field].Source))
	}
	if c.buf, _, err = c.rows.Get(c.buf[:0], rowKey); err != nil {
		return false, err
	}
	err = c.update.ofRow(x, rowKey, c.buf, func(entry []byte) { stays = stays || bytes.Equal(entry, row) })
	c.charge(c.buf)
	return stays, err
}

// indexRows returns the rows of the indexes that cover keys in [start, end), in order.
func (s *Store) indexRows(start, end []byte) (rows []engine.Range) {
	for _, x := range s.indexes.Load().all {
		for _, keys := range x.KeySpans() {
			if (len(end) == 0 || bytes.Compare(keys.From, end) < 0) && (keys.To == nil || bytes.Compare(start, keys.To) < 0) {
				rows = append(rows, x.entries())
				break
			}
		}
	}
	slices.SortFunc(rows, func(a, b engine.Range) int { return bytes.Compare(a.Lower, b.Lower) })
	return rows
}
