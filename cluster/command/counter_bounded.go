package command

import (
	"cmp"
	"math"
	"math/big"
	"strconv"
)

// boundedIncrement holds the arguments of INCREX, which may each appear once.
type boundedIncrement struct {
	by, lower, upper     []byte // nil if absent
	float, saturate, enx bool
	expiry               setOptions
}

const errBoundsCrossed = "ERR LBOUND can't be greater than UBOUND"

func (q *boundedIncrement) parse(args [][]byte) (ok bool) {
	for i := 2; i < len(args); i++ {
		var value *[]byte
		switch arg := args[i]; {
		case equalFold(arg, "byint"), equalFold(arg, "byfloat"):
			value, q.float = &q.by, equalFold(arg, "byfloat")
		case equalFold(arg, "lbound"):
			value = &q.lower
		case equalFold(arg, "ubound"):
			value = &q.upper
		case q.expiry.time(arg):
			value = &q.expiry.when
		case equalFold(arg, "saturate") && !q.saturate:
			q.saturate = true
		case equalFold(arg, "enx") && !q.enx:
			q.enx = true
		case q.expiry.persist || !q.expiry.getOnly(arg):
			return false
		}
		if value != nil {
			if i++; *value != nil || i == len(args) {
				return false
			}
			*value = append([]byte{}, args[i]...)
		}
	}
	return !q.enx || !q.expiry.persist
}

// addition adds an increment to a key's value. It replies, and returns the new value; nil leaves the key alone.
type addition func(r *row) (value []byte)

func runIncrEx(c *Context) error {
	var q boundedIncrement
	if !q.parse(c.Args) {
		c.Reply.Error(ErrSyntax)
		return nil
	}
	prepare := c.integerStep
	if q.float {
		prepare = c.floatStep
	}
	add, problem := prepare(&q)
	if problem == "" && q.enx && q.expiry.when == nil {
		problem = "ERR ENX flag requires an expiration"
	}
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	when, ok := c.expireTime(&q.expiry)
	if !ok {
		return nil
	}
	key := c.Args[1]
	r, ok, err := c.lookString(key)
	if !ok {
		return err
	}
	value := add(r)
	timed := q.expiry.persist || when != 0 && (!q.enx || !r.live || r.ExpireAt == 0)
	switch {
	case value == nil:
	case timed && when != 0 && when <= c.expiredUntil():
		if r.live {
			c.emitDel(key, r)
		}
	default:
		if c.emitValue(key, value, r); timed {
			if r, err = c.look(key); err == nil {
				c.emitExpiry(key, r, when)
			}
		}
	}
	return err
}

func (c *Context) integerStep(q *boundedIncrement) (add addition, problem string) {
	number := func(text []byte, absent int64, name string) int64 {
		n, ok := ParseInt(text)
		if text == nil {
			return absent
		}
		if !ok {
			problem = cmp.Or(problem, "ERR "+name+" is not an integer or out of range")
		}
		return n
	}
	by := number(q.by, 1, "Increment")
	lower, upper := number(q.lower, math.MinInt64, "LBOUND"), number(q.upper, math.MaxInt64, "UBOUND")
	if lower > upper {
		problem = cmp.Or(problem, errBoundsCrossed)
	}
	return func(r *row) []byte {
		old, ok := ParseInt(r.Value)
		if !r.live {
			old = 0
		} else if !ok {
			c.Reply.Error(ErrNotInteger)
			return nil
		}
		sum, fits := addInt(old, by)
		if !fits {
			if sum = math.MaxInt64; by < 0 {
				sum = math.MinInt64
			}
		}
		next := min(max(sum, lower), upper)
		refused := (!fits || next != sum) && !q.saturate
		if refused {
			next = old
		}
		if (next-old < 0) != (next < old) {
			c.Reply.Error("ERR applied increment would overflow")
			return nil
		}
		c.Reply.Array(2)
		c.Reply.Int(next)
		if c.Reply.Int(next - old); refused {
			return nil
		}
		return strconv.AppendInt(nil, next, 10)
	}, problem
}

func (c *Context) floatStep(q *boundedIncrement) (add addition, problem string) {
	number := func(text []byte, absent int, name string) longDouble {
		n, ok := parseLongDouble(text)
		if text == nil {
			return longDouble{inf: absent}
		}
		if !ok {
			problem = cmp.Or(problem, "ERR "+name+" is not a valid float")
		}
		return n
	}
	by := number(q.by, 0, "Increment")
	if by.inf != 0 {
		problem = "ERR BYFLOAT increment cannot be Infinity"
	}
	lower, upper := number(q.lower, -1, "LBOUND"), number(q.upper, 1, "UBOUND")
	if lower.compare(upper) > 0 {
		problem = cmp.Or(problem, errBoundsCrossed)
	}
	return func(r *row) []byte {
		old, ok := parseLongDouble(r.Value)
		switch {
		case !r.live:
			old = longDouble{}
		case !ok:
			c.Reply.Error(ErrNotFloat)
			return nil
		case old.inf != 0:
			c.Reply.Error("ERR value cannot be Infinity")
			return nil
		}
		next, within := old.add(by)
		if !within {
			next = longDouble{inf: by.compare(longDouble{})}
		}
		if next.compare(lower) < 0 {
			next, within = lower, false
		} else if next.compare(upper) > 0 {
			next, within = upper, false
		}
		refused := !within && !q.saturate
		if refused {
			next = old
		}
		applied, ok := next.add(old.negated())
		if !ok {
			c.Reply.Error(ErrNaN)
			return nil
		}
		c.Reply.Array(2)
		c.Reply.longDouble(next)
		if c.Reply.longDouble(applied); refused {
			return nil
		}
		return next.appendText(nil)
	}, problem
}

func (a longDouble) compare(b longDouble) int {
	if a.inf != 0 || b.inf != 0 {
		return cmp.Compare(a.inf, b.inf)
	}
	return cmp.Or(a.f, new(big.Float)).Cmp(cmp.Or(b.f, new(big.Float)))
}

// negated returns -a for a finite number.
func (a longDouble) negated() longDouble {
	if a.f == nil {
		return a
	}
	return longDouble{f: new(big.Float).Neg(a.f)}
}

// longDouble appends a number with all its digits: a double in RESP3, and otherwise a string.
func (r *Reply) longDouble(a longDouble) {
	if r.RESP3 {
		r.Raw(append(a.appendText([]byte{','}), "\r\n"...))
	} else {
		r.Bulk(a.appendText(nil))
	}
}
