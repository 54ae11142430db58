package conflict

import "github.com/zankv/zankv/cdc/event"

// Action is the decision on a register, or on a whole mutation, which gets the highest action of
// its registers. The numbers are on disk: never renumber.
type Action uint8

const (
	// AlreadyApplied: the write is already here and is skipped silently.
	AlreadyApplied Action = 1
	// Apply: nobody else wrote.
	Apply Action = 2
	// Ignore: the stored version is later. The write doesn't become visible, but the floor of a
	// whole-key write may still count.
	Ignore Action = 3
	// Overwrite: both clusters wrote, and the incoming write is later.
	Overwrite Action = 4
	// Diverge: the write isn't applied. The clusters differ until an operator or a whole-key write
	// makes them equal.
	Diverge Action = 5
	// Wait: the write builds on a third cluster's change that hasn't arrived. Decide the same
	// mutation again later.
	Wait Action = 6
)

// Reason is the reason for an action. The numbers are on disk: never renumber.
type Reason uint8

const (
	// Unchanged: the stored version is the one that the origin had before.
	Unchanged Reason = 1
	// SameVersion: this write is already stored, or was decided before.
	SameVersion Reason = 2
	// Older: the stored version or the floor is later.
	Older Reason = 3
	// Later: the stored version is older, but it isn't the one that the origin had before.
	Later Reason = 4
	// NotPrev: the stored version isn't the one that the origin had before, and the type has no
	// timestamp rule.
	NotPrev Reason = 5
	// TypesClash: the stored type and the incoming one are never merged.
	TypesClash Reason = 6
	// TooOld: the write is at or below the tombstone watermark, so its register may have been
	// deleted since without a trace. The sender needs a full sync.
	TooOld Reason = 7
	// PrevNotHere: the version that the origin had before came from a third cluster and hasn't
	// arrived here.
	PrevNotHere Reason = 8
	// BothAbsent: the register was absent at the origin and is absent here.
	BothAbsent Reason = 9
	// BothRemoved: the write removes something that isn't here.
	BothRemoved Reason = 10
	// Heals: a whole-key write that is later than everything stored ends a key's divergence.
	Heals Reason = 11
	// NeverReplayed: the removal of an expired key isn't replayed, because each cluster expires
	// keys itself.
	NeverReplayed Reason = 12
	// NoRule: the op can't come from a namespace that replicates (a range delete), or it is unknown
	// because a newer version wrote it.
	NoRule Reason = 13
	// Partly: a whole-key write removed the older elements, and later ones stay.
	Partly Reason = 14
	// OnlyHere: a full sync found content that the other cluster neither has nor removed. It stays.
	OnlyHere Reason = 15
	// SameContent: both clusters set the same value or added the same member, so nothing is lost. The
	// later version stays.
	SameContent Reason = 16
)

// Register is the kind of register that an outcome is about. The numbers are on disk: never
// renumber.
type Register uint8

const (
	// RegisterKey is a string's value, a list, or a key that is written as a whole.
	RegisterKey Register = 1
	// RegisterElement is a hash field, a member, or a segment of a bitmap.
	RegisterElement Register = 2
	// RegisterExpiry is a key's expiry.
	RegisterExpiry Register = 3
)

// Rule is the rule that made a decision. The numbers are on disk: never renumber.
type Rule uint8

const (
	RuleTimestamp Rule = 1
	RuleStrict    Rule = 2
)

// Outcome is the decision on one register.
type Outcome struct {
	Register Register
	// Element is the index of the element in the mutation, for RegisterElement.
	Element int
	Action  Action
	Reason  Reason
	Rule    Rule
	// Stored is the version that was stored here, and Prev the one that the origin had before. Each
	// is the greater of the register's own version and the floor.
	Stored, Prev event.Version
	// Removed is the number of older elements that a whole-key write removes while later ones stay.
	Removed int
}

// Logged reports whether the outcome is a conflict that gets a row in the conflict log.
func (o *Outcome) Logged() bool {
	switch o.Reason {
	case BothRemoved, NeverReplayed, BothAbsent, SameContent:
		return false
	}
	return o.Action == Ignore || o.Action == Overwrite || o.Action == Diverge
}

