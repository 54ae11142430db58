package command

import (
	"cmp"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

const (
	errGroupList = "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
	errGroupFrom = "ERR The %[1]s ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, " +
		"or use the > ID to get new messages. The %[1]s ID would just return an empty result set."
)

// runXReadGroup delivers entries to a consumer.
func runXReadGroup(c *Context) error {
	q, problem := parseReading(c.Args)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	if len(q.consumer) > c.limits().SubKey {
		c.Reply.Error(ErrSubKeySize)
		return nil
	}
	fresh, from := make([]bool, len(q.keys)), make([]event.StreamID, len(q.keys))
	for i, key := range q.keys {
		s, ok, err := c.streamOf(&q, i)
		if !ok {
			return err
		}
		if _, ok, err = c.groupOf(&q, s); err != nil {
			return err
		}
		if !ok {
			c.noGroup(key, q.group, " in XREADGROUP with GROUP option")
			return nil
		}
		switch arg := q.first + len(q.keys) + i; string(c.Args[arg]) {
		case ">":
			fresh[i] = true
		case streamFromNow, streamNewest:
			c.Reply.Error(fmt.Sprintf(errGroupFrom, c.Args[arg]))
			return nil
		default:
			if from[i], ok = c.idArg(arg); !ok {
				return nil
			}
		}
	}
	var next unread
	most := c.mostDelivered(&q)
	takenBy := map[string]int64{} // entries for the same key further left
	found := func(i int, s *stream) (bool, error) {
		if !fresh[i] {
			return true, nil
		}
		taken := takenBy[string(q.keys[i])]
		if i < len(q.keys)-1 {
			takenBy[string(q.keys[i])] += most
		}
		g, _, err := c.groupOf(&q, s)
		if err == nil {
			next, err = c.unread(g, taken+most)
		}
		if err != nil || int64(len(next.ids)) > taken {
			return err == nil, err
		}
		idle, err := c.idleEntries(&q, g, taken+1)
		return int64(len(idle)) > taken, err
	}
	served := make([]bool, len(q.keys))
	err := c.read(&q, found, func(i int, s *stream) error {
		served[i] = true
		g, _, err := c.groupOf(&q, s)
		if err != nil {
			return err
		}
		to, err := c.consumer(g, q.consumer, true)
		if err != nil {
			return err
		}
		to.seen = c.Now
		if fresh[i] && next.of != s { // the command has looked at other keys since
			if next, err = c.unread(g, most); err != nil {
				return err
			}
		}
		switch {
		case !fresh[i]:
			err = c.deliverAgain(&q, g, to, from[i])
		case q.claims:
			err = c.deliverClaiming(&q, g, to, &next, most)
		default:
			err = cmp.Or(c.replyUnread(g, &next), c.takeFresh(&q, g, to, &next))
		}
		if err != nil {
			return err
		}
		return c.saveGroup(g)
	})
	for i := 0; i < len(q.keys) && err == nil; i++ {
		if !served[i] {
			err = c.deliverNothing(&q, i)
		}
	}
	return err
}

// longestRecheck bounds Block.Recheck, in ms, so that it fits a time.Duration.
const longestRecheck = 3_600_000

// deliverNothing ends XREADGROUP for a stream without new entries. It creates the consumer. One that
// exists keeps its seen time, because otherwise each empty poll would be an event.
func (c *Context) deliverNothing(q *reading, i int) error {
	s, _, err := c.streamOf(q, i)
	if err != nil {
		return err
	}
	if c.Block.Wanted && q.nextIdle != 0 {
		c.Block.Recheck = min(q.nextIdle, cmp.Or(c.Block.Recheck, longestRecheck))
	}
	if c.Block.Wanted && s.ExpireAt != 0 {
		c.Block.Recheck = min(s.ExpireAt-c.Now+1, cmp.Or(c.Block.Recheck, longestRecheck))
	}
	g, _, err := c.groupOf(q, s)
	if err != nil {
		return err
	}
	one, err := c.consumer(g, q.consumer, true)
	if err != nil || !one.isNew {
		return err
	}
	return c.saveGroup(g)
}

// mostDelivered returns the number of entries that one XREADGROUP delivers at most. They must fit into
// an event, so it is bounded even without COUNT. The client gets the rest with its next call.
func (c *Context) mostDelivered(q *reading) int64 {
	most := c.mostPending(q.group, q.consumer, len(q.keys))
	if q.count == 0 {
		return most
	}
	return min(q.count, most)
}

// unread holds the next entries of a stream that a group hasn't read.
type unread struct {
	of  *stream
	ids []event.StreamID
	// values are the contents of the first countBytes. They save a second look at the usual few.
	values [][]byte
}

// unread finds the next entries that a group hasn't read, at most so many.
func (c *Context) unread(g *group, most int64) (u unread, err error) {
	u.of = g.s
	if compareIDs(g.s.last, g.last) <= 0 {
		return u, nil
	}
	known := &c.upcoming
	if u, ok, err := known.take(c, g, most); ok || err != nil {
		return u, err
	}
	ahead, size := known.begin(g.s, most), 0
	err = c.visitEntries(g.s, g.s.after(g.last), func(sub []byte, e *Element) bool {
		id, _ := event.ParseSub(sub)
		if int64(len(u.ids)) == most {
			known.ids = append(known.ids, versionedID{id, e.Version})
			return len(known.ids) < ahead
		}
		known.after = id
		u.ids = append(u.ids, id)
		if size += len(e.Value); size <= countBytes {
			u.values = append(u.values, c.hold(e.Value))
		}
		return int64(len(u.ids)) < most || ahead > 0
	})
	return u, err
}

// replyUnread replies the entries.
func (c *Context) replyUnread(g *group, u *unread) error {
	if len(u.values) < len(u.ids) {
		return c.replyEntries(g.s, g.s.after(g.last), int64(len(u.ids)))
	}
	c.Reply.Array(len(u.ids))
	for i, id := range u.ids {
		c.replyEntry(id, u.values[i])
	}
	return nil
}

// takeFresh notes the delivery of entries that the group hasn't read yet.
func (c *Context) takeFresh(q *reading, g *group, to *consumer, u *unread) error {
	for _, id := range u.ids {
		g.advance(id)
		if q.noAck {
			continue
		}
		d, err := c.delivery(g, id)
		if err != nil {
			return err
		}
		d.time, d.count = c.Now, 1
		if err := c.deliver(g, to, id, &d); err != nil {
			return err
		}
		to.active = c.Now
	}
	return nil
}

// advance notes that the group has read the next entry.
func (g *group) advance(id event.StreamID) {
	switch s := g.s; {
	case g.read != unknownRead && !s.trimmedPast(g.last) && !s.hasGaps(g.last):
		g.read++
	case s.added > 0:
		g.read = s.distance(id)
	}
	g.last = id
}

// trimmedPast reports whether the stream begins after an id. Entries in between may have been trimmed
// unread, so a group's count of read entries doesn't tell its place.
func (s *stream) trimmedPast(id event.StreamID) bool { return compareIDs(id, s.first) < 0 }

// hasGaps reports whether XDEL may have removed an entry from an id on.
func (s *stream) hasGaps(from event.StreamID) bool {
	return s.length > 0 && s.maxDeleted != event.StreamID{} && compareIDs(from, s.maxDeleted) <= 0
}

// distance returns how many entries were ever added up to an id, or unknownRead. It equals Redis's
// estimate, from which XINFO computes a group's lag.
func (s *stream) distance(id event.StreamID) int64 {
	last, first := compareIDs(id, s.last), compareIDs(id, s.first)
	switch {
	case s.added == 0:
		return 0
	case s.length == 0 && last <= 0, last == 0:
		return int64(s.added)
	case last > 0 || s.maxDeleted != event.StreamID{} && compareIDs(s.maxDeleted, s.first) >= 0:
		return unknownRead
	case first < 0:
		return int64(s.added - s.length)
	case first == 0:
		return int64(s.added - s.length + 1)
	}
	return unknownRead
}

// deliverAgain delivers the consumer's pending entries after an id once more.
func (c *Context) deliverAgain(q *reading, g *group, to *consumer, from event.StreamID) error {
	var ids []event.StreamID
	most := c.mostDelivered(q)
	if next, ok := nextID(from); ok {
		err := c.visitPending(g, to, next, maxID, func(id event.StreamID, _ []byte) bool {
			ids = append(ids, id)
			return int64(len(ids)) < most
		})
		if err != nil {
			return err
		}
	}
	c.Reply.Array(len(ids))
	for _, id := range ids {
		there, err := c.replyIfThere(g.s, id)
		if err != nil || !there {
			if err != nil {
				return err
			}
			c.Reply.Array(2)
			c.replyID(id)
			c.Reply.NullArray()
			continue
		}
		d, err := c.delivery(g, id)
		if err != nil {
			return err
		}
		d.time = c.Now
		d.countDelivery()
		if err := c.deliver(g, to, id, &d); err != nil {
			return err
		}
	}
	return nil
}

// replyIfThere replies an entry if it still exists.
func (c *Context) replyIfThere(s *stream, id event.StreamID) (there bool, err error) {
	entry, err := c.entry(s, id)
	if err != nil || len(entry.value) == 0 {
		return false, err
	}
	c.replyEntry(id, entry.value)
	return true, nil
}

// visitPending visits the pending entries from one id to another one: those of a consumer, or all of the
// group if it is nil. value is the row's, and empty for a consumer's entries.
func (c *Context) visitPending(g *group, of *consumer, from, to event.StreamID, visit func(id event.StreamID, value []byte) bool) error {
	prefix := g.pendingSub()
	if of != nil {
		prefix = g.ownedSub(of.name)
	}
	if compareIDs(from, g.lowest) < 0 {
		from = g.lowest
	}
	if g.pending == 0 || compareIDs(from, to) > 0 {
		return nil
	}
	in := Range{From: rdb.AppendRowID(prefix, from), To: append(rdb.AppendRowID(prefix[:len(prefix):len(prefix)], to), 0)}
	return c.View.Elements(g.s.key, &g.s.Meta, in, func(sub []byte, e *Element) bool { return visit(rdb.RowID(sub), e.Value) })
}

func runXAck(c *Context) error {
	s, ok, err := c.lookStream(c.Args[1])
	if !ok {
		return err
	}
	g, ok, err := c.lookGroup(s, c.Args[2])
	if err != nil {
		return err
	}
	if !ok {
		c.Reply.Int(0)
		return nil
	}
	ids, ok := c.idArgs(3)
	if !ok {
		return nil
	}
	before := g.pending
	if err := c.releaseAll(g, ids); err != nil {
		return err
	}
	c.Reply.Int(before - g.pending)
	if g.pending == before {
		return nil
	}
	return c.saveGroup(g)
}
