package undo

import (
	"fmt"
	"maps"

	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// patchable reports whether a key can get from one content to another, whatever happens to its other registers.
// Without an expiry, nothing would show that a client has replaced a string.
func patchable(from, to *content) bool {
	return from.exists() && from.kind == to.kind && (divided(from.kind) || from.expireAt != 0 && from.sameValue(to))
}

// patchesBetween returns nil if the whole key has to be written.
func patchesBetween(from, to *content) []*plan.Patch {
	if !patchable(from, to) {
		return nil
	}
	p := &plan.Patch{Type: from.kind}
	if from.expireAt != to.expireAt {
		p.Expiry = &[2]int64{from.expireAt, to.expireAt}
	}
	for _, name := range differing(from, to) {
		old, next := from.elements[name], to.elements[name]
		if len(old.value)+len(next.value) > plan.MostPatchBytes { // a patch has both values, and its line is bounded
			return nil
		}
		states := [2]*plan.Element{old.inPatch(), next.inPatch()}
		p.Elements = append(p.Elements, plan.ElementChange{Name: []byte(name), States: states})
	}
	all := p.Split()
	// Without a lasting element, the key could become empty between two patches, and lose its expiry.
	if len(all) > 1 && !shareElement(from, to) {
		return nil
	}
	return all
}

func shareElement(a, b *content) bool {
	for name := range a.elements {
		if b.elements[name].exists {
			return true
		}
	}
	return false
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

// linesFor returns the lines that lead from one content to another, which is nil if there is none to offer. left is
// the reason for a leave line, or "".
func linesFor(from, to *content, left string) (lines []*plan.Entry, err error) {
	e := &plan.Entry{Choice: plan.Leave}
	switch {
	case to == nil:
		e.Note = left + "; now: " + describe(from, &content{})
		return []*plan.Entry{e}, nil
	case left != "":
		e.Note = left + "; now: " + describe(from, to) + "; with put: " + describe(to, from)
	default:
		e.Choice, e.Note = plan.Put, "now: "+describe(from, to)+"; future: "+describe(to, from)
	}
	if patches := patchesBetween(from, to); patches != nil {
		for i, p := range patches {
			part := *e
			if part.Patch, part.Sum = p, p.Sum(); len(patches) > 1 {
				part.Note += fmt.Sprintf("; part %d of %d", i+1, len(patches))
			}
			lines = append(lines, &part)
		}
		return lines, nil
	}
	old := apply.Content{ExpireAt: from.expireAt}
	if old.Dump, err = from.dump(); err == nil {
		e.Dump, err = to.dump()
	}
	e.Sum, e.ExpireAt = old.Sum(), to.expireAt
	return []*plan.Entry{e}, err
}
