package command

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// emitJSON writes the document of key, whose row is r. A write of the whole document also replaces what
// other clusters write at the same time. The expiry of a live key stays.
func (c *Context) emitJSON(key, doc []byte, r *row, whole bool) {
	if !whole && r.live && bytes.Equal(doc, r.Value) {
		c.touch(event.OpValue, key, r)
		return
	}
	op := event.OpValue
	if whole {
		op = event.OpSet
	}
	m := c.mutation(op, key, r, r.Version)
	m.Type, m.Value = event.TypeJSON, doc
	if whole {
		m.Floor = Assigned
	}
	if m.ExpiryVersion = Assigned; r.live {
		m.ExpireAt, m.ExpiryVersion = r.ExpireAt, r.ExpiryVersion
	}
	c.Tx.Emit(m)
}

// jsonLength reports whether a document may be so long. Otherwise it has replied an error.
func (c *Context) jsonLength(size int) bool {
	if size > c.limits().Value {
		c.Reply.Error(ErrTooLong)
		return false
	}
	return true
}

// jsonFits is jsonLength for a new document. Values within others may also make it too deep.
func (c *Context) jsonFits(doc []byte) bool {
	if !c.jsonLength(len(doc)) {
		return false
	}
	if jsondoc.Depth(doc) > jsondoc.MaxDepth {
		c.Reply.Error(errJSONDepth)
		return false
	}
	return true
}

// mayCreate reports whether the command may make a document. Otherwise it has replied an error.
func (c *Context) mayCreate(r *row) bool {
	if r.live || c.JSON {
		return true
	}
	c.Reply.Error(formatsOff(c.Spec.Name))
	return false
}

// written returns a document with a value written at a path. Without such a value, the last member of the
// path is added. changed is false if there is nothing to write to.
func (c *Context) written(doc, value []byte, p *jsondoc.Path, add, replace bool, write func(dst, old []byte) []byte) (next []byte, changed, ok bool) {
	found, ok := c.find(p, doc)
	if !ok {
		return nil, false, false
	}
	if replace && found.Len() > 0 {
		found = found.Outermost()
		if !c.jsonLength(found.Len() * (len(value) + 1)) {
			return nil, false, false
		}
		return found.Edit(nil, func(_ int, dst, old []byte) []byte { return write(dst, old) }), true, true
	}
	if !add {
		return nil, false, true
	}
	if !p.Static() {
		c.Reply.Error(errJSONStatic)
		return nil, false, false
	}
	if p.Root() {
		return nil, false, true
	}
	parent, name := p.Parent()
	if name == nil {
		if found.Len() == 0 {
			c.Reply.Error(errJSONRange)
		}
		return nil, false, found.Len() > 0
	}
	if found.Len() > 0 {
		return nil, false, true
	}
	into, ok := c.find(parent, doc)
	if ok && into.Len() > 0 && jsondoc.KindOf(into.Value(0)) == jsondoc.Array {
		return c.withItem(into, p, value)
	}
	if !ok || into.Len() == 0 || jsondoc.KindOf(into.Value(0)) != jsondoc.Object {
		return nil, false, ok
	}
	return into.Edit(nil, func(_ int, dst, object []byte) []byte {
		if dst = append(dst, object[:len(object)-1]...); len(object) > 2 {
			dst = append(dst, ',')
		}
		return append(append(append(append(dst, name...), ':'), value...), '}')
	}), true, true
}

// withItem is written for a name behind the end of an array, as ZanKV's paths have them. Nulls fill
// the gap.
func (c *Context) withItem(array *jsondoc.Found, p *jsondoc.Path, value []byte) (next []byte, changed, ok bool) {
	const filler = "null,"
	length := jsondoc.Len(array.Value(0))
	index, named := p.NewItem(length)
	if !named {
		return nil, false, true
	}
	if !c.jsonLength((index - length) * len(filler)) {
		return nil, false, false
	}
	items := append(bytes.Repeat([]byte(filler), index-length), value...)
	next = array.Edit(nil, func(_ int, dst, old []byte) []byte { return insertItems(dst, old, items, length) })
	return next, true, true
}

func runJSONSet(c *Context) error {
	missing, existing := false, false
	for i := 4; i < len(c.Args); i++ {
		switch arg := c.Args[i]; {
		case equalFold(arg, "nx") && !missing && !existing:
			missing = true
		case equalFold(arg, "xx") && !missing && !existing:
			existing = true
		case equalFold(arg, "format") && i+1 < len(c.Args):
			if i++; !equalFold(c.Args[i], "json") && !equalFold(c.Args[i], "string") {
				c.Reply.Error(errJSONFormat)
				return nil
			}
		default:
			c.Reply.Error(ErrSyntax)
			return nil
		}
	}
	return c.writeJSON(!existing, !missing, func(value []byte) func(dst, old []byte) []byte {
		return func(dst, _ []byte) []byte { return append(dst, value...) }
	})
}

