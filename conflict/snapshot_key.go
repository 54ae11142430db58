package conflict

import (
	"cmp"

	"github.com/zankv/zankv/cdc/event"
)

// This file applies a snapshot's strings, lists and removals, and the registers that all keys have.

// Sweeps reports whether the stored key is a collection that the snapshot lacks. Then pass all its
// elements to Sweep before the first row, in any number of calls. If Removed is true for all, and
// for the key's version, you may call Drop instead.
func (t *SnapshotMerger) Sweeps() bool {
	expires := t.snapshotLacksKey() && t.Expires(&t.st.Meta)
	return !t.stuck && !expires && t.st.Exists && !single(t.st.Type) && t.st.Type != t.head.Type
}

// Sweep removes those of the given elements that must go because the snapshot lacks them.
func (t *SnapshotMerger) Sweep(stored []Element) {
	t.reset()
	t.sweep(stored, t.limit())
	floor, version, at, expiry := t.floor, t.version, t.expireAt, t.expiryVersion
	t.floor, t.version, t.expireAt, t.expiryVersion = t.st.Floor, t.st.Version, t.st.ExpireAt, t.st.ExpiryVersion
	length := t.bytes
	t.bytes = t.st.Count
	t.remove()
	t.bytes = length
	if (t.head.Type == event.TypeNone || t.textMeetsCollection()) && !t.resumed && t.Env.Compare(t.limit(), t.st.Floor) > 0 {
		t.spans = 1 // the rest of a bitmap may be shorter
	}
	t.floor, t.version, t.expireAt, t.expiryVersion = floor, version, at, expiry
}

// Drop removes the key. Removed must be true for all of its elements.
func (t *SnapshotMerger) Drop() {
	t.reset()
	t.drop()
}

// drop removes the key and leaves the tombstone that it needs. One mutation does both if it can
// express the tombstone.
func (t *SnapshotMerger) drop() {
	t.fresh = true
	left := t.remainingTombstone()
	out := t.emit(event.OpDel, t.st.Type, t.Base)
	if left.Floor.IsZero() {
		out.Floor, out.ExpireAt, out.ExpiryVersion = t.Base, 0, event.Version{}
		t.st.Meta, t.st.Exists = event.Meta{}, false
		if left != none {
			t.rewriteTombstone(left)
		}
		return
	}
	out.Version, out.Tombstone = left.Floor, true
	t.leave(out, left)
}

// registers are the registers of a tombstone.
type registers struct {
	Version, Floor, ExpiryVersion event.Version
	ExpireAt                      int64
}

var none registers

func registersOf(m *event.Meta) registers {
	return registers{m.Version, m.Floor, m.ExpiryVersion, m.ExpireAt}
}

// remainingTombstone returns the tombstone for a key that loses all its content. It has the decided registers if
// the snapshot has or had this key, and otherwise the concurrent ones.
func (t *SnapshotMerger) remainingTombstone() registers {
	left := t.remainingRegisters()
	if t.st.Type == event.TypeBitmap { // like a string it leaves a floor
		left.Floor = t.Env.later(left.Floor, t.concurrent(t.st.Version, t.head.Version))
		left.Version = t.Env.later(left.Version, left.Floor)
	}
	return left
}

func (t *SnapshotMerger) remainingRegisters() registers {
	st := t.st
	dead := t.head.Type == event.TypeNone
	if !t.snapshotLacksKey() && (dead || t.head.Type == st.Type || st.Type.OneValue() && !t.Ancestor(st.Version)) {
		return registers{t.version, t.floor, t.expiryVersion, t.expireAt}
	}
	r := registers{Floor: t.concurrent(st.Floor, t.head.Floor), ExpiryVersion: t.concurrent(st.ExpiryVersion, t.head.ExpiryVersion)}
	if st.Type.OneValue() {
		r.Floor = event.Version{}
	} else {
		r.Version = t.Env.later(t.concurrent(st.Version, t.head.Version), r.Floor)
	}
	if !r.ExpiryVersion.IsZero() {
		r.ExpireAt = st.ExpireAt
	}
	return r
}

