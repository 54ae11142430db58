package command

import (
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// A group may have more pending entries than one event can remove. So XGROUP DESTROY and DELCONSUMER
// work in pages, and other commands run in between. A page acknowledges entries as XACK does, and
// leaves a valid group. The last page removes the group or the consumer with all that is left.

// groupPageBytes is about the largest size of a page in an event.
const groupPageBytes = 2 << 20

// groupPage returns the size of a page. The last page may have one of pending entries and one of
// consumers.
func (c *Context) groupPage() int { return min(groupPageBytes, c.limits().Event/4) }

// groupRowBytes returns the most that a row about a consumer or its pending entry takes in an event.
func groupRowBytes(group, consumer []byte) int {
	const idAndNumbers = 64
	return elementOverhead + idAndNumbers + len(group) + len(consumer)
}

// mostPending returns how many entries of each of its streams one command may make pending. An entry
// has two rows, and a former owner loses one.
func (c *Context) mostPending(group, consumer []byte, streams int) int64 {
	fit := c.limits().Event / (3 * groupRowBytes(group, consumer)) / streams
	return int64(max(1, min(fit, c.limits().Batch)))
}

// groupRemoval is the progress of a removal. It is the command's Context.More.
type groupRemoval struct {
	// Released counts the pending entries of the pages so far.
	Released int64
	// Passed is what Released was when the pages last began at the front. If a pass releases nothing,
	// the group's counts are wrong, and another pass wouldn't help.
	Passed int64
	// From is where the next page begins. An iterator would be slow among the removed rows below it.
	From event.StreamID
}

// resumeRemoval returns the progress of the former pages.
func (c *Context) resumeRemoval() (r groupRemoval, err error) {
	if c.More = nil; c.Resume != nil {
		_, err = binary.Decode(c.Resume, binary.LittleEndian, &r)
	}
	return r, err
}

// removeAgain emits a page, and has the command run again for the next one.
func (c *Context) removeAgain(g *group, r *groupRemoval) (err error) {
	if c.More, err = binary.Append(nil, binary.LittleEndian, r); err != nil {
		return err
	}
	return c.saveGroup(g)
}

// releasePage releases a page of the pending entries of a consumer, or of the whole group if of is nil.
// more says that the command needs another page.
func (c *Context) releasePage(g *group, of *consumer, r *groupRemoval) (more bool, err error) {
	var ids []event.StreamID
	room, before := c.groupPage(), g.pending
	err = c.visitPending(g, of, r.From, maxID, func(id event.StreamID, value []byte) bool {
		if more = room <= 0; more {
			return false
		}
		owner, _, _ := event.RowString(value)
		if of != nil {
			owner = of.name
		}
		ids = append(ids, id)
		room -= 3 * groupRowBytes(g.name, owner) // its two rows, and perhaps its owner's
		return true
	})
	if err == nil {
		err = c.releaseAll(g, ids)
	}
	r.Released += before - g.pending
	left := g.pending
	if of != nil {
		left = of.pending
	}
	switch {
	case more:
		r.From, _ = nextID(ids[len(ids)-1])
	case left > 0 && r.From != event.StreamID{} && r.Released > r.Passed:
		// Between two pages, a client has claimed entries below From or read them again.
		r.Passed = r.Released
		r.From, more = event.StreamID{}, true
	}
	if err == nil && more && g.pending == before { // a page must emit something
		return c.releasePage(g, of, r)
	}
	return more, err
}

// removeConsumers removes a page of the consumers of a group without pending entries. more says that
// others are left.
func (c *Context) removeConsumers(g *group) (more bool, err error) {
	prefix, room := g.consumersSub(), c.groupPage()
	err = c.View.Elements(g.s.key, &g.s.Meta, prefixed(prefix), func(sub []byte, _ *Element) bool {
		if more = room <= 0; more {
			return false
		}
		name := sub[len(prefix):]
		room -= groupRowBytes(g.name, name)
		delete(g.consumers, string(name))
		c.removeRow(g.s, sub)
		return true
	})
	return more, err
}

// removeRow removes a row that the view has. sub is borrowed.
func (c *Context) removeRow(s *stream, sub []byte) {
	if r := s.rows[string(sub)]; r != nil {
		r.set(nil)
	} else {
		s.add(c.hold(sub), nil).exists = true
	}
}

func runXGroupDestroy(c *Context) error {
	progress, err := c.resumeRemoval()
	if err != nil {
		return err
	}
	s, ok, err := c.lookStream(c.Args[2])
	if !ok {
		return err
	}
	if !s.live {
		c.Reply.Error(errGroupNoKey)
		return nil
	}
	g, ok, err := c.lookGroup(s, c.Args[3])
	if err != nil {
		return err
	}
	if c.Reply.Int(oneIf(ok)); !ok {
		return nil
	}
	more, err := c.releasePage(g, nil, &progress)
	if err == nil && !more {
		more, err = c.removeConsumers(g)
	}
	if err != nil {
		return err
	}
	if more {
		return c.removeAgain(g, &progress)
	}
	g.row.set(nil)
	// A stream whose RESTORE in parts broke off has rows that the group doesn't account for.
	for _, prefix := range [][]byte{g.pendingSub(), rdb.OwnedRows(g.name)} {
		err := c.View.Elements(s.key, &s.Meta, prefixed(prefix), func(sub []byte, _ *Element) bool {
			c.removeRow(s, sub)
			return true
		})
		if err != nil {
			return err
		}
	}
	c.emitStream(s)
	return nil
}

func runXGroupDelConsumer(c *Context) error {
	progress, err := c.resumeRemoval()
	if err != nil {
		return err
	}
	g, ok, err := c.existingGroup()
	if !ok {
		return err
	}
	one, err := c.consumer(g, c.Args[4], false)
	if err != nil {
		return err
	}
	if one == nil {
		c.Reply.Int(progress.Released)
		return nil
	}
	more, err := c.releasePage(g, one, &progress)
	if err != nil {
		return err
	}
	if c.Reply.Int(progress.Released); more {
		return c.removeAgain(g, &progress)
	}
	delete(g.consumers, string(one.name))
	one.row.set(nil)
	return c.saveGroup(g)
}
