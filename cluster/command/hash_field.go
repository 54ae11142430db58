package command

import (
	"github.com/zankv/zankv/cdc/event"
)

// gone reports whether e is a field that has expired.
func (c *Context) gone(m *event.Meta, e *Element) bool {
	return m.Type == event.TypeHash && e.Score != 0 && int64(e.Score) <= c.expiredUntil()
}

// readElement reads an element of a key whose row is m. Of a field that has expired, only Version and Score are
// left, and ok is false.
func (c *Context) readElement(key []byte, m *event.Meta, sub []byte) (e Element, ok bool, err error) {
	if e, ok, err = c.View.Element(key, m, sub); ok && c.gone(m, &e) {
		e.Value, ok = nil, false
	}
	return e, ok, err
}

// unexpired is a view of hashes without the fields that have expired.
type unexpired struct {
	View
	c *Context
}

// Elements implements View.
func (v unexpired) Elements(key []byte, m *event.Meta, in Range, visit func(sub []byte, e *Element) bool) error {
	skip := in.Skip
	in.Skip = 0
	return v.View.Elements(key, m, in, func(sub []byte, e *Element) bool {
		switch {
		case v.c.gone(m, e):
			return true
		case skip > 0:
			skip--
			return true
		}
		return visit(sub, e)
	})
}

// living returns the view in which to visit the elements of a key whose row is m.
func (c *Context) living(m *event.Meta) View {
	if m.FieldsExpire() {
		return unexpired{c.View, c}
	}
	return c.View
}

// lookHash is lookType for commands that read a whole hash. r.Count doesn't have the fields that have expired.
func (c *Context) lookHash(key []byte) (r *row, ok bool, err error) {
	if r, ok, err = c.lookType(key, event.TypeHash); ok {
		err = c.countLiving(key, r)
	}
	return r, ok && err == nil, err
}

func (c *Context) countLiving(key []byte, r *row) error {
	if !r.live || !r.FieldsExpire() {
		return nil
	}
	n := uint64(0)
	err := c.living(&r.Meta).Elements(key, &r.Meta, Range{}, func([]byte, *Element) bool { n++; return true })
	r.Count, r.live = n, n > 0
	return err
}

// putField adds a field to an OpHSet. e is what reading it gave, with found. An expiry of 0 means none.
func putField(m *event.Mutation, field, value []byte, e *Element, found bool, expireAt int64) {
	stored := found || e.Score != 0
	m.Elements = append(m.Elements, event.Element{Sub: field, Value: value, Score: float64(expireAt), Prev: e.Version, Exists: stored, Was: e.Score})
	if !stored {
		m.Count++
	}
}

// dropField adds a stored field to an OpHDel.
func dropField(m *event.Mutation, field []byte, e *Element) {
	m.Elements = append(m.Elements, event.Element{Sub: field, Prev: e.Version, Exists: true, Was: e.Score})
	m.Count--
}

// fieldChange changes the expiries of fields. A command may name a field several times, and then sees its own
// changes.
type fieldChange struct {
	c     *Context
	r     *row
	when  int64 // the new expiry, 0 for none
	put   *event.Mutation
	at    map[string]int // where a field is in put.Elements
	timed bool           // a field was given the expiry, maybe the one that it had
}

// emit ends the change.
func (f *fieldChange) emit() {
	if f.timed {
		f.c.emitFields(f.put, f.r, f.when)
	} else {
		f.c.emitChange(f.put)
	}
}

// changeFields begins a change of the hash r at Args[1]. A time that has passed removes the fields.
func (c *Context) changeFields(r *row, when int64) *fieldChange {
	op := event.OpHSet
	if when != 0 && when <= c.expiredUntil() {
		op = event.OpHDel
	}
	return &fieldChange{c: c, r: r, when: when, put: c.change(op, c.Args[1], r), at: map[string]int{}}
}

// read returns a field as the command has left it.
func (f *fieldChange) read(field []byte) (e Element, found bool, err error) {
	i, changed := f.at[string(field)]
	if !changed {
		return f.c.element(f.put.Key, f.r, field)
	}
	e = Element{Value: f.put.Elements[i].Value, Score: f.put.Elements[i].Score}
	return e, !f.put.Op.Removes(), nil
}

// set gives a field the new expiry. e is what read returned. It reports whether the field was removed instead.
func (f *fieldChange) set(field []byte, e *Element) (removed bool) {
	removed, f.timed = f.put.Op.Removes(), f.when != 0
	if _, changed := f.at[string(field)]; changed || !removed && int64(e.Score) == f.when {
		return removed
	}
	f.at[string(field)] = len(f.put.Elements)
	if removed {
		dropField(f.put, field, e)
	} else {
		putField(f.put, field, f.c.hold(e.Value), e, true, f.when)
	}
	return removed
}
