package command

import (
	"cmp"
	"math"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

func runXPending(c *Context) error {
	n := len(c.Args)
	if n != 3 && (n < 6 || n > 9) {
		c.Reply.Error(ErrSyntax)
		return nil
	}
	if n == 3 {
		return c.summarizePending()
	}
	minIdle, at, ok := int64(0), 3, true
	if equalFold(c.Args[3], "idle") {
		if minIdle, ok = c.intArg(4); !ok {
			return nil
		}
		if at = 5; n < 8 {
			c.Reply.Error(ErrSyntax)
			return nil
		}
	}
	count, ok := c.intArg(at + 2)
	if !ok {
		return nil
	}
	from, ok := c.startArg(at)
	if !ok {
		return nil
	}
	to, ok := c.endArg(at + 1)
	if !ok {
		return nil
	}
	g, ok, err := c.neededGroup()
	if !ok {
		return err
	}
	var of *consumer
	if at+3 < n {
		if of, err = c.consumer(g, c.Args[at+3], false); err != nil || of == nil || of.hidden() {
			c.Reply.Array(0)
			return err
		}
	}
	return c.replyPending(g, of, from, to, count, minIdle)
}

// summarizePending replies how many entries are pending, the first and last one, and the number of each
// consumer.
func (c *Context) summarizePending() error {
	g, ok, err := c.neededGroup()
	if !ok {
		return err
	}
	c.Reply.Array(4)
	c.Reply.Int(g.pending)
	if g.pending == 0 {
		c.Reply.Null()
		c.Reply.Null()
		c.Reply.NullArray()
		return nil
	}
	in := Range{From: rdb.AppendRowID(g.pendingSub(), g.lowest), To: append(g.pendingSub(), 'g')}
	for _, in.Reverse = range []bool{false, true} {
		if err := c.View.Elements(g.s.key, &g.s.Meta, in, func(sub []byte, _ *Element) bool {
			c.replyID(rdb.RowID(sub))
			return false
		}); err != nil {
			return err
		}
	}
	all, err := c.consumers(g)
	if err != nil {
		return err
	}
	start, n := len(c.Reply.Buf), 0
	for _, one := range all {
		if one.pending > 0 {
			n++
			c.Reply.Array(2)
			c.Reply.Bulk(one.name)
			c.Reply.BulkString(strconv.FormatInt(one.pending, 10))
		}
	}
	c.arrayBefore(start, n)
	return nil
}

// replyPending replies pending entries with consumer, idle time and number of deliveries.
func (c *Context) replyPending(g *group, of *consumer, from, to event.StreamID, count, minIdle int64) error {
	start, n := len(c.Reply.Buf), 0
	if count > 0 {
		all, err := c.deliveries(g, of, from, to, func(d *delivery) bool { return c.Now-d.time >= minIdle }, count)
		if err != nil {
			return err
		}
		n = len(all)
		for i := range all {
			d := &all[i]
			c.Reply.Array(4)
			c.replyID(d.id)
			c.Reply.Bulk(d.consumer)
			c.Reply.Int(d.idle(c.Now))
			c.Reply.Int(d.count)
		}
	}
	c.arrayBefore(start, n)
	return nil
}

// deliveries returns at most count pending entries that wanted accepts: those of a consumer, or all of the
// group if it is nil.
func (c *Context) deliveries(g *group, of *consumer, from, to event.StreamID, wanted func(*delivery) bool, count int64) (all []delivery, err error) {
	if of != nil {
		return c.ownDeliveries(g, of, from, to, wanted, count)
	}
	err = c.visitPending(g, nil, from, to, func(id event.StreamID, value []byte) bool {
		d := delivery{id: id}
		if d.parse(value); wanted(&d) {
			d.consumer = c.hold(d.consumer)
			all = append(all, d)
		}
		return int64(len(all)) < count
	})
	return all, err
}

// pendingPage is the number of a consumer's ids that are read before the rows of their deliveries.
const pendingPage = 100

// ownDeliveries is deliveries for one consumer. It reads no more pages than it needs, because a consumer
// may have very many pending entries.
func (c *Context) ownDeliveries(g *group, of *consumer, from, to event.StreamID, wanted func(*delivery) bool, count int64) (all []delivery, err error) {
	for more := true; more; {
		var ids []event.StreamID
		err := c.visitPending(g, of, from, to, func(id event.StreamID, _ []byte) bool {
			ids = append(ids, id)
			return len(ids) < pendingPage
		})
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			d, err := c.delivery(g, id)
			if err != nil {
				return nil, err
			}
			if wanted(&d) {
				all = append(all, d)
			}
			if int64(len(all)) == count {
				return all, nil
			}
		}
		if more = len(ids) == pendingPage; more {
			from, more = nextID(ids[len(ids)-1])
		}
	}
	return all, nil
}

