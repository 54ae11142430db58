package conflict

import "github.com/zankv/zankv/cdc/event"

// SnapshotMerger applies another cluster's snapshot to this cluster, key by key, from its rows
// (cluster/store, FullRows). Decide handles changes, but a snapshot has states, which don't say
// what their registers held before. Instead the snapshot says up to which time it includes the
// changes of each cluster (Horizons). A version stored here is an *ancestor* if the snapshot
// includes it: the snapshot then still has it, or has replaced or removed it. Any other stored
// version is *concurrent*: the snapshot's cluster didn't know it. Each register is decided by
// itself:
//
//   - An ancestor is replaced by the snapshot's register, or removed if the snapshot lacks it. This
//     holds under every policy, even if the ancestor has the later version. The exceptions are a
//     key whose content the snapshot's cluster has held back (Disputed), and content that it may
//     lack because of an expiry (Removed).
//   - A concurrent version is decided as Decide does: the later version wins, or the key diverges.
//     If nothing in the snapshot contradicts a concurrent version, it stays and is reported
//     (OnlyHere).
//   - If the snapshot's version was here before, what this cluster has instead is no conflict. The
//     snapshot's cluster just hasn't heard of it yet (Told).
//
// Emitted mutations have the snapshot's versions, so a key that has only ancestors becomes exactly
// the snapshot's key. Removals have the version Base, and leave a tombstone only where the snapshot
// has one.
//
// For each key, call CutText if its row is a string, and then Begin. If Sweeps returns true, call
// Sweep or Drop next. Then call Row for the rows in order, in any number of calls, and finally End.
// The sequence may stop before any call. It can start over with Begin, or continue with Resume:
// finished work stays, and a row that was already applied has no effect. After each call the caller
// carries out Emit and Conflicts, in order; the next call overwrites them.
//
// A SnapshotMerger keeps only the memory of the current call. It may be used by one goroutine at a time.
type SnapshotMerger struct {
	Env *Env
	// Horizons are the times up to which the snapshot includes each cluster's changes, by the
	// target's cluster numbers. Missing entries are 0.
	Horizons []int64
	// Gaps are, by the same numbers, times below Horizons whose changes the snapshot may lack.
	// Missing are times below Known whose changes this cluster may lack. Both may be shorter than
	// Horizons.
	Gaps, Missing []event.Gap
	// Known are the times (ns) up to which all of a cluster's changes have come here. They show
	// that the snapshot is behind, and removals whose tombstones are forgotten.
	Known []int64
	// Had, if set, reports further versions of the current key that have come here.
	Had func(event.Version) bool
	// Told: the snapshot's cluster gets the changes of this one. So it will get what it lacks.
	Told bool
	// Base is the version of removals: the snapshot's cluster and its clock at the snapshot.
	Base event.Version
	// ExpiredUntil is the time (ms) up to which this cluster removes expired keys, or 0.
	ExpiredUntil int64

	// Emit has the mutations to make here, like Decision.Emit. The SnapshotMerger owns them.
	Emit []event.Mutation
	// Conflicts are the entries for the conflict log.
	Conflicts []Conflict

	key  []byte
	head event.Meta // the snapshot's registers for the key
	st   *Stored
	// known: the writes of those registers have been here.
	known bool
	// void: the snapshot's rows of the key don't count.
	void bool
	// spared: stored content that the snapshot lacks stays, even if it is an ancestor.
	spared bool
	// The decided registers of the key as a whole.
	floor, version, expiryVersion event.Version
	expireAt                      int64
	// concurrentFloor is the concurrent floor stored here, or zero.
	concurrentFloor event.Version
	// stuck: the rest of the key must not change, because it has concurrent content that is later
	// or can't be merged.
	stuck bool
	// apart: an element without timestamp rule isn't the snapshot's.
	apart bool
	// fresh: the stored key had another type and is gone, so the snapshot's elements are missing.
	fresh bool
	kept  bool      // some concurrent content stays
	only  []Element // the first elements of it
	bytes uint64    // length of a bitmap
	spans int       // number of calls of span since Begin or Resume
	// resumed: Resume continued the key, and the bitmap's length so far isn't known.
	resumed bool

	origin event.Origin
	parts  []event.Element
	writes []write
	gone   []event.Element
}

// Conflict is a Logged outcome with the arguments that NewRecord needs.
type Conflict struct {
	Outcome  Outcome
	Mutation *event.Mutation
	Stored   *Stored
}

