package command

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

const (
	deletionSyntax     = "[condition=(KEEPREF|DELREF|ACKED)] ids=IDS (numids:integer id...)"
	deletionComplexity = "O(1) for each entry; with DELREF or ACKED O(N), N being the groups"

	errIDCount    = "ERR Number of IDs must be a positive integer"
	errIDsTooFew  = "ERR The `numids` parameter must match the number of arguments"
	errReferences = "ERR so many pending entries can't be removed in one event (max_event_bytes); " +
		"nothing was changed: name fewer ids"
)

// The replies of XDELEX and XACKDEL for one id.
const (
	entryMissing = -1
	entryDeleted = 1
	entryNeeded  = 2
)

// references says what a deletion does with an entry that a group still needs.
type references uint8

const (
	keepReferences   references = iota + 1 // delete it, and leave it pending
	deleteReferences                       // delete it, and acknowledge it in all groups
	onlyAcknowledged                       // keep it
)

// parseReferences returns 0 for any other word.
func parseReferences(word []byte) references {
	names := []string{"keepref", "delref", "acked"}
	return references(1 + slices.IndexFunc(names, func(name string) bool { return equalFold(word, name) }))
}

// deletion is a running XDELEX, XACKDEL or trim.
type deletion struct {
	rule         references
	first, count int // of the ids among the arguments

	s      *stream
	acking *group   // XACKDEL's
	groups []*group // all that the rule is about, and acking
	// released is about the size that the acknowledgements have in the event.
	released int
}

func runXDelEx(c *Context) error  { return c.deleteEntries(false) }
func runXAckDel(c *Context) error { return c.deleteEntries(true) }

// deleteEntries runs XDELEX, or with acks XACKDEL.
func (c *Context) deleteEntries(acks bool) error {
	s, ok, err := c.lookStream(c.Args[1])
	if !ok {
		return err
	}
	d, exists, options := deletion{s: s}, s.live, 2
	if acks {
		options++
		if d.acking, exists, err = c.lookGroup(s, c.Args[2]); err != nil {
			return err
		}
	}
	if problem := d.parse(c.Args, options); problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	if !c.batchFits(d.count) {
		return nil
	}
	results := slices.Repeat([]int64{entryMissing}, d.count)
	if exists {
		if ok, err = c.deleteAll(&d, results); !ok {
			return err
		}
	}
	c.Reply.Array(len(results))
	for _, result := range results {
		c.Reply.Int(result)
	}
	return nil
}

// parse parses the options from args[i] on. problem is the error to reply, or "".
func (d *deletion) parse(args [][]byte, i int) (problem string) {
	for ; i < len(args); i++ {
		switch {
		case d.rule == 0 && parseReferences(args[i]) != 0:
			d.rule = parseReferences(args[i])
		case equalFold(args[i], "ids") && i+1 < len(args):
			n, ok := ParseInt(args[i+1])
			if !ok || n < 1 {
				return errIDCount
			}
			if d.first = i + 2; n > int64(len(args)-d.first) {
				return errIDsTooFew
			}
			d.count = int(n)
			i += 1 + d.count
		default:
			return ErrSyntax
		}
	}
	return ""
}

// deleteAll sets the result for each id, and emits the changes. If ok is false without an error, it has
// replied one.
func (c *Context) deleteAll(d *deletion, results []int64) (ok bool, err error) {
	if err := c.findGroups(d); err != nil {
		return false, err
	}
	for i := range results {
		id, ok := c.idArg(d.first + i)
		if !ok {
			return false, nil
		}
		if results[i], err = c.deleteOne(d, id); err != nil {
			return false, err
		}
		if d.released > c.limits().Event {
			c.Reply.Error(errReferences)
			return false, nil
		}
	}
	if err := c.endDeletion(d); err != nil {
		return false, err
	}
	c.emitStream(d.s)
	return true, nil
}

// endDeletion writes the groups' rows, and finds the first entry again.
func (c *Context) endDeletion(d *deletion) error {
	for _, g := range d.groups {
		if err := c.writeGroup(g); err != nil {
			return err
		}
	}
	return c.settleFirst(d.s)
}

// findGroups reads the groups that the deletion has to look at.
func (c *Context) findGroups(d *deletion) error {
	if d.acking != nil {
		d.groups = append(d.groups, d.acking)
	}
	if d.rule != deleteReferences && d.rule != onlyAcknowledged {
		return nil
	}
	return c.View.Elements(d.s.key, &d.s.Meta, prefixed(groupSub(nil)), func(sub []byte, e *Element) bool {
		if d.acking == nil || !bytes.Equal(sub, d.acking.row.sub) {
			r := d.s.add(c.hold(sub), c.hold(e.Value))
			r.exists, r.changed = true, false
			d.groups = append(d.groups, parseGroup(d.s, r))
		}
		return true
	})
}

// deleteOne returns the reply for one id. XACKDEL counts an entry that its group had pending as deleted,
// even if it was gone before.
func (c *Context) deleteOne(d *deletion, id event.StreamID) (result int64, err error) {
	if d.acking != nil {
		if was, err := c.acknowledge(d, d.acking, id); err != nil || !was {
			return entryMissing, err
		}
	}
	if needed, err := c.resolveReferences(d, id); err != nil || needed {
		return entryNeeded, err
	}
	existed, err := c.deleteEntry(d.s, id)
	if existed || d.acking != nil {
		return entryDeleted, err
	}
	return entryMissing, err
}

// resolveReferences applies the rule to the groups, and reports whether the entry has to stay.
func (c *Context) resolveReferences(d *deletion, id event.StreamID) (needed bool, err error) {
	for _, g := range d.groups {
		switch d.rule {
		case deleteReferences:
			_, err = c.acknowledge(d, g, id)
		case onlyAcknowledged:
			if needed = compareIDs(g.last, id) < 0; !needed {
				needed, err = c.isPending(g, id)
			}
		}
		if err != nil || needed {
			return needed, err
		}
	}
	return false, nil
}

// acknowledge releases an entry in a group, and reports whether it was pending there.
func (c *Context) acknowledge(d *deletion, g *group, id event.StreamID) (was bool, err error) {
	if was, err = c.isPending(g, id); !was {
		return false, err
	}
	const rowsOfEntry = 80 // bytes, without the group's name
	d.released += rowsOfEntry + 2*len(g.name)
	return true, c.releaseAll(g, []event.StreamID{id})
}

// isPending reports whether a group has an entry pending. Unlike delivery it keeps no row, as there may
// be one for each pair of group and id.
func (c *Context) isPending(g *group, id event.StreamID) (bool, error) {
	if g.pending == 0 || compareIDs(id, g.lowest) < 0 {
		return false, nil
	}
	sub := rdb.AppendRowID(g.pendingSub(), id)
	if r := g.s.rows[string(sub)]; r != nil {
		return len(r.value) > 0, nil
	}
	_, ok, err := c.View.Element(g.s.key, &g.s.Meta, sub)
	return ok && err == nil, err
}
