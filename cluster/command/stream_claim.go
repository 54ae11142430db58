package command

import (
	"errors"
	"math"
	"slices"

	"github.com/tidwall/redcon"

	"github.com/zankv/zankv/cdc/event"
)

// claim takes over pending entries for a consumer.
type claim struct {
	g              *group
	to             *consumer
	minIdle        int64
	time           int64 // the new time of delivery
	count          int64 // the new number of deliveries; -1: one more
	force, justIDs bool
	lastID         event.StreamID
}

// options parses the options of XCLAIM from Args[i] on. It replies any error.
func (m *claim) options(c *Context, i int) (ok bool) {
	m.time, m.count = -1, -1
	for ; i < len(c.Args); i++ {
		arg, more := c.Args[i], i+1 < len(c.Args)
		number := func(text string) (n int64, ok bool) {
			i++
			if n, ok = ParseInt(c.Args[i]); !ok {
				c.Reply.Error(text)
			}
			return n, ok
		}
		ok = true
		switch {
		case equalFold(arg, "force"):
			m.force = true
		case equalFold(arg, "justid"):
			m.justIDs = true
		case equalFold(arg, "idle") && more:
			m.time, ok = number("ERR Invalid IDLE option argument for XCLAIM")
			m.time = c.Now - m.time
		case equalFold(arg, "time") && more:
			m.time, ok = number("ERR Invalid TIME option argument for XCLAIM")
		case equalFold(arg, "retrycount") && more:
			m.count, ok = number("ERR Invalid RETRYCOUNT option argument for XCLAIM")
		case equalFold(arg, "lastid") && more:
			i++
			m.lastID, ok = c.idArg(i)
		default:
			c.Reply.Error(oneLine("ERR Unrecognized XCLAIM option '" + cString(arg) + "'"))
			ok = false
		}
		if !ok {
			return false
		}
	}
	if m.time < 0 || m.time > c.Now {
		m.time = c.Now
	}
	return true
}

// minIdleArg parses the shortest time since the last delivery.
func (c *Context) minIdleArg() (ms int64, ok bool) {
	ms, ok = ParseInt(c.Args[4])
	if !ok {
		name := "XCLAIM"
		if c.Spec.Name == "xautoclaim" {
			name = "XAUTOCLAIM"
		}
		c.Reply.Error(errClaimMinIdle + name)
	}
	return max(ms, 0), ok
}

func runXClaim(c *Context) error {
	g, ok, err := c.neededGroup()
	if !ok || !c.subKeysFit(3, len(c.Args)) {
		return err
	}
	m := claim{g: g}
	if m.minIdle, ok = c.minIdleArg(); !ok {
		return nil
	}
	var ids []event.StreamID
	i := 5
	for ; i < len(c.Args); i++ {
		id, ok := parseID(c.Args[i], 0)
		if !ok {
			break
		}
		ids = append(ids, id)
	}
	if !m.options(c, i) || !c.batchFits(len(ids)) {
		return nil
	}
	if m.to, err = c.consumer(g, c.Args[3], true); err != nil {
		return err
	}
	m.to.seen = c.Now
	if compareIDs(m.lastID, g.last) > 0 {
		if c.NoExpiry { // Redis 7.0 replicates each read as such a claim, without the count of read entries
			g.advance(m.lastID)
		}
		g.last = m.lastID
	}
	start, n := len(c.Reply.Buf), 0
	for _, id := range ids {
		_, taken, err := m.take(c, id)
		if err != nil {
			return err
		}
		if taken {
			n++
		}
	}
	c.arrayBefore(start, n)
	return c.saveGroup(g)
}

