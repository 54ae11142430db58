package command

import (
	"bytes"
	"math"

	"github.com/zankv/zankv/cdc/event"
)

// addOptions are the options of XADD and XTRIM.
type addOptions struct {
	trimOptions
	noStream bool
	newID    event.StreamID
	// given: the client gave the id. auto: only its time.
	given, auto bool
	limited     bool
	at          int // index of the id
}

// trimOptions say which entries to remove from the front of a stream.
type trimOptions struct {
	maxLen, minID bool
	length        uint64
	id            event.StreamID
	about         bool
	limit         int64 // 0: none
	rule          references
}

const (
	errTrimBoth     = "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
	errTrimLength   = "ERR The MAXLEN argument must be >= 0."
	errTrimLimit    = "ERR The LIMIT argument must be >= 0."
	errTrimNone     = "ERR syntax error, XTRIM must be called with at least one trimming strategy MAXLEN or MINID"
	errLimitNoTrim  = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
	errLimitExact   = "ERR syntax error, LIMIT cannot be used without the special ~ option"
	errAddZero      = "ERR The ID specified in XADD must be greater than 0-0"
	errAddSmaller   = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	errAddExhausted = "ERR The stream has exhausted the last possible ID, unable to add more items"
)

// nodeEntries is the number of entries that Redis keeps in one node. Trimming with ~ removes only whole
// nodes. Here they are counted from the first entry.
const nodeEntries = 100

// addOptions parses the options up to the id. It replies any error.
func (c *Context) addOptions(add bool) (o addOptions, ok bool) {
	i := 2
	for ; i < len(c.Args); i++ {
		arg, more := c.Args[i], len(c.Args)-1-i
		switch {
		case add && string(arg) == "*":
			o.at = i
			return o, c.checkLimit(&o, add)
		case (equalFold(arg, "maxlen") || equalFold(arg, "minid")) && more > 0:
			if i, ok = c.trimOption(&o.trimOptions, i); !ok {
				return o, false
			}
		case equalFold(arg, "limit") && more > 0:
			i++
			if o.limit, ok = c.intArg(i); !ok {
				return o, false
			}
			if o.limited = true; o.limit < 0 {
				c.Reply.Error(errTrimLimit)
				return o, false
			}
		case o.rule == 0 && parseReferences(arg) != 0:
			o.rule = parseReferences(arg)
		case add && equalFold(arg, "nomkstream"):
			o.noStream = true
		case add:
			o.at, o.given = i, true
			return o, c.addID(&o, arg) && c.checkLimit(&o, add)
		default:
			c.Reply.Error(ErrSyntax)
			return o, false
		}
	}
	o.at = i
	return o, c.checkLimit(&o, add)
}

// addID parses an id whose number may be an asterisk.
func (c *Context) addID(o *addOptions, text []byte) (ok bool) {
	ms, auto := bytes.CutSuffix(text, []byte("-*"))
	if o.auto = auto; auto {
		o.newID.Ms, ok = parseUint(ms)
	} else {
		o.newID, ok = parseID(text, 0)
	}
	if !ok {
		c.Reply.Error(errStreamID)
	}
	return ok
}

// trimOption parses MAXLEN or MINID at Args[i] and returns the index of its last argument.
func (c *Context) trimOption(t *trimOptions, i int) (last int, ok bool) {
	if t.maxLen || t.minID {
		c.Reply.Error(errTrimBoth)
		return i, false
	}
	t.maxLen = equalFold(c.Args[i], "maxlen")
	t.minID = !t.maxLen
	i++
	if mode := string(c.Args[i]); i+1 < len(c.Args) && (mode == "~" || mode == "=") {
		t.about = mode == "~"
		i++
	}
	if t.minID {
		t.id, ok = c.idArg(i)
		return i, ok
	}
	n, ok := c.intArg(i)
	if ok && n < 0 {
		c.Reply.Error(errTrimLength)
		return i, false
	}
	t.length = uint64(n)
	return i, ok
}

func (c *Context) checkLimit(o *addOptions, add bool) (ok bool) {
	switch trims := o.maxLen || o.minID; {
	case o.limit != 0 && !trims:
		c.Reply.Error(errLimitNoTrim)
	case !add && !trims:
		c.Reply.Error(errTrimNone)
	case o.limited && !o.about:
		c.Reply.Error(errLimitExact)
	default:
		if o.about && !o.limited {
			o.limit = 100 * nodeEntries
		}
		return true
	}
	return false
}

func runXAdd(c *Context) error {
	c.More = nil
	o, ok := c.addOptions(true)
	if !ok {
		return nil
	}
	fields := c.Args[min(o.at+1, len(c.Args)):]
	switch {
	case len(fields) < 2 || len(fields)%2 != 0:
		c.Reply.Error(arityError(c.Spec.Name))
		return nil
	case o.given && !o.auto && o.newID == event.StreamID{}:
		c.Reply.Error(errAddZero)
		return nil
	}
	s, ok, err := c.lookStream(c.Args[1])
	if !ok {
		return err
	}
	if !s.live && o.noStream {
		c.Reply.Null()
		return nil
	}
	id, problem := s.idFor(&o, c.Now)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	if !c.creates(s) {
		return nil
	}
	var value []byte
	for _, text := range fields {
		value = event.AppendRowString(value, text)
	}
	s.add(id.AppendSub(nil), value)
	if s.last = id; s.length == 0 {
		s.first = id
	}
	s.length++
	s.added++
	before := c.trimmed(&o.trimOptions)
	if _, more, err := c.trim(s, &o.trimOptions); err != nil {
		return err
	} else if more {
		return c.trimFirst(&o.trimOptions, before)
	}
	c.replyID(id)
	c.emitStream(s)
	return nil
}

// trimFirst removes a page of entries without adding the new one, which comes with the last page.
// So an XADD that is repeated because the leader changed between two pages adds only one entry.
func (c *Context) trimFirst(t *trimOptions, before int64) error {
	s, ok, err := c.lookStream(c.Args[1])
	if !ok {
		return err
	}
	removed, _, err := c.trim(s, t)
	if err == nil {
		c.trimAgain(s, before+removed)
	}
	return err
}

// idFor returns the id of a new entry.
func (s *stream) idFor(o *addOptions, now int64) (id event.StreamID, problem string) {
	switch {
	case s.last == maxID:
		return id, errAddExhausted
	case !o.given && uint64(now) > s.last.Ms:
		return event.StreamID{Ms: uint64(now)}, ""
	case !o.given:
		id, _ = nextID(s.last)
		return id, ""
	}
	id = o.newID
	if o.auto && id.Ms == s.last.Ms && s.last.Seq < math.MaxUint64 {
		id.Seq = s.last.Seq + 1
	}
	if compareIDs(id, s.last) <= 0 {
		return id, errAddSmaller
	}
	return id, ""
}
