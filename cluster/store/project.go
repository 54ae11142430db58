package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// Event projects an entry's event. It adds the event's rows to the batch and advances chain,
// clocks, counts and cluster numbers. It reads no rows, because the event holds everything that it
// needs. The exceptions are a long value that the event leaves out (event.Before.Stored), and a page
// of expired keys (see AppliesFirst).
// It returns an error if this program can't apply the event, or if the entry isn't the next one.
// After an error nothing more can be applied.
func (a *Apply) Event(pos event.Position, ev *event.Event) error {
	if err := a.advance(pos); err != nil {
		return err
	}
	if err := a.project(pos, ev); err != nil {
		a.err = err
	}
	return a.err
}

func (a *Apply) project(pos event.Position, ev *event.Event) error {
	if ev.Term != pos.Term {
		return eventf("at %s: it was evaluated in term %d; such an entry is rejected, not projected", pos, ev.Term)
	}
	if err := a.name(ev.Clusters); err != nil {
		return err
	}
	var values *preload.Job
	defer func() { values.Release() }()
	a.s.bulk.passTime(ev.Time)
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		if !a.LogOnly {
			if m.Before.Stored && values == nil { // the reads so far may have shown a slow disk
				values = a.preloadValues(ev.Mutations[i:])
			}
			before := a.batch.Len()
			if err := a.mutation(pos, i, m); err != nil {
				return err
			}
			a.s.bulk.note(m, a.batch.Len()-before)
			a.rewrites = a.rewrites || m.Before.Exists
		}
		a.state.Clock = max(a.state.Clock, m.Version.Time)
	}
	for i := range ev.Own {
		if err := a.own(pos, ev, &ev.Own[i]); err != nil {
			return err
		}
	}
	a.state.Clock = max(a.state.Clock, ev.Time)
	a.state.Wall = max(a.state.Wall, ev.Wall)
	if len(ev.Mutations) == 0 {
		return nil // not an event of the feed
	}
	a.link(pos, ev)
	return nil
}

// link adds an event to the chain.
func (a *Apply) link(pos event.Position, ev *event.Event) {
	a.stamp.Position, a.stamp.Prev = pos, a.state.LastEvent
	a.state.Chain = event.NextChain(a.state.Chain, &a.stamp, ev, a.state.Clusters, &a.scratch)
	a.state.LastEvent = pos
	a.state.Events++
	if a.state.Events%markEvery == 0 {
		a.putMark(pos.Index)
	}
}

func (a *Apply) name(names []event.ClusterName) error {
	for _, c := range names {
		named, err := nameCluster(a.state.Clusters, c.Number, c.ID)
		if err != nil {
			return err
		}
		a.state.Clusters = named
		a.key = appendClusterKey(a.key[:0], c.Number)
		a.row = append(a.row[:0], c.ID...)
		a.batch.Put(a.key, a.row)
	}
	return nil
}

func (a *Apply) own(pos event.Position, ev *event.Event, o *event.OwnChange) (err error) {
	a.key = appendOwnKey(a.key[:0], o.Kind, o.ID)
	switch {
	case a.LogOnly && o.Kind == event.OwnConflict: // it has users' values
	case a.LogOnly && o.Kind == event.OwnExpired:
	case o.Kind == event.OwnExpired:
		err = a.removeExpired(pos, ev, o)
	case o.Kind == event.OwnIndex:
		err = a.define(o)
	case o.Kind == event.OwnSetBack:
		err = a.setBack(ev, o)
	case o.Kind == event.OwnWatermark:
		err = a.moveWatermark(pos, o)
	case o.Kind == event.OwnHistory:
		err = a.beginHistory(pos, o)
	case o.Kind == event.OwnSeal:
		err = a.seal(o)
	case o.Kind == event.OwnRole:
		if a.row, err = appendRoleRow(a.row[:0], pos, o); err == nil {
			a.batch.Put(a.key, a.row)
		}
	case o.Kind == event.OwnReplicates:
		if a.row, err = appendReplicatesRow(a.row[:0], pos, o); err == nil {
			a.batch.Put(a.key, a.row)
		}
	case len(o.Value) == 0:
		a.batch.Delete(a.key)
	default:
		a.batch.Put(a.key, o.Value)
	}
	return err
}

func (a *Apply) mutation(pos event.Position, i int, m *event.Mutation) error {
	switch {
	case m.Op.WritesString():
		a.set(m)
	case m.Op.OnElements():
		return a.collection(pos, i, m)
	case m.Op == event.OpDel:
		a.remove(m)
	case m.Op == event.OpExpire:
		if !m.Before.Exists {
			return absent(pos, i, m, "expire")
		}
		a.remove(m)
	case m.Op.ChangesExpiry():
		if !m.Before.Exists || m.Before.Version.IsZero() {
			return absent(pos, i, m, "expireat or persist")
		}
		return a.expiry(m)
	case m.Op == event.OpRange:
		a.removeRange(pos, i, m)
	default:
		return eventf("at %s.%d: op %d is unknown here: the leader runs a newer program", pos, i, m.Op)
	}
	return nil
}