// HeadOf returns the registers of a key as a whole from one of its rows. A deleted key has
// TypeNone. The zero Meta stands for a key that the snapshot lacks. Value is borrowed from the row.
func HeadOf(m *event.Mutation) event.Meta {
	head := event.Meta{Type: m.Type, Version: m.Version, Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion, Count: m.Count, Value: m.Value}
	if m.Op.OnElements() {
		head.Version = m.KeyVersion
	}
	if m.RemovesKey() {
		head.Type = event.TypeNone
	}
	return head
}

// Ancestor reports whether the snapshot includes a version. A version without a cluster was written
// by nobody and counts as included.
func (t *SnapshotMerger) Ancestor(v event.Version) bool {
	return v.Cluster == 0 || int64(v.Cluster) < int64(len(t.Horizons)) && v.Time <= t.Horizons[v.Cluster] && !inGap(t.Gaps, v)
}

// Reaches reports whether any version up to a time can be an ancestor.
func (t *SnapshotMerger) Reaches(time int64) bool {
	for n, horizon := range t.Horizons {
		first := int64(1)
		if n < len(t.Gaps) && t.Gaps[n].Has(first) {
			first = t.Gaps[n].Before
		}
		if first <= min(horizon, time) {
			return true
		}
	}
	return false
}

func inGap(gaps []event.Gap, v event.Version) bool {
	return int64(v.Cluster) < int64(len(gaps)) && gaps[v.Cluster].Has(v.Time)
}

// concurrent returns v if it is concurrent, and otherwise zero. If the cluster that wrote v later wrote
// then in the same register, v isn't concurrent either, because that cluster knew its own write.
// This doesn't hold if it was rebuilt in between.
func (t *SnapshotMerger) concurrent(v, then event.Version) event.Version {
	if t.Ancestor(v) || v.Cluster == then.Cluster && v.Time <= then.Time && !inGap(t.Gaps, v) {
		return event.Version{}
	}
	return v
}

// Begin starts a key from its first row. st is the stored key without elements, and is updated as
// mutations are emitted. key, head and st are borrowed until End.
func (t *SnapshotMerger) Begin(key []byte, st *Stored, head event.Meta) {
	t.only = t.only[:0]
	t.Resume(key, st, head, 0)
	t.resumed = false
	if t.forgotten() {
		t.diverge(TooOld, event.Mutation{Op: event.OpSet, Type: head.Type, Version: head.Version})
	}
}

// had reports whether a version of the snapshot was stored or decided here before.
func (t *SnapshotMerger) had(v event.Version) bool {
	known := v.Cluster == t.Env.Self || int64(v.Cluster) < int64(len(t.Known)) && v.Time <= t.Known[v.Cluster]
	return known && v.Cluster != 0 && !inGap(t.Missing, v) || t.Had != nil && t.Had(v)
}

// behind reports whether the snapshot will catch up with what is here instead of this version.
func (t *SnapshotMerger) behind(v event.Version) bool { return t.Told && t.had(v) }

// forgotten reports whether a missing key must have been deleted here, with a tombstone that the
// watermark has removed. That is so if all changes that its writers made up to then have come here.
// The snapshot's cluster doesn't know of the deletion, or it wouldn't have the key.
func (t *SnapshotMerger) forgotten() bool {
	st, head := t.st, &t.head
	if st.Exists || head.Type == event.TypeNone || !st.Version.IsZero() || !st.Floor.IsZero() ||
		st.ExpiryVersion.Cluster != 0 {
		return false
	}
	return t.known && max(head.Version.Time, head.Floor.Time, authored(head.ExpiryVersion).Time) <= t.Env.Watermark
}

// Found has the findings about a key that Resume needs to continue it. The numbers are on disk: never
// renumber.
type Found uint8

const (
	foundKept  Found = 1
	foundStuck Found = 2
	foundApart Found = 4
	foundFresh Found = 8
)

// Found returns the findings about the current key.
func (t *SnapshotMerger) Found() (f Found) {
	if t.kept {
		f |= foundKept
	}
	if t.stuck {
		f |= foundStuck
	}
	if t.apart {
		f |= foundApart
	}
	if t.fresh {
		f |= foundFresh
	}
	return f
}

// Stuck reports whether the rest of the current key must not change.
func (t *SnapshotMerger) Stuck() bool { return t.stuck }

// Resume continues a key that was begun and not ended. The stored key may have changed since. If all
// of the key's rows have come, head is the stored meta row with its generation.
func (t *SnapshotMerger) Resume(key []byte, st *Stored, head event.Meta, found Found) {
	t.reset()
	t.kept, t.stuck, t.apart, t.fresh = found&foundKept != 0, found&foundStuck != 0, found&foundApart != 0, found&foundFresh != 0
	t.key, t.st, t.origin = key, st, t.Env.Origin
	t.meetHead(head)
	t.spans, t.bytes, t.resumed = 0, 0, true
	if t.snapshotLacksKey() {
		t.concurrentFloor = event.Version{}
		t.floor, t.version, t.expireAt, t.expiryVersion = st.Floor, st.Version, st.ExpireAt, st.ExpiryVersion
	} else {
		t.decideHead()
	}
	if !t.stuck && st.Exists && single(st.Type) && st.Type != t.head.Type && t.Removed(&Element{Version: st.Version}) {
		t.drop()
	}
}

