package command

import (
	"math"
	"strconv"

	"github.com/zankv/zankv/cluster/command/keyevent"
)

// counters are the commands that treat a string as a number.
var counters = []*Spec{
	{Name: "incr", Syntax: "key",
		Arity: 2, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runIncr,
		Notifies:  keyevent.Naming{Change: "incrby"},
		KeyAccess: "RW access update", Summary: "Adds one to a string's integer.", Since: "1.0.0", Group: "string", Complexity: "O(1)"},
	{Name: "decr", Syntax: "key",
		Arity: 2, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runDecr,
		Notifies:  keyevent.Naming{Change: "incrby"},
		KeyAccess: "RW access update", Summary: "Takes one from a string's integer.", Since: "1.0.0", Group: "string", Complexity: "O(1)"},
	{Name: "incrby", Syntax: "key increment",
		Arity: 3, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runIncrBy,
		Notifies:  keyevent.Naming{Change: "incrby"},
		KeyAccess: "RW access update", Summary: "Adds to a string's integer.", Since: "1.0.0", Group: "string", Complexity: "O(1)"},
	{Name: "decrby", Syntax: "key decrement",
		Arity: 3, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runDecrBy,
		Notifies:  keyevent.Naming{Change: "incrby"},
		KeyAccess: "RW access update", Summary: "Takes from a string's integer.", Since: "1.0.0", Group: "string", Complexity: "O(1)"},
	{Name: "incrbyfloat", Syntax: "key increment:double",
		Arity: 3, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runIncrByFloat,
		Notifies:  keyevent.Naming{Change: "incrbyfloat"},
		KeyAccess: "RW access update", Summary: "Adds to a string's number, fractions included.", Since: "2.6.0", Group: "string", Complexity: "O(1)"},
	{Name: "increx", Syntax: "key [increment=(BYFLOAT float:double|BYINT integer:integer)] [SATURATE] " +
		"[LBOUND lowerbound] [UBOUND upperbound] " +
		"[expiration=(EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|PERSIST)] [ENX]",
		Arity: -2, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runIncrEx,
		Notifies:  keyevent.Naming{Change: "incrby"},
		KeyAccess: "RW access update", Summary: "Adds to a string's number within bounds, and may set its expiry.",
		Since: "8.8.0", Group: "string", Complexity: "O(1)"},
}

func runIncr(c *Context) error { return c.add(1) }
func runDecr(c *Context) error { return c.add(-1) }

func runIncrBy(c *Context) error {
	n, ok := c.intArg(2)
	if !ok {
		return nil
	}
	return c.add(n)
}

func runDecrBy(c *Context) error {
	n, ok := c.intArg(2)
	if !ok {
		return nil
	}
	if n == math.MinInt64 {
		c.Reply.Error(ErrDecrement)
		return nil
	}
	return c.add(-n)
}

// add adds n to the integer at Args[1].
func (c *Context) add(n int64) error {
	key := c.Args[1]
	r, ok, err := c.lookString(key)
	if !ok {
		return err
	}
	if c.increase(r.Value, r.live, n, ErrNotInteger) {
		c.emitValue(key, c.text, r)
	}
	return nil
}

// increase adds n to the integer in old, or to 0 if there isn't one (there is false). It replies
// the sum and leaves its digits in c.text. It returns false if it replied an error.
func (c *Context) increase(old []byte, there bool, n int64, notInteger string) bool {
	value, ok := int64(0), true
	if there {
		value, ok = ParseInt(old)
	}
	if !ok {
		c.Reply.Error(notInteger)
		return false
	}
	sum, ok := addInt(value, n)
	if !ok {
		c.Reply.Error(ErrOverflow)
		return false
	}
	c.Reply.Int(sum)
	c.text = strconv.AppendInt(c.text[:0], sum, 10)
	return true
}

func runIncrByFloat(c *Context) error {
	key := c.Args[1]
	r, ok, err := c.lookString(key)
	if !ok {
		return err
	}
	var old longDouble
	if r.live {
		if old, ok = parseLongDouble(r.Value); !ok {
			c.Reply.Error(ErrNotFloat)
			return nil
		}
	}
	n, ok := parseLongDouble(c.Args[2])
	if !ok {
		c.Reply.Error(ErrNotFloat)
		return nil
	}
	sum, ok := old.add(n)
	if !ok {
		c.Reply.Error(ErrNaN)
		return nil
	}
	c.text = sum.appendText(c.text[:0])
	c.Reply.Bulk(c.text)
	c.emitValue(key, c.text, r)
	return nil
}
