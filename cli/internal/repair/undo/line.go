package undo

import (
	"maps"

	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// A patch is one run of a script. A larger difference is written as a whole key.
const mostPatched, mostPatchBytes = 20_000, 8 << 20

// patchable reports whether a key can get from one content to another, whatever happens to its other registers.
// Without an expiry, nothing would show that a client has replaced a string.
func patchable(from, to *content) bool {
	return from.exists() && from.kind == to.kind && (divided(from.kind) || from.expireAt != 0 && from.sameValue(to))
}

// patchBetween returns nil if the whole key has to be written.
func patchBetween(from, to *content) *plan.Patch {
	if !patchable(from, to) {
		return nil
	}
	p, names := &plan.Patch{Type: from.kind}, differing(from, to)
	if len(names) > mostPatched {
		return nil
	}
	if from.expireAt != to.expireAt {
		p.Expiry = &[2]int64{from.expireAt, to.expireAt}
	}
	for _, name := range names {
		states := [2]*plan.Element{from.elements[name].inPatch(), to.elements[name].inPatch()}
		p.Elements = append(p.Elements, plan.ElementChange{Name: []byte(name), States: states})
	}
	if p.Size() > mostPatchBytes {
		return nil
	}
	return p
}

func (e element) inPatch() *plan.Element {
	if !e.exists {
		return nil
	}
	return plan.NewElement([]byte(e.value), e.score)
}

// rebase makes the difference between two contents in a third. It returns nil if one of those registers differs there.
func rebase(from, to, present *content) *content {
	switch {
	case from.equal(present):
		return to
	case !patchable(from, to) || present.kind != from.kind:
		return nil
	}
	future := *present
	future.elements = maps.Clone(present.elements)
	if from.expireAt != to.expireAt {
		if future.expireAt = to.expireAt; present.expireAt != from.expireAt {
			return nil
		}
	}
	for _, name := range differing(from, to) {
		if future.set(name, to.elements[name]); present.elements[name] != from.elements[name] {
			return nil
		}
	}
	future.dropExpired(0)
	return &future
}

// lineFor returns the line that leads from one content to another, which is nil if there is none to offer. left is the
// reason for a leave line, or "".
func lineFor(from, to *content, left string) (e *plan.Entry, err error) {
	e = &plan.Entry{Choice: plan.Leave}
	switch {
	case to == nil:
		e.Note = left + "; now: " + describe(from, &content{})
		return e, nil
	case left != "":
		e.Note = left + "; now: " + describe(from, to) + "; with put: " + describe(to, from)
	default:
		e.Choice, e.Note = plan.Put, "now: "+describe(from, to)+"; future: "+describe(to, from)
	}
	if e.Patch = patchBetween(from, to); e.Patch != nil {
		e.Sum = e.Patch.Sum()
		return e, nil
	}
	old := apply.Content{ExpireAt: from.expireAt}
	if old.Dump, err = from.dump(); err == nil {
		e.Dump, err = to.dump()
	}
	e.Sum, e.ExpireAt = old.Sum(), to.expireAt
	return e, err
}