// Length returns the progress in measuring the current key, if it is a bitmap, for GoOnLength.
func (t *SnapshotMerger) Length() uint64 { return t.bytes<<1 | uint64(min(t.spans, 1)) }

// GoOnLength continues to measure a bitmap. Call it after Resume with the result of Length. Without
// it the bitmap may keep zeros at its end.
func (t *SnapshotMerger) GoOnLength(length uint64) {
	t.bytes, t.spans, t.resumed = length>>1, int(length&1), false
}

func (t *SnapshotMerger) snapshotLacksKey() bool {
	return t.head.Type == event.TypeNone && t.head.Version.IsZero() && t.head.Floor.IsZero() && t.head.ExpiryVersion.IsZero()
}

func (t *SnapshotMerger) reset() {
	clear(t.Emit)
	clear(t.Conflicts)
	if cap(t.parts) > elementsKept {
		t.parts, t.writes, t.gone = nil, nil, nil
	}
	t.Emit, t.Conflicts, t.parts, t.writes, t.gone = t.Emit[:0], t.Conflicts[:0], t.parts[:0], t.writes[:0], t.gone[:0]
}

// single reports whether a type is a single register.
func single(t event.Type) bool { return t.OneValue() || t.Undivided() }

// decideHead decides the key's floor, version and expiry.
func (t *SnapshotMerger) decideHead() {
	st, head := t.st, &t.head
	t.concurrentFloor, t.version = event.Version{}, head.Version
	if !st.Exists || !st.Type.OneValue() {
		t.concurrentFloor = t.concurrent(st.Floor, head.Floor)
		t.version = t.Env.later(head.Version, t.concurrent(st.Version, head.Version))
	}
	if t.textMeetsCollection() {
		hidden := head.Version
		if !t.hides() {
			hidden = t.concurrent(st.Version, head.Version)
		}
		t.concurrentFloor = t.Env.later(t.concurrentFloor, hidden)
	}
	t.floor = t.Env.later(head.Floor, t.concurrentFloor)
	t.expireAt, t.expiryVersion = head.ExpireAt, head.ExpiryVersion
	own := t.concurrent(st.ExpiryVersion, head.ExpiryVersion)
	if t.madeAfterExpiry() {
		t.expireAt, t.expiryVersion = st.ExpireAt, st.ExpiryVersion
	}
	if own.IsZero() {
		return
	}
	o := Outcome{Register: RegisterExpiry, Action: Overwrite, Reason: Later, Rule: RuleTimestamp, Stored: own}
	if t.Env.Compare(own, head.ExpiryVersion) > 0 {
		t.expireAt, t.expiryVersion = st.ExpireAt, st.ExpiryVersion
		o.Action, o.Reason = Ignore, Older
	}
	if head.Type != event.TypeNone && !authored(head.ExpiryVersion).IsZero() && st.ExpireAt != head.ExpireAt && !t.behind(head.ExpiryVersion) {
		t.note(o, event.Mutation{Op: event.OpExpireAt, Type: head.Type, Version: head.ExpiryVersion, ExpireAt: head.ExpireAt}, nil)
	}
}

// madeAfterExpiry reports whether the stored key was made from nothing, unknown to the snapshot,
// after the snapshot's expiry was here. A forgotten removal has ended that expiry (see ended).
func (t *SnapshotMerger) madeAfterExpiry() bool {
	bound, expiry := t.st.ExpiryVersion, t.head.ExpiryVersion
	return bound.Cluster == 0 && bound.Time > expiry.Time && !t.concurrent(t.st.Version, t.head.Version).IsZero()
}

// textMeetsCollection reports whether a bitmap is stored here, and the snapshot has or had a
// collection instead, or the other way round. Then the later one hides the other. If one of them
// is a list, list and meets decide, because that also depends on when the list was made.
func (t *SnapshotMerger) textMeetsCollection() bool {
	st, head := t.st, &t.head
	switch {
	case st.Exists && st.Type == event.TypeBitmap && head.Type == event.TypeNone:
		return t.Env.Compare(head.Version, head.Floor) > 0
	case st.Exists && st.Type == event.TypeBitmap && head.Type.Undivided():
		return t.hides()
	case st.Exists:
		return single(st.Type) == single(head.Type) && isText(st.Type) != isText(head.Type)
	}
	return head.Type == event.TypeBitmap && t.Env.Compare(st.Version, st.Floor) > 0
}

