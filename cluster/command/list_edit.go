package command

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

const (
	errIndex = "ERR index out of range"
)

func runLSet(c *Context) error {
	l, ok, err := c.lookList(c.Args[1])
	if !ok {
		return err
	}
	if !l.live {
		c.Reply.Error(ErrNoKey)
		return nil
	}
	i, ok := c.intArg(2)
	if !ok {
		return nil
	}
	if i = l.index(i); i < 0 || i >= l.length() {
		c.Reply.Error(errIndex)
		return nil
	}
	place, old, err := c.item(&l, i)
	if err != nil {
		return err
	}
	c.Reply.OK()
	if bytes.Equal(old, c.Args[3]) {
		c.touch(event.OpLSet, l.key, l.row)
		return nil
	}
	m := c.change(event.OpLSet, l.key, l.row)
	m.Elements = append(m.Elements, event.Element{Sub: place, Index: i, Value: c.Args[3]})
	c.setEnds(m, &l)
	c.emitChange(m)
	return nil
}

func runLInsert(c *Context) error {
	behind := equalFold(c.Args[2], "after")
	if !behind && !equalFold(c.Args[2], "before") {
		c.Reply.Error(ErrSyntax)
		return nil
	}
	l, ok, err := c.lookList(c.Args[1])
	if !ok {
		return err
	}
	if !l.live {
		c.Reply.Int(0)
		return nil
	}
	g, err := c.findGap(&l, c.Args[3], behind)
	switch {
	case err != nil:
		return err
	case !g.found:
		c.Reply.Int(-1)
		return nil
	case !l.room(1):
		c.Reply.Error(errListFull)
		return nil
	}
	c.Reply.Int(l.length() + 1)
	return c.insert(&l, &g, c.Args[4], behind)
}

// gap is a gap between two neighbours in a list. left and right are their item keys, or nil at an
// end of the list.
type gap struct {
	found       bool
	index       int64 // the index of an item inserted here
	left, right []byte
}

// findGap finds the gap before or after the first item that equals pivot.
func (c *Context) findGap(l *list, pivot []byte, behind bool) (g gap, err error) {
	var last [maxItemKey]byte
	before := last[:0]
	err = c.View.Elements(l.key, &l.Meta, c.within(l), func(sub []byte, e *Element) bool {
		if g.found { // this is the item after the pivot
			g.right = c.holdItemKey(sub)
			return false
		}
		if g.found = bytes.Equal(e.Value, pivot); !g.found {
			before = append(before[:0], sub...)
			g.index++
			return true
		}
		if behind {
			g.index, g.left = g.index+1, c.holdItemKey(sub)
			return true
		}
		g.right = c.holdItemKey(sub)
		return false
	})
	if !behind && len(before) > 0 {
		g.left = before
	}
	return g, err
}

// insert inserts an item into a gap.
func (c *Context) insert(l *list, g *gap, item []byte, behind bool) error {
	var place []byte
	switch {
	case g.left == nil:
		l.first--
		place = c.itemKey(l.first)
	case g.right == nil:
		l.last++
		place = c.itemKey(l.last)
	default:
		at := len(c.text)
		c.text = itemKeyBetween(c.text, g.left, g.right, behind)
		place = c.text[at:len(c.text):len(c.text)]
		if len(place) > maxItemKey {
			return c.renumber(l, g.index, item)
		}
		l.fractions = l.fractions || len(place) > wordBytes
	}
	m := c.change(event.OpLInsert, l.key, l.row)
	m.Elements = append(m.Elements, event.Element{Sub: place, Index: g.index, Value: item})
	m.Count++
	c.setEnds(m, l)
	c.emitChange(m)
	return nil
}

// renumber inserts an item at an index when its item key would be too long. It pops the items from
// there to the nearer end, and pushes the new item and then the popped ones. They get short item
// keys again.
func (c *Context) renumber(l *list, index int64, item []byte) error {
	left := index < l.length()-index
	n := l.length() - index
	if left {
		n = index
	}
	items := make([][]byte, 0, n+1)
	m := c.change(popOp(left), l.key, l.row)
	err := c.walk(l, left, n, func(sub []byte, e *Element) {
		c.mayHold(e.Value) // walk ends at a refusal
		items = append(items, c.hold(e.Value))
		m.Elements = append(m.Elements, event.Element{Sub: c.holdItemKey(sub)})
	})
	if err != nil {
		return err
	}
	c.emitPopped(m, l)
	again, _, err := c.lookList(l.key)
	if err != nil {
		return err
	}
	items = append(items, item)
	slices.Reverse(items)
	c.push(&again, left, items...)
	return nil
}
