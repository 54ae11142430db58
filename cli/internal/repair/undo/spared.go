package undo

import (
	"maps"

	"github.com/zankv/zankv/cdc/event"
)

// spared has the registers of a key that the plan leaves, while it repairs the others.
type spared struct {
	why      string
	earlier  map[string]element
	expireAt *int64 // nil unless the expiry is one of them
}

// divisible reports whether a key's elements can be repaired one by one, if the cluster has it with some type.
func (t *timeline) divisible(kind event.Type, now int64) bool {
	r := t.repair
	fits := func(c *content) bool { return (c.kind == kind || !c.exists()) && !c.expired(now) }
	return r != nil && t.held == "" && r.built == "" && r.kept == "" && divided(kind) && fits(&t.is) && fits(&r.want)
}

// vanished returns the content that the log shows for a collection which the cluster lacks, or nil if that can't
// be patched. Clients have emptied or deleted it since the log was read, and the Sequel will tell apply which.
func vanished(t *timeline, now int64) *content {
	if !t.divisible(t.is.kind, now) || !t.is.known() || !t.repair.want.exists() {
		return nil
	}
	c := t.is
	c.elements = maps.Clone(c.elements)
	c.dropExpired(now)
	return &c
}

// spare takes the registers that clients have built on, or have written since the log was read, out of a key's
// repair. It returns nil if there are none, or if the key can only be left whole.
func spare(t *timeline, present *content, now int64) *spared {
	if !t.divisible(present.kind, now) {
		return nil
	}
	t.complete(present)
	t.is.dropExpired(now)
	r, s := t.repair, &spared{why: "some elements changed while the plan was made", earlier: map[string]element{}}
	if command := r.dependent(); command != "" {
		s.why = "a later " + command + " built on the damage of some elements"
	}
	t.is.kind, r.want.kind = present.kind, present.kind
	for name := range r.builtOn {
		s.earlier[name] = r.want.get(name, now)
	}
	for _, name := range differing(&t.is, present) {
		written := present.elements[name]
		if wanted := r.want.get(name, now); wanted != t.is.elements[name] && wanted != written {
			s.earlier[name] = wanted
		} else if r.builtOn[name] == "" {
			r.want.set(name, written)
		}
		t.is.set(name, written)
	}
	for name := range s.earlier {
		// An element that is equal on both sides is in no patch.
		r.want.set(name, present.elements[name])
		delete(t.doubt.elements, name)
	}
	if wanted := r.want.expireAt; present.expireAt != t.is.expireAt {
		if wanted != t.is.expireAt && wanted != present.expireAt {
			s.expireAt = &wanted
		}
		t.is.expireAt, r.want.expireAt = present.expireAt, present.expireAt
	}
	if r.builtOn = nil; len(s.earlier) == 0 && s.expireAt == nil {
		return nil
	}
	return s
}

// givenUp returns a repaired content with the earlier values of the spared registers, or nil if one is unknown.
func (s *spared) givenUp(present, repaired *content) *content {
	c := &content{kind: present.kind, expireAt: repaired.expireAt, elements: maps.Clone(repaired.elements)}
	for name, e := range s.earlier {
		c.set(name, e)
	}
	if s.expireAt != nil {
		c.expireAt = *s.expireAt
	}
	if c.dropExpired(0); !c.known() {
		return nil
	}
	return c
}