func runJSONMerge(c *Context) error {
	return c.writeJSON(true, true, func(value []byte) func(dst, old []byte) []byte {
		return func(dst, old []byte) []byte { return jsondoc.Merge(dst, old, value) }
	})
}

// writeJSON writes the value Args[3] at the path Args[2] of the document at Args[1]. add allows to write where there
// is nothing, and replace where there is a value.
func (c *Context) writeJSON(add, replace bool, writer func(value []byte) func(dst, old []byte) []byte) error {
	key := c.Args[1]
	r, ok, err := c.lookJSON(key)
	if !ok {
		return err
	}
	p, ok := c.path(2)
	if !ok {
		return nil
	}
	value, ok := c.parseJSON(3)
	if !ok || !c.mayCreate(r) {
		return nil
	}
	next, changed := value, add
	switch {
	case r.live:
		next, changed, ok = c.written(r.Value, value, p, add, replace, writer(value))
	case add && !p.Root():
		c.Reply.Error(errJSONRoot)
		return nil
	}
	switch {
	case !ok || changed && !c.jsonFits(next):
	case !changed:
		c.Reply.Null()
	default:
		c.Reply.OK()
		c.emitJSON(key, next, r, p.Root() && c.Spec.Name != "json.merge" || !r.live)
	}
	return nil
}

// runJSONMSet computes all documents before it writes the first one. A key may come several times.
func runJSONMSet(c *Context) error {
	type write struct {
		key, doc []byte
		whole    bool
	}
	var all []write
	for i := 1; i < len(c.Args); i += 3 {
		r, ok, err := c.lookJSON(c.Args[i])
		if !ok {
			return err
		}
		doc, exists := r.Value, r.live
		for _, w := range all {
			if bytes.Equal(w.key, c.Args[i]) {
				doc, exists = w.doc, true
			}
		}
		p, ok := c.path(i + 1)
		if !ok {
			return nil
		}
		value, ok := c.parseJSON(i + 2)
		if !ok || !c.mayCreate(r) {
			return nil
		}
		next, changed := value, true
		switch {
		case p.Root():
		case exists:
			next, changed, ok = c.written(doc, value, p, true, true, func(dst, _ []byte) []byte { return append(dst, value...) })
		default:
			c.Reply.Error(errJSONRoot)
			return nil
		}
		if !ok || changed && !c.jsonFits(next) {
			return nil
		}
		if changed {
			all = append(all, write{c.Args[i], next, p.Root()})
		}
	}
	for _, w := range all {
		r, err := c.look(w.key)
		if err != nil {
			return err
		}
		c.emitJSON(w.key, w.doc, r, w.whole)
	}
	c.Reply.OK()
	return nil
}

func runJSONDel(c *Context) error {
	key := c.Args[1]
	r, ok, err := c.lookJSON(key)
	if !ok {
		return err
	}
	p, ok := c.path(2)
	switch {
	case !ok:
	case !r.live:
		c.Reply.Int(0)
	case p.Root():
		c.emitDel(key, r)
		c.Reply.Int(1)
	default:
		found, ok := c.find(p.ToRemove(), r.Value)
		if !ok {
			return nil
		}
		found = found.Outermost()
		if c.Reply.Int(int64(found.Len())); found.Len() == 0 {
			return nil
		}
		c.emitJSON(key, found.Edit(nil, func(_ int, dst, _ []byte) []byte { return dst }), r, false)
	}
	return nil
}

func runJSONClear(c *Context) error {
	key := c.Args[1]
	r, ok, err := c.lookJSON(key)
	if !ok {
		return err
	}
	p, ok := c.path(2)
	if !ok {
		return nil
	}
	if !r.live {
		c.Reply.Error(errJSONNone)
		return nil
	}
	found, ok := c.find(p, r.Value)
	if !ok {
		return nil
	}
	var cleared int64
	next := found.Outermost().Edit(nil, func(_ int, dst, value []byte) []byte {
		empty := ""
		switch jsondoc.KindOf(value) {
		case jsondoc.Object:
			empty = "{}"
		case jsondoc.Array:
			empty = "[]"
		case jsondoc.Integer, jsondoc.Number:
			if empty = "0"; jsondoc.Float(value) == 0 {
				empty = ""
			}
		}
		if empty == "" || string(value) == empty {
			return append(dst, value...)
		}
		cleared++
		return append(dst, empty...)
	})
	if c.Reply.Int(cleared); cleared > 0 {
		c.emitJSON(key, next, r, false)
	}
	return nil
}