func absent(pos event.Position, i int, m *event.Mutation, op string) error {
	return eventf("at %s.%d: %s of %q without the key and version that were there before", pos, i, op, clip(m.Key))
}

// set writes a string: either the whole key or only its value.
func (a *Apply) set(m *event.Mutation) {
	meta := event.Meta{
		Type: m.Type, Version: m.Version, Floor: m.Floor,
		ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion, Value: m.Value,
	}
	a.putMeta(m.Key, &meta)
	a.replace(m, 0)
	a.updateExpiryIndex(m, m.ExpireAt)
}

// expiry rewrites a key's meta row with another expiry.
func (a *Apply) expiry(m *event.Mutation) error {
	b := &m.Before
	value := b.Value
	if b.Stored {
		var err error
		if value, err = a.storedValue(m); err != nil {
			return err
		}
	}
	meta := event.Meta{
		Type: b.Type, Version: b.Version, Floor: m.Floor,
		ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion,
		Generation: b.Generation, Count: m.Count, Value: value,
	}
	a.putMeta(m.Key, &meta)
	a.replace(m, b.Generation)
	a.updateExpiryIndex(m, m.ExpireAt)
	return nil
}

// storedValue returns the value in the row of m's key, for a mutation that leaves it out. The row
// is in the batch or in the engine.
func (a *Apply) storedValue(m *event.Mutation) ([]byte, error) {
	key := appendMetaKey(nil, m.Key)
	row := a.pendingRow(key)
	if row == nil {
		var err error
		if row, _, err = (cached{s: a.s, below: a.s.engine}).Get(nil, key); err != nil {
			return nil, fmt.Errorf("store: read %q: %w", clip(m.Key), err)
		}
	}
	var meta event.Meta
	if err := decodeMeta(&meta, row); err != nil {
		return nil, fmt.Errorf("key %q: %w", clip(m.Key), err)
	}
	if meta.Version != m.Before.Version {
		return nil, corruptf("key %q has version %v, and its expiry was set at version %v", clip(m.Key), meta.Version, m.Before.Version)
	}
	return meta.Value, nil
}

// preloadValues loads the rows for some mutations' calls of storedValue. The caller releases the job.
func (a *Apply) preloadValues(mutations []event.Mutation) *preload.Job {
	return a.s.Preload(func(rows *Snapshot) {
		for i := range mutations {
			if m := &mutations[i]; m.Before.Stored {
				rows.TouchMeta(m.Key)
			}
		}
	})
}

// pendingRow returns the last meta row in the batch with this key, or nil.
func (a *Apply) pendingRow(key []byte) []byte {
	rep := a.batch.Rep()
	for _, r := range slices.Backward(a.rows) {
		if bytes.Equal(rep[r.key:r.keyEnd], key) {
			return rep[r.row:r.rowEnd]
		}
	}
	return nil
}

// replace accounts for a key that a mutation wrote. For a new key it raises the count and deletes
// the tombstone, if Prev names one. For an existing key it queues the former generation for
// clean-up if the key has a new one.
func (a *Apply) replace(m *event.Mutation, generation uint64) {
	a.noteDocument(m)
	if !m.Before.Exists {
		a.counted(m.Key, 1, 0)
		if !m.Prev.IsZero() {
			a.deleteTombstone(m.Key)
		}
		return
	}
	if m.Before.Generation != generation {
		a.queueGeneration(m)
	}
}

// remove deletes a key and writes its tombstone if the mutation asks for one.
func (a *Apply) remove(m *event.Mutation) {
	if m.Before.Exists {
		a.counted(m.Key, -1, 0)
		a.deleteMeta(m.Key)
		a.noteDocument(m)
		a.updateExpiryIndex(m, 0)
		a.queueGeneration(m)
	}
	a.putTombstone(m)
}

// LeftVersion returns the version for the tombstone of a key that a mutation removes: the latest
// version of the key's content. For a removal of the whole key that is the removal's own version,
// which is also the floor, unless an element was removed even later (KeyVersion). m.Version doesn't
// serve for a removal that only writes the expiry of an absent key: there it is the expiry's
// version.
func LeftVersion(m *event.Mutation) event.Version {
	switch {
	case m.Op == event.OpExpire:
		return m.Version
	case !m.KeyVersion.IsZero():
		return m.KeyVersion
	}
	return m.Floor
}

// putTombstone writes the tombstone of a removed key if the mutation asks for one. Otherwise it deletes
// an older tombstone, if there is one. The tombstone keeps the expiry: another cluster's write that
// was made without knowledge of the removal may bring the key back, and the key must then expire as
// before.
func (a *Apply) putTombstone(m *event.Mutation) {
	if !m.Tombstone && (m.Before.Exists || m.Prev.IsZero()) {
		return
	}
	if !m.Tombstone {
		a.deleteTombstone(m.Key)
		return
	}
	a.key = appendTombstoneKey(a.key[:0], m.Key)
	left := event.Meta{Version: LeftVersion(m), Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion}
	a.row = appendMeta(a.row[:0], &left)
	a.batch.Put(a.key, a.row)
	a.touched = append(a.touched, a.lastRow())
}

