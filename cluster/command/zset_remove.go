package command

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

const zremComplexity = "O(log(N)+M), N being the size of the sorted set and M the number of members removed"

// zsetRemoves are the commands that remove a range of members.
var zsetRemoves = []*Spec{
	{Name: "zremrangebyrank", Syntax: "key start stop",
		Arity: 4, Flags: Write, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runZRemRangeByRank,
		Notifies:  keyevent.Naming{Change: "zremrangebyrank", Empties: true},
		KeyAccess: "RW delete", Summary: "Removes members of a sorted set by rank.", Since: "2.0.0", Group: "sorted-set", Complexity: zremComplexity},
	{Name: "zremrangebyscore", Syntax: "key min:double max:double",
		Arity: 4, Flags: Write, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runZRemRangeByScore,
		Notifies:  keyevent.Naming{Change: "zremrangebyscore", Empties: true},
		KeyAccess: "RW delete", Summary: "Removes members of a sorted set by score.", Since: "1.2.0", Group: "sorted-set", Complexity: zremComplexity},
	{Name: "zremrangebylex", Syntax: "key min max",
		Arity: 4, Flags: Write, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runZRemRangeByLex,
		Notifies:  keyevent.Naming{Change: "zremrangebylex", Empties: true},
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
// mutation has at most manyElements members.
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
	// All reads come before the first change, which later reads would have to merge.
	all := make([]removed, 0, min(run.limit, page))
	err := c.visitRun(key, r, run, func(score float64, member []byte) bool {
		show(score, member)
		all = append(all, removed{scored: scored{member: c.hold(member), score: score}})
		return c.Reply.Hold(len(member))
	})
	if err = cmp.Or(err, c.Reply.Err()); err == nil {
		err = c.readVersions(key, r, all)
	}
	for len(all) > 0 && err == nil {
		m, n := c.change(event.OpZRem, key, r), min(len(all), int(page))
		for _, one := range all[:n] {
			m.Elements = append(m.Elements, event.Element{Sub: one.member, Exists: true, Was: one.score, Prev: one.version})
		}
		m.Count -= uint64(n)
		if c.emitChange(m); len(all) > n {
			r, err = c.look(key)
		}
		all = all[n:]
	}
	return err
}

// removed is a member that a command removes.
type removed struct {
	scored
	version event.Version
}

// readVersions reads the versions of members. If they are a large share of the set, one walk is faster than a
// lookup for each.
func (c *Context) readVersions(key []byte, r *row, all []removed) error {
	const lookupCost = 8 // in steps of a walk
	if len(all) <= c.manyElements() || uint64(len(all))*lookupCost < r.Count {
		for i := range all {
			e, _, err := c.element(key, r, all[i].member)
			if err != nil {
				return err
			}
			all[i].version = e.Version
		}
		return nil
	}
	// In this order the store also applies the removal faster.
	slices.SortFunc(all, func(a, b removed) int { return bytes.Compare(a.member, b.member) })
	err := c.View.Elements(key, &r.Meta, Range{From: all[0].member}, func(member []byte, e *Element) bool {
		if bytes.Equal(member, all[0].member) {
			all[0].version, all = e.Version, all[1:]
		}
		return len(all) > 0
	})
	if err == nil && len(all) > 0 {
		err = fmt.Errorf("sorted set %.60q: member %.60q has only a score row", key, all[0].member)
	}
	return err
}
