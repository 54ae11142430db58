package conflict

import "github.com/zankv/zankv/cdc/event"

// The strict rule: a change applies only if the stored content is what its origin had before it. It
// holds for lists and streams, because each is one register, and a change doesn't carry the whole
// content. Below, "list" means both. For the elements of other types, see holdBack.

// list reports whether the key is a list or stream, here or at the origin.
func (r *decider) list() bool {
	return r.st.Exists && r.st.Type.Undivided() || r.m.Type.Undivided() && !removal(r.m)
}

func (r *decider) decideList() {
	m, st := r.m, &r.st
	c := r.env.Compare(m.Version, st.Version)
	replaces := whole(m) || m.Op.WritesString()
	switch {
	case c == 0, (replaces || isText(m.Type)) && m.Version == st.Floor:
		r.key(AlreadyApplied, SameVersion)
	case replaces && c > 0:
		r.rule = RuleTimestamp
		r.replace()
	case r.env.Compare(m.Version, r.floor()) < 0:
		r.belowFloor()
	case st.Exists && st.Type == event.TypeBitmap && c < 0: // its later bits hide the list
		r.rule = RuleTimestamp
		r.applyOlderWholeWrite()
	case m.Type == event.TypeBitmap && c > 0:
		r.rule = RuleTimestamp
		r.elementsByTime()
	case (removal(m) || isText(m.Type)) && r.madeSince():
		r.replacedBefore()
	case replaces:
		r.apart(NotPrev)
	case st.Exists && st.Type.Undivided():
		r.changeList(c)
	case st.Exists && !isText(st.Type):
		r.apart(TypesClash)
	case emptied(m):
		r.emptyList(c)
	case c > 0 && makesList(m):
		r.makeList()
	default:
		r.apart(NotPrev)
	}
}

// apart holds a mutation back. Its expiry still counts.
func (r *decider) apart(why Reason) {
	r.key(Diverge, why)
	r.takeExpiry(false)
	r.settle(r.st.Floor)
}

// madeSince reports whether the stored list was made after the mutation, a write of the whole key.
// The origin must not have known the list. Otherwise another cluster may have made it earlier than
// it came here.
func (r *decider) madeSince() bool {
	return r.st.Type.Undivided() && r.st.MadeAt > r.m.Version.Time && r.env.Compare(r.m.Prev, r.st.Floor) <= 0
}

// replacedBefore decides a write of the whole key that came before the stored list was made. Only
// its version counts, as a floor.
func (r *decider) replacedBefore() {
	r.rule = RuleTimestamp
	why := Older
	if removal(r.m) {
		why = BothRemoved
	}
	r.key(Ignore, why)
	r.takeExpiry(false)
	r.emitKept(r.m.Version)
}

// floor returns the version at or below which nothing of the stored key counts.
func (r *decider) floor() event.Version {
	if r.st.Exists && r.st.Type.OneValue() {
		return r.st.Version
	}
	return r.st.Floor
}

// hides returns the floor of a list that replaces the stored key.
func (r *decider) hides() event.Version {
	if r.st.Exists && isText(r.st.Type) {
		return r.st.Version
	}
	return r.st.Floor
}

// belowFloor decides a change that a later write of the whole key has made void.
func (r *decider) belowFloor() {
	r.rule = RuleTimestamp
	why := Older
	if !r.st.Exists && r.m.Op.Removes() {
		why = BothRemoved
	}
	r.key(Ignore, why)
	r.takeExpiry(false)
	r.settle(r.st.Floor)
}

// changeList applies a change to a stored list. Lists with the same version have the same items at
// the same places in every cluster.
func (r *decider) changeList(c int) {
	// A change names items by their place. On any other list it would hit other items, and the
	// clusters would differ without a record.
	if c < 0 || r.m.Prev != r.st.Version || r.lacksParts() {
		r.apart(NotPrev)
		return
	}
	r.key(Apply, Unchanged)
	r.emitList()
}

// lacksParts reports whether the stored list has fewer items than the mutation's origin had. A full
// sync brings a long list in parts, which all have its version.
func (r *decider) lacksParts() bool {
	if r.m.Op == event.OpLPop || r.m.Op == event.OpRPop {
		return r.m.Count+uint64(len(r.m.Elements)) > r.st.Count
	}
	return r.m.Count > r.st.Count+uint64(len(r.m.Elements))
}

// makesList reports whether a mutation made the list or stream from nothing, so that it has all of its
// content. Later changes of a stream never write the anchor again, so they write fewer rows than there
// are.
func makesList(m *event.Mutation) bool {
	written := len(m.Elements)
	for i := range m.Elements {
		if m.Op.Clears(&m.Elements[i]) {
			written--
		}
	}
	return (m.Op == event.OpLPush || m.Op == event.OpRPush || m.Op == event.OpXSet) && m.Count == uint64(written)
}

func (r *decider) makeList() {
	why, ok := r.known()
	switch {
	case r.st.Exists:
		r.rule = RuleTimestamp
		r.key(Overwrite, Later)
	case ok:
		r.key(Apply, why)
	default:
		r.key(Apply, BothAbsent)
	}
	r.emitList()
}

// emptied reports whether a change took the last items of a list.
func emptied(m *event.Mutation) bool {
	return m.Type == event.TypeList && m.Op.Removes() && m.Count == 0
}

// emptyList decides the removal of a list's last items where there is no list. Only the version
// counts then. It hides an older string, as it does in the cluster that had the list.
func (r *decider) emptyList(c int) {
	r.rule = RuleTimestamp
	switch {
	case c < 0:
		r.key(Ignore, BothRemoved)
		return
	case r.st.Exists:
		r.key(Overwrite, Later)
	default:
		r.key(Apply, BothRemoved)
	}
	r.emitRemoval(r.m.Version, r.hides())
}

// holdBack is the exception from the timestamp rule for elements that the policy doesn't decide by
// time. Two clusters have diverged if they wrote different scores, or if one removed what the other
// had written before without its knowledge. So a removal that is older than the write still loses.
// exists tells whether the element is stored, and removes whether the write removes it.
func holdBack(o *Outcome, exists, removes bool) {
	later := o.Action == Overwrite
	if !o.Logged() || later && !exists || !later && removes {
		return
	}
	if later {
		o.Reason = NotPrev
	}
	o.Action, o.Rule = Diverge, RuleStrict
}
