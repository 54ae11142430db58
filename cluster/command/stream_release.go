package command

import (
	"cmp"
	"math"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// XNACK gives pending entries back, and XREADGROUP with CLAIM takes those and other idle ones.
//
// Every pending entry has a consumer here. A released one belongs to the consumer with the empty name, and has
// the time of delivery 0, so that it is idle for long enough for any claim. Replies hide that consumer until a
// client uses its name.

// hidden reports whether the consumer only holds released entries.
func (one *consumer) hidden() bool { return len(one.name) == 0 && one.seen == 0 }

// idle returns the ms since the delivery, or -1 for a released entry.
func (d *delivery) idle(now int64) int64 {
	if len(d.consumer) == 0 && d.time == 0 {
		return -1
	}
	return max(now-d.time, 0)
}

// releasing holds the arguments of XNACK.
type releasing struct {
	ids    []event.StreamID
	silent bool  // the last delivery doesn't count
	count  int64 // the new number of deliveries, or -1
	force  bool
}

// releaseOptions parses the arguments after the group. It replies any error.
func (c *Context) releaseOptions() (q releasing, ok bool) {
	fail := func(text string) (releasing, bool) {
		c.Reply.Error(text)
		return q, false
	}
	q.count, q.silent = -1, equalFold(c.Args[3], "silent")
	if equalFold(c.Args[3], "fatal") {
		q.count = math.MaxInt64
	} else if !q.silent && !equalFold(c.Args[3], "fail") {
		return fail("ERR mode must be SILENT, FAIL, or FATAL")
	}
	first, n := 0, int64(0)
	for i := 4; i < len(c.Args); i++ {
		switch arg, more := c.Args[i], i+1 < len(c.Args); {
		case equalFold(arg, "ids") && more:
			if n, ok = ParseInt(c.Args[i+1]); !ok || n < 1 {
				return fail("ERR numids must be a positive integer")
			}
			if first = i + 2; n > int64(len(c.Args)-first) {
				return fail("ERR number of IDs doesn't match numids")
			}
			i += 1 + int(n)
		case equalFold(arg, "force"):
			q.force = true
		case equalFold(arg, "retrycount") && more:
			i++
			if q.count, ok = c.intArg(i); !ok {
				return q, false
			}
			if q.count < 0 {
				return fail("ERR Invalid RETRYCOUNT value, must be >= 0")
			}
		default:
			return fail(oneLine("ERR Unrecognized XNACK option '" + cString(arg) + "'"))
		}
	}
	if n == 0 {
		return fail("ERR syntax error, expected IDS keyword")
	}
	q.ids, ok = make([]event.StreamID, n), c.batchFits(int(n))
	for i := 0; i < len(q.ids) && ok; i++ {
		q.ids[i], ok = c.idArg(first + i)
	}
	return q, ok
}

func runXNack(c *Context) error {
	g, ok, err := c.neededGroup()
	if !ok {
		return err
	}
	q, ok := c.releaseOptions()
	if !ok {
		return nil
	}
	n := int64(0)
	for _, id := range q.ids {
		released, err := c.giveBack(g, &q, id)
		if err != nil {
			return err
		}
		if released {
			n++
		}
	}
	c.Reply.Int(n)
	return c.saveGroup(g)
}

// giveBack releases an entry that is pending, or with FORCE one that exists.
func (c *Context) giveBack(g *group, q *releasing, id event.StreamID) (released bool, err error) {
	d, err := c.delivery(g, id)
	if err != nil {
		return false, err
	}
	if d.consumer == nil {
		if entry, err := c.entry(g.s, id); err != nil || !q.force || len(entry.value) == 0 {
			return false, err
		}
	}
	nobody, err := c.consumer(g, []byte{}, true)
	if err != nil {
		return false, err
	}
	if nobody.isNew {
		nobody.seen = 0
	}
	if d.time = 0; q.count >= 0 {
		d.count = q.count
	} else if q.silent {
		d.count = max(d.count-1, 0)
	}
	return true, c.deliver(g, nobody, id, &d)
}

// idleEntries returns at most so many existing entries that have been pending for the time of CLAIM, the longest
// first. It reads all pending entries. If the command has to wait, it runs again when the next one is due.
func (c *Context) idleEntries(q *reading, g *group, most int64) (idle []delivery, err error) {
	if !q.claims {
		return nil, nil
	}
	err = c.visitPending(g, nil, event.StreamID{}, maxID, func(id event.StreamID, value []byte) bool {
		d := delivery{id: id}
		if d.parse(value); d.time != 0 && c.Now-d.time < q.minIdle {
			q.nextIdle = min(cmp.Or(q.nextIdle, longestRecheck), q.minIdle-max(c.Now-d.time, 0))
			return true
		}
		idle = append(idle, delivery{id: id, time: d.time})
		return c.Reply.Hold(heldOverhead)
	})
	if err = cmp.Or(err, c.Reply.Err()); err != nil {
		return nil, err
	}
	slices.SortStableFunc(idle, func(a, b delivery) int { return cmp.Compare(a.time, b.time) })
	existing := idle[:0]
	for i := 0; i < len(idle) && int64(len(existing)) < most; i++ {
		entry, err := c.entry(g.s, idle[i].id)
		if err != nil {
			return nil, err
		}
		if len(entry.value) > 0 {
			existing = append(existing, idle[i])
		}
	}
	return existing, nil
}

// deliverClaiming delivers idle entries and then unread ones, at most so many. Each comes with its idle time and
// the number of its earlier deliveries.
func (c *Context) deliverClaiming(q *reading, g *group, to *consumer, u *unread, most int64) error {
	idle, err := c.idleEntries(q, g, most)
	if err != nil {
		return err
	}
	u.ids = u.ids[:min(len(u.ids), int(most)-len(idle))]
	c.Reply.Array(len(idle) + len(u.ids))
	reply := func(id event.StreamID, idleFor, count int64) error {
		entry, err := c.entry(g.s, id)
		if err == nil {
			c.Reply.Array(4)
			c.replyIDAndFields(id, entry.value)
			c.Reply.Int(idleFor)
			c.Reply.Int(count)
		}
		return err
	}
	for i := range idle {
		d, err := c.delivery(g, idle[i].id)
		if err == nil {
			err = reply(d.id, max(c.Now-d.time, 0), d.count)
		}
		if d.time, to.active = c.Now, c.Now; err == nil {
			d.countDelivery()
			err = c.deliver(g, to, d.id, &d)
		}
		if err != nil {
			return err
		}
	}
	for _, id := range u.ids {
		if err := reply(id, 0, 0); err != nil {
			return err
		}
	}
	return c.takeFresh(q, g, to, u)
}

// countDelivery counts one more delivery. XNACK FATAL has set the greatest number, which stays.
func (d *delivery) countDelivery() { d.count = min(d.count, math.MaxInt64-1) + 1 }
