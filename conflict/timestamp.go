package conflict

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
)

// The timestamp rule. In every cluster a key follows from the latest write to each of its
// registers: the last whole-key write, the last string value, the last write of each element, and
// the last expiry. If a string and a collection have the same name, the later one is visible. A
// visible string hides the older parts of the collection, so none of them are kept. A hidden string
// leaves only its version, as a floor. So a string needs no floor besides its version: older
// whole-key writes leave no trace on it.

func (r *decider) decideByTime() {
	switch m := r.m; {
	case m.Op.WritesString():
		r.textByTime()
	case removal(m):
		r.removalByTime()
	case whole(m) && r.st.Floor != m.Version:
		r.wholeByTime()
	case whole(m) && !floorIsVersion(m), m.Whole:
		r.key(AlreadyApplied, SameVersion)
	default:
		r.elementsByTime()
	}
}

// textByTime decides a string's value.
func (r *decider) textByTime() {
	v, st := r.m.Version, &r.st
	switch c := r.env.Compare(v, st.Version); {
	case c == 0, v == st.Floor:
		r.key(AlreadyApplied, SameVersion)
	case c > 0:
		r.replace()
	case st.Exists && st.Type == event.TypeBitmap && r.env.Compare(v, st.Floor) > 0:
		r.textUnderBits()
	default:
		r.takeExpiry(false)
		why := Older
		if r.sameText() {
			why = SameContent
		}
		r.key(Ignore, why).Removed = r.settle(r.env.later(st.Floor, v))
	}
}

// removalByTime decides a removal of the whole key.
func (r *decider) removalByTime() {
	v, st := r.m.Version, &r.st
	switch {
	case v == st.Floor:
		r.key(AlreadyApplied, SameVersion)
	case r.env.Compare(v, st.Version) > 0:
		r.replace()
	case !st.Exists:
		r.key(Ignore, BothRemoved)
		r.takeExpiry(false)
		r.settle(r.env.later(st.Floor, v))
	default:
		r.applyOlderWholeWrite()
	}
}

// applyOlderWholeWrite applies a whole-key write to a key with later content. It only removes older elements
// and raises the floor.
func (r *decider) applyOlderWholeWrite() {
	r.takeExpiry(false)
	removed := r.settle(r.env.later(r.st.Floor, r.m.Version))
	if removed == 0 {
		r.key(Ignore, Older)
		return
	}
	r.key(Overwrite, Partly).Removed = removed
}

// replace applies a mutation that is later than everything stored.
func (r *decider) replace() {
	switch why, ok := r.known(); {
	case ok:
		r.put(Apply, why)
	case r.sameText():
		r.put(Overwrite, SameContent)
	case r.heals():
		r.put(Overwrite, Heals)
	default:
		r.put(Overwrite, Later)
	}
}

// heals reports whether the mutation writes the whole key later than everything that was held back
// from it. The write that caused a divergence must not end it when it is repeated.
func (r *decider) heals() bool {
	return whole(r.m) && !r.st.Diverged.IsZero() && r.env.Compare(r.m.Version, r.st.Diverged) > 0
}

// sameText reports whether both clusters set a key to the same string. That doesn't hold for other
// commands: if both increment a counter, one increment is lost.
func (r *decider) sameText() bool {
	m, st := r.m, &r.st
	return m.Op == event.OpSet && st.Exists && st.Type == m.Type && st.Floor == st.Version &&
		bytes.Equal(m.Value, st.Value) && m.ExpireAt == st.ExpireAt
}

// put writes the mutation over the stored key.
func (r *decider) put(a Action, why Reason) {
	r.key(a, why)
	r.takeExpiry(!r.st.Exists)
	r.d.Heals = r.heals()
	switch m := r.m; {
	case removal(m):
		r.emitRemoval(m.Version, m.Version)
	case m.Op.WritesString():
		r.emitText()
	default:
		r.emitWhole(m.Elements, ownCount(m), m.Version)
	}
}

// wholeByTime decides a collection written as a whole.
func (r *decider) wholeByTime() {
	v, st := r.m.Version, &r.st
	switch {
	case r.env.Compare(v, st.Version) > 0:
		r.replace()
	case r.env.Compare(v, st.Floor) < 0, st.Exists && st.Type.OneValue(), r.textMeetsCollection():
		r.applyOlderWholeWrite()
	case st.Exists && st.Type != r.m.Type && len(r.below(v)) < len(st.All): // later elements stay
		r.takeExpiry(false)
		r.key(Diverge, TypesClash).Removed = r.settle(v)
	default:
		r.wholeAmongLater()
	}
}

// wholeAmongLater applies a collection written as a whole if some stored elements or tombstones are
// later.
func (r *decider) wholeAmongLater() {
	v := r.m.Version
	r.takeExpiry(!r.st.Exists)
	won := r.memory(len(r.m.Elements))
	for i := range r.m.Elements {
		if e := r.element(i); r.env.Compare(v, e.Version) > 0 {
			won = append(won, r.written(i, &e))
		}
	}
	gone := r.below(v)
	stay := len(r.st.All) - len(gone)
	if !r.st.Exists {
		stay = 0
	}
	r.key(Overwrite, Partly).Removed = len(gone)
	switch {
	case stay > 0:
		r.emitAmong(won, gone)
	case len(won) > 0:
		for i := range won {
			won[i].Exists, won[i].Was = false, 0
		}
		count := uint64(len(won))
		if r.m.Type == event.TypeBitmap {
			count = r.m.Count
		}
		r.emitWhole(won, count, r.st.Version)
	default:
		r.emitRemoval(r.st.Version, v)
	}
}