// leave makes a removal write the tombstone left.
func (t *SnapshotMerger) leave(out *event.Mutation, left registers) {
	out.Tombstone, out.Floor, out.ExpireAt, out.ExpiryVersion = true, left.Floor, left.ExpireAt, left.ExpiryVersion
	if left.Version != left.Floor {
		out.KeyVersion = left.Version
	}
	t.st.Meta, t.st.Exists = event.Meta{Version: left.Version, Floor: left.Floor, ExpireAt: left.ExpireAt, ExpiryVersion: left.ExpiryVersion}, false
}

// rewriteTombstone writes the tombstone of an absent key.
func (t *SnapshotMerger) rewriteTombstone(left registers) {
	version := cmp.Or(left.Floor, t.Env.later(left.Version, authored(left.ExpiryVersion)), t.Base)
	kind := t.head.Type
	if kind == event.TypeNone {
		kind = event.TypeString
	}
	t.leave(t.emit(event.OpDel, kind, version), left)
}

// limit returns the version at or below which the snapshot removed all of this key's content.
func (t *SnapshotMerger) limit() event.Version {
	switch {
	case t.head.Type.OneValue():
		return t.head.Version
	case t.head.Generation != 0: // the stored meta row, because the snapshot's came earlier
		return event.Version{}
	case t.textMeetsCollection():
		return t.head.Version
	}
	return t.head.Floor
}

// emit appends a mutation that gives the key this version, and the decided floor and expiry.
func (t *SnapshotMerger) emit(op event.Op, kind event.Type, version event.Version) *event.Mutation {
	st := t.st
	t.Emit = append(t.Emit, event.Mutation{
		Op: op, Type: kind, Key: t.key, Version: version, Prev: st.Version, Floor: t.floor,
		ExpireAt: t.expireAt, ExpiryVersion: t.expiryVersion, Command: TakeoverCommand, Origin: &t.origin,
	})
	out := &t.Emit[len(t.Emit)-1]
	if st.Exists {
		out.Before = event.Before{Exists: true, Type: st.Type, ExpireAt: st.ExpireAt, Generation: st.Generation}
	}
	return out
}

// TakeoverCommand is the command name in mutations of a full sync.
const TakeoverCommand = "fullsync"

// generation returns a generation that the key never had.
func (t *SnapshotMerger) generation() uint64 { return t.Env.Generation + uint64(len(t.Emit)) }

// text applies a string.
func (t *SnapshotMerger) text(m *event.Mutation) {
	st := t.st
	own := t.concurrent(st.Version, m.Version)
	switch {
	case st.Exists && st.Type.OneValue() && st.Version == m.Version:
	case !own.IsZero() && t.behind(m.Version):
		t.passText(m)
	case t.ahead(own, m.Version):
		t.ignoreText(m)
	case st.Exists && st.Type.Undivided() && t.Env.Compare(m.Version, own) < 0:
		if st.MadeAt <= m.Version.Time {
			t.diverge(NotPrev, *m)
			return
		}
		t.ignoreText(m)
	case own.IsZero():
		t.putText(m)
	case t.Env.Compare(m.Version, own) > 0:
		t.note(Outcome{Register: RegisterKey, Action: Overwrite, Reason: Later, Rule: RuleTimestamp, Stored: own}, *m, nil)
		t.putText(m)
	default:
		t.ignoreText(m)
	}
}

// ignoreText handles a string that loses to later content. Only its version stays, as a floor.
func (t *SnapshotMerger) ignoreText(m *event.Mutation) {
	t.note(Outcome{Register: RegisterKey, Action: Ignore, Reason: Older, Rule: RuleTimestamp, Stored: t.st.Version}, *m, nil)
	t.passText(m)
}

// passText leaves what is stored in place of a string.
func (t *SnapshotMerger) passText(m *event.Mutation) {
	t.floor = t.Env.later(t.floor, m.Version)
	t.keepContent()
	t.stuck = true
}

// keepContent writes the decided registers of the key as a whole, and leaves its content.
func (t *SnapshotMerger) keepContent() {
	if t.st.Exists {
		t.settle()
	} else {
		t.writeTombstone()
	}
}

func (t *SnapshotMerger) putText(m *event.Mutation) {
	t.emit(event.OpSet, m.Type, m.Version).Value = m.Value
	*t.st = Stored{Exists: true, Meta: event.Meta{
		Type: m.Type, Version: m.Version, Floor: t.floor, ExpireAt: t.expireAt, ExpiryVersion: t.expiryVersion, Value: m.Value,
	}, Diverged: t.st.Diverged}
}

