package conflict

import "github.com/zankv/zankv/cdc/event"

// Among three clusters a write can come twice: through two relays, or in a snapshot and in a log.
// The second time it is decided like any other, because a snapshot may have lacked it, as it lacks
// old removals. But it is no conflict.

func (e *Env) has(v event.Version) bool { return e.Has != nil && v.Cluster != 0 && e.Has(v) }

// oneWriter reports whether one history of one cluster wrote both versions. Then it knew the
// earlier one when it wrote the later one.
func (e *Env) oneWriter(v, w event.Version) bool {
	if v.Cluster != w.Cluster || v.Cluster == 0 {
		return false
	}
	if e.Gap == nil {
		return true
	}
	gap := e.Gap(v.Cluster)
	return min(v.Time, w.Time) >= gap.Before || max(v.Time, w.Time) <= gap.After
}

// settled reports whether a write was here so long ago that its traces may be gone. Deciding it
// again could bring back what was removed since.
func (r *decider) settled(v event.Version) bool { return v.Time <= r.env.Watermark && r.env.has(v) }

// excuseWriter takes back a conflict between two writes of one cluster. A later write still needs
// another cluster's write between the two, and a list's change still needs the one before it.
func (r *decider) excuseWriter(o *Outcome) {
	v := r.m.Version
	if !o.Logged() || o.Reason == NoRule || !r.env.oneWriter(o.Stored, v) {
		return
	}
	between := !o.Prev.IsZero() && o.Prev.Cluster != v.Cluster && !r.env.has(o.Prev)
	if o.Stored.Time > v.Time || o.Action == Overwrite && !between {
		noConflict(o)
	}
}

// dropFalseConflict takes back a conflict that only arises from the way in which a write came.
func (r *decider) dropFalseConflict(o *Outcome) {
	r.excuseWriter(o)
	if !o.Logged() {
		return
	}
	if r.inStep && o.Register != RegisterElement && o.Action != Diverge || r.env.has(r.m.Version) || r.overtaken(o) {
		noConflict(o)
	}
}

// overtaken reports whether a later snapshot has removed the register that a write builds upon. Any
// other removal would have left a tombstone.
func (r *decider) overtaken(o *Outcome) bool {
	if r.st.Exists && o.Register != RegisterElement || !r.st.Diverged.IsZero() {
		return false
	}
	return o.Prev.Time > max(o.Stored.Time, r.env.Watermark) && r.env.has(o.Prev)
}

func noConflict(o *Outcome) {
	if o.Action == Overwrite {
		o.Action, o.Reason = Apply, Unchanged
	} else {
		o.Action, o.Reason = AlreadyApplied, SameVersion
	}
}

// ahead reports whether the writer of a snapshot's version has written the stored one after it.
func (t *SnapshotMerger) ahead(stored, v event.Version) bool {
	return stored.Time > v.Time && t.Env.oneWriter(stored, v)
}

// dropFalseConflict corrects the outcome for two writes of one cluster. Nothing is lost between them. If the
// stored one is later, the snapshot's cluster just lacks it, unless it made it or will get it.
func (t *SnapshotMerger) dropFalseConflict(o *Outcome, v event.Version) {
	switch {
	case !o.Logged() || o.Reason == OnlyHere || !t.Env.oneWriter(o.Stored, v):
	case o.Action == Overwrite, o.Stored.Time > v.Time && (t.Told || v.Cluster == t.Base.Cluster):
		noConflict(o)
	case o.Stored.Time > v.Time:
		o.Action, o.Reason = Ignore, OnlyHere
	}
}