// consumers returns a group's consumers in the order of their names.
func (c *Context) consumers(g *group) (all []*consumer, err error) {
	prefix := g.consumersSub()
	err = c.View.Elements(g.s.key, &g.s.Meta, prefixed(prefix), func(sub []byte, e *Element) bool {
		if one := parseConsumer(c.hold(sub[len(prefix):]), &streamRow{value: e.Value}); !one.hidden() {
			all = append(all, one)
		}
		return true
	})
	return all, err
}

// groups returns a stream's groups in the order of their names.
func (c *Context) groups(s *stream) (all []*group, err error) {
	err = c.View.Elements(s.key, &s.Meta, prefixed([]byte{'g'}), func(sub []byte, e *Element) bool {
		all = append(all, parseGroup(s, &streamRow{sub: c.hold(sub), value: e.Value}))
		return true
	})
	return all, err
}

// describedStream reads the stream of a subcommand of XINFO. If the key is absent, it replies an error.
func (c *Context) describedStream() (s *stream, ok bool, err error) {
	s, ok, err = c.lookStream(c.Args[2])
	if ok && !s.live {
		c.Reply.Error(ErrNoKey)
		ok = false
	}
	return s, ok, err
}

func runXInfoConsumers(c *Context) error {
	s, ok, err := c.describedStream()
	if !ok {
		return err
	}
	g, ok, err := c.lookGroup(s, c.Args[3])
	if err != nil {
		return err
	}
	if !ok {
		c.noGroupOf(c.Args[3], c.Args[2])
		return nil
	}
	all, err := c.consumers(g)
	if err != nil {
		return err
	}
	c.Reply.Array(len(all))
	for _, one := range all {
		c.Reply.Map(4)
		c.field("name").Bulk(one.name)
		c.field("pending").Int(one.pending)
		c.field("idle").Int(max(c.Now-one.seen, 0))
		inactive := one.active
		if inactive >= 0 {
			inactive = c.Now - inactive
		}
		c.field("inactive").Int(inactive)
	}
	return nil
}

// field replies a field's name and returns the reply for its value.
func (c *Context) field(name string) *Reply {
	c.Reply.BulkString(name)
	return c.Reply
}

func (c *Context) idField(name string, id event.StreamID) {
	c.Reply.BulkString(name)
	c.replyID(id)
}

func runXInfoGroups(c *Context) error {
	s, ok, err := c.describedStream()
	if !ok {
		return err
	}
	all, err := c.groups(s)
	if err != nil {
		return err
	}
	c.Reply.Array(len(all))
	for _, g := range all {
		consumers, err := c.consumers(g)
		if err != nil {
			return err
		}
		c.Reply.Map(6)
		c.field("name").Bulk(g.name)
		c.field("consumers").Int(int64(len(consumers)))
		c.field("pending").Int(g.pending)
		c.idField("last-delivered-id", g.last)
		c.replyProgress(g)
	}
	return nil
}

// replyProgress replies how many entries a group has read and how many it hasn't.
func (c *Context) replyProgress(g *group) {
	s, read := g.s, g.read
	if c.field("entries-read"); read == unknownRead {
		c.Reply.Null()
	} else {
		c.Reply.Int(read)
	}
	if s.added > 0 && (read == unknownRead || s.hasGaps(g.last)) {
		read = s.distance(g.last)
	}
	switch c.field("lag"); {
	case !s.counted() && compareIDs(g.last, s.last) < 0:
		c.Reply.Null()
	case s.added == 0 || s.length == 0:
		c.Reply.Int(0)
	case s.trimmedPast(g.last) && s.trimmedPast(s.maxDeleted):
		c.Reply.Int(int64(s.length))
	case read == unknownRead:
		c.Reply.Null()
	default:
		c.Reply.Int(int64(s.added) - read)
	}
}