// elementsByTime decides each element by itself.
func (r *decider) elementsByTime() {
	st, m := &r.st, r.m
	floor := st.Floor
	switch {
	case r.textMeetsCollection():
		if r.env.Compare(m.Version, st.Version) < 0 {
			r.applyOlderWholeWrite()
			return
		}
		if st.Exists {
			r.key(Overwrite, Later)
		}
		floor, r.gone = st.Version, true
	case !st.Exists:
	case st.Type.OneValue():
		if r.env.Compare(m.Version, st.Version) < 0 {
			r.applyOlderWholeWrite()
			return
		}
		r.key(Overwrite, Later)
		if floor = st.Version; len(st.Value) > 0 {
			r.bitsOverText()
		}
	case st.Type != m.Type:
		if r.env.Compare(m.Version, floor) < 0 {
			r.belowFloor()
			return
		}
		r.key(Diverge, TypesClash)
		if !m.Op.Removes() {
			r.takeExpiry(false)
			r.settle(floor)
			return
		}
		// A tombstone has no type. At the origin it also hides older elements of the type that is
		// stored here, so remove them here, too.
		same := *m
		same.Type, same.Op = st.Type, st.Type.RemoveOp()
		r.m, m = &same, &same
	}
	won := r.memory(len(m.Elements))
	for i := range m.Elements {
		e := r.element(i)
		if r.elementByTime(i, &e, floor) && !r.onlyLength(i, &e) {
			won = append(won, r.written(i, &e))
		}
	}
	r.finishElements(won, floor)
}

// elementByTime decides one element and reports whether it is written.
func (r *decider) elementByTime(i int, e *Element, floor event.Version) bool {
	m, p := r.m, &r.m.Elements[i]
	o := Outcome{Register: RegisterElement, Element: i, Stored: r.env.later(e.Version, floor), Prev: p.Prev}
	if !floorIsVersion(m) {
		o.Prev = r.env.later(p.Prev, m.Floor)
	}
	c := r.env.Compare(m.Version, o.Stored)
	if c == 0 && floorIsVersion(m) && m.Version != e.Version {
		c = 1
	}
	switch {
	case m.Version == e.Version:
		o.Action, o.Reason = AlreadyApplied, SameVersion
	case r.old(o.Stored):
		o.Action, o.Reason = Diverge, TooOld
	case m.Op.Removes() && !e.Exists && c > 0:
		o.Action, o.Reason = Apply, BothRemoved
	case m.Op.Removes() && !e.Exists:
		o.Action, o.Reason = Ignore, BothRemoved
	case c < 0 && !r.reverts(p, e, floor):
		o.Action, o.Reason = Ignore, Older
	default:
		o.Action, o.Reason = r.elementKnown(&o, p, e)
	}
	r.excuseWriter(&o)
	switch {
	case o.Logged() && o.Action != Diverge && sameElement(m, p, e):
		forgive(&o, m.Type)
	case !r.env.Policy.Governs(m.Type) && r.env.Compare(e.Version, floor) > 0:
		holdBack(&o, e.Exists, m.Op.Removes())
	}
	r.outcome(o)
	return o.Action == Apply || o.Action == Overwrite
}

// sameElement reports whether a mutation writes what an element has already.
func sameElement(m *event.Mutation, p *event.Element, e *Element) bool {
	return !m.Op.Removes() && e.Exists && p.Score == e.Score && bytes.Equal(p.Value, e.Value)
}

// forgive changes the outcome for an element if both clusters wrote the same. For a member of a set
// that is no conflict. An equal score or field may come from two increments, of which one is lost.
func forgive(o *Outcome, kind event.Type) {
	if kind == event.TypeSet {
		o.Reason = SameContent
	}
}

// elementKnown tells whether the origin of a later write knew the stored element. If it didn't,
// both clusters wrote.
func (r *decider) elementKnown(o *Outcome, p *event.Element, e *Element) (Action, Reason) {
	switch {
	case o.Prev == o.Stored, o.Stored.IsZero() && o.Prev.Time <= r.env.Watermark:
		return Apply, Unchanged
	case !p.Exists && !e.Exists:
		return Apply, BothAbsent
	}
	return Overwrite, Later
}

// finishElements emits the elements that won. If there are none, it emits at most the expiry.
func (r *decider) finishElements(won []event.Element, floor event.Version) {
	r.takeExpiry(!r.st.Exists && len(won) > 0)
	if len(won) == 0 && r.extends(floor) {
		won = append(won, behind(r.lengthOf(floor)))
	}
	if len(won) == 0 {
		r.settle(r.st.Floor)
		return
	}
	r.emitElements(won, floor)
}