// list appends the items that are missing here. Lists with the same version have the same items. If
// there are fewer here, the list came in parts, and the stored items are the first ones.
func (t *SnapshotMerger) list(m *event.Mutation) {
	st := t.st
	first := m.Count - uint64(len(m.Elements))
	if st.Exists && st.Type == m.Type && st.Version == t.head.Version {
		if first <= st.Count && st.Count < m.Count {
			t.meetExpiry()
			t.push(m, m.Elements[st.Count-first:])
		}
		return
	}
	if own := t.concurrent(st.Version, t.head.Version); !own.IsZero() && !t.beatsList(m, own) {
		t.stuck = true
		return
	}
	if !m.Whole { // the stored list changed between two parts
		t.diverge(NotPrev, *m)
		return
	}
	if st.Exists {
		t.drop()
	}
	t.push(m, m.Elements)
}

// beatsList decides between the snapshot's list and concurrent content or a removal. Only text and
// writes of the whole key can be decided by time.
func (t *SnapshotMerger) beatsList(m *event.Mutation, own event.Version) bool {
	st, head := t.st, &t.head
	text := st.Exists && isText(st.Type)
	o := Outcome{Register: RegisterKey, Rule: RuleTimestamp, Stored: own}
	switch replaced := t.concurrentFloor; {
	case t.behind(head.Version), t.ahead(own, head.Version):
		if !t.behind(head.Version) {
			o.Action, o.Reason = Ignore, Older
			t.note(o, *m, nil)
		}
		if st.Exists && single(st.Type) {
			t.keepContent()
		}
	case t.Env.Compare(own, head.Floor) < 0, (text || !st.Exists) && own.Time < int64(m.Generation) && !t.had(head.Version): // when the list was made
		o.Action, o.Reason = Overwrite, Later
		t.note(o, *m, nil)
		if text {
			t.floor = t.Env.later(t.floor, own) // hidden text leaves a floor
			t.kept = false
		}
		return true
	case text && t.Env.Compare(own, head.Version) > 0, t.Env.Compare(replaced, head.Version) > 0:
		o.Action, o.Reason = Ignore, Older
		t.note(o, *m, nil)
		if text {
			t.keepContent()
		}
	case st.Exists && st.Type != m.Type:
		t.diverge(TypesClash, *m)
	default:
		t.diverge(NotPrev, *m)
	}
	return false
}

func (t *SnapshotMerger) push(m *event.Mutation, items []event.Element) {
	st := t.st
	out := t.emit(m.Op, m.Type, t.head.Version)
	out.Elements, out.Value, out.Count = items, m.Value, m.Count
	out.KeyVersion, out.Generation = t.head.Version, st.Generation
	if !st.Exists {
		out.Generation = t.generation()
	}
	t.now(out)
}

// now updates the stored key after a mutation of elements.
func (t *SnapshotMerger) now(m *event.Mutation) {
	left := event.Meta{Version: m.KeyVersion, Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion}
	switch {
	case m.Count > 0:
		left.Type, left.Generation, left.Count, left.Value = m.Type, m.Generation, m.Count, m.Value
		t.st.Meta, t.st.Exists = left, true
	case m.Tombstone:
		t.st.Meta, t.st.Exists = left, false
	default:
		t.st.Meta, t.st.Exists = event.Meta{}, false
	}
}

// meetExpiry writes the decided expiry to an existing key.
func (t *SnapshotMerger) meetExpiry() {
	if st := t.st; st.Exists && !t.onlyTraces() && (st.ExpireAt != t.expireAt || st.ExpiryVersion != t.expiryVersion) {
		t.emitKept(st.Floor)
	}
}

// emitKept writes the meta row again with the decided expiry and the given floor.
func (t *SnapshotMerger) emitKept(floor event.Version) {
	st := t.st
	op := event.OpExpireAt
	if t.expireAt == 0 {
		op = event.OpPersist
	}
	out := t.emit(op, st.Type, cmp.Or(authored(t.expiryVersion), t.Base))
	out.Prev, out.Floor = st.ExpiryVersion, floor
	out.Generation, out.Count = st.Generation, st.Count
	out.Before.Version, out.Before.Value = st.Version, st.Value
	st.Floor, st.ExpireAt, st.ExpiryVersion = floor, t.expireAt, t.expiryVersion
}

