package command

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// maxJSONReply bounds the text of a reply: paths such as $..* find a value once for each of its parts.
const maxJSONReply = 64 << 20

func runJSONGet(c *Context) error {
	r, ok, err := c.lookJSON(c.Args[1])
	if !ok {
		return err
	}
	if !r.live {
		c.Reply.Null()
		return nil
	}
	layout, paths, ok := c.getOptions()
	if !ok {
		return nil
	}
	text, ok := c.appendPaths(nil, r.Value, paths)
	if !ok {
		return nil
	}
	if layout != nil {
		if text, ok = layout.Format(nil, text, c.Reply.Hold); !ok {
			return c.Reply.Err()
		}
	}
	c.Reply.Bulk(text)
	return nil
}

// getOptions parses JSON.GET's layout and paths, which come in any order.
func (c *Context) getOptions() (layout *jsondoc.Layout, paths []*jsondoc.Path, ok bool) {
	var l jsondoc.Layout
	options := map[string]*[]byte{"indent": &l.Indent, "newline": &l.Newline, "space": &l.Space}
	for i := 2; i < len(c.Args); i++ {
		word := string(bytes.ToLower(c.Args[i]))
		switch target := options[word]; {
		case target != nil && i+1 == len(c.Args):
			c.Reply.Error(arityError(c.Spec.Name))
			return nil, nil, false
		case target != nil:
			i++
			*target, layout = c.Args[i], &l
		case word == "noescape": // of RedisJSON 1
		case word == "format" && i+1 < len(c.Args) && equalFold(c.Args[i+1], "string"):
			i++
		case word == "format":
			c.Reply.Error(errJSONFormat)
			return nil, nil, false
		default:
			p, ok := c.path(i)
			if !ok {
				return nil, nil, false
			}
			paths = append(paths, p)
		}
	}
	if len(paths) == 0 {
		p, _ := c.path(len(c.Args))
		paths = append(paths, p)
	}
	return layout, paths, true
}

// appendPaths appends the values of one path, or an object with the values of each path. All paths are read
// in the same way: if any is JSONPath, each gives an array.
func (c *Context) appendPaths(dst, doc []byte, paths []*jsondoc.Path) (text []byte, ok bool) {
	legacy := true
	for _, p := range paths {
		legacy = legacy && p.Legacy
	}
	if len(paths) == 1 {
		return c.appendFound(dst, doc, paths[0], legacy, paths[0].JSONPath)
	}
	seen := map[string]bool{}
	dst = append(dst, '{')
	for _, p := range paths {
		if seen[p.Text] {
			continue
		}
		if len(seen) > 0 {
			dst = append(dst, ',')
		}
		seen[p.Text] = true
		if dst, ok = c.appendFound(append(jsondoc.Quote(dst, p.Text), ':'), doc, p, legacy, p.Text); !ok {
			return nil, false
		}
	}
	return append(dst, '}'), true
}

// appendFound appends the array of what a path finds, or the first value alone. name is the path in the
// error for no value.
func (c *Context) appendFound(dst, doc []byte, p *jsondoc.Path, first bool, name string) ([]byte, bool) {
	found, ok := c.foundOrError(p.Read(doc))
	switch {
	case !ok:
	case first && found.Len() == 0:
		c.Reply.Error(pathMissing(name))
	case first:
		if value := found.Value(0); c.Reply.Hold(len(value)) {
			return append(dst, value...), true
		}
	case len(dst)+found.Size()+found.Len() > maxJSONReply:
		c.Reply.Error(errJSONReply)
	case c.Reply.Hold(found.Size() + found.Len()):
		return appendArray(dst, found), true
	}
	return nil, false
}

func appendArray(dst []byte, found *jsondoc.Found) []byte {
	dst = append(dst, '[')
	for i := range found.Len() {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, found.Value(i)...)
	}
	return append(dst, ']')
}

