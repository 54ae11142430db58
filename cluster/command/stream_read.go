package command

import (
	"bytes"
	"cmp"

	"github.com/zankv/zankv/cdc/event"
)

func runXLen(c *Context) error {
	s, ok, err := c.lookStream(c.Args[1])
	if ok {
		c.Reply.Int(int64(s.length))
	}
	return err
}

func runXRange(c *Context) error    { return c.xrange(2, 3, false) }
func runXRevRange(c *Context) error { return c.xrange(3, 2, true) }

// xrange replies the entries from the id Args[first] to Args[last].
func (c *Context) xrange(first, last int, reverse bool) error {
	from, ok := c.startArg(first)
	if !ok {
		return nil
	}
	to, ok := c.endArg(last)
	if !ok {
		return nil
	}
	count := int64(-1)
	for i := 4; i < len(c.Args); i += 2 {
		if !equalFold(c.Args[i], "count") || i+1 == len(c.Args) {
			c.Reply.Error(ErrSyntax)
			return nil
		}
		if count, ok = c.intArg(i + 1); !ok {
			return nil
		}
		count = max(count, 0)
	}
	s, ok, err := c.lookStream(c.Args[1])
	switch {
	case !ok:
		return err
	case !s.live:
		c.Reply.Array(0)
		return nil
	case count == 0:
		c.Reply.NullArray()
		return nil
	}
	in := s.entryRange(from, to)
	in.Reverse = reverse
	return c.replyEntries(s, in, max(count, 0))
}

// replyEntry replies an entry: its id, and its fields and values.
func (c *Context) replyEntry(id event.StreamID, value []byte) {
	c.Reply.Array(2)
	c.replyIDAndFields(id, value)
}

func (c *Context) replyIDAndFields(id event.StreamID, value []byte) {
	c.replyID(id)
	n := 0
	for rest := value; len(rest) > 0; n++ {
		_, rest, _ = event.RowString(rest)
	}
	c.Reply.Array(n)
	for rest := value; len(rest) > 0; {
		var text []byte
		text, rest, _ = event.RowString(rest)
		c.Reply.Bulk(text)
	}
}

// replyEntries replies an array of entries, at most count of them if it isn't 0. It builds the first
// countBytes directly. If there are more entries, it counts the rest and then streams them.
func (c *Context) replyEntries(s *stream, in Range, count int64) error {
	start, n := len(c.Reply.Buf), int64(0)
	var rest []byte
	err := c.visitEntries(s, in, func(sub []byte, e *Element) bool {
		if len(c.Reply.Buf)-start >= countBytes {
			rest = bytes.Clone(sub)
			return false
		}
		id, _ := event.ParseSub(sub)
		c.replyEntry(id, e.Value)
		n++
		return n != count
	})
	if err != nil {
		return err
	}
	left := int64(0)
	if rest != nil {
		if in.Reverse {
			in.To = append(rest, 0)
		} else {
			in.From = rest
		}
		if err = c.visitEntries(s, in, func([]byte, *Element) bool { left++; return n+left != count }); err != nil {
			return err
		}
	}
	c.arrayBefore(start, int(n+left))
	if left == 0 {
		return nil
	}
	var gone error
	err = c.visitEntries(s, in, func(sub []byte, e *Element) bool {
		id, _ := event.ParseSub(sub)
		c.replyEntry(id, e.Value)
		left--
		gone = c.Reply.Part()
		return left > 0 && gone == nil
	})
	return cmp.Or(err, gone)
}

// visitEntries visits the entries in a range.
func (c *Context) visitEntries(s *stream, in Range, visit func(sub []byte, e *Element) bool) error {
	if !s.live || s.length == 0 || bytes.Compare(in.From, in.To) >= 0 {
		return nil
	}
	return c.View.Elements(s.key, &s.Meta, in, visit)
}

// after returns the range of the entries after an id.
func (s *stream) after(id event.StreamID) Range {
	next, ok := nextID(id)
	if !ok {
		return Range{From: afterEntries, To: afterEntries}
	}
	return s.entryRange(next, maxID)
}

// runXRead reads entries after given ids. XREAD of change events is the front end's.
func runXRead(c *Context) error {
	q, problem := parseReading(c.Args)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	q.anyType = c.Waited
	from := make([]event.StreamID, len(q.keys))
	for i := range q.keys {
		s, ok, err := c.streamOf(&q, i)
		if !ok {
			return err
		}
		switch arg := q.first + len(q.keys) + i; string(c.Args[arg]) {
		case streamFromNow:
			from[i] = s.last
			// When the command waits and is run again, it must begin here too.
			c.Args[arg] = s.last.Append(nil)
		case streamNewest:
			last, err := c.lastEntry(s)
			if err != nil {
				return err
			}
			from[i], _ = previousID(last) // without entries: the highest id, which nothing follows
		case ">":
			c.Reply.Error(errStreamGreater)
			return nil
		default:
			if from[i], ok = c.idArg(arg); !ok {
				return nil
			}
		}
	}
	found := func(i int, s *stream) (bool, error) { return c.hasAfter(s, from[i]) }
	return c.read(&q, found, func(i int, s *stream) error { return c.replyEntries(s, s.after(from[i]), q.count) })
}

