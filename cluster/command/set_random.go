package command

import (
	"cmp"
	"math"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// randomSets are the set commands that choose members at random.
var randomSets = []*Spec{
	{Name: "spop", Syntax: "key [count@3.2.0]",
		Arity: -2, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSPop,
		Notifies: keyevent.Naming{Change: "spop", Empties: true},
		Tips:     []string{"nondeterministic_output"}, KeyAccess: "RW access delete",
		Summary: "Removes members of a set that are chosen at random, and returns them.", Since: "1.0.0", Group: "set", Complexity: randomComplexity},
	{Name: "srandmember", Syntax: "key [count@2.6.0]",
		Arity: -2, Flags: ReadOnly | ManyRows, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSRandMember,
		Tips: []string{"nondeterministic_output"}, KeyAccess: "RO access",
		Summary: "Returns members of a set that are chosen at random.", Since: "1.0.0", Group: "set", Complexity: randomComplexity},
}

const (
	randomComplexity = "O(M*log(N)), N being the size of the collection and M the count"
	// ErrCountDoubled is the error for a count that would overflow when doubled.
	ErrCountDoubled = "ERR value is out of range"
)

// countArg parses the number of elements to choose and replies any error. A negative number means
// that elements may repeat.
func (c *Context) countArg(i int) (int64, bool) {
	n, ok := c.intArg(i)
	if ok && n == math.MinInt64 {
		c.Reply.Error(ErrCountRange)
		return 0, false
	}
	return n, ok
}

// runSPop replies one member or null if there is no count, and otherwise a set.
func runSPop(c *Context) error {
	n, counted := int64(1), len(c.Args) == 3
	switch ok := true; {
	case len(c.Args) > 3:
		c.Reply.Error(ErrSyntax)
		return nil
	case counted:
		if n, ok = ParseInt(c.Args[2]); !ok || n < 0 {
			c.Reply.Error(ErrNotPositive)
			return nil
		}
	}
	r, ok, err := c.lookType(c.Args[1], event.TypeSet)
	switch {
	case !ok:
		return err
	case counted:
		c.Reply.Set(int(min(n, int64(r.elements()))))
	case !r.live:
		c.Reply.Null()
	}
	if !r.live || n == 0 {
		return nil
	}
	return c.pop(r, uint64(n))
}

// pop removes and replies n random members. If these are all members, it deletes the key.
func (c *Context) pop(r *row, n uint64) error {
	key := c.Args[1]
	if n >= r.Count {
		err := c.View.Elements(key, &r.Meta, Range{}, func(member []byte, _ *Element) bool {
			c.Reply.Bulk(member)
			return c.Reply.Err() == nil
		})
		if err == nil {
			c.emitDel(key, r)
		}
		return err
	}
	m := c.change(event.OpSRem, key, r)
	err := c.visitSome(r, n, func(member []byte, e *Element) bool {
		c.Reply.Bulk(member)
		m.Elements = append(m.Elements, event.Element{Sub: c.hold(member), Prev: e.Version, Exists: true})
		m.Count--
		return c.mayHold(member)
	})
	if err == nil {
		c.emitChange(m)
	}
	return err
}

func runSRandMember(c *Context) error {
	n, counted := int64(1), len(c.Args) == 3
	switch ok := true; {
	case len(c.Args) > 3:
		c.Reply.Error(ErrSyntax)
		return nil
	case counted:
		if n, ok = c.countArg(2); !ok {
			return nil
		}
	}
	r, ok, err := c.lookType(c.Args[1], event.TypeSet)
	if !ok {
		return err
	}
	if !counted {
		return c.replyOne(r)
	}
	return c.replyChosen(r, n, 1, false, func(member, _ []byte) { c.Reply.Bulk(member) })
}

// replyOne replies the subkey of one random element, or null if there is none.
func (c *Context) replyOne(r *row) error {
	if !r.live {
		c.Reply.Null()
		return nil
	}
	return c.visitOne(r, func(sub []byte, _ *Element) { c.Reply.Bulk(sub) })
}

// replyChosen replies an array of up to n random elements. If n is negative, it replies -n
// elements, which may repeat. show writes one element, which counts as per elements of the array.
// values says whether show needs the values.
func (c *Context) replyChosen(r *row, n int64, per int, values bool, show func(sub, value []byte)) error {
	switch {
	case !r.live || n == 0:
		c.Reply.Array(0)
		return nil
	case n < 0:
		c.Reply.Array(per * int(-n))
		return c.visitRepeatedly(r, uint64(-n), values, show)
	}
	n = min(n, int64(r.Count))
	c.Reply.Array(per * int(n))
	var gone error
	err := c.visitSome(r, uint64(n), func(sub []byte, e *Element) bool {
		show(sub, e.Value)
		gone = c.Reply.Part()
		return gone == nil
	})
	return cmp.Or(err, gone)
}
