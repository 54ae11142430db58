package command

import "bytes"

// side parses an argument that must be LEFT or RIGHT, and replies any error.
func (c *Context) side(i int) (left, ok bool) {
	switch {
	case equalFold(c.Args[i], "left"):
		return true, true
	case equalFold(c.Args[i], "right"):
		return false, true
	}
	c.Reply.Error(ErrSyntax)
	return false, false
}

// sides parses the ends from which and to which LMOVE and BLMOVE move an item.
func (c *Context) sides() (from, to, ok bool) {
	if from, ok = c.side(3); ok {
		to, ok = c.side(4)
	}
	return from, to, ok
}

func runLMove(c *Context) error {
	from, to, ok := c.sides()
	if !ok {
		return nil
	}
	l, ok, err := c.lookList(c.Args[1])
	if !ok {
		return err
	}
	return c.moveOrNull(&l, from, to)
}

func runRPopLPush(c *Context) error {
	l, ok, err := c.lookList(c.Args[1])
	if !ok {
		return err
	}
	return c.moveOrNull(&l, false, true)
}

func (c *Context) moveOrNull(l *list, from, to bool) error {
	if !l.live {
		c.Reply.Null()
		return nil
	}
	return c.move(l, from, to)
}

// move removes an item from the list l at Args[1], adds it to the list at Args[2], and replies it.
// from and to say whether that is the left end.
func (c *Context) move(l *list, from, to bool) error {
	place, item, err := c.endItem(l, from)
	if err != nil {
		return err
	}
	if bytes.Equal(c.Args[1], c.Args[2]) {
		return c.rotate(l, from, to, place, c.hold(item))
	}
	item, place = c.hold(item), bytes.Clone(place) // lookList reuses the memory of item keys
	source, sourceRow := *l, *l.row
	source.row = &sourceRow
	target, ok, err := c.lookList(c.Args[2])
	if !ok {
		return err
	}
	if !target.room(1) {
		c.Reply.Error(errListFull)
		return nil
	}
	c.Reply.Bulk(item)
	c.emitPop(&source, from, place)
	c.push(&target, to, item)
	return nil
}

// rotate is move within one list. It emits nothing if both ends are the same or the list has only
// one item.
func (c *Context) rotate(l *list, from, to bool, place, item []byte) error {
	if !l.room(1) {
		c.Reply.Error(errListFull)
		return nil
	}
	c.Reply.Bulk(item)
	if from == to || l.length() == 1 {
		c.touch(popOp(from), l.key, l.row)
		c.touch(pushOp(to), l.key, l.row)
		return nil
	}
	c.emitPop(l, from, place)
	again, _, err := c.lookList(c.Args[2])
	if err == nil {
		c.push(&again, to, item)
	}
	return err
}
