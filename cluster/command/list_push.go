package command

import (
	"math"

	"github.com/zankv/zankv/cdc/event"
)

// errListFull is the error for a list that has run out of sequence numbers.
const errListFull = "ERR list has no room for more items"

// runPush implements LPUSH, RPUSH, LPUSHX and RPUSHX.
func runPush(c *Context) error {
	items := c.Args[2:]
	if !c.batchFits(len(items)) {
		return nil
	}
	l, ok, err := c.lookList(c.Args[1])
	if !ok {
		return err
	}
	if !l.live && len(c.Spec.Name) == len("lpushx") {
		c.Reply.Int(0)
		return nil
	}
	if !l.room(int64(len(items))) {
		c.Reply.Error(errListFull)
		return nil
	}
	c.Reply.Int(l.length() + int64(len(items)))
	c.push(&l, c.Spec.Name[0] == 'l', items...)
	return nil
}

// room reports whether n more items can be pushed at either end.
func (l *list) room(n int64) bool {
	return l.last < math.MaxInt64-n && l.first > math.MinInt64+n
}

func pushOp(left bool) event.Op {
	if left {
		return event.OpLPush
	}
	return event.OpRPush
}

// push pushes items one after the other at one end of a list. The caller has checked room.
func (c *Context) push(l *list, left bool, items ...[]byte) {
	m := c.change(pushOp(left), l.key, l.row)
	c.fill(m, l, items)
	c.emitChange(m)
}

// fill adds the pushed items and the new ends to m.
func (c *Context) fill(m *event.Mutation, l *list, items [][]byte) {
	next, step := l.last+1, int64(1)
	if m.Op == event.OpLPush {
		next, step = l.first-1, -1
		l.first -= int64(len(items))
	} else {
		l.last += int64(len(items))
	}
	c.setEnds(m, l)
	for _, item := range items {
		m.Elements = append(m.Elements, event.Element{Sub: c.itemKey(next), Value: item})
		next += step
	}
	m.Count += uint64(len(items))
}

// replaceList replaces key, whatever its type, by a list of items. There must be at least one.
func (c *Context) replaceList(key []byte, r *row, items [][]byte) {
	m := c.replace(event.OpRPush, key, r)
	c.text = c.text[:0]
	l := list{row: r, key: key, first: 0, last: -1}
	c.fill(m, &l, items)
	c.emitChange(m)
}

// replaceKept replaces the items of a list and keeps its expiry.
func (c *Context) replaceKept(l *list, items [][]byte) {
	m := c.replace(event.OpRPush, l.key, l.row)
	m.ExpireAt, m.ExpiryVersion = l.ExpireAt, l.ExpiryVersion
	c.fill(m, &list{row: l.row, key: l.key, first: 0, last: -1}, items)
	c.emitChange(m)
}
