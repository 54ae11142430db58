package command

import (
	"bytes"
	"cmp"
	"container/heap"
	"math"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// combinedSets are the commands that combine sets.
var combinedSets = []*Spec{
	{Name: "sinter", Syntax: "key...",
		Arity: -2, Flags: ReadOnly | ManyRows, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.replyCombined(interSets) },
		Tips: []string{"nondeterministic_output_order"}, KeyAccess: "RO access",
		Summary: "Returns the members that several sets have in common.", Since: "1.0.0", Group: "set",
		Complexity: "O(N*M), N being the size of the smallest set and M the number of sets"},
	{Name: "sintercard", Syntax: "numkeys key... [LIMIT limit]",
		Arity: -3, Flags: ReadOnly | ManyRows | MovableKeys, NumKeys: 1, Scope: ScopeKeys, Run: runSInterCard,
		KeyAccess: "RO access", Summary: "Returns how many members several sets have in common, up to a limit.", Since: "7.0.0", Group: "set",
		Complexity: "O(N*M), N being the size of the smallest set and M the number of sets"},
	{Name: "sinterstore", Syntax: "destination key...",
		Effect: ReplacesKey, Notifies: keyevent.Naming{Change: "sinterstore"},
		Arity: -3, Flags: Write | DenyOOM, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.storeCombined(interSets) },
		KeySpecs: []KeySpec{{Access: "RW update", Index: 1}, {Access: readAccess, Index: 2, Last: -1}},
		Summary:  "Stores the members that several sets have in common under a key.", Since: "1.0.0", Group: "set",
		Complexity: "O(N*M), N being the size of the smallest set and M the number of sets"},
	{Name: "sunion", Syntax: "key...",
		Arity: -2, Flags: ReadOnly | ManyRows, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.replyCombined(uniteSets) },
		Tips: []string{"nondeterministic_output_order"}, KeyAccess: "RO access",
		Summary: "Returns the members that any of several sets has.", Since: "1.0.0", Group: "set",
		Complexity: "O(N*log(M)), N being the number of members of all sets and M the number of sets"},
	{Name: "sunionstore", Syntax: "destination key...",
		Effect: ReplacesKey, Notifies: keyevent.Naming{Change: "sunionstore"},
		Arity: -3, Flags: Write | DenyOOM, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.storeCombined(uniteSets) },
		KeySpecs: []KeySpec{{Access: storeAccess, Index: 1}, {Access: readAccess, Index: 2, Last: -1}},
		Summary:  "Stores the members that any of several sets has under a key.", Since: "1.0.0", Group: "set",
		Complexity: "O(N*log(M)), N being the number of members of all sets and M the number of sets"},
	{Name: "sdiff", Syntax: "key...",
		Arity: -2, Flags: ReadOnly | ManyRows, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.replyCombined(subtractSets) },
		Tips: []string{"nondeterministic_output_order"}, KeyAccess: "RO access",
		Summary: "Returns the members that the first of several sets has and none of the others.", Since: "1.0.0", Group: "set",
		Complexity: "O(N), N being the number of members of all sets"},
	{Name: "sdiffstore", Syntax: "destination key...",
		Effect: ReplacesKey, Notifies: keyevent.Naming{Change: "sdiffstore"},
		Arity: -3, Flags: Write | DenyOOM, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.storeCombined(subtractSets) },
		KeySpecs: []KeySpec{{Access: storeAccess, Index: 1}, {Access: readAccess, Index: 2, Last: -1}},
		Summary:  "Stores the members that the first of several sets has and none of the others under a key.", Since: "1.0.0", Group: "set",
		Complexity: "O(N), N being the number of members of all sets"},
}

const (
	ErrNumKeysArgs   = "ERR Number of keys can't be greater than number of args"
	ErrNegativeLimit = "ERR LIMIT can't be negative"
)

// combination computes a union, intersection or difference of sets. It shows the result's members
// in byte order, until show returns false. A member is valid only during the call of show, which
// must not call the view. The computation holds at most one page of each set in memory.
type combination func(c *Context, sets []operand, show func(member []byte) bool) error

// interSets iterates over the smallest set and filters its members by the others.
func interSets(c *Context, sets []operand, show func(member []byte) bool) error {
	sets = slices.Clone(sets)
	slices.SortFunc(sets, func(a, b operand) int { return cmp.Compare(a.size, b.size) })
	if sets[0].size == 0 {
		return nil
	}
	return filterSet(c, sets, true, show)
}

// subtractSets iterates over the first set and filters its members by the others.
func subtractSets(c *Context, sets []operand, show func(member []byte) bool) error {
	if sets[0].size == 0 {
		return nil
	}
	return filterSet(c, sets, false, show)
}

