package conflict

import (
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// This file decides copies: the mutations that a SnapshotMerger emitted in another cluster, which relays
// them. They aren't writes. A copy states registers of a snapshot: content with its version, and
// also the key's floor, latest version and expiry, whose own writes never come. Each is merged by
// its version. Or a copy forgets: it removes an ancestor that the snapshot lacked. Its version is
// then only the snapshot's time, so it removes what it names, and leaves no trace.

func copied(m *event.Mutation) bool { return m.Origin != nil && m.Command == TakeoverCommand }

func forgetsKey(m *event.Mutation) bool { return copied(m) && m.Op == event.OpDel && !m.Tombstone }

// forgetsExpired reports whether a copy removes a key that had expired before the snapshot, and left no tombstone.
func forgetsExpired(m *event.Mutation) bool {
	at := m.Before.ExpireAt
	return m.RemovesKey() && !m.Tombstone && at != 0 && at <= m.Version.Time/1e6
}

func forgetsElements(m *event.Mutation) bool {
	if m.Op == event.OpBits {
		return !m.Whole && !slices.ContainsFunc(m.Elements, func(e event.Element) bool {
			return len(e.Value) > 0 || !e.Exists
		}) && len(m.Elements) > 0
	}
	return m.Op.OnElements() && m.Op.Removes() && !m.Type.Undivided() && !m.ElementTombstones
}

// wantsAll reports whether a copy needs all elements of a stored key: to remove those below its
// floor, or to shorten a bitmap.
func wantsAll(env *Env, meta *event.Meta, m *event.Mutation) bool {
	if !meta.Type.HasElements() || meta.Type.Undivided() {
		return false
	}
	return env.Compare(m.Floor, meta.Floor) > 0 && env.Compare(meta.Version, m.Floor) >= 0 ||
		meta.Type == event.TypeBitmap && m.Count < meta.Count
}

func (r *decider) decideCopy() {
	m, st := r.m, &r.st
	before := m.Prev
	if m.Op.ChangesExpiry() {
		before = m.Before.Version
	}
	r.inStep = st.Exists == m.Before.Exists && st.Version == before
	switch {
	case m.Op == event.OpDel && st.Exists && r.outdated():
		r.forgetKey()
	case forgetsKey(m), !st.Exists && forgetsExpired(m):
	case st.Exists && r.raisesFloor():
		r.copyFloor()
	default:
		r.copyRegisters()
	}
	if len(r.d.Outcomes) == 0 && len(r.d.Emit) == 0 {
		r.key(AlreadyApplied, SameVersion)
	}
}

// outdated reports whether a copy removes the stored key as a whole. A string or list is also
// outdated by a later version of its writer.
func (r *decider) outdated() bool {
	m, st := r.m, &r.st
	if !single(st.Type) {
		return r.inStep && st.Type == m.Type && r.env.Compare(st.Version, m.Floor) >= 0 || r.inStep && !m.Tombstone
	}
	return r.inStep || r.replacedBy(m.Prev) || r.replacedBy(m.KeyVersion)
}

func (r *decider) replacedBy(v event.Version) bool {
	return r.st.Version.Time < v.Time && r.env.oneWriter(r.st.Version, v)
}

// forgetKey removes the stored content and its version. Floor and expiry stay, because the relay
// may not have known them. The copy's own tombstone is the next step.
func (r *decider) forgetKey() {
	st := &r.st
	hasRegisters := !st.Floor.IsZero() || !st.ExpiryVersion.IsZero()
	r.emit(event.OpDel, st.Type, st.Floor).Tombstone = hasRegisters && !r.forgetsExpiry()
	r.d.Again = r.m.Tombstone
}

// forgetsExpiry reports whether the relay has removed the same key with the same expiry, without a tombstone. The
// key must have expired, or the watermark must have passed all its versions. A tombstone would stay until an hour
// after the expiry.
func (r *decider) forgetsExpiry() bool {
	m, st := r.m, &r.st
	return r.inStep && m.RemovesKey() && !m.Tombstone && st.ExpireAt != 0 && m.Before.ExpireAt == st.ExpireAt &&
		(forgetsExpired(m) || max(st.Version.Time, st.Floor.Time, st.ExpiryVersion.Time) <= r.env.Watermark)
}

// raisesFloor reports whether a copy has a write of the whole key that wasn't here. A string is its
// own floor, and a later list is decided with the copy's content.
func (r *decider) raisesFloor() bool {
	m, st := r.m, &r.st
	switch {
	case m.Op.WritesString(), r.env.Compare(m.Floor, r.floor()) <= 0, r.settled(m.Floor):
		return false
	case st.Exists && st.Type.Undivided():
		return r.env.Compare(st.Version, m.Floor) < 0
	}
	return true
}

// copyFloor decides a copy's floor as a removal of the whole key. The rest is the next step.
func (r *decider) copyFloor() {
	m, floor := r.m, r.m.Floor
	r.m = &event.Mutation{
		Op: event.OpDel, Type: m.Type, Key: m.Key, Version: floor, Floor: floor, Prev: m.Prev, Before: m.Before,
		Group: m.Group, Command: m.Command, Origin: m.Origin,
	}
	if r.st.Version == floor {
		r.applyOlderWholeWrite()
	} else {
		r.removalByTime()
	}
	r.d.Again = len(r.d.Emit) > 0
}

// copyRegisters merges a copy's content and the registers of the key as a whole.
func (r *decider) copyRegisters() {
	m, st := r.m, &r.st
	was := st.Meta
	if !st.Exists && r.raisesFloor() {
		st.Floor, st.Version = m.Floor, r.env.later(st.Version, m.Floor)
	}
	r.copyExpiry()
	switch {
	case m.Op == event.OpDel, m.Op.ChangesExpiry():
	case forgetsElements(m):
		r.forgetElements()
	case r.settled(m.Version):
	case m.Op.WritesString() && r.inStep && st.Version != m.Version:
		r.put(Apply, Unchanged) // even an earlier version, after a divergence
	case m.Type.Undivided():
		r.copyList()
	case m.Op.WritesString() || r.list():
		r.decideContent()
	default:
		r.elementsByTime()
	}
	if n := len(r.d.Emit); n == 0 {
		r.copyHead(&was)
	} else if r.d.Emit[n-1].Op.ChangesExpiry() {
		r.d.Again = true // that doesn't write the latest version
	}
	for i := range r.d.Emit {
		r.completeCopy(&r.d.Emit[i], &was)
	}
}

// copyExpiry merges a copy's expiry.
func (r *decider) copyExpiry() {
	m, st := r.m, &r.st
	v, own := m.ExpiryVersion, authored(st.ExpiryVersion)
	if r.env.Compare(v, st.ExpiryVersion) <= 0 || r.settled(v) && (st.Exists || r.settled(m.Version)) {
		return
	}
	r.expireAt, r.expiryVersion, r.expiryChanged = m.ExpireAt, v, true
	if st.Exists && m.Op.ChangesExpiry() && st.ExpireAt != m.ExpireAt && !own.IsZero() && own != m.Prev {
		r.outcome(Outcome{Register: RegisterExpiry, Action: Overwrite, Reason: Later, Stored: own, Prev: m.Prev})
	}
}

// copyHead writes the registers of the key as a whole, if no content does. was has the stored ones.
func (r *decider) copyHead(was *event.Meta) {
	m, st := r.m, &r.st
	later := r.env.Compare(m.KeyVersion, st.Version) > 0 && !r.settled(m.KeyVersion)
	switch {
	case !st.Exists && later && m.Count == 0:
		r.emitRemoval(m.KeyVersion, st.Floor)
	case !st.Exists && (st.Floor != was.Floor || r.expiryChanged && r.expiryVersion.Cluster != 0):
		r.emitRemoval(st.Version, st.Floor)
	case !st.Exists:
	case st.Type == m.Type && !single(st.Type) && (later || r.takesLength() && r.length(nil) != st.Count):
		r.splitExpiry()
		out := r.emit(st.Type.WriteOp(), st.Type, st.Floor)
		out.KeyVersion, out.Generation, out.Count, out.Value = st.Version, st.Generation, st.Count, st.Value
	case r.inStep && st.Type.Undivided() && r.env.Compare(m.Floor, st.Floor) > 0:
		r.emitKept(m.Floor)
	case r.expiryChanged:
		r.emitKept(st.Floor)
	}
}

// completeCopy gives an emitted mutation the copy's latest version and its length as a bitmap.
func (r *decider) completeCopy(out *event.Mutation, was *event.Meta) {
	m := r.m
	if !out.Before.Exists && out.Prev == r.st.Version && out.Op != event.OpDel {
		out.Prev = was.Version // without the floor that was only assumed
	}
	if !out.Op.OnElements() || out.Type != m.Type || out.Type.Undivided() {
		return
	}
	out.KeyVersion = r.env.later(out.KeyVersion, m.KeyVersion)
	if r.takesLength() && out.Count > 0 {
		out.Count = r.length(out.Elements)
	}
}

// takesLength reports whether a copy has a bitmap's length, and knew the stored one.
func (r *decider) takesLength() bool {
	m, floor := r.m, r.st.Floor
	return m.Op == event.OpBits && r.inStep &&
		(r.env.Compare(floor, m.Floor) <= 0 || r.env.oneWriter(floor, m.KeyVersion))
}

// length returns a copy's length, or more if the stored segments that aren't written need more.
func (r *decider) length(written []event.Element) uint64 {
	length := r.m.Count
	for i := range r.st.All {
		e := &r.st.All[i]
		if !slices.ContainsFunc(written, func(w event.Element) bool { return string(w.Sub) == string(e.Sub) }) {
			length = max(length, endOf(e))
		}
	}
	return length
}

// forgetElements removes the elements that are still as the relay had them, or that their writer
// had replaced there.
func (r *decider) forgetElements() {
	m, st := r.m, &r.st
	if !st.Exists || st.Type != m.Type {
		return
	}
	gone := r.memory(len(m.Elements))
	for i := range m.Elements {
		e, had := r.element(i), m.Elements[i].Prev
		if e.Exists && (e.Version == had || e.Version.Time < had.Time && r.env.oneWriter(e.Version, had)) {
			gone = append(gone, r.written(i, &e))
		}
	}
	if len(gone) == 0 {
		return
	}
	r.splitExpiry()
	out := r.emit(m.Op, m.Type, st.Floor)
	out.Elements, out.KeyVersion, out.Generation, out.Value = gone, st.Version, st.Generation, st.Value
	switch {
	case m.Type != event.TypeBitmap:
		out.Count = st.Count - uint64(len(gone))
	case m.Count == 0 && len(gone) == len(st.All):
	default:
		out.Count = st.Count
	}
	out.Tombstone = out.Count == 0 && !r.forgetsExpiry()
}

// reverts reports whether a copy puts an earlier version in place of an element, as a full sync
// does after a divergence.
func (r *decider) reverts(p *event.Element, e *Element, floor event.Version) bool {
	return copied(r.m) && p.Prev == e.Version && p.Exists == e.Exists && r.env.Compare(r.m.Version, floor) > 0
}

// copyList decides a list, or a part of one. All parts have the list's version, and each one's
// Count includes those before it.
func (r *decider) copyList() {
	m, st := *r.m, &r.st
	r.m, r.rule = &m, RuleStrict
	first := m.Count - uint64(len(m.Elements))
	switch {
	case st.Exists && st.Type == m.Type && st.Version == m.Version:
		if first <= st.Count && st.Count < m.Count {
			m.Elements = m.Elements[st.Count-first:]
			r.emitList()
		}
	case first > 0:
		r.key(Diverge, NotPrev)
	case !st.Exists && r.env.Compare(m.Version, st.Version) >= 0:
		r.emitList()
	case st.Exists && single(st.Type) && (r.inStep || r.replacedBy(m.Version)):
		r.forgetKey()
		r.d.Again = true
	default:
		r.decideList()
	}
}