func runJSONMGet(c *Context) error {
	last := len(c.Args) - 1
	p, ok := c.path(last)
	if !ok {
		return nil
	}
	c.Reply.Array(last - 1)
	for _, key := range c.Args[1:last] {
		r, err := c.look(key)
		if err != nil {
			return err
		}
		if !r.live || r.Type != event.TypeJSON {
			c.Reply.Null()
		} else if found, err := p.Read(r.Value); err != nil || p.Legacy && found.Len() == 0 || !p.Legacy && found.Size() > maxJSONReply {
			c.Reply.Null()
		} else if p.Legacy {
			c.Reply.Bulk(found.Value(0))
		} else {
			c.Reply.Bulk(appendArray(nil, found))
		}
		if err := c.replyPart(); err != nil {
			return err
		}
	}
	return nil
}

func runJSONType(c *Context) error {
	p, found, ok, err := c.lookPath(1)
	if !ok {
		return err
	}
	if c.Reply.RESP3 {
		c.Reply.Array(1)
	}
	name := func(i int) { c.Reply.BulkString(jsondoc.KindOf(found.Value(i)).String()) }
	switch {
	case found == nil, p.Legacy && found.Len() == 0:
		c.Reply.Null()
	case p.Legacy:
		name(0)
	default:
		c.Reply.Array(found.Len())
		for i := range found.Len() {
			name(i)
		}
	}
	return nil
}

// replyEach replies an array with one reply for each found value, null for values of another kind.
func (c *Context) replyEach(found *jsondoc.Found, kind jsondoc.Kind, show func(value []byte)) {
	c.Reply.Array(found.Len())
	for i := range found.Len() {
		if value := found.Value(i); jsondoc.KindOf(value) == kind {
			show(value)
		} else {
			c.Reply.Null()
		}
	}
}

func runJSONStrLen(c *Context) error {
	return c.replyLength(jsondoc.String, func(value []byte) int { return len(jsondoc.Unquote(value)) },
		func(p *jsondoc.Path) string { return pathMissing(p.JSONPath) },
		func(_ *jsondoc.Path, value []byte) string { return jsonExpected("string", value) })
}

func runJSONArrLen(c *Context) error {
	return c.replyLength(jsondoc.Array, jsondoc.Len,
		func(p *jsondoc.Path) string { return pathMissing(p.Text) },
		func(p *jsondoc.Path, _ []byte) string { return pathMissingOr(p.Text, "not an array") })
}

// replyLength replies the length of the values of a kind that the path finds. The errors for a legacy path
// are missing, if it finds nothing, and wrong, if the value is of another kind.
func (c *Context) replyLength(kind jsondoc.Kind, length func([]byte) int, missing func(*jsondoc.Path) string, wrong func(*jsondoc.Path, []byte) string) error {
	p, found, ok, err := c.lookPath(1)
	show := func(value []byte) { c.Reply.Int(int64(length(value))) }
	switch {
	case !ok:
	case found == nil && p.Legacy:
		c.Reply.Null()
	case found == nil:
		c.Reply.Error(errJSONNone)
	case !p.Legacy:
		c.replyEach(found, kind, show)
	case found.Len() == 0:
		c.Reply.Error(missing(p))
	case jsondoc.KindOf(found.Value(0)) != kind:
		c.Reply.Error(wrong(p, found.Value(0)))
	default:
		show(found.Value(0))
	}
	return err
}

func runJSONObjLen(c *Context) error {
	p, found, ok, err := c.lookPath(1)
	length := func(value []byte) { c.Reply.Int(int64(jsondoc.Len(value))) }
	switch {
	case !ok:
	case p.Legacy && (found == nil || found.Len() == 0):
		c.Reply.Null()
	case found == nil:
		c.Reply.Error(pathMissingOr(p.JSONPath, "not an object"))
	case !p.Legacy:
		c.replyEach(found, jsondoc.Object, length)
	case jsondoc.KindOf(found.Value(0)) != jsondoc.Object:
		c.Reply.Error(jsonExpected("object", found.Value(0)))
	default:
		length(found.Value(0))
	}
	return err
}

func runJSONObjKeys(c *Context) error {
	p, found, ok, err := c.lookPath(1)
	names := func(value []byte) {
		c.Reply.Array(jsondoc.Len(value))
		jsondoc.Each(value, func(name, _ []byte) bool { c.Reply.Bulk(jsondoc.Unquote(name)); return true })
	}
	switch {
	case !ok:
	case p.Legacy && (found == nil || found.Len() == 0):
		c.Reply.Null()
	case found == nil:
		c.Reply.Error(errJSONNone)
	case !p.Legacy:
		c.replyEach(found, jsondoc.Object, names)
	case jsondoc.KindOf(found.Value(0)) != jsondoc.Object:
		c.Reply.Error(pathMissingOr(p.JSONPath, "not an object"))
	default:
		names(found.Value(0))
	}
	return err
}