// filterSet shows the members of the first set that all other sets contain (wanted is true), or
// that none of them contains.
func filterSet(c *Context, sets []operand, wanted bool, show func(member []byte) bool) error {
	filters, err := c.newFilters(sets[1:], sets[0].size)
	if err != nil {
		return err
	}
	base, err := c.newMemberIterator(&sets[0], len(sets))
	for ; err == nil; err = base.next() {
		m, ok := base.member()
		if !ok {
			return nil
		}
		passes := true
		for i := 0; i < len(filters) && passes; i++ {
			has, err := filters[i].has(m)
			if err != nil {
				return err
			}
			passes = has == wanted
		}
		if passes && !show(m) {
			return nil
		}
	}
	return err
}

// iteratorHeap is a heap of set iterators. The one with the lowest member is first.
type iteratorHeap []*memberIterator

func (h iteratorHeap) Len() int { return len(h) }
func (h iteratorHeap) Less(i, j int) bool {
	a, _ := h[i].member()
	b, _ := h[j].member()
	return bytes.Compare(a, b) < 0
}
func (h iteratorHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *iteratorHeap) Push(x any)   { *h = append(*h, x.(*memberIterator)) }
func (h *iteratorHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// uniteSets merges the sets.
func uniteSets(c *Context, sets []operand, show func(member []byte) bool) error {
	var h iteratorHeap
	for i := range sets {
		if sets[i].size == 0 {
			continue
		}
		p, err := c.newMemberIterator(&sets[i], len(sets))
		if err != nil {
			return err
		}
		if _, ok := p.member(); ok {
			h = append(h, p)
		}
	}
	heap.Init(&h)
	var shown []byte // the last member shown
	for first := true; len(h) > 0; {
		m, _ := h[0].member()
		if first || !bytes.Equal(m, shown) {
			first, shown = false, append(shown[:0], m...)
			if !show(m) {
				return nil
			}
		}
		if err := h[0].next(); err != nil {
			return err
		}
		if _, ok := h[0].member(); ok {
			heap.Fix(&h, 0)
		} else {
			heap.Pop(&h)
		}
	}
	return nil
}

// gatheredReply is the largest reply that is built while its members are counted. A larger one is
// built in a second pass.
const gatheredReply = 1 << 20

// replyCombined replies the combination of the sets Args[1:]. The number of members comes first in
// a reply, so it counts them first.
func (c *Context) replyCombined(combine combination) error {
	sets, ok, err := c.operands(c.Args[1:])
	if !ok {
		return err
	}
	count, gathered := 0, Reply{}
	err = combine(c, sets, func(member []byte) bool {
		count++
		if len(gathered.Buf) < gatheredReply {
			gathered.Bulk(member)
		}
		return true
	})
	if err != nil {
		return err
	}
	c.Reply.Set(count)
	if len(gathered.Buf) < gatheredReply {
		c.Reply.Raw(gathered.Buf)
		return nil
	}
	var gone error
	err = combine(c, sets, func(member []byte) bool {
		c.Reply.Bulk(member)
		gone = c.Reply.Part()
		return gone == nil
	})
	return cmp.Or(err, gone)
}

// storeCombined stores the combination of the sets Args[2:] as the whole content of Args[1]. If the
// result is empty, it removes the key.
func (c *Context) storeCombined(combine combination) error {
	sets, ok, err := c.operands(c.Args[2:])
	if !ok {
		return err
	}
	key := c.Args[1]
	r, err := c.look(key)
	if err != nil {
		return err
	}
	m := c.replace(event.OpSAdd, key, r)
	err = combine(c, sets, func(member []byte) bool {
		m.Elements = append(m.Elements, event.Element{Sub: c.hold(member)})
		return c.mayHold(member)
	})
	if err != nil {
		return err
	}
	m.Count = uint64(len(m.Elements))
	c.Reply.Int(int64(m.Count))
	if m.Count == 0 && r.live {
		c.emitDel(key, r)
		return nil
	}
	c.emitChange(m)
	return nil
}

func runSInterCard(c *Context) error {
	keys, limit, ok := c.parseInterCard()
	if !ok {
		return nil
	}
	sets, ok, err := c.operands(keys)
	if !ok {
		return err
	}
	count := uint64(0)
	err = interSets(c, sets, func([]byte) bool {
		count++
		return count < limit
	})
	if err == nil {
		c.Reply.Int(int64(count))
	}
	return err
}

// parseInterCard parses the keys and LIMIT. ok is false if an error was replied.
func (c *Context) parseInterCard() (keys [][]byte, limit uint64, ok bool) {
	n, isInt := ParseInt(c.Args[1])
	switch {
	case !isInt || n < 1:
		c.Reply.Error(ErrNumKeys)
		return nil, 0, false
	case n > int64(len(c.Args)-2):
		c.Reply.Error(ErrNumKeysArgs)
		return nil, 0, false
	}
	keys, limit = c.Args[2:2+n], math.MaxUint64
	for rest := c.Args[2+n:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) < 2 || !equalFold(rest[0], "limit") {
			c.Reply.Error(ErrSyntax)
			return nil, 0, false
		}
		most, isInt := ParseInt(rest[1])
		if !isInt || most < 0 {
			c.Reply.Error(ErrNegativeLimit)
			return nil, 0, false
		}
		if limit = uint64(most); most == 0 {
			limit = math.MaxUint64
		}
	}
	return keys, limit, true
}
