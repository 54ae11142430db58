package undo

import (
	"bytes"
	"maps"
	"math"

	"github.com/zankv/zankv/cdc/event"
)

// anyKind is the kind of a key that may have any type, or be absent.
const anyKind event.Type = math.MaxUint8

// elementBytes is what a node counts for an element of a RESTORE, beside its name and value.
const elementBytes = 48

// content is a key's value and expiry, as far as they are known.
type content struct {
	kind     event.Type // as clients see it; TypeNone if the key is absent
	expireAt int64      // ms
	elements map[string]element
	body     *body
}

// element is a field or a member. The zero element is absent.
type element struct {
	exists, unknown bool
	value           string
	score           float64 // of a field: its expiry
}

// body is the value of a key that is one register. In a divided key, it stands for the elements that no change has
// shown. Two contents with the same pointer have the same body, even if it is unknown.
type body struct {
	fold    event.Fold // has one key, without a name
	unknown bool
	// dump is the cluster's payload for a value that the changes haven't shown.
	dump []byte
}

// divided reports whether each element of a type is a register.
func divided(t event.Type) bool { return t.RemoveOp() != 0 }

func kindOf(t event.Type) event.Type {
	if t == event.TypeBitmap {
		return event.TypeString
	}
	return t
}

func (b *body) clone() *body {
	other := &body{unknown: b.unknown}
	if m, ok := b.fold.Whole(nil); ok {
		other.fold.Apply(&m)
	}
	return other
}

func (c *content) exists() bool           { return c.kind != event.TypeNone }
func (c *content) partial() bool          { return c.body != nil && c.body.unknown }
func (c *content) expired(now int64) bool { return c.expireAt != 0 && c.expireAt <= now }

// known reports whether the whole value is known.
func (c *content) known() bool {
	for _, e := range c.elements {
		if e.unknown {
			return false
		}
	}
	return !c.partial()
}

// get returns an element, unless it has expired.
func (c *content) get(name string, now int64) element {
	e := c.elements[name]
	if c.kind == event.TypeHash && e.score != 0 && int64(e.score) <= now {
		return element{}
	}
	return e
}

// set writes or removes an element.
func (c *content) set(name string, e element) {
	switch {
	case !e.exists:
		delete(c.elements, name)
	case c.elements == nil:
		c.elements = map[string]element{name: e}
	default:
		c.elements[name] = e
	}
}

// dropIfEmpty makes a collection without elements absent. Its expiry is a register of its own, and stays.
func (c *content) dropIfEmpty() {
	if divided(c.kind) && len(c.elements) == 0 && !c.partial() {
		*c = content{expireAt: c.expireAt}
	}
}

// dropExpired leaves the content that a client would see.
func (c *content) dropExpired(now int64) {
	maps.DeleteFunc(c.elements, func(name string, _ element) bool { return !c.get(name, now).exists })
	if c.dropIfEmpty(); c.expired(now) || !c.exists() {
		*c = content{}
	}
}

// written returns the element that a mutation leaves.
func written(m *event.Mutation, e *event.Element) element {
	if m.Op.Removes() {
		return element{}
	}
	return element{exists: true, value: string(e.Value), score: e.Score}
}

// apply makes a mutation. It changes the body in place, unless the mutation has the whole value.
func (c *content) apply(m *event.Mutation) {
	switch {
	case m.Op.ChangesExpiry():
		c.expireAt = m.ExpireAt
		return
	case !m.Op.OnElements() && !m.Op.WritesString():
		*c = content{}
		return
	case m.Whole || m.Op.WritesString() || c.kind != kindOf(m.Type) || c.expireAt != m.ExpireAt:
		*c = content{kind: kindOf(m.Type), expireAt: m.ExpireAt, body: &body{}}
	}
	gone := m.Count == 0 // a partial content comes from the log, which has counts
	switch {
	case divided(c.kind):
		for i := range m.Elements {
			c.set(string(m.Elements[i].Sub), written(m, &m.Elements[i]))
		}
		c.body.unknown = c.body.unknown && uint64(len(c.elements)) != m.Count
		gone = len(c.elements) == 0 && !c.partial()
	case !c.partial():
		plain := *m // backups and archives have no generations
		plain.Key, plain.Generation, plain.ExpireAt = nil, 0, 0
		c.body.fold.Apply(&plain)
		gone = c.body.fold.Len() == 0
	}
	if gone {
		*c = content{}
	}
}

// sameValue reports whether both are known to have the same value.
func (c *content) sameValue(other *content) bool {
	switch {
	case c.kind != other.kind || !maps.Equal(c.elements, other.elements):
		return false
	case c.body == other.body:
		return true
	case c.partial() || other.partial():
		return false
	case divided(c.kind):
		return true
	}
	a, errA := c.dump()
	b, errB := other.dump()
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

func (c *content) equal(other *content) bool {
	return c.expireAt == other.expireAt && c.sameValue(other)
}

// size returns about the bytes that the known content takes in an event.
func (c *content) size() (n int) {
	for name, e := range c.elements {
		n += len(name) + len(e.value) + elementBytes
	}
	if c.body == nil {
		return n
	}
	meta, _ := c.body.fold.Get(nil)
	if meta.Type == event.TypeBitmap {
		return int(meta.Count)
	}
	for e := range c.body.fold.Elements(nil) {
		n += len(e.Value) + elementBytes
	}
	return n + len(meta.Value) + len(c.body.dump)
}
