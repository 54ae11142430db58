package command

import (
	"cmp"
	"fmt"
)

func runLLen(c *Context) error {
	l, ok, err := c.lookList(c.Args[1])
	if ok {
		c.Reply.Int(l.length())
	}
	return err
}

func runLIndex(c *Context) error {
	l, ok, err := c.lookList(c.Args[1])
	if !ok {
		return err
	}
	if !l.live {
		c.Reply.Null()
		return nil
	}
	i, ok := c.intArg(2)
	if !ok {
		return nil
	}
	if i = l.index(i); i < 0 || i >= l.length() {
		c.Reply.Null()
		return nil
	}
	_, item, err := c.item(&l, i)
	if err == nil {
		c.Reply.Bulk(item)
	}
	return err
}

func runLRange(c *Context) error {
	start, end, ok := c.rangeArgs()
	if !ok {
		return nil
	}
	l, ok, err := c.lookList(c.Args[1])
	if !ok {
		return err
	}
	start, n := l.span(start, end)
	c.Reply.Array(int(n))
	if n == 0 {
		return nil
	}
	return c.replyItems(&l, start, n)
}

// span converts a range of LRANGE or LTRIM to the index of its first item and the number of items,
// which may be 0.
func (l *list) span(start, end int64) (first, n int64) {
	first = max(l.index(start), 0)
	last := min(l.index(end), l.length()-1)
	if last < first {
		return 0, 0
	}
	return first, last - first + 1
}

// replyItems replies n items from index start on. The list must have them.
func (c *Context) replyItems(l *list, start, n int64) error {
	from, err := c.itemKeyAt(l, start)
	if err != nil {
		return err
	}
	left := n
	var gone error
	err = c.View.Elements(l.key, &l.Meta, Range{From: from, To: c.itemKey(l.last + 1)}, func(_ []byte, e *Element) bool {
		c.Reply.Bulk(e.Value)
		left--
		gone = c.Reply.Part()
		return left > 0 && gone == nil
	})
	err = cmp.Or(err, gone)
	if err == nil && left > 0 {
		err = l.missingItem(start + n - left)
	}
	return err
}

// missingItem returns the error for an item that should exist by the list's count, but has no row.
func (l *list) missingItem(i int64) error {
	return fmt.Errorf("command: list %q of %d items has none at %d", l.key, l.length(), i)
}

// item reads the item at index i, which must exist. Its value is borrowed until the next call on
// the view, and its item key until the next lookList.
func (c *Context) item(l *list, i int64) (place, value []byte, err error) {
	if l.dense() {
		place = c.itemKey(l.first + i)
		e, ok, err := c.View.Element(l.key, &l.Meta, place)
		if err == nil && !ok {
			err = l.missingItem(i)
		}
		return place, e.Value, err
	}
	return c.searchItem(l, i)
}

// searchItem is separate from item, so that item doesn't allocate memory for value.
func (c *Context) searchItem(l *list, i int64) (place, value []byte, err error) {
	place, err = c.search(l, i, &value)
	return place, value, err
}

// itemKeyAt returns only the item key of the item at index i.
func (c *Context) itemKeyAt(l *list, i int64) (place []byte, err error) {
	if l.dense() {
		return c.itemKey(l.first + i), nil
	}
	return c.search(l, i, nil)
}

// search finds the item at an index of a list that isn't dense, counting from the nearer end. If
// value isn't nil, it copies the item to it.
func (c *Context) search(l *list, i int64, value *[]byte) (place []byte, err error) {
	in := c.within(l)
	in.Skip = i
	if i > l.length()/2 {
		in.Skip, in.Reverse = l.length()-1-i, true
	}
	err = c.View.Elements(l.key, &l.Meta, in, func(sub []byte, e *Element) bool {
		place = c.holdItemKey(sub)
		if value != nil {
			*value = c.hold(e.Value)
		}
		return false
	})
	if err == nil && place == nil {
		err = l.missingItem(i)
	}
	return place, err
}
