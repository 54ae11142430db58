package command

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// sortItem is an element to be sorted: by score, or with ALPHA by weight. weighed says whether the
// element has a weight.
type sortItem struct {
	text    []byte
	weight  []byte
	weighed bool
	score   float64
}

// sorted returns the sorted elements of the key whose row is r, as far as LIMIT selects them. If a
// weight isn't a number, it replies an error and ok is false.
func (c *Context) sorted(r *row, o *sortOptions) (items []sortItem, ok bool, err error) {
	start, n := o.limit(int64(r.Count))
	if o.unsorted {
		if n == 0 {
			return nil, true, nil
		}
		items, err = c.loadItems(r, o, start, n)
		return items, true, err
	}
	if items, err = c.loadItems(r, o, 0, int64(r.Count)); err != nil {
		return nil, false, err
	}
	ok = true
	for i := range items {
		fits, err := c.weighItem(&items[i], o)
		if err != nil {
			return nil, false, err
		}
		ok = ok && fits
	}
	if !ok {
		c.Reply.Error(errSortScores)
		return nil, false, nil
	}
	slices.SortStableFunc(items, o.compare())
	return items[start : start+n], true, nil
}

// loadItems copies n elements from index start on. Without sorting, lists and sorted sets keep
// their own order, or with DESC the reverse of it.
func (c *Context) loadItems(r *row, o *sortOptions, start, n int64) (items []sortItem, err error) {
	if r.Type == event.TypeZSet && o.unsorted {
		err = c.View.Scores(c.Args[1], &r.Meta, ScoreRange{Reverse: o.desc, Skip: start}, func(_ float64, member []byte) bool {
			items = append(items, sortItem{text: c.hold(member)})
			return c.mayHold(member) && int64(len(items)) < n
		})
		return items, cmp.Or(err, c.Reply.Err())
	}
	in := Range{Skip: start, Reverse: o.unsorted && o.desc && r.Type == event.TypeList}
	err = c.View.Elements(c.Args[1], &r.Meta, in, func(sub []byte, e *Element) bool {
		if r.Type == event.TypeList {
			sub = e.Value
		}
		items = append(items, sortItem{text: c.hold(sub)})
		return c.mayHold(sub) && int64(len(items)) < n
	})
	return items, cmp.Or(err, c.Reply.Err())
}

// weighItem determines the weight of an element. ok is false if it should be a number but isn't.
func (c *Context) weighItem(item *sortItem, o *sortOptions) (ok bool, err error) {
	weight, there := item.text, true
	if o.by != nil {
		if weight, there, err = c.lookPattern(o.by, item.text); err != nil {
			return false, err
		}
	}
	switch {
	case !there:
		return true, nil
	case !o.alpha:
		return item.parseScore(weight), nil
	case o.by != nil && !c.Reply.Hold(len(weight)):
		return false, c.Reply.Err()
	case o.by != nil:
		weight = c.hold(weight)
	}
	item.weight, item.weighed = weight, true
	return true, nil
}

// compare returns the comparison for the options. Elements with equal scores are ordered by their
// bytes. With ALPHA, elements with equal weights keep their order.
func (o *sortOptions) compare() func(a, b sortItem) int {
	compare := func(a, b sortItem) int {
		return cmp.Or(cmp.Compare(a.score, b.score), bytes.Compare(a.text, b.text))
	}
	if o.alpha {
		compare = compareWeights
	}
	if o.desc {
		return func(a, b sortItem) int { return -compare(a, b) }
	}
	return compare
}

// compareWeights compares for ALPHA: by bytes, with missing weights first.
func compareWeights(a, b sortItem) int {
	switch {
	case a.weighed && b.weighed:
		return bytes.Compare(a.weight, b.weight)
	case a.weighed:
		return 1
	case b.weighed:
		return -1
	}
	return 0
}
