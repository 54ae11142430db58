package conflict

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// This file applies the elements of a snapshot's collections.

// write is an element to write or remove, with its version.
type write struct {
	event.Element
	version event.Version
}

// span applies elements, and removes the other stored elements in the same interval.
func (t *SnapshotMerger) span(m *event.Mutation, elements []event.Element, stored []Element) {
	text := t.st.Meta
	own, ok := t.meets(m)
	if !ok {
		return
	}
	if text.Type.OneValue() && t.st.Type == event.TypeBitmap {
		stored = upTo(rowsOf(segments(text.Value), text.Version), elements)
	}
	t.meetExpiry()
	t.measure(m)
	under := 0 // number of elements below a later concurrent floor
	i := 0
	for j := range elements {
		e := &elements[j]
		first := i
		for i < len(stored) && bytes.Compare(stored[i].Sub, e.Sub) < 0 {
			i++
		}
		t.sweepBetween(stored[first:i])
		here := Element{Sub: e.Sub}
		if i < len(stored) && bytes.Equal(stored[i].Sub, e.Sub) {
			here = stored[i]
			i++
		}
		if !t.element(m, e, &here, own) {
			under++
		}
	}
	t.sweepBetween(stored[i:])
	t.finish(m, own, under)
}

// meets reports whether a row's elements can be decided one by one. own is the concurrent floor
// that they must be above, or zero.
func (t *SnapshotMerger) meets(m *event.Mutation) (own event.Version, ok bool) {
	switch st := t.st; {
	case st.Exists && st.Type.OneValue():
		ok = t.overText(m)
		return t.concurrentFloor, ok
	case t.textMeetsCollection():
		if t.hides() {
			t.passElements(m)
			return own, false
		}
		if st.Exists {
			t.drop()
		}
	case st.Exists && st.Type.Undivided() && m.Type == event.TypeBitmap:
		return t.concurrentFloor, t.bitsOverList(m)
	case st.Exists && st.Type.Undivided() && t.Env.Compare(st.Version, t.head.Floor) < 0:
		t.note(Outcome{Register: RegisterKey, Action: Overwrite, Reason: Later, Rule: RuleTimestamp, Stored: st.Version}, *m, nil)
		t.drop()
	case st.Exists && st.Type != m.Type:
		t.diverge(TypesClash, *m)
		return own, false
	}
	return t.concurrentFloor, true
}

// passElements leaves what is stored in place of a collection or a bitmap.
func (t *SnapshotMerger) passElements(m *event.Mutation) {
	if !t.behind(t.head.Version) {
		t.note(Outcome{Register: RegisterKey, Action: Ignore, Reason: Older, Rule: RuleTimestamp, Stored: t.st.Version}, *m, nil)
	}
	t.floor = t.Env.later(t.floor, t.head.Version)
	t.keepContent()
	t.stuck = true
}

// bitsOverList decides between a concurrent list and the snapshot's bitmap, like between a list
// and a string.
func (t *SnapshotMerger) bitsOverList(m *event.Mutation) (ok bool) {
	st, head := t.st, &t.head
	switch {
	case t.Env.Compare(head.Version, st.Version) > 0:
		t.note(Outcome{Register: RegisterKey, Action: Overwrite, Reason: Later, Rule: RuleTimestamp, Stored: st.Version}, *m, nil)
		t.concurrentFloor = t.Env.later(t.concurrentFloor, st.Version)
		t.floor = t.Env.later(t.floor, t.concurrentFloor)
		t.drop()
		return true
	case t.behind(head.Version), t.ahead(st.Version, head.Version), st.MadeAt > head.Version.Time:
		t.passElements(m)
	default:
		t.diverge(NotPrev, *m)
	}
	return false
}

// overText decides between a concurrent string and the snapshot's collection. The one with the
// latest change stays, even if that change was a removal. But a string stays below later bits.
func (t *SnapshotMerger) overText(m *event.Mutation) (ok bool) {
	st := t.st
	if t.Env.Compare(t.head.Version, st.Version) < 0 {
		if !t.behind(t.head.Version) {
			t.note(Outcome{Register: RegisterKey, Action: Ignore, Reason: Older, Rule: RuleTimestamp, Stored: st.Version}, *m, nil)
		}
		t.settle()
		t.stuck = true
		return false
	}
	t.note(Outcome{Register: RegisterKey, Action: Overwrite, Reason: Later, Rule: RuleTimestamp, Stored: st.Version}, *m, nil)
	t.concurrentFloor = t.Env.later(t.concurrentFloor, st.Version)
	t.floor = t.Env.later(t.floor, t.concurrentFloor)
	if m.Type == event.TypeBitmap && len(st.Value) > 0 {
		t.cutText()
	} else {
		t.drop()
	}
	return true
}