// take claims an entry, if it is idle for long enough, and replies it. there says whether the entry still
// exists in the stream. If it doesn't, it isn't pending any more.
func (m *claim) take(c *Context, id event.StreamID) (there, taken bool, err error) {
	d, err := c.delivery(m.g, id)
	if err != nil {
		return false, false, err
	}
	entry, err := c.entry(m.g.s, id)
	if err != nil || len(entry.value) == 0 {
		return false, false, errors.Join(err, c.release(m.g, id, &d))
	}
	switch {
	case d.consumer == nil && !m.force, d.consumer != nil && m.minIdle > 0 && c.Now-d.time < m.minIdle:
		return true, false, nil
	case d.consumer == nil:
		d.count = 1
	}
	d.time = m.time
	switch {
	case m.count >= 0:
		d.count = m.count
	case !m.justIDs:
		d.countDelivery()
	}
	if m.justIDs {
		c.replyID(id)
	} else {
		c.replyEntry(id, entry.value)
	}
	m.to.active = c.Now
	return true, true, c.deliver(m.g, m.to, id, &d)
}

const (
	errAutoClaimCount = "ERR COUNT must be > 0"
	// claimCount is the default COUNT of XAUTOCLAIM. It looks at most at claimAttempts as many entries.
	claimCount    = 100
	claimAttempts = 10
)

func runXAutoClaim(c *Context) error {
	m := claim{time: c.Now, count: -1}
	from, count, ok := m.autoOptions(c)
	if !ok || !c.subKeysFit(3, len(c.Args)) {
		return nil
	}
	g, ok, err := c.neededGroup()
	if !ok {
		return err
	}
	m.g, count = g, min(count, c.mostPending(g.name, c.Args[3], 1))
	if m.to, err = c.consumer(g, c.Args[3], true); err != nil {
		return err
	}
	m.to.seen = c.Now
	attempts := int(count) * claimAttempts
	var ids []event.StreamID
	err = c.visitPending(g, nil, from, maxID, func(id event.StreamID, _ []byte) bool {
		ids = append(ids, id)
		return len(ids) <= attempts
	})
	if err != nil {
		return err
	}
	start, n, next := len(c.Reply.Buf), 0, event.StreamID{}
	var deleted []event.StreamID
	for i, id := range ids {
		if count == 0 || i == attempts {
			next = id
			break
		}
		there, taken, err := m.take(c, id)
		if err != nil {
			return err
		}
		if !there {
			deleted = append(deleted, id)
		}
		if taken {
			n++
		}
		if taken || !there {
			count--
		}
	}
	c.arrayBefore(start, n)
	var text [41]byte
	head := Reply{}
	head.Array(3)
	head.Bulk(next.Append(text[:0]))
	c.Reply.Buf = slices.Insert(c.Reply.Buf, start, head.Buf...)
	c.Reply.Array(len(deleted))
	for _, id := range deleted {
		c.replyID(id)
	}
	return c.saveGroup(g)
}

// autoOptions parses the arguments of XAUTOCLAIM after the consumer. It replies any error.
func (m *claim) autoOptions(c *Context) (from event.StreamID, count int64, ok bool) {
	if m.minIdle, ok = c.minIdleArg(); !ok {
		return from, 0, false
	}
	if from, ok = c.startArg(5); !ok {
		return from, 0, false
	}
	count = claimCount
	for i := 6; i < len(c.Args); i++ {
		switch {
		case equalFold(c.Args[i], "count") && i+1 < len(c.Args):
			i++
			if count, ok = ParseInt(c.Args[i]); !ok || count < 1 || count > math.MaxInt64/16 {
				c.Reply.Error(errAutoClaimCount)
				return from, 0, false
			}
		case equalFold(c.Args[i], "justid"):
			m.justIDs = true
		default:
			c.Reply.Error(ErrSyntax)
			return from, 0, false
		}
	}
	return from, count, true
}

// arrayBefore makes an array of n elements of the reply from start on.
func (c *Context) arrayBefore(start, n int) {
	var head [24]byte
	c.Reply.Buf = slices.Insert(c.Reply.Buf, start, redcon.AppendArray(head[:0], n)...)
}