func runJSONArrIndex(c *Context) error {
	var bounds [2]int64
	for i := 4; i < len(c.Args); i++ {
		n, ok := int64(0), i < 6
		if !ok {
			c.Reply.Error(arityError(c.Spec.Name))
		} else if n, ok = c.intArg(i); ok {
			bounds[i-4] = n
		}
		if !ok {
			return nil
		}
	}
	p, found, ok, err := c.lookPath(1)
	if !ok {
		return err
	}
	want, ok := c.parseJSON(3)
	if !ok {
		return nil
	}
	show := func(value []byte) { c.Reply.Int(indexOf(value, want, bounds[0], bounds[1])) }
	switch {
	case found == nil:
		c.Reply.Error(pathMissing(p.Text))
	case !p.Legacy:
		c.replyEach(found, jsondoc.Array, show)
	case found.Len() == 0:
		c.Reply.Error(pathMissing(p.JSONPath))
	case jsondoc.KindOf(found.Value(0)) != jsondoc.Array:
		c.Reply.Error(jsonExpected("array", found.Value(0)))
	default:
		show(found.Value(0))
	}
	return nil
}

// indexOf returns the first index of an item from start up to, but without, stop, or -1. Negative bounds
// count from the end, and a stop of 0 is the end.
func indexOf(array, want []byte, start, stop int64) int64 {
	length := int64(jsondoc.Len(array))
	start = jsonIndex(start, length)
	if stop <= 0 {
		stop += length
	}
	index, i := int64(-1), int64(0)
	jsondoc.Each(array, func(_, value []byte) bool {
		if i >= start && i < stop && jsondoc.Equal(value, want) {
			index = i
		}
		i++
		return index < 0 && i < stop
	})
	return index
}

// jsonIndex returns the index that i means in an array: a negative one counts from the end, and one outside
// of the array is the nearest.
func jsonIndex(i, length int64) int64 {
	if i < 0 {
		return max(i+length, 0)
	}
	return min(i, length-1)
}

func runJSONResp(c *Context) error {
	p, found, ok, err := c.lookPath(1)
	switch {
	case !ok:
	case found == nil:
		c.Reply.Null()
	case found.Size() > maxJSONReply:
		c.Reply.Error(errJSONReply)
	case !p.Legacy:
		c.Reply.Array(found.Len())
		for i := range found.Len() {
			c.replyJSON(found.Value(i))
		}
	case found.Len() == 0:
		c.Reply.Error(pathMissing(p.JSONPath))
	default:
		c.replyJSON(found.Value(0))
	}
	return err
}

// replyJSON replies a value as JSON.RESP shows it: objects and arrays as arrays that begin with { or [.
func (c *Context) replyJSON(value []byte) {
	switch kind := jsondoc.KindOf(value); kind {
	case jsondoc.Null:
		c.Reply.Null()
	case jsondoc.Bool:
		c.Reply.Status(string(value))
	case jsondoc.Integer, jsondoc.Number:
		if n, ok := jsondoc.Int(value); ok {
			c.Reply.Int(n)
		} else {
			c.Reply.Double(jsondoc.Float(value))
		}
	case jsondoc.String:
		c.Reply.Bulk(jsondoc.Unquote(value))
	default:
		parts := jsondoc.Len(value)
		if kind == jsondoc.Object {
			parts *= 2
		}
		c.Reply.Array(1 + parts)
		c.Reply.Status(string(value[:1]))
		jsondoc.Each(value, func(name, inner []byte) bool {
			if kind == jsondoc.Object {
				c.Reply.Bulk(jsondoc.Unquote(name))
			}
			c.replyJSON(inner)
			return true
		})
	}
}

func runJSONKeyExists(c *Context) error {
	r, err := c.look(c.Args[1])
	if err == nil {
		c.replyBool(r.live && r.Type == event.TypeJSON)
	}
	return err
}