// Decision is the result of Decide. It can be reused, which overwrites its contents.
type Decision struct {
	Action Action
	// Outcomes has an outcome for each register that the mutation writes, in its order. If the
	// expiry is decided by itself, it comes last.
	Outcomes []Outcome
	// Emit has up to three mutations to make here, in this order. Their bytes are borrowed from the
	// mutation and from Stored, their elements and origin from the mutation or the Decision. An
	// OpExpire has no origin, because it is this cluster's own.
	Emit []event.Mutation
	// Heals: close the key's open Diverged records, because a whole-key write has replaced it.
	Heals bool
	// Again: this is only a first step. Make the changes, and decide the same mutation again.
	Again bool

	elements []event.Element
	origin   event.Origin
}

func (d *Decision) reset() {
	clear(d.Emit)
	if cap(d.elements) > elementsKept {
		d.elements = nil
	}
	*d = Decision{Outcomes: d.Outcomes[:0], Emit: d.Emit[:0], elements: d.elements[:0]}
}

// elementsKept limits the memory that a Decision keeps after a large mutation.
const elementsKept = 1 << 10

// Decide decides an incoming mutation against the stored key. Translate must have converted the
// mutation's cluster numbers to the target's. Decide panics if Stored lacks elements that Wants
// asked for.
func Decide(d *Decision, env *Env, st *Stored, m *event.Mutation) {
	d.reset()
	r := decider{d: d, env: env, m: m, st: *st, rule: RuleTimestamp}
	r.begin()
	switch {
	// The origin removed the key without knowing of a later EXPIRE here. Each cluster expires for
	// itself.
	case m.Expires():
		r.key(Ignore, NeverReplayed)
	case m.Op == event.OpRange, !m.Op.Known():
		r.key(Diverge, NoRule)
	case copied(m):
		r.decideCopy()
	// This comes before tooOld, which would report a write that was here long ago as a divergence.
	case r.settled(m.Version):
		r.key(AlreadyApplied, SameVersion)
	case onlyExpiry(m):
		r.decideExpiry()
	// A later delete may have lost its tombstone. Applying the write would bring the key back.
	case r.tooOld():
		r.key(Diverge, TooOld)
	default:
		r.decideContent()
	}
	if len(d.Outcomes) == 0 {
		r.key(Apply, Unchanged) // an op on elements without any element
	}
	for i := range d.Outcomes {
		d.Action = max(d.Action, d.Outcomes[i].Action)
	}
	// The whole mutation is decided again. Any register that was written now would then look like a
	// conflict, or be changed twice.
	if d.Action == Wait {
		d.Emit, d.Heals, d.Again = d.Emit[:0], false, false
	}
}

func (r *decider) decideContent() {
	if !r.list() {
		r.decideByTime()
		return
	}
	r.rule = RuleStrict
	r.decideList()
}

// decider is the state of one decision.
type decider struct {
	d    *Decision
	env  *Env
	m    *event.Mutation
	st   Stored
	rule Rule
	// The key's expiry after the mutation, and whether it differs from the stored one.
	expireAt      int64
	expiryVersion event.Version
	expiryChanged bool
	// gone: the stored key has ended, or the mutation replaces it by another type. So rows in
	// Stored.Elements don't count.
	gone bool
	// inStep: the mutation is a copy, and its relay had the same version of the key before.
	inStep bool
}

// begin drops a tombstone below the watermark, and takes the stored expiry as a starting point.
func (r *decider) begin() {
	st := &r.st
	// Such a tombstone is reclaimed at some time. The decision must not depend on when.
	if !st.Exists && st.Forgotten(r.env.Watermark) {
		st.Meta = event.Meta{}
	}
	r.d.origin = r.env.Origin
	if r.m.Origin != nil {
		r.d.origin = *r.m.Origin
	}
	if ended(st, r.m) && !forgetsKey(r.m) || r.endedInRelay() {
		r.end()
	}
	r.expireAt, r.expiryVersion = st.ExpireAt, st.ExpiryVersion
}

// authored returns v, or zero if v has no cluster. An expiry version without a cluster is a bound in
// time, not a write (see ended).
func authored(v event.Version) event.Version {
	if v.Cluster == 0 {
		return event.Version{}
	}
	return v
}

// element returns the stored state of the mutation's element i.
func (r *decider) element(i int) Element {
	if i >= len(r.st.Elements) {
		return Element{}
	}
	e := r.st.Elements[i]
	if e.Exists && r.gone || !e.Exists && e.Version.Time <= r.env.Watermark {
		return Element{}
	}
	return e
}

func onlyExpiry(m *event.Mutation) bool {
	return (m.Op == event.OpDel || m.Op.ChangesExpiry()) && !floorIsVersion(m)
}

// tooOld reports whether the key may have been deleted after the mutation, without a trace.
func (r *decider) tooOld() bool {
	return r.old(r.st.Version) && !r.st.Exists && !removal(r.m)
}

