package command

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
)

// scans are the commands that scan the elements of one key. Their cursor is a text: the last field
// or member examined, after which the next page continues. It is "" at the start and at the end, as
// in ZanKV. For clients that expect Redis's numeric cursors, the front end keeps the texts and
// hands out numbers.
var scans = elementScans()

func elementScans() (specs []*Spec) {
	for _, f := range []struct {
		letter, group, noun, what, since string
		t                                event.Type
	}{
		{"h", "hash", "hash", "fields", "2.8.0", event.TypeHash},
		{"s", "set", "set", "members", "2.8.0", event.TypeSet},
		{"z", "sorted-set", "sorted set", "members", "2.8.0", event.TypeZSet},
	} {
		spec := Spec{
			Syntax: "key cursor [MATCH pattern] [COUNT count]", Arity: -3, Flags: ReadOnly | ManyRows, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys,
			Tips: []string{"nondeterministic_output"}, KeyAccess: "RO access", Group: f.group, Since: f.since, Complexity: "O(N), N being COUNT",
		}
		spec.Syntax += map[event.Type]string{event.TypeHash: " [NOVALUES]", event.TypeZSet: " [NOSCORES]"}[f.t]
		forward, backward := spec, spec
		forward.Flags |= NumericScan
		forward.Name, forward.Run = f.letter+"scan", func(c *Context) error { return c.scanElements(f.t, false) }
		forward.Summary = "Iterates over the " + f.what + " of a " + f.noun + ", a page a call."
		backward.Name, backward.Run = f.letter+"revscan", func(c *Context) error { return c.scanElements(f.t, true) }
		backward.Summary = "Iterates over the " + f.what + " of a " + f.noun + " from the last, a page a call. A command of ZanKV's own."
		specs = append(specs, &forward, &backward)
	}
	return specs
}

// scanPart is a copy of a visited element.
type scanPart struct {
	sub, value []byte
	score      float64
}

// scanElements implements HSCAN and its variants. It examines only elements with the pattern's
// literal prefix. A page ends after COUNT of them, or when it is large. It never ends after an element
// with an empty name, because that cursor would mean the end of the scan. An element that exists during
// the whole scan is returned exactly once.
func (c *Context) scanElements(t event.Type, reverse bool) error {
	key := c.Args[1]
	r, ok, err := c.lookType(key, t)
	if !ok {
		return err
	}
	if !r.live {
		c.replyScan(nil, t, nil)
		return nil
	}
	q, problem := parseScan(c.Args[3:], t)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	meta, in := r.Meta, Range{Reverse: reverse}
	if cursor := c.Args[2]; len(cursor) > 0 {
		if reverse {
			in.To = cursor
		} else {
			in.From = append(c.hold(cursor), 0)
		}
	}
	in = withPrefix(in, glob.Prefix(q.Pattern))
	var found []scanPart
	var last []byte
	left, size, more := min(q.Count, int64(c.limits().ScanCount)), 0, false
	err = c.living(&meta).Elements(key, &meta, in, func(sub []byte, e *Element) bool {
		if (left <= 0 || size > scanPageBytes) && len(last) > 0 {
			more = true
			return false
		}
		left--
		last = append(last[:0], sub...)
		if q.Pattern == nil || glob.Match(q.Pattern, sub) {
			part := scanPart{sub: c.hold(sub), score: e.Score}
			if !q.noValues {
				part.value = c.hold(e.Value)
			}
			found = append(found, part)
			size += len(sub) + len(e.Value)
		}
		return true
	})
	if err != nil {
		return err
	}
	if !more {
		last = nil
	}
	if q.noValues {
		t = event.TypeSet // the fields alone look like members
	}
	c.replyScan(last, t, found)
	return nil
}

func (c *Context) replyScan(cursor []byte, t event.Type, found []scanPart) {
	c.Reply.Array(2)
	c.Reply.Bulk(cursor)
	if t == event.TypeSet {
		c.Reply.Array(len(found))
	} else {
		c.Reply.Array(2 * len(found))
	}
	for i := range found {
		c.Reply.Bulk(found[i].sub)
		switch t {
		case event.TypeHash:
			c.Reply.Bulk(found[i].value)
		case event.TypeZSet:
			c.Reply.Bulk(appendDouble(nil, found[i].score))
		}
	}
}
