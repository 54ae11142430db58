package command

import (
	"cmp"

	"github.com/zankv/zankv/cdc/event"
)

const zremComplexity = "O(log(N)+M), N being the size of the sorted set and M the number of members removed"

// zsetRemoves are the commands that remove a range of members.
var zsetRemoves = []*Spec{
	{Name: "zremrangebyrank", Syntax: "key start stop",
		Arity: 4, Flags: Write, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runZRemRangeByRank,
		KeyAccess: "RW delete", Summary: "Removes members of a sorted set by rank.", Since: "2.0.0", Group: "sorted-set", Complexity: zremComplexity},
	{Name: "zremrangebyscore", Syntax: "key min:double max:double",
		Arity: 4, Flags: Write, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runZRemRangeByScore,
		KeyAccess: "RW delete", Summary: "Removes members of a sorted set by score.", Since: "1.2.0", Group: "sorted-set", Complexity: zremComplexity},
	{Name: "zremrangebylex", Syntax: "key min max",
		Arity: 4, Flags: Write, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runZRemRangeByLex,
		KeyAccess: "RW delete", Summary: "Removes members of a sorted set by text, where all have the same score.", Since: "2.8.9", Group: "sorted-set", Complexity: zremComplexity},
}

func runZRemRangeByRank(c *Context) error { return c.zremRange(&zquery{by: byRank, limit: -1}) }

func runZRemRangeByScore(c *Context) error { return c.zremRange(&zquery{by: byScore, limit: -1}) }

func runZRemRangeByLex(c *Context) error { return c.zremRange(&zquery{by: byLex, limit: -1}) }

// zremRange removes the members between Args[2] and Args[3].
func (c *Context) zremRange(q *zquery) error {
	r, run, ok, err := c.replyCounted(q)
	if !ok {
		return err
	}
	return c.zsetRemove(c.Args[1], r, &run, func(float64, []byte) {})
}

// zsetRemove removes the members of an exact run, and calls show for each before its removal. Each
// mutation has at most manyElements members, which bounds the memory needed.
//
// If a run of more members than that covers the whole set, the key is deleted instead, which has no
// cost per member. A smaller set's members are always removed one by one, even all of them. That
// way, members that another cluster adds at the same time survive.
func (c *Context) zsetRemove(key []byte, r *row, run *zrun, show func(score float64, member []byte)) error {
	page := int64(c.manyElements())
	if run.limit > page && run.limit == int64(r.Count) {
		err := c.visitRun(key, r, run, func(score float64, member []byte) bool {
			show(score, member)
			return c.Reply.Err() == nil
		})
		if err == nil {
			c.emitDel(key, r)
		}
		return err
	}
	// Each page begins at the last member of the page before. From the run's start it would walk over all that
	// were removed.
	some := *run
	for left := run.limit; left > 0; left -= page {
		some.limit = min(left, page)
		if err := c.removePage(key, r, &some, show); err != nil {
			return err
		}
		if left > page {
			var err error
			if r, err = c.look(key); err != nil {
				return err
			}
		}
	}
	return nil
}

// removePage removes the members of a run, and makes the run begin where it has ended.
func (c *Context) removePage(key []byte, r *row, run *zrun, show func(score float64, member []byte)) error {
	m := c.change(event.OpZRem, key, r)
	err := c.visitRun(key, r, run, func(score float64, member []byte) bool {
		show(score, member)
		m.Elements = append(m.Elements, event.Element{Sub: c.hold(member), Exists: true, Was: score})
		return c.Reply.Hold(len(member))
	})
	if err = cmp.Or(err, c.Reply.Err()); err != nil {
		return err
	}
	if n := len(m.Elements); n > 0 {
		run.in.Skip = 0
		run.begin(&ScoreKey{Score: m.Elements[n-1].Was, Member: m.Elements[n-1].Sub})
	}
	for i := range m.Elements {
		e, _, err := c.element(key, r, m.Elements[i].Sub)
		if err != nil {
			return err
		}
		m.Elements[i].Prev = e.Version
	}
	m.Count -= uint64(len(m.Elements))
	c.emitChange(m)
	return nil
}
