package command

import (
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
)

// trimPage is the number of entries that a command removes at once. Those of a stream with
// millions would take hundreds of MB of memory, and stop their partition. So the command goes on
// in further pages, and others run in between.
const trimPage = 100 * nodeEntries

// trimming removes entries from the front of a stream, node by node. A node is what goes or stays
// as a whole: one entry, or with ~ as many as Redis keeps together.
type trimming struct {
	*trimOptions
	s       *stream
	size    int
	node    []event.StreamID
	removed int64
	ended   bool
	more    bool // the page is full, and there is more to remove
}

// trim removes the entries that t names, up to a page, and returns how many. more says that others
// are left: see trimAgain.
func (c *Context) trim(s *stream, t *trimOptions) (removed int64, more bool, err error) {
	if t.rule > keepReferences && (t.maxLen || t.minID) {
		return c.trimReferenced(s, t)
	}
	w := trimming{trimOptions: t, s: s, size: 1}
	if t.about {
		w.size = nodeEntries
	}
	if s.length == 0 || !t.minID && (!t.maxLen || s.length <= t.length || s.length-min(s.length, uint64(w.size)) < t.length) {
		return 0, false, nil
	}
	added := s.order // entries that the command adds are after those of the view
	if s.live {
		err = c.View.Elements(s.key, &s.Meta, s.entryRange(s.first, s.last), func(sub []byte, _ *Element) bool {
			id, _ := event.ParseSub(sub)
			return w.take(id)
		})
	}
	if err != nil {
		return 0, false, err
	}
	for _, r := range added {
		if id, ok := event.ParseSub(r.sub); ok && !w.ended {
			w.take(id)
		}
	}
	if !w.ended && len(w.node) > 0 {
		w.endNode()
	}
	if s.length == 0 {
		s.first = event.StreamID{}
	}
	return w.removed, w.more, nil
}

// trimAgain emits a page of removals, and has the command run again for the next one. removed
// counts the entries of all pages so far.
func (c *Context) trimAgain(s *stream, removed int64) {
	c.emitStream(s)
	c.More = binary.AppendUvarint(nil, uint64(removed))
}

// trimmed returns the number of entries that the command's pages have removed, and reduces the
// limit by it. The limit stays above 0, which would be none: another node would have fitted into
// it.
func (c *Context) trimmed(t *trimOptions) int64 {
	n, _ := binary.Uvarint(c.Resume)
	if t.limit > 0 {
		t.limit -= int64(n)
	}
	return int64(n)
}

// take adds the next entry to the current node. It returns false when the rest stays.
func (w *trimming) take(id event.StreamID) (more bool) {
	if w.node = append(w.node, id); len(w.node) == w.size {
		w.endNode()
	}
	return !w.ended
}

func (w *trimming) endNode() {
	s, n := w.s, uint64(len(w.node))
	goes := w.limit == 0 || w.removed+int64(n) <= w.limit
	if w.maxLen {
		goes = goes && s.length > w.length && s.length-n >= w.length
	} else {
		goes = goes && compareIDs(w.node[n-1], w.id) < 0
	}
	if goes && w.removed+int64(n) > trimPage {
		goes, w.more = false, true
	}
	if !goes {
		w.ended, s.first = true, w.node[0]
		return
	}
	for _, id := range w.node {
		s.removeEntry(id)
	}
	w.removed += int64(n)
	w.node = w.node[:0]
}

// removeEntry removes an entry that exists.
func (s *stream) removeEntry(id event.StreamID) {
	sub := id.AppendSub(nil)
	if r := s.rows[string(sub)]; r != nil {
		r.set(nil)
	} else {
		s.add(sub, nil).exists = true
	}
	s.length--
}

func runXTrim(c *Context) error {
	c.More = nil
	o, ok := c.addOptions(false)
	if !ok {
		return nil
	}
	s, ok, err := c.lookStream(c.Args[1])
	if !ok {
		return err
	}
	before := c.trimmed(&o.trimOptions)
	removed, more, err := c.trim(s, &o.trimOptions)
	if err != nil {
		return err
	}
	if more {
		c.trimAgain(s, before+removed)
		return nil
	}
	c.Reply.Int(before + removed)
	if removed > 0 {
		c.emitStream(s)
	}
	return nil
}

