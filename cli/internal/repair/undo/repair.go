package undo

import (
	"cmp"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// repair is a damaged key without its bad changes. Its methods get the key with them as is.
type repair struct {
	want content
	// built is the first good command whose result depends on the damage, or "". want lacks its change.
	// builtOn has such commands for single elements. A write that doesn't read the register ends that.
	built   string
	builtOn map[string]string
	// kept is a good command that wrote the whole key with some of its damage, perhaps on purpose; or "".
	kept string
	// written is set by any good change of the value.
	written bool
	doubt   *doubt // the timeline's
}

// dependent returns a command that has built on the damage, or "".
func (r *repair) dependent() string {
	if r.built != "" || len(r.builtOn) == 0 {
		return r.built
	}
	return slices.Min(slices.Collect(maps.Values(r.builtOn)))
}

// carries reports whether a good change moves damaged data to another key.
func (r *repair) carries(is *content, c *change) bool {
	switch {
	case !c.moves():
		return false
	case c.Op == event.OpSRem:
		return r.want.kind != is.kind || !r.want.elements[string(c.Elements[0].Sub)].exists
	}
	return r.dependent() != "" || !is.sameValue(&r.want) || c.replaces() && is.expireAt != r.want.expireAt
}

// follow makes a good change on both sides. It reports whether that has overwritten all damage.
func (r *repair) follow(is *content, c *change) (healed bool) {
	// Without the damage, the expiry would end with the key.
	if !r.want.exists() && c.ExpireAt|r.want.expireAt != 0 || r.want.expired(c.Now) {
		r.doubt.raise(c, !c.replaces())
	}
	if c.Op.ChangesExpiry() {
		if is.expireAt != r.want.expireAt {
			r.doubt.raise(c, c.ExpireAt != r.want.expireAt)
			r.doubt.keepExpiry(r.want.expireAt)
		}
		is.expireAt, r.want.expireAt = c.ExpireAt, c.ExpireAt
		return false
	}
	r.written = true
	undamaged := func() bool { return r.built == "" && len(r.builtOn) == 0 && is.sameValue(&r.want) }
	switch {
	case c.replaces():
		return r.replace(is, c)
	case divided(c.Type) && (r.want.kind == c.Type || !r.want.exists()) &&
		(c.by(command.OverwritesElements) || c.by(updating) || undamaged()):
		r.doubt.noteElements(c)
		r.followElements(is, c)
		is.apply(c.Mutation)
		r.want.dropIfEmpty()
	case c.Op != event.OpSet && undamaged():
		is.apply(c.Mutation)
		r.takeValue(is)
	default:
		r.built = cmp.Or(r.built, c.name())
		r.doubt.raise(c, true)
		is.apply(c.Mutation)
	}
	return false
}

// takeValue leaves only the expiry to be repaired.
func (r *repair) takeValue(is *content) {
	r.want.kind, r.want.body, r.want.elements = is.kind, is.body, maps.Clone(is.elements)
	r.built, r.builtOn = "", nil
}

// replace follows a write of the whole key.
func (r *repair) replace(is *content, c *change) (healed bool) {
	old := *is
	is.apply(c.Mutation)
	r.doubt.raise(c, !is.equal(&r.want))
	r.doubt.keepWhole(r.want)
	keptExpiry := old.exists() && is.expireAt == old.expireAt && old.expireAt != r.want.expireAt
	switch {
	case c.by(command.CopiesKey) && is.exists() && is.kind == old.kind:
		r.followCopy(&old, is)
		healed = r.dependent() == "" && is.equal(&r.want)
		r.kept = c.Command
	case keptExpiry && c.by(command.ReplacesDocument):
		r.takeValue(is)
	case keptExpiry && c.by(command.HasKeepTTL) && is.expireAt != 0: // KEEPTTL, or the client has named the same time
		r.takeValue(is)
		r.kept = c.Command
	default:
		healed = true
	}
	return healed
}

// followCopy takes the registers that a copy has changed. The others may still be damaged.
func (r *repair) followCopy(old, is *content) {
	if is.expireAt != old.expireAt {
		r.want.expireAt = is.expireAt
	}
	if !divided(is.kind) || r.want.kind != is.kind && r.want.exists() {
		if !is.sameValue(old) {
			r.takeValue(is)
		}
		return
	}
	if r.want.kind = is.kind; r.want.body == old.body {
		r.want.body = is.body
	}
	for _, name := range differing(old, is) {
		r.want.set(name, is.elements[name])
		delete(r.builtOn, name)
	}
	r.want.dropIfEmpty()
}

// followElements follows a change of fields or members, before it is made in is.
func (r *repair) followElements(is *content, c *change) {
	if r.want.kind = c.Type; c.WritesWhole() {
		for name := range is.elements {
			r.followElement(is, c, name, element{})
		}
		if r.want.body == is.body {
			r.want.body = nil
		}
	}
	for i := range c.Elements {
		r.followElement(is, c, string(c.Elements[i].Sub), written(c.Mutation, &c.Elements[i]))
	}
}

func (r *repair) followElement(is *content, c *change, name string, next element) {
	has, wanted := is.get(name, c.Now), r.want.get(name, c.Now)
	if has != wanted {
		r.doubt.raise(c, next != wanted || !c.by(command.OverwritesElements))
		r.doubt.keepElement(c.Type, name, wanted)
	}
	// These commands keep the expiry, or write nothing else.
	if c.Type == event.TypeHash && c.by(command.AddsToElement|command.SetsFieldExpiry) {
		if c.by(command.AddsToElement) {
			next.score = wanted.score
		}
		has.score, wanted.score = 0, 0
	}
	damaged := has != wanted || r.builtOn[name] != ""
	switch {
	case damaged && (c.by(command.AddsToElement) ||
		!c.by(command.OverwritesElements|command.SetsFieldExpiry) && next != wanted):
		if r.builtOn == nil {
			r.builtOn = map[string]string{}
		}
		r.builtOn[name] = c.name()
	case damaged && c.by(command.SetsFieldExpiry) && next.exists:
		wanted.score = next.score
		r.want.set(name, wanted)
	default:
		r.want.set(name, next)
		delete(r.builtOn, name)
	}
}

// differing returns the names of the elements that differ, in order.
func differing(a, b *content) (names []string) {
	for name, e := range a.elements {
		if e != b.elements[name] {
			names = append(names, name)
		}
	}
	for name := range b.elements {
		if !a.elements[name].exists {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
