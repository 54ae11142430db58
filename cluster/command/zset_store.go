package command

import "github.com/zankv/zankv/cdc/event"

func runZRangeStore(c *Context) error {
	source := c.Args[2]
	q := &zquery{unified: true}
	if !c.parseZRange(q, 3, false) {
		return nil
	}
	r, ok, err := c.lookType(source, event.TypeZSet)
	if !ok {
		return err
	}
	run, err := c.zfind(source, r, q)
	if err != nil {
		return err
	}
	var all []scored
	err = c.visitRun(source, r, &run, func(score float64, member []byte) bool {
		all = append(all, scored{member: c.hold(member), score: score})
		return c.mayHold(member)
	})
	if err != nil {
		return err
	}
	return c.zsetStore(c.Args[1], all)
}

// zsetStore replaces the content of key, whatever its type, by the given members, and replies their
// number. If there are none, it removes the key. The members must be distinct, and their memory
// must not change.
func (c *Context) zsetStore(key []byte, members []scored) error {
	r, err := c.look(key)
	if err != nil {
		return err
	}
	c.Reply.Int(int64(len(members)))
	if len(members) == 0 {
		if r.live {
			c.emitDel(key, r)
		}
		return nil
	}
	m := c.replace(event.OpZAdd, key, r)
	for i := range members {
		m.Elements = append(m.Elements, event.Element{Sub: members[i].member, Score: members[i].score + 0})
	}
	m.Count = uint64(len(members))
	c.emitChange(m)
	if len(members) > c.manyElements() {
		c.elements = nil // don't keep so much memory for later commands, which need less
	}
	return nil
}
