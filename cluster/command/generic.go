package command

import "github.com/zankv/zankv/cdc/event"

// generics are the commands on keys of any type, except those on expiry.
var generics = []*Spec{
	{Name: "del", Syntax: "key...",
		Arity: -2, Flags: Write, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Gather: GatherSum, Run: runDel,
		Effect: ReplacesKey | SeparateKeys,
		Tips:   []string{"request_policy:multi_shard", "response_policy:agg_sum"}, KeyAccess: "RM delete",
		Summary: "Deletes keys and returns how many there were.", Since: "1.0.0", Group: "generic", Complexity: "O(N), N being the number of keys"},
	{Name: "unlink", Syntax: "key...",
		Arity: -2, Flags: Write | Fast, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Gather: GatherSum, Run: runDel,
		Effect: ReplacesKey | SeparateKeys,
		Tips:   []string{"request_policy:multi_shard", "response_policy:agg_sum"}, KeyAccess: "RM delete",
		Summary: "Deletes keys; here the same as DEL.", Since: "4.0.0", Group: "generic", Complexity: "O(N), N being the number of keys"},
	{Name: "exists", Syntax: "key...",
		Arity: -2, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Gather: GatherSum, Run: runExists,
		Tips: []string{"request_policy:multi_shard", "response_policy:agg_sum"}, KeyAccess: "RO",
		Summary: "Counts the keys that exist, repeats each time.", Since: "1.0.0", Group: "generic", Complexity: "O(N), N being the number of keys"},
	{Name: "touch", Syntax: "key...",
		Arity: -2, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Gather: GatherSum, Run: runExists,
		Tips: []string{"request_policy:multi_shard", "response_policy:agg_sum"}, KeyAccess: "RO",
		Summary: "Counts the keys that exist.", Since: "3.2.1", Group: "generic", Complexity: "O(N), N being the number of keys"},
	{Name: "type", Syntax: "key",
		Arity: 2, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runType,
		KeyAccess: "RO", Summary: "Returns a key's type.", Since: "1.0.0", Group: "generic", Complexity: "O(1)"},
}

func runDel(c *Context) error {
	var n int64
	for _, key := range c.Args[1:] {
		r, err := c.look(key)
		if err != nil {
			return err
		}
		if r.live {
			c.emitDel(key, r)
			n++
		}
	}
	c.Reply.Int(n)
	return nil
}

// runExists implements EXISTS and TOUCH. They are the same because no access times are kept.
func runExists(c *Context) error {
	var n int64
	for _, key := range c.Args[1:] {
		r, err := c.look(key)
		if err != nil {
			return err
		}
		if r.live {
			n++
		}
	}
	c.Reply.Int(n)
	return nil
}

func runType(c *Context) error {
	r, err := c.look(c.Args[1])
	if err != nil {
		return err
	}
	if !r.live {
		c.Reply.Status(TypeName(event.TypeNone))
		return nil
	}
	c.Reply.Status(TypeName(r.Type))
	return nil
}

// TypeName returns the name of a type as TYPE replies it. A bitmap is a string, as in Redis.
func TypeName(t event.Type) string {
	switch t {
	case event.TypeString, event.TypeBitmap:
		return "string"
	case event.TypeHash:
		return "hash"
	case event.TypeList:
		return "list"
	case event.TypeSet:
		return "set"
	case event.TypeZSet:
		return "zset"
	case event.TypeStream:
		return "stream"
	case event.TypeJSON:
		return "ReJSON-RL" // the name of RedisJSON's type
	}
	return "none"
}
