package conflict

import (
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

// Policy is a namespace's conflict_policy. The numbers are in metadata: never renumber.
type Policy uint8

const (
	// PolicyDefault applies the timestamp rule to strings, bitmaps, hash fields and expiries.
	PolicyDefault Policy = 1
	// PolicyElement applies it to members of sets and sorted sets, too.
	PolicyElement Policy = 2
)

// Governs reports whether the timestamp rule applies to a type. It does for TypeNone, an absent
// key.
func (p Policy) Governs(t event.Type) bool {
	switch t {
	case event.TypeNone, event.TypeString, event.TypeJSON, event.TypeHash, event.TypeBitmap:
		return true
	case event.TypeSet, event.TypeZSet:
		return p == PolicyElement
	}
	return false
}

// Element is the stored state of an element: its row, or the tombstone of a removed one.
type Element struct {
	Sub     []byte
	Value   []byte
	Score   float64
	Version event.Version // the tombstone's version if Exists is false; zero: no tombstone
	Exists  bool
}

// Stored is a key as the target's leader reads it. Its slices are borrowed for the call.
type Stored struct {
	// Meta is the key's meta row if Exists is true, even if the key has expired. Otherwise it is
	// the key's tombstone (TypeNone), or zero. A tombstone has the key's latest version, its floor
	// and its expiry. The key gets that expiry back if an element turns out to be newer than the
	// removal.
	event.Meta
	Exists bool
	// MadeAt is the time (ns) at which a collection was made here, by a client or by a change that
	// came.
	MadeAt int64
	// Elements are the elements that the mutation names, in its order. Each is a row of the key's
	// generation, or else a tombstone. Lists need none.
	Elements []Element
	// All has all element rows of the key, if Wants returned WantAll.
	All []Element
	// Diverged is the highest version in the key's open Diverged records, from any source. Zero:
	// there is none.
	Diverged event.Version
}

// Env has the inputs of a decision besides the key and the mutation.
type Env struct {
	// Names are the target partition's cluster ids. The cluster numbers in Stored and in the
	// translated mutation refer to them.
	Names event.Names
	// Self is the target cluster's number.
	Self event.ClusterNumber
	// Origin applies to mutations without one: the cluster, partition and position of the event
	// that they were read from.
	Origin event.Origin
	Policy Policy
	// Watermark is the time (ns) at or below which tombstones don't exist. A full sync passes 0,
	// because its rows may be older.
	Watermark int64
	// Unseen: the mutation isn't too old, even if it is below the watermark. Its cluster's changes
	// of that time have never come here, so it is taken as a full sync would take it.
	Unseen bool
	// Reached returns the time (ns) up to which a cluster's changes have arrived. If nil, no
	// mutation waits.
	Reached func(event.ClusterNumber) int64
	// Has reports whether a write was made or decided here before. It may be nil.
	Has func(event.Version) bool
	// Gap returns the time between the histories of a cluster that was rebuilt. It may be nil.
	Gap func(event.ClusterNumber) event.Gap
	// Time is that of the event (ns) which gets the decision, or 0.
	Time int64
	// Waited: the time to wait for a third cluster's change is over.
	Waited bool
	// Generation is a generation that the key never had. A key that is made anew gets it.
	Generation uint64
}

// Compare orders versions by time and then by cluster id. An absent version comes first.
func (e *Env) Compare(v, w event.Version) int {
	switch {
	case v == w:
		return 0
	case v.Time != w.Time:
		if v.Time < w.Time {
			return -1
		}
		return 1
	case v.IsZero():
		return -1
	case w.IsZero():
		return 1
	}
	return strings.Compare(e.Names.ID(v.Cluster), e.Names.ID(w.Cluster))
}

func (e *Env) later(v, w event.Version) event.Version {
	if e.Compare(v, w) < 0 {
		return w
	}
	return v
}

// Want says which element rows a decision needs besides those that the mutation names.
type Want uint8

const (
	WantNone Want = 0
	// WantAll: it needs all of them, in Stored.All.
	WantAll Want = 1
	// WantLost: the decision needs none, but the record of the conflict shows them as lost. The
	// caller may read as many as it likes.
	WantLost Want = 2
)

// Wants returns the rows that a decision needs. The meta row is enough to tell.
func Wants(env *Env, meta *event.Meta, exists bool, m *event.Mutation) Want {
	if copied(m) && exists && wantsAll(env, meta, m) {
		return WantAll
	}
	replaces := whole(m) || m.Op.WritesString() || m.Op.OnElements() && isText(meta.Type) != isText(m.Type)
	if !exists || !meta.Type.HasElements() || !replaces {
		return WantNone
	}
	switch newer := env.Compare(meta.Version, m.Version) > 0; {
	case newer && !meta.Type.Undivided() && env.Compare(m.Version, meta.Floor) > 0:
		return WantAll
	case !newer && meta.Version != m.Version && meta.Version != m.Prev:
		return WantLost
	}
	return WantNone
}

// whole reports whether m writes or removes its key as a whole, so that everything older goes.
// Apart from the ops made for that, there are two cases. In the first, another cluster emitted m
// for a whole-key write whose content lost to a later write there; then Floor equals Version. In
// the second, m wrote into a key whose old content had expired at its origin. A removal's floor
// always equals its version: an OpDel with another floor writes an absent key's expiry.
func whole(m *event.Mutation) bool {
	return m.Op == event.OpSet || m.Whole || floorIsVersion(m) || overExpired(m)
}

func floorIsVersion(m *event.Mutation) bool { return !m.Version.IsZero() && m.Floor == m.Version }

func overExpired(m *event.Mutation) bool {
	return m.Op.OnElements() && m.Origin == nil && m.Before.Exists && m.Generation != m.Before.Generation && m.ExpiryVersion == m.Version
}

// removal reports whether a whole-key write leaves no content of its own.
func removal(m *event.Mutation) bool {
	return floorIsVersion(m) && (m.Op == event.OpDel || m.Op.ChangesExpiry() || m.Op.Removes() || removesSegments(m))
}

// removesSegments reports whether another cluster emitted m to remove a bitmap's segments.
func removesSegments(m *event.Mutation) bool {
	return m.Op == event.OpBits && !m.Whole && !slices.ContainsFunc(m.Elements, func(e event.Element) bool { return len(e.Value) > 0 })
}

// isText reports whether a type is a string to clients, or a JSON document, which the rules treat as the
// string of its text.
func isText(t event.Type) bool { return t.OneValue() || t == event.TypeBitmap }

// textMeetsCollection reports whether one is text, and the other one a collection: what is stored,
// and what the mutation writes. A key that lost its last element counts as a collection.
func (r *decider) textMeetsCollection() bool {
	if st := &r.st; st.Exists {
		return isText(st.Type) != isText(r.m.Type)
	}
	return isText(r.m.Type) && r.env.Compare(r.st.Version, r.st.Floor) > 0
}