// hasAfter reports whether a stream has an entry after an id.
func (c *Context) hasAfter(s *stream, id event.StreamID) (bool, error) {
	if s.length == 0 || compareIDs(s.last, id) <= 0 {
		return false, nil
	}
	last, err := c.lastEntry(s) // the last id may be above it
	return compareIDs(last, id) > 0, err
}

// read replies the streams in which found finds something. If there is none, it waits or replies null.
func (c *Context) read(q *reading, found func(i int, s *stream) (bool, error), reply func(i int, s *stream) error) error {
	var chosen []int
	for i := range q.keys {
		s, _, err := c.streamOf(q, i)
		if err == nil && s.live {
			var ok bool
			if ok, err = found(i, s); ok {
				chosen = append(chosen, i)
			}
		}
		if err != nil {
			return err
		}
	}
	switch {
	case len(chosen) == 0 && q.block != streamNeverWaiting:
		c.wait(q.block, (*Reply).NullArray)
		return nil
	case len(chosen) == 0:
		c.Reply.NullArray()
		return nil
	case c.Reply.RESP3:
		c.Reply.Map(len(chosen))
	default:
		c.Reply.Array(len(chosen))
	}
	for _, i := range chosen {
		s, _, err := c.streamOf(q, i)
		if err != nil {
			return err
		}
		if !c.Reply.RESP3 {
			c.Reply.Array(2)
		}
		c.Reply.Bulk(s.key)
		if err := reply(i, s); err != nil {
			return err
		}
	}
	return nil
}

// reading holds the arguments of XREAD and XREADGROUP.
type reading struct {
	keys            [][]byte
	first           int   // index of the first key
	count           int64 // 0: no limit
	block           int64 // in ms; 0 waits without a limit, a negative value doesn't wait
	group, consumer []byte
	noAck, claims   bool
	// minIdle is the argument of CLAIM. nextIdle is the time until a further entry is that idle, or 0. Both are ms.
	minIdle, nextIdle int64
	anyType           bool // a key of another type counts as absent

	latest      *stream // that streamOf returned, for keys[at]
	at          int
	latestGroup *group // that groupOf returned
}

// streamOf is lookStream for a key of a command that reads streams. As long as the command stays with
// one key, it looks only once. It must not come back to a key that it has changed.
func (c *Context) streamOf(q *reading, i int) (s *stream, ok bool, err error) {
	if q.latest == nil || q.at != i {
		start := len(c.Reply.Buf)
		if s, ok, err = c.lookStream(q.keys[i]); !ok {
			if err != nil || !q.anyType {
				return nil, false, err
			}
			c.Reply.Buf, s = c.Reply.Buf[:start], &stream{row: &row{}}
		}
		q.latest, q.at = s, i
	}
	return q.latest, true, nil
}

// groupOf is lookGroup for the group that XREADGROUP names. It looks as seldom as streamOf.
func (c *Context) groupOf(q *reading, s *stream) (g *group, ok bool, err error) {
	if q.latestGroup == nil || q.latestGroup.s != s {
		if g, ok, err = c.lookGroup(s, q.group); !ok {
			return nil, false, err
		}
		q.latestGroup = g
	}
	return q.latestGroup, true, nil
}

const (
	errStreamNoAck = "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead."
	errNoGroup     = "ERR Missing GROUP option for XREADGROUP"
)

// parseReading parses the options of XREAD or XREADGROUP. problem is the error to reply, or "".
func parseReading(args [][]byte) (q reading, problem string) {
	q.block = streamNeverWaiting
	grouped := equalFold(args[0], "xreadgroup")
	for i := 1; i < len(args) && q.first == 0; i++ {
		more := len(args) - 1 - i
		switch {
		case equalFold(args[i], "block") && more > 0:
			i++
			if q.block, problem = blockMilliseconds(args[i]); problem != "" {
				return q, problem
			}
		case equalFold(args[i], "count") && more > 0:
			i++
			n, ok := ParseInt(args[i])
			if !ok {
				return q, ErrNotInteger
			}
			q.count = max(n, 0)
		case equalFold(args[i], "streams") && more > 0:
			q.first = i + 1
		case equalFold(args[i], "group") && more > 1:
			if !grouped {
				return q, errStreamGroup
			}
			q.group, q.consumer = args[i+1], args[i+2]
			i += 2
		case equalFold(args[i], "claim") && more > 0:
			i++
			switch q.minIdle, q.claims = ParseInt(args[i]); {
			case !grouped:
				return q, "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead."
			case !q.claims:
				return q, "ERR min-idle-time is not an integer or out of range"
			case q.minIdle < 0:
				return q, "ERR min-idle-time must be a positive integer"
			}
		case equalFold(args[i], "noack") && more > 0:
			if !grouped {
				return q, errStreamNoAck
			}
			q.noAck = true
		default:
			return q, ErrSyntax
		}
	}
	rest := args[q.first:]
	switch {
	case q.first == 0:
		return q, ErrSyntax
	case len(rest)%2 != 0 && grouped:
		return q, errGroupList
	case len(rest)%2 != 0:
		return q, errStreamList
	case grouped && q.group == nil:
		return q, errNoGroup
	}
	q.keys = rest[:len(rest)/2]
	return q, ""
}
