package undo

import "maps"

// spared has the elements of a key that the plan leaves, while it repairs the others.
type spared struct {
	why     string
	earlier map[string]element
}

// spare takes the elements that clients have built on out of a key's repair. It returns nil if there are none, or if
// the key can only be left whole.
func spare(t *timeline, present *content, now int64) *spared {
	r := t.repair
	if r == nil || t.held != "" || r.built != "" || r.kept != "" || r.want.expired(now) || t.is.expired(now) ||
		!divided(present.kind) || t.is.kind != present.kind || r.want.exists() && r.want.kind != present.kind {
		return nil
	}
	t.complete(present)
	s := &spared{why: "some elements changed while the plan was made", earlier: map[string]element{}}
	if command := r.dependent(); command != "" {
		s.why = "a later " + command + " built on the damage of some elements"
	}
	for name := range r.builtOn {
		s.earlier[name] = r.want.get(name, now)
	}
	for name := range present.elements {
		if wanted := r.want.get(name, now); wanted.exists && !t.is.get(name, now).exists {
			s.earlier[name] = wanted // a client has created it since the log was read
		}
	}
	if len(s.earlier) == 0 {
		return nil
	}
	r.want.kind, r.builtOn = present.kind, nil
	for name := range s.earlier {
		// An element that is equal on both sides is in no patch, so its writers can't make a guard fail.
		t.is.set(name, present.elements[name])
		r.want.set(name, present.elements[name])
		delete(t.doubt.elements, name)
	}
	return s
}

// givenUp returns a repaired content with the earlier values of the spared elements, or nil if one is unknown.
func (s *spared) givenUp(present, repaired *content) *content {
	c := &content{kind: present.kind, expireAt: repaired.expireAt, elements: maps.Clone(repaired.elements)}
	for name, e := range s.earlier {
		c.set(name, e)
	}
	if c.dropExpired(0); !c.known() {
		return nil
	}
	return c
}