// old reports whether a register with this stored version may have been deleted after the mutation,
// without a trace.
func (r *decider) old(known event.Version) bool {
	return known.IsZero() && r.m.Version.Time <= r.env.Watermark && !r.env.Unseen && !copied(r.m)
}

// key adds the outcome for the key's register, or for the mutation as a whole.
func (r *decider) key(a Action, why Reason) *Outcome {
	return r.outcome(Outcome{Register: RegisterKey, Action: a, Reason: why, Stored: r.st.Version, Prev: r.m.Prev})
}

// outcome adds an outcome. A conflict becomes Wait if the version that the origin had before may
// still arrive.
func (r *decider) outcome(o Outcome) *Outcome {
	if o.Rule == 0 {
		o.Rule = r.rule
	}
	r.dropFalseConflict(&o)
	if o.Logged() && o.Reason != NoRule && o.Reason != TooOld && o.Prev != o.Stored && r.awaited(o.Prev) {
		o.Action, o.Reason = Wait, PrevNotHere
	}
	r.d.Outcomes = append(r.d.Outcomes, o)
	return &r.d.Outcomes[len(r.d.Outcomes)-1]
}

// awaited reports whether a version belongs to a third cluster whose changes up to there haven't
// arrived.
func (r *decider) awaited(prev event.Version) bool {
	e := r.env
	if e.Waited || e.Reached == nil || prev.IsZero() || prev.Cluster == e.Self || prev.Cluster == r.m.Version.Cluster {
		return false
	}
	return prev.Time > e.Watermark && e.Reached(prev.Cluster) < prev.Time
}

// known reports whether the stored key is the one that the origin had before.
func (r *decider) known() (Reason, bool) {
	switch prev := r.m.Prev; {
	case prev == r.st.Version, r.st.Version.IsZero() && prev.Time <= r.env.Watermark:
		return Unchanged, true
	case !r.m.Before.Exists && !r.st.Exists:
		return BothAbsent, true
	case removal(r.m) && !r.st.Exists:
		return BothRemoved, true
	}
	return Later, false
}

// takeExpiry decides the expiry that comes with a mutation's content. If the mutation makes the key
// (made), its expiry counts even if an earlier write set it, because the key's rows may be gone
// here. An expiry below the watermark was already decided here. If none is stored, a later write
// has replaced it.
func (r *decider) takeExpiry(made bool) {
	m := r.m
	replaced := m.ExpiryVersion.Cluster != 0 && m.ExpiryVersion.Time <= r.env.Watermark && r.st.ExpireAt == 0
	if m.ExpiryVersion != m.Version && (!made || replaced) {
		return
	}
	if r.env.Compare(m.ExpiryVersion, r.st.ExpiryVersion) > 0 {
		r.expireAt, r.expiryVersion, r.expiryChanged = m.ExpireAt, m.ExpiryVersion, true
	}
}

// decideExpiry decides EXPIRE and PERSIST. The timestamp rule applies to keys of every type.
func (r *decider) decideExpiry() {
	o := Outcome{Register: RegisterExpiry, Stored: authored(r.st.ExpiryVersion), Prev: r.m.Prev}
	switch c := r.env.Compare(r.m.Version, r.st.ExpiryVersion); {
	case c == 0:
		o.Action, o.Reason = AlreadyApplied, SameVersion
	case r.old(r.st.ExpiryVersion) && !r.st.Exists:
		o.Action, o.Reason = Ignore, BothRemoved
	case c < 0:
		o.Action, o.Reason = Ignore, Older
	default:
		o.Action, o.Reason = Overwrite, Later
		if o.Prev == o.Stored || o.Stored.IsZero() && o.Prev.Time <= r.env.Watermark {
			o.Action, o.Reason = Apply, Unchanged
		}
		r.expireAt, r.expiryVersion, r.expiryChanged = r.m.ExpireAt, r.m.Version, true
	}
	r.outcome(o)
	r.settle(r.st.Floor)
}

// below returns the indexes in Stored.All of the elements that a floor removes.
func (r *decider) below(floor event.Version) (gone []int) {
	if r.st.Exists && r.st.Type != event.TypeBitmap && uint64(len(r.st.All)) != r.st.Count {
		panic("conflict: the decision needs all elements of the key (Wants), and didn't get them")
	}
	for i := range r.st.All {
		if r.env.Compare(r.st.All[i].Version, floor) < 0 {
			gone = append(gone, i)
		}
	}
	return gone
}