// fullCount is the default COUNT of XINFO STREAM FULL.
const fullCount = 10

func runXInfoStream(c *Context) error {
	s, ok, err := c.describedStream()
	if !ok {
		return err
	}
	full, count := len(c.Args) > 3, int64(fullCount)
	if full {
		if n := len(c.Args); n != 4 && n != 6 || !equalFold(c.Args[3], "full") || n == 6 && !equalFold(c.Args[4], "count") {
			c.subcommandSyntax("XINFO")
			return nil
		}
		if len(c.Args) == 6 {
			if count, ok = c.intArg(5); !ok {
				return nil
			}
			if count < 0 {
				count = fullCount
			}
		}
	}
	groups, err := c.groups(s)
	if err != nil {
		return err
	}
	c.Reply.Map(10 - int(oneIf(full)))
	nodes := int64((s.length + nodeEntries - 1) / nodeEntries)
	c.field("length").Int(int64(s.length))
	c.field("radix-tree-keys").Int(nodes)
	c.field("radix-tree-nodes").Int(nodes + 1)
	c.idField("last-generated-id", s.last)
	c.idField("max-deleted-entry-id", s.maxDeleted)
	c.field("entries-added").Int(int64(s.added))
	c.idField("recorded-first-entry-id", s.first)
	if full {
		c.field("entries")
		if err := c.replyEntries(s, s.entryRange(s.first, s.last), count); err != nil {
			return err
		}
		c.field("groups").Array(len(groups))
		for _, g := range groups {
			if err := c.replyGroup(g, count); err != nil {
				return err
			}
		}
		return nil
	}
	c.field("groups").Int(int64(len(groups)))
	c.field("first-entry")
	if err := c.replyEdge(s, false); err != nil {
		return err
	}
	c.field("last-entry")
	return c.replyEdge(s, true)
}

// replyEdge replies the first or last entry, or null.
func (c *Context) replyEdge(s *stream, last bool) error {
	in := s.entryRange(s.first, s.last)
	in.Reverse = last
	if s.length == 0 {
		c.Reply.Null()
	}
	return c.visitEntries(s, in, func(sub []byte, e *Element) bool {
		id, _ := event.ParseSub(sub)
		c.replyEntry(id, e.Value)
		return false
	})
}

// replyGroup replies a group with its consumers, and at most count pending entries of each.
func (c *Context) replyGroup(g *group, count int64) error {
	count = cmp.Or(count, math.MaxInt64)
	all := func(*delivery) bool { return true }
	consumers, err := c.consumers(g)
	if err != nil {
		return err
	}
	pending, err := c.deliveries(g, nil, event.StreamID{}, maxID, all, count)
	if err != nil {
		return err
	}
	c.Reply.Map(7)
	c.field("name").Bulk(g.name)
	c.idField("last-delivered-id", g.last)
	c.replyProgress(g)
	c.field("pel-count").Int(g.pending)
	c.field("pending").Array(len(pending))
	for i := range pending {
		c.Reply.Array(4)
		c.replyID(pending[i].id)
		c.Reply.Bulk(pending[i].consumer)
		c.Reply.Int(pending[i].time)
		c.Reply.Int(pending[i].count)
	}
	c.field("consumers").Array(len(consumers))
	for _, one := range consumers {
		if pending, err = c.deliveries(g, one, event.StreamID{}, maxID, all, count); err != nil {
			return err
		}
		c.Reply.Map(5)
		c.field("name").Bulk(one.name)
		c.field("seen-time").Int(one.seen)
		c.field("active-time").Int(one.active)
		c.field("pel-count").Int(one.pending)
		c.field("pending").Array(len(pending))
		for i := range pending {
			c.Reply.Array(3)
			c.replyID(pending[i].id)
			c.Reply.Int(pending[i].time)
			c.Reply.Int(pending[i].count)
		}
	}
	return nil
}
