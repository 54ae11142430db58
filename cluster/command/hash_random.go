package command

// randomHashes are the hash commands that choose fields at random.
var randomHashes = []*Spec{
	{Name: "hrandfield", Syntax: "key [options=(count [WITHVALUES])]",
		Arity: -2, Flags: ReadOnly | ManyRows, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runHRandField,
		Tips: []string{"nondeterministic_output"}, KeyAccess: "RO access",
		Summary: "Returns fields of a hash that are chosen at random.", Since: "6.2.0", Group: "hash", Complexity: randomComplexity},
}

func runHRandField(c *Context) error {
	n, withValues, ok := c.randomOptions("withvalues")
	if !ok {
		return nil
	}
	r, ok, err := c.lookHash(c.Args[1])
	switch {
	case !ok:
		return err
	case len(c.Args) == 2:
		return c.replyOne(r)
	case !withValues:
		return c.replyChosen(r, n, 1, false, func(field, _ []byte) { c.Reply.Bulk(field) })
	}
	per := 2
	if c.Reply.RESP3 {
		per = 1
	}
	return c.replyChosen(r, n, per, true, func(field, value []byte) {
		if per == 1 {
			c.Reply.Array(2)
		}
		c.Reply.Bulk(field)
		c.Reply.Bulk(value)
	})
}