func runXDel(c *Context) error {
	s, ok, err := c.lookStream(c.Args[1])
	if !ok {
		return err
	}
	if !s.live {
		c.Reply.Int(0)
		return nil
	}
	ids, ok := c.idArgs(2)
	if !ok {
		return nil
	}
	before := s.length
	for _, id := range ids {
		if _, err := c.deleteEntry(s, id); err != nil {
			return err
		}
	}
	if err := c.settleFirst(s); err != nil {
		return err
	}
	c.Reply.Int(int64(before - s.length))
	if s.length != before {
		c.emitStream(s)
	}
	return nil
}

// deleteEntry removes an entry from any place, and reports whether it existed. The caller calls
// settleFirst afterwards.
func (c *Context) deleteEntry(s *stream, id event.StreamID) (existed bool, err error) {
	r, err := c.entry(s, id)
	if err != nil || len(r.value) == 0 {
		return false, err
	}
	s.removeEntry(id)
	if compareIDs(id, s.maxDeleted) > 0 {
		s.maxDeleted = id
	}
	return true, nil
}

// entry reads an entry. The anchor is none.
func (c *Context) entry(s *stream, id event.StreamID) (*streamRow, error) {
	if (id == event.StreamID{}) {
		return &streamRow{}, nil
	}
	return c.get(s, id.AppendSub(nil))
}

const (
	errAddedNegative  = "ERR entries_added must be positive"
	errDeletedLarger  = "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"
	errSetIDDeleted   = "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"
	errSetIDTop       = "ERR The ID specified in XSETID is smaller than the target stream top item"
	errAddedTooSmall  = "ERR The entries_added specified in XSETID is smaller than the target stream length"
	entriesAddedUnset = -1
)

func runXSetID(c *Context) error {
	id, ok := c.idArg(2)
	if !ok {
		return nil
	}
	added, deleted, ok := c.setIDOptions(id)
	if !ok {
		return nil
	}
	s, ok, err := c.lookStream(c.Args[1])
	if !ok {
		return err
	}
	if !s.live {
		c.Reply.Error(ErrNoKey)
		return nil
	}
	top, err := c.lastEntry(s)
	switch {
	case err != nil:
		return err
	case compareIDs(id, s.maxDeleted) < 0:
		c.Reply.Error(errSetIDDeleted)
		return nil
	case s.length > 0 && compareIDs(id, top) < 0:
		c.Reply.Error(errSetIDTop)
		return nil
	case s.length > 0 && added != entriesAddedUnset && s.length > uint64(added):
		c.Reply.Error(errAddedTooSmall)
		return nil
	}
	if s.last = id; added != entriesAddedUnset {
		s.added = uint64(added)
	}
	if (deleted != event.StreamID{}) {
		s.maxDeleted = deleted
	}
	c.Reply.OK()
	c.emitStream(s)
	return nil
}

func (c *Context) setIDOptions(id event.StreamID) (added int64, deleted event.StreamID, ok bool) {
	added = entriesAddedUnset
	for i := 3; i < len(c.Args); i += 2 {
		more := i+1 < len(c.Args)
		switch {
		case equalFold(c.Args[i], "entriesadded") && more:
			if added, ok = c.intArg(i + 1); !ok {
				return 0, deleted, false
			}
			if added < 0 {
				c.Reply.Error(errAddedNegative)
				return 0, deleted, false
			}
		case equalFold(c.Args[i], "maxdeletedid") && more:
			if deleted, ok = c.idArg(i + 1); !ok {
				return 0, deleted, false
			}
			if compareIDs(id, deleted) < 0 {
				c.Reply.Error(errDeletedLarger)
				return 0, deleted, false
			}
		default:
			c.Reply.Error(ErrSyntax)
			return 0, deleted, false
		}
	}
	return added, deleted, true
}

// lastEntry returns the id of the last entry, or 0-0.
func (c *Context) lastEntry(s *stream) (id event.StreamID, err error) {
	if s.length == 0 {
		return id, nil
	}
	// Mostly it has the last id, and a get is faster than an iterator.
	if e, err := c.entry(s, s.last); err != nil || len(e.value) > 0 {
		return s.last, err
	}
	in := s.entryRange(s.first, s.last)
	in.Reverse = true
	err = c.View.Elements(s.key, &s.Meta, in, func(sub []byte, _ *Element) bool {
		id, _ = event.ParseSub(sub)
		return false
	})
	return id, err
}