// cutText turns the stored string into a bitmap.
func (t *SnapshotMerger) cutText() {
	st := t.st
	out := t.emit(event.OpBits, event.TypeBitmap, st.Version)
	out.Whole, out.Floor, out.KeyVersion, out.ExpireAt, out.ExpiryVersion = true, st.Version, st.Version, st.ExpireAt, st.ExpiryVersion
	out.Elements, out.Count, out.Generation = segments(st.Value), uint64(len(st.Value)), t.generation()
	t.now(out)
}

// rowsOf returns the rows that a write of segments leaves.
func rowsOf(written []event.Element, v event.Version) (all []Element) {
	for i := range written {
		if e := &written[i]; len(e.Value) > 0 {
			all = append(all, Element{Sub: e.Sub, Value: e.Value, Version: v, Exists: true})
		}
	}
	return all
}

// upTo returns the rows up to the last of the given elements, or all if there are none.
func upTo(rows []Element, elements []event.Element) []Element {
	if len(elements) == 0 {
		return rows
	}
	last := elements[len(elements)-1].Sub
	n, _ := slices.BinarySearchFunc(rows, last, func(e Element, sub []byte) int {
		if c := bytes.Compare(e.Sub, sub); c != 0 {
			return c
		}
		return -1
	})
	return rows[:n]
}

// measure sets a bitmap's length before its first segment. Each side's length counts unless the
// other side has written the whole key since. Segments that stay or come make the bitmap longer if
// need be.
func (t *SnapshotMerger) measure(m *event.Mutation) {
	if t.spans++; m.Type != event.TypeBitmap || t.spans > 1 {
		return
	}
	st, head := t.st, &t.head
	// A key that is made after its tombstone was forgotten has no floor. So a side's length doesn't count either if its
	// last write is below the watermark, and the other side has known that write.
	stored := st.Exists && st.Type == event.TypeBitmap
	oursIsPast := t.Ancestor(st.Version) && st.Version.Time <= t.Env.Watermark
	theirsIsPast := stored && !t.resumed && !t.Ancestor(st.Version) && t.known && head.Version.Time <= t.Env.Watermark
	if t.Env.Compare(t.concurrentFloor, head.Floor) <= 0 && !theirsIsPast {
		t.bytes = max(t.bytes, head.Count)
	}
	if stored && (t.resumed || !oursIsPast && t.Env.Compare(head.Floor, st.Floor) <= 0) {
		t.bytes = max(t.bytes, st.Count)
	}
}

// element decides an element of the snapshot. It returns false if a later concurrent floor hides
// the element.
func (t *SnapshotMerger) element(m *event.Mutation, e *event.Element, here *Element, own event.Version) bool {
	version := e.Prev
	// A bitmap's segment without a version. The stored bitmap decides, or a new one is made.
	if version.IsZero() {
		if t.st.Exists && t.st.Type == m.Type {
			t.sweepBetween([]Element{*here})
			return true
		}
		version = t.head.Version
	}
	if here.Exists && here.Version == version {
		t.staying(here)
		return true
	}
	if !here.Exists && m.Type == event.TypeHash && t.lapsed(e) {
		return true
	}
	theirs := t.concurrent(here.Version, version)
	if !t.Told && t.ahead(t.st.Version, t.head.Version) && t.had(version) && t.removedHere(here, version) {
		t.kept = true // the removal is only here
		return true
	}
	if t.behind(version) && (!theirs.IsZero() || !own.IsZero() && t.Env.Compare(version, own) < 0 || t.removedHere(here, version)) {
		t.apart = t.apart || !t.Env.Policy.Governs(m.Type)
		t.staying(here)
		return true
	}
	if theirs.IsZero() && !own.IsZero() && t.Env.Compare(version, own) < 0 {
		return false
	}
	if !theirs.IsZero() {
		t.spanning(e, version)
		t.spanning(&event.Element{Sub: here.Sub, Value: here.Value}, here.Version)
		o := t.between(version, t.Env.later(theirs, own))
		if sameElement(m, e, here) {
			forgive(&o, m.Type)
		} else {
			t.holdBack(m.Type, &o, version, here, false)
		}
		t.noteElement(o, event.Mutation{Op: m.Op, Type: m.Type, Version: version, Elements: []event.Element{*e}}, here)
		if o.Action != Overwrite {
			t.staying(here)
			return true
		}
	}
	out := *e
	out.Prev, out.Exists, out.Was = here.Version, here.Exists, 0
	if here.Exists {
		out.Was = here.Score
	}
	t.writes = append(t.writes, write{out, version})
	t.staying(&Element{Sub: e.Sub, Value: e.Value, Exists: true})
	return true
}

