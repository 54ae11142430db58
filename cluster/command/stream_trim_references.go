package command

import (
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// trimReferenced is trim with DELREF or ACKED. As in Redis it goes entry by entry, even with ~. With ACKED it passes
// over the entries that a group still needs.
func (c *Context) trimReferenced(s *stream, t *trimOptions) (removed int64, more bool, err error) {
	var added []event.StreamID // by this command, after those of the view
	for _, r := range s.order {
		if id, ok := event.ParseSub(r.sub); ok {
			added = append(added, id)
		}
	}
	d := &deletion{rule: t.rule, s: s}
	if s.live {
		if err := c.findGroups(d); err != nil {
			return 0, false, err
		}
	}
	ends := func(id event.StreamID) bool {
		unread := func(g *group) bool { return compareIDs(g.last, id) < 0 }
		if t.maxLen && s.length <= t.length || t.minID && compareIDs(id, t.id) >= 0 || t.limit > 0 && removed == t.limit ||
			t.rule == onlyAcknowledged && slices.ContainsFunc(d.groups, unread) {
			return true
		}
		more = removed == trimPage || d.released > c.groupPage()
		return more
	}
	err = c.eachEntry(s, added, func(id event.StreamID) (bool, error) {
		if ends(id) {
			return false, nil
		}
		needed, err := c.resolveReferences(d, id)
		if err == nil && !needed {
			s.removeEntry(id)
			removed++
		}
		return err == nil, err
	})
	if err == nil {
		err = c.endDeletion(d)
	}
	return removed, more, err
}

// eachEntry visits the ids of the view's entries, and then the added ones. visit may use the view. The pages grow,
// because most trims need only a few ids.
func (c *Context) eachEntry(s *stream, added []event.StreamID, visit func(event.StreamID) (bool, error)) error {
	in := s.entryRange(s.first, s.last)
	for page, last := 4, false; !last; page = min(2*page, 1024) {
		var ids []event.StreamID
		err := c.visitEntries(s, in, func(sub []byte, _ *Element) bool {
			id, _ := event.ParseSub(sub)
			ids = append(ids, id)
			return len(ids) < page
		})
		if last = len(ids) < page; last {
			ids = append(ids, added...)
		} else {
			in = s.after(ids[page-1])
		}
		more := err == nil
		for i := 0; i < len(ids) && more; i++ {
			more, err = visit(ids[i])
		}
		if !more {
			return err
		}
	}
	return nil
}
