package command

import (
	"cmp"

	"github.com/zankv/zankv/cdc/event"
)

func runLTrim(c *Context) error {
	start, end, ok := c.rangeArgs()
	if !ok {
		return nil
	}
	l, ok, err := c.lookList(c.Args[1])
	if !ok {
		return err
	}
	first, n := l.span(start, end)
	c.Reply.OK()
	if !l.live {
		return nil
	}
	if n == l.length() {
		c.touch(event.OpLPop, l.key, l.row)
	}
	return c.cut(&l, first, l.length()-first-n)
}

// itemCost is the approximate size in an event of a removed item. A written item costs the same
// plus its own bytes.
const itemCost = 16

// cut removes left items from the front of a list and right items from its end.
func (c *Context) cut(l *list, left, right int64) error {
	gone := left + right
	kept := l.length() - gone
	switch {
	case gone == 0:
		return nil
	case kept == 0:
		c.emitDel(l.key, l.row)
		return nil
	case gone > int64(c.manyElements()) && kept < gone:
		items, ok, err := c.fewItems(l, left, kept, gone*itemCost)
		if err != nil {
			return err
		}
		if ok {
			c.replaceKept(l, items)
			return nil
		}
	}
	return c.cutEnds(l, left, right)
}

// fewItems copies n items from index from on. ok is false if they would need more than most bytes
// in an event.
func (c *Context) fewItems(l *list, from, n, most int64) (items [][]byte, ok bool, err error) {
	place, err := c.itemKeyAt(l, from)
	if err != nil {
		return nil, false, err
	}
	err = c.View.Elements(l.key, &l.Meta, Range{From: place, To: c.itemKey(l.last + 1)}, func(_ []byte, e *Element) bool {
		if most -= int64(len(e.Value)) + itemCost; most < 0 {
			return false
		}
		items = append(items, c.hold(e.Value))
		return c.mayHold(e.Value) && int64(len(items)) < n
	})
	return items, int64(len(items)) == n, cmp.Or(err, c.Reply.Err())
}

// cutEnds is cut with an event that names the removed items. It removes the left ones first.
func (c *Context) cutEnds(l *list, left, right int64) error {
	if left > 0 {
		if err := c.drop(l, true, left); err != nil || right == 0 {
			return err
		}
		again, _, err := c.lookList(l.key)
		if err != nil {
			return err
		}
		l = &again
	}
	return c.drop(l, false, right)
}

// drop removes n items from one end of a list.
func (c *Context) drop(l *list, left bool, n int64) error {
	m := c.change(popOp(left), l.key, l.row)
	if l.dense() {
		c.addItemKeys(m, l, n)
	} else if err := c.walk(l, left, n, func(sub []byte, _ *Element) {
		m.Elements = append(m.Elements, event.Element{Sub: c.holdItemKey(sub)})
	}); err != nil {
		return err
	}
	c.emitPopped(m, l)
	return nil
}

// addItemKeys adds the item keys of a dense list's outermost n items to m, without reading the
// items.
func (c *Context) addItemKeys(m *event.Mutation, l *list, n int64) {
	next, step := l.first, int64(1)
	if m.Op == event.OpRPop {
		next, step = l.last, -1
	}
	for range n {
		m.Elements = append(m.Elements, event.Element{Sub: c.itemKey(next)})
		next += step
	}
}