// settle writes the decided registers to an existing key.
func (t *SnapshotMerger) settle() {
	st := t.st
	resized := st.Type == event.TypeBitmap && t.spans > 0 && st.Count != t.bytes
	if t.snapshotLacksKey() || t.onlyTraces() && !resized {
		return
	}
	floor, version := t.floor, t.version
	if single(st.Type) {
		version = st.Version
	}
	if st.Type.OneValue() {
		floor = st.Floor
	}
	if st.ExpireAt != t.expireAt || st.ExpiryVersion != t.expiryVersion || st.Floor != floor && st.Version == version {
		t.emitKept(floor)
	}
	if st.Floor != floor || st.Version != version || resized {
		out := t.emit(st.Type.WriteOp(), st.Type, version)
		out.KeyVersion, out.Generation, out.Count, out.Value = version, st.Generation, st.Count, st.Value
		if st.Type == event.TypeBitmap && t.spans > 0 {
			out.Count = t.bytes
		}
		t.now(out)
	}
}

// writeTombstone writes the tombstone that an absent key needs.
func (t *SnapshotMerger) writeTombstone() {
	left := registers{t.version, t.floor, t.expiryVersion, t.expireAt}
	w := t.Env.Watermark
	old := left.Version.Time <= w && left.Floor.Time <= w && left.ExpiryVersion.Time <= w
	// A sweep leaves the removed content's expiry in the tombstone, and the key's next write would inherit it.
	old = old && (t.st.ExpireAt == 0 || t.st.ExpireAt == left.ExpireAt)
	if !t.snapshotLacksKey() && !old && !t.onlyTraces() && left != registersOf(&t.st.Meta) {
		t.rewriteTombstone(left)
	}
}

// diverge records that the key can't be made equal automatically, unless the snapshot is just
// behind. It leaves the key unchanged.
func (t *SnapshotMerger) diverge(why Reason, m event.Mutation) {
	if !t.behind(t.head.Version) {
		t.note(Outcome{Register: RegisterKey, Action: Diverge, Reason: why, Rule: RuleStrict, Stored: t.st.Version}, m, nil)
	}
	t.stuck = true
}

// note records a conflict of the key. all are the stored elements that the record shows.
func (t *SnapshotMerger) note(o Outcome, m event.Mutation, all []Element) {
	if t.dropFalseConflict(&o, m.Version); o.Logged() {
		t.record(o, m, all)
	}
}

// record is note for an outcome that needs a record even between two writes of one cluster.
func (t *SnapshotMerger) record(o Outcome, m event.Mutation, all []Element) {
	m.Key, m.Origin, m.Command = t.key, &t.origin, TakeoverCommand
	st := &Stored{Meta: t.st.Meta, Exists: t.st.Exists, All: all}
	t.Conflicts = append(t.Conflicts, Conflict{Outcome: o, Mutation: &m, Stored: st})
}

// noteElement records a conflict of one element.
func (t *SnapshotMerger) noteElement(o Outcome, m event.Mutation, e *Element) {
	o.Register, o.Stored = RegisterElement, e.Version
	if t.dropFalseConflict(&o, m.Version); !o.Logged() {
		return
	}
	m.Key, m.Origin, m.Command = t.key, &t.origin, TakeoverCommand
	st := &Stored{Meta: t.st.Meta, Exists: t.st.Exists, Elements: []Element{*e}}
	t.Conflicts = append(t.Conflicts, Conflict{Outcome: o, Mutation: &m, Stored: st})
}

// report records a conflict for content that the snapshot lacks and that stays here, unless the
// snapshot's cluster gets it anyway. It records none for keys that the cluster lost when it was
// rebuilt: those may be all of its earlier keys.
func (t *SnapshotMerger) report() {
	if !t.kept || t.stuck || t.Told || t.snapshotLacksKey() && t.st.Version.Cluster == t.Base.Cluster && inGap(t.Gaps, t.st.Version) {
		return
	}
	rule := RuleStrict
	if t.Env.Policy.Governs(t.st.Type) {
		rule = RuleTimestamp
	}
	o := Outcome{Register: RegisterKey, Action: Ignore, Reason: OnlyHere, Rule: rule, Stored: t.st.Version}
	t.note(o, event.Mutation{Op: event.OpDel, Type: t.st.Type, Version: t.Base, Floor: t.Base}, t.only)
}