// between decides by time between a version of the snapshot and a concurrent one that is stored.
func (t *SnapshotMerger) between(theirs, here event.Version) Outcome {
	if t.Env.Compare(theirs, here) < 0 {
		return Outcome{Action: Ignore, Reason: Older, Rule: RuleTimestamp}
	}
	return Outcome{Action: Overwrite, Reason: Later, Rule: RuleTimestamp}
}

// holdBack is the exception from the timestamp rule for an element. It doesn't apply if either side
// comes from a write of the whole key.
func (t *SnapshotMerger) holdBack(kind event.Type, o *Outcome, version event.Version, here *Element, removes bool) {
	if t.Env.Policy.Governs(kind) || t.Env.Compare(version, t.floor) <= 0 || t.Env.Compare(here.Version, t.floor) <= 0 {
		return
	}
	holdBack(o, here.Exists, removes)
	t.apart = t.apart || o.Action == Diverge
}

// removedHere reports whether an element that is missing here must have been removed here, although
// its tombstone is forgotten.
func (t *SnapshotMerger) removedHere(here *Element, version event.Version) bool {
	if !here.Version.IsZero() || version.Time > t.Env.Watermark || t.fresh || !t.st.Diverged.IsZero() {
		return false
	}
	// If the snapshot has a new expiry, the key may have expired here by the old one. The stored elements are then
	// those that this sync has brought back. A removal here would have left a version that the snapshot lacks.
	expiry := authored(t.head.ExpiryVersion)
	return expiry.IsZero() || t.had(expiry) || t.st.Exists && !t.concurrent(t.st.Version, t.head.Version).IsZero()
}

// staying extends a bitmap for a segment that stays or is written. The key's version is already at
// least as high as the segment's.
func (t *SnapshotMerger) staying(e *Element) {
	if e.Exists && (t.st.Type == event.TypeBitmap || t.head.Type == event.TypeBitmap) {
		t.bytes = max(t.bytes, endOf(e))
	}
}

// spanning extends a bitmap for a segment that another one may replace. Its length counts all the
// same, unless the whole key was written later.
func (t *SnapshotMerger) spanning(e *event.Element, v event.Version) {
	if t.Env.Compare(v, t.floor) > 0 {
		t.staying(&Element{Sub: e.Sub, Value: e.Value, Exists: true})
	}
}

// endOf returns the length that a bitmap needs for a segment.
func endOf(e *Element) uint64 {
	var n uint64
	for _, c := range e.Sub {
		n = n<<8 | uint64(c)
	}
	return n*event.SegmentBytes + uint64(len(e.Value))
}

// sweepBetween decides the stored elements between two elements of the snapshot.
func (t *SnapshotMerger) sweepBetween(stored []Element) {
	if t.st.Exists && t.st.Type == t.head.Type {
		t.sweep(stored, t.limit())
	}
}

// sweep decides stored elements that the snapshot lacks. It removes ancestors, and concurrent
// elements below limit.
func (t *SnapshotMerger) sweep(stored []Element, limit event.Version) {
	for i := range stored {
		e := &stored[i]
		if !e.Exists || t.expiresHere(e) {
			continue
		}
		if !t.Removed(e) {
			if t.Env.Compare(e.Version, limit) >= 0 { // equal: the snapshot has only a part of that write
				t.keep(e)
				continue
			}
			m := event.Mutation{Op: event.OpDel, Type: t.st.Type, Version: limit, Floor: limit, Elements: []event.Element{{Sub: e.Sub}}}
			if op := t.st.Type.RemoveOp(); op != 0 {
				m.Op = op
			}
			t.noteElement(Outcome{Action: Overwrite, Reason: Later, Rule: RuleTimestamp}, m, e)
		}
		t.gone = append(t.gone, event.Element{Sub: e.Sub, Prev: e.Version, Exists: true, Was: e.Score})
	}
}

// keep records a concurrent element that the snapshot lacks and that stays.
func (t *SnapshotMerger) keep(e *Element) {
	t.kept = true
	t.staying(e)
	if len(t.only) < onlyShown {
		t.only = append(t.only, Element{Sub: bytes.Clone(e.Sub), Value: bytes.Clone(e.Value), Score: e.Score, Version: e.Version, Exists: true})
	}
}

// onlyShown is the number of such elements that a record shows.
const onlyShown = 16

// finish emits the results of a span.
func (t *SnapshotMerger) finish(m *event.Mutation, own event.Version, under int) {
	if under > 0 {
		o := Outcome{Register: RegisterKey, Action: Ignore, Reason: Older, Rule: RuleTimestamp, Stored: own}
		t.note(o, *m, nil)
	}
	t.put(m.Type.WriteOp(), m.Type)
	t.remove()
}