// hides reports whether a stored concurrent version is later than the snapshot's.
func (t *SnapshotMerger) hides() bool {
	return t.Env.Compare(t.concurrent(t.st.Version, t.head.Version), t.head.Version) > 0
}

// Row applies a row, or the given elements of it. For a row of elements or of their tombstones
// (except a list's), stored has the elements stored here in the interval that this call covers, in
// order. The interval begins where the previous call's ended, or at the first element. It ends
// anywhere from the last given element to the next one. After the last row, calls without elements
// cover the rest of the stored elements.
func (t *SnapshotMerger) Row(m *event.Mutation, elements []event.Element, stored []Element) {
	t.reset()
	switch {
	case t.stuck, t.void:
	case m.Op == event.OpDel:
		if t.st.Exists && single(t.st.Type) {
			t.meetRemoval()
		}
	case m.Op == event.OpSet:
		t.text(m)
	case m.Type.Undivided():
		t.list(m)
	case m.Op.Removes():
		t.elementTombstones(m, elements, stored)
	default:
		t.span(m, elements, stored)
	}
}

// End ends the key. All of its rows, and all of its stored elements, must have been given.
func (t *SnapshotMerger) End() {
	t.reset()
	t.finishHead()
	t.report()
}

// Pause applies the key's registers as far as its rows have come. More rows may follow after Resume,
// which doesn't know of the earlier ones.
func (t *SnapshotMerger) Pause() {
	t.reset()
	t.finishHead()
}

// finishHead applies the decided registers of the key as a whole.
func (t *SnapshotMerger) finishHead() {
	switch st, dead := t.st, t.head.Type == event.TypeNone; {
	case t.stuck && dead, t.snapshotLacksKey() && t.Expires(&st.Meta):
	case t.stuck && st.Exists:
		t.meetExpiry() // the expiry is decided by its own version
	case t.stuck:
		t.version, t.floor = st.Version, st.Floor
		t.writeTombstone()
	case st.Exists && dead && single(st.Type):
		t.meetRemoval()
	case st.Exists && st.Type == event.TypeBitmap && dead && !t.kept && !t.spared &&
		(t.Ancestor(st.Version) || t.Env.Compare(st.Version, t.limit()) <= 0):
		t.drop()
		t.writeTombstone()
	case st.Exists:
		t.settle()
	default:
		t.writeTombstone()
	}
}

// Whole reports, after End, whether the key equals the snapshot's, or differs only by what the
// timestamp rule decided. Then an earlier divergence is over.
func (t *SnapshotMerger) Whole() bool { return !t.stuck && !t.kept && !t.apart }

// meetRemoval decides a concurrent string or list that the snapshot's cluster removed.
func (t *SnapshotMerger) meetRemoval() {
	st := t.st
	limit := t.Env.later(t.head.Version, t.head.Floor)
	switch {
	case t.snapshotLacksKey():
		t.kept = true
	case st.Type.OneValue() && t.Env.Compare(st.Version, limit) > 0,
		st.Type.Undivided() && t.Env.Compare(st.Floor, limit) > 0: // the list was replaced after the removal
		t.notePassed(limit)
		t.settle()
	case st.Type.Undivided() && t.Env.Compare(st.Version, t.head.Floor) > 0:
		t.diverge(NotPrev, event.Mutation{Op: event.OpDel, Type: st.Type, Version: limit, Floor: limit})
	default:
		o := Outcome{Register: RegisterKey, Action: Overwrite, Reason: Later, Rule: RuleTimestamp, Stored: st.Version}
		t.note(o, event.Mutation{Op: event.OpDel, Type: st.Type, Version: limit, Floor: limit}, nil)
		t.floor = t.Env.later(t.floor, st.Version) // a hidden string leaves a floor
		t.drop()
		t.writeTombstone()
	}
}

func (t *SnapshotMerger) notePassed(limit event.Version) {
	if t.behind(limit) {
		return
	}
	o := Outcome{Register: RegisterKey, Action: Ignore, Reason: Older, Rule: RuleTimestamp, Stored: t.st.Version}
	t.note(o, event.Mutation{Op: event.OpDel, Type: t.st.Type, Version: limit, Floor: limit}, nil)
}

// Takeover is another name of SnapshotMerger.
type Takeover = SnapshotMerger

// GoOn is another name of Resume.
func (t *SnapshotMerger) GoOn(key []byte, st *Stored, head event.Meta, found Found) {
	t.Resume(key, st, head, found)
}