func (a *Apply) deleteTombstone(key []byte) {
	a.key = appendTombstoneKey(a.key[:0], key)
	a.batch.Delete(a.key)
	a.touched = append(a.touched, a.lastRemoved())
}

// queueGeneration queues the elements of the key's former generation, if it had one, for clean-up.
func (a *Apply) queueGeneration(m *event.Mutation) {
	if m.Before.Generation == 0 {
		return
	}
	a.key = appendCleanGenerationKey(a.key[:0], m.Key, m.Before.Generation)
	a.row = append(a.row[:0], rowFormat, byte(m.Before.Type))
	a.putCleanup()
}

// putCleanup queues the clean-up job in a.key and a.row.
func (a *Apply) putCleanup() {
	a.batch.Put(a.key, a.row)
	a.jobs = append(a.jobs, a.lastRow())
}

// updateExpiryIndex updates the expiry index from the key's former expiry to after.
func (a *Apply) updateExpiryIndex(m *event.Mutation, after int64) {
	var before int64
	if m.Before.Exists {
		before = m.Before.ExpireAt
	}
	if before == after {
		return
	}
	if before != 0 {
		a.key = appendExpiryKey(a.key[:0], before, m.Key)
		a.batch.Delete(a.key)
		a.counted(m.Key, 0, -1)
	}
	if after != 0 {
		a.key = appendExpiryKey(a.key[:0], after, m.Key)
		a.batch.Put(a.key, nil)
		a.counted(m.Key, 0, 1)
		if len(a.soonest) == 0 || bytes.Compare(a.key, a.soonest) < 0 {
			a.soonest = append(a.soonest[:0], a.key...)
		}
		a.s.expiries++
	}
}

// removeRange removes the keys in [Key, Value). The rows of the indexes aren't in key order.
// They are deleted at once if the range covers all keys; otherwise the clean-up removes them.
func (a *Apply) removeRange(pos event.Position, i int, m *event.Mutation) {
	a.dropped = true // a.rows stays: storedValue may need the row of a key outside the range
	a.countedRange(m)
	a.deleteRange(m, famMeta)
	for _, family := range [...]byte{famElement, famScore, famTombstone} {
		a.deleteRange(m, family)
	}
	a.deleteRange(m, famCleanup, cleanGeneration)
	if len(m.Key) == 0 && len(m.Value) == 0 {
		a.deleteRange(m, famExpiry)
		a.deleteRange(m, famFieldExpiry)
		a.deleteRange(m, famCleanup, cleanRange)
		a.clearIndexes()
		return
	}
	a.key = appendCleanRangeKey(a.key[:0], pos.Index, uint32(i))
	a.row = binary.AppendUvarint(append(a.row[:0], rowFormat), uint64(len(m.Key)))
	a.row = append(append(a.row, m.Key...), m.Value...)
	a.putCleanup()
}

func (a *Apply) deleteRange(m *event.Mutation, prefix ...byte) {
	start, end := keyRange(prefix, m.Key, m.Value)
	a.batch.DeleteRange(start, end)
}

// keyRange returns the range of rows that belong to the keys in [start, end). prefix names the
// family, or a part of one. An empty end is after all keys.
func keyRange(prefix, start, end []byte) (lower, upper []byte) {
	escape := appendEscapedPrefix
	if prefix[0] == famMeta {
		escape = func(dst, p []byte) []byte { return append(dst, p...) }
	}
	lower = escape(append([]byte(nil), prefix...), start)
	if len(end) == 0 {
		return lower, prefixEnd(nil, prefix)
	}
	return lower, escape(append([]byte(nil), prefix...), end)
}

func (a *Apply) putMeta(key []byte, meta *event.Meta) {
	a.key = appendMetaKey(a.key[:0], key)
	a.row = appendMeta(a.row[:0], meta)
	a.batch.Put(a.key, a.row)
	a.rows = append(a.rows, a.lastRow())
}

// lastRow locates the row that was just put, made of p.key and p.row, in the batch.
func (p *projector) lastRow() span {
	end := p.batch.Len()
	row := end - len(p.row)
	keyEnd := row - protowire.SizeVarint(uint64(len(p.row)))
	return span{key: keyEnd - len(p.key), keyEnd: keyEnd, row: row, rowEnd: end}
}

func (a *Apply) deleteMeta(key []byte) {
	a.key = appendMetaKey(a.key[:0], key)
	a.batch.Delete(a.key)
	a.rows, a.rewrites = append(a.rows, a.lastRemoved()), true
}

// lastRemoved locates the key of the row that was just deleted in the batch.
func (p *projector) lastRemoved() span {
	end := p.batch.Len()
	return span{key: end - len(p.key), keyEnd: end, row: end, rowEnd: end}
}