// put writes the elements, with one mutation for each version.
func (t *SnapshotMerger) put(op event.Op, kind event.Type) {
	t.byVersion(func(v event.Version, parts []event.Element) {
		out := t.emit(op, kind, v)
		t.continues(out)
		out.Elements = parts
		if kind == event.TypeBitmap {
			out.Count = t.bytes
		} else {
			out.Count += countOf(parts, false)
		}
		out.NoteFieldExpiry()
		t.now(out)
	})
}

// continues sets the key's generation and count in a mutation: the current ones if the key goes on,
// or those of a new generation.
func (t *SnapshotMerger) continues(out *event.Mutation) {
	out.KeyVersion, out.Generation = t.version, t.generation()
	if st := t.st; st.Exists && st.Type == out.Type {
		out.Generation, out.Count, out.Value = st.Generation, st.Count, st.Value
	}
}

// byVersion calls visit with the writes of each version.
func (t *SnapshotMerger) byVersion(visit func(v event.Version, parts []event.Element)) {
	slices.SortStableFunc(t.writes, func(a, b write) int {
		return cmp.Or(cmp.Compare(a.version.Time, b.version.Time), cmp.Compare(a.version.Cluster, b.version.Cluster))
	})
	first := len(t.parts)
	t.parts = slices.Grow(t.parts, len(t.writes))
	for i := range t.writes {
		w := &t.writes[i]
		t.parts = append(t.parts, w.Element)
		if i+1 == len(t.writes) || t.writes[i+1].version != w.version {
			visit(w.version, t.parts[first:len(t.parts):len(t.parts)])
			first = len(t.parts)
		}
	}
}

// remove removes the elements in gone.
func (t *SnapshotMerger) remove() {
	if len(t.gone) == 0 {
		return
	}
	op := t.st.Type.RemoveOp()
	if op == 0 {
		op = event.OpBits
	}
	out := t.emit(op, t.st.Type, t.Base)
	t.continues(out)
	out.Elements = t.gone
	if op == event.OpBits {
		out.Count = t.bytes
	} else {
		out.Count -= uint64(len(t.gone))
	}
	if left := t.remainingTombstone(); out.Count == 0 && left != none {
		t.leave(out, left)
		out.KeyVersion = left.Version
		return
	}
	t.now(out)
}

// elementTombstones applies tombstones of elements.
func (t *SnapshotMerger) elementTombstones(m *event.Mutation, elements []event.Element, stored []Element) {
	op, kind := m.Op, m.Type
	if t.st.Exists && t.textMeetsCollection() && !t.hides() {
		t.drop()
	}
	if t.st.Exists { // a deleted key's tombstones don't tell its type
		kind = t.st.Type
		op = kind.RemoveOp()
		if op != m.Op && (t.head.Type != event.TypeNone || op == 0) {
			return
		}
	}
	t.meetExpiry()
	i := 0
	for j := range elements {
		e := &elements[j]
		for i < len(stored) && bytes.Compare(stored[i].Sub, e.Sub) < 0 {
			i++
		}
		here := Element{Sub: e.Sub}
		if i < len(stored) && bytes.Equal(stored[i].Sub, e.Sub) {
			here = stored[i]
		}
		t.elementTombstone(op, kind, e, &here)
	}
	t.byVersion(func(v event.Version, parts []event.Element) {
		out := t.emit(op, kind, v)
		t.continues(out)
		out.Elements, out.ElementTombstones = parts, true
		out.Count -= countOf(parts, true)
		out.Tombstone = out.Count == 0
		t.now(out)
	})
}

// elementTombstone decides one tombstone.
func (t *SnapshotMerger) elementTombstone(op event.Op, kind event.Type, e *event.Element, here *Element) {
	if here.Version == e.Prev { // an expired field's tombstone has the field's own version
		return
	}
	wasHere := t.had(e.Prev) && t.st.Diverged.IsZero()
	if !here.Exists && (wasHere || e.Prev.Time <= t.Env.Watermark || t.Env.Compare(e.Prev, t.floor) <= 0) {
		return
	}
	if own := t.concurrent(here.Version, e.Prev); !own.IsZero() {
		o := t.between(e.Prev, own)
		switch {
		case o.Action == Ignore && t.behind(e.Prev):
			return
		case here.Exists:
			t.holdBack(kind, &o, e.Prev, here, true)
			t.noteElement(o, event.Mutation{Op: op, Type: kind, Version: e.Prev, Elements: []event.Element{{Sub: e.Sub}}}, here)
		}
		if o.Action != Overwrite {
			return
		}
	}
	t.writes = append(t.writes, write{event.Element{Sub: e.Sub, Prev: here.Version, Exists: here.Exists, Was: here.Score}, e.Prev})
}
