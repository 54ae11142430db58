package command

import "github.com/zankv/zankv/cluster/command/keyevent"

// stringWrites are the commands that write strings.
var stringWrites = []*Spec{
	{Name: "set", Syntax: "key value [condition=(NX|XX|IFEQ ifeq-value@8.4.0|IFNE ifne-value@8.4.0|" +
		"IFDEQ ifdeq-digest:integer@8.4.0|IFDNE ifdne-digest:integer@8.4.0)@2.6.12] " +
		"[GET@6.2.0] [expiration=(EX seconds@2.6.12|PX milliseconds@2.6.12|" +
		"EXAT unix-time-seconds@6.2.0|PXAT unix-time-milliseconds@6.2.0|KEEPTTL@6.0.0)]",
		Arity: -3, Flags: Write | DenyOOM, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSet,
		Effect:    ReplacesKey | HasKeepTTL,
		KeyAccess: "RW access update variable_flags", AccessFor: setAccess, KeyNotes: "RW and ACCESS due to the optional `GET` argument",
		Summary: "Sets a string, whatever the key held before.", Since: "1.0.0", Group: "string", Complexity: "O(1)"},
	{Name: "setnx", Syntax: "key value",
		Arity: 3, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSetNX,
		KeyAccess: "OW insert", Summary: "Sets a string if the key doesn't exist.", Since: "1.0.0", Group: "string", Complexity: "O(1)"},
	{Name: "setex", Syntax: "key seconds value",
		Arity: 4, Flags: Write | DenyOOM, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSetEX,
		Effect:    ReplacesKey,
		KeyAccess: "OW update", Summary: "Sets a string and its time to live in seconds.", Since: "2.0.0", Group: "string", Complexity: "O(1)"},
	{Name: "psetex", Syntax: "key milliseconds value",
		Arity: 4, Flags: Write | DenyOOM, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSetEX,
		Effect:    ReplacesKey,
		KeyAccess: "OW update", Summary: "Sets a string and its time to live in milliseconds.", Since: "2.6.0", Group: "string", Complexity: "O(1)"},
	{Name: "getset", Syntax: "key value",
		Arity: 3, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runGetSet,
		Effect:    ReplacesKey,
		KeyAccess: "RW access update", Summary: "Sets a string and returns its old value.", Since: "1.0.0", Group: "string", Complexity: "O(1)",
		DeprecatedSince: "6.2.0", ReplacedBy: "`SET` with the `!GET` argument"},
	{Name: "getdel", Syntax: "key",
		Arity: 2, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runGetDel,
		Effect:    ReplacesKey,
		KeyAccess: "RW access delete", Summary: "Returns a string's value and deletes the key.", Since: "6.2.0", Group: "string", Complexity: "O(1)"},
	{Name: "getex", Syntax: "key [expiration=(EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|PERSIST)]",
		Arity: -2, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runGetEX,
		Effect:    ReplacesKey,
		KeyAccess: "RW access update", KeyNotes: "RW and UPDATE because it changes the TTL",
		Summary: "Returns a string's value and may set or clear its expiry.", Since: "6.2.0", Group: "string", Complexity: "O(1)"},
	{Name: "append", Syntax: "key value",
		Arity: 3, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runAppend,
		Notifies:  keyevent.Naming{Change: "append"},
		KeyAccess: "RW insert", Summary: "Appends to a string, which it makes if need be.", Since: "2.0.0", Group: "string", Complexity: "O(N), N being the resulting length"},
	{Name: "setrange", Syntax: "key offset value",
		Arity: 4, Flags: Write | DenyOOM, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSetRange,
		Notifies:  keyevent.Naming{Change: "setrange"},
		KeyAccess: "RW update", Summary: "Overwrites a part of a string, filling up with zero bytes.", Since: "2.2.0", Group: "string", Complexity: "O(N), N being the resulting length"},
	{Name: "mset", Syntax: "key_value=(key value)...",
		Arity: -3, Flags: Write | DenyOOM, FirstKey: 1, LastKey: -1, KeyStep: 2, Scope: ScopeKeys, Gather: GatherOK, Run: runMSet,
		Effect: ReplacesKey | SeparateKeys,
		Tips:   []string{"request_policy:multi_shard", "response_policy:all_succeeded"}, KeyAccess: "OW update",
		Summary: "Sets several strings; atomic within a partition.", Since: "1.0.1", Group: "string", Complexity: "O(N), N being the number of keys"},
	{Name: "plset", Syntax: "key_value=(key value)...",
		Arity: -3, Flags: Write | DenyOOM, FirstKey: 1, LastKey: -1, KeyStep: 2, Scope: ScopeKeys, Gather: GatherArray, Run: runPLSet,
		Effect:    ReplacesKey | SeparateKeys,
		KeyAccess: "OW update", Summary: "Sets several strings and answers OK for each; atomic within a partition. A command of ZanKV's own.",
		Since: "1.0.0", Group: "string", Complexity: "O(N), N being the number of keys"},
	{Name: "msetnx", Syntax: "key_value=(key value)...",
		Arity: -3, Flags: Write | DenyOOM, FirstKey: 1, LastKey: -1, KeyStep: 2, Scope: ScopeKeys, Run: runMSetNX,
		Effect:    WritesKeysRead,
		KeyAccess: "OW insert",
		Summary:   "Sets several strings of one partition if none of the keys exists.", Since: "1.0.1", Group: "string", Complexity: "O(N), N being the number of keys"},
	{Name: "msetex", Syntax: "numkeys data=(key value)... [condition=(NX|XX)] " +
		"[expiration=(EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL)]",
		Arity: -4, Flags: Write | DenyOOM | MovableKeys, NumKeys: 1, NumKeysStep: 2, Scope: ScopeKeys, Run: runMSetEX,
		Effect: ReplacesKey | HasKeepTTL | WritesKeysRead, Notifies: keyevent.Naming{ExpiryFirst: true},
		Gather: GatherLeast, Indivisible: msetexHasCondition, KeyAccess: "OW update",
		Tips:    []string{"request_policy:multi_shard", "response_policy:all_succeeded"},
		Summary: "Sets several strings with one expiry; atomic within a partition.",
		Since:   "8.4.0", Group: "string", Complexity: "O(N), N being the number of keys"},
	{Name: "setifeq", Syntax: "key expected value [EX seconds]",
		Arity: -4, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSetIfEq,
		KeyAccess: "RW access update", Summary: "Sets a string if it equals a given one; the empty one stands for an absent key too.", Since: "1.0.0", Group: "string", Complexity: "O(1)"},
	{Name: "delifeq", Syntax: "key value",
		Arity: 3, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runDelIfEq,
		KeyAccess: "RW access delete", Summary: "Deletes a string if it equals a given one.", Since: "1.0.0", Group: "string", Complexity: "O(1)"},
}

func setAccess(args [][]byte) string {
	if hasWord(args[3:], "get") {
		return "RW access update"
	}
	if hasComparison(args[3:]) {
		return "RW update"
	}
	return storeAccess
}

func runSet(c *Context) error {
	key, value := c.Args[1], c.Args[2]
	o, ok := c.setOptions(3, forSet)
	if !ok {
		return nil
	}
	expireAt, ok := c.expireTime(&o)
	if !ok {
		return nil
	}
	r, err := c.look(key)
	if err != nil {
		return err
	}
	holds := o.allows(r)
	if o.compare != nil {
		if holds, ok, err = c.compare(key, r, o.compare, o.operand); !ok {
			return err
		}
	}
	if o.get {
		if ok, err := c.replyOld(key, r); !ok {
			return err
		}
	}
	if !holds {
		if !o.get {
			c.Reply.Null()
		}
		return nil
	}
	if !o.get {
		c.Reply.OK()
	}
	if o.keepTTL {
		c.emitSetKeepTTL(key, value, r)
	} else {
		c.emitSet(key, value, r, expireAt)
	}
	return nil
}

// replyOld replies the old value of a key. If the key holds another type, it replies WRONGTYPE and
// ok is false.
func (c *Context) replyOld(key []byte, r *row) (ok bool, err error) {
	if r.wrongType() {
		c.Reply.Error(ErrWrongType)
		return false, nil
	}
	err = c.replyValue(key, r)
	return err == nil, err
}

func runSetNX(c *Context) error {
	r, err := c.look(c.Args[1])
	if err != nil {
		return err
	}
	if r.live {
		c.Reply.Int(0)
		return nil
	}
	c.Reply.Int(1)
	c.emitSet(c.Args[1], c.Args[2], r, 0)
	return nil
}

// runSetEX implements SETEX and PSETEX.
func runSetEX(c *Context) error {
	o := setOptions{when: c.Args[2], unit: 1000, relative: true}
	if c.Spec.Name == "psetex" {
		o.unit = 1
	}
	expireAt, ok := c.expireTime(&o)
	if !ok {
		return nil
	}
	r, err := c.look(c.Args[1])
	if err != nil {
		return err
	}
	c.Reply.OK()
	c.emitSet(c.Args[1], c.Args[3], r, expireAt)
	return nil
}

func runGetSet(c *Context) error {
	r, err := c.look(c.Args[1])
	if err != nil {
		return err
	}
	if ok, err := c.replyOld(c.Args[1], r); !ok {
		return err
	}
	c.emitSet(c.Args[1], c.Args[2], r, 0)
	return nil
}

func runGetDel(c *Context) error {
	r, err := c.look(c.Args[1])
	if err != nil {
		return err
	}
	if ok, err := c.replyOld(c.Args[1], r); !ok {
		return err
	}
	if r.live {
		c.emitDel(c.Args[1], r)
	}
	return nil
}

func runGetEX(c *Context) error {
	o, ok := c.setOptions(2, forGet)
	if !ok {
		return nil
	}
	r, ok, err := c.lookText(c.Args[1])
	if !ok {
		return err
	}
	if !r.live {
		c.Reply.Null()
		return nil
	}
	expireAt, ok := c.expireTime(&o)
	if !ok {
		return nil
	}
	if err := c.replyValue(c.Args[1], r); err != nil {
		return err
	}
	switch {
	case o.when != nil && expireAt <= c.expiredUntil():
		c.emitDel(c.Args[1], r)
	case o.when != nil:
		c.emitExpiry(c.Args[1], r, expireAt)
	case o.persist:
		c.emitExpiry(c.Args[1], r, 0)
	}
	return nil
}

func runMSet(c *Context) error {
	if err := c.setPairs(); err != nil {
		return err
	}
	c.Reply.OK()
	return nil
}

// runPLSet is MSET with a reply for each key, in one array.
func runPLSet(c *Context) error {
	if err := c.setPairs(); err != nil {
		return err
	}
	c.Reply.Array(len(c.Args) / 2)
	for i := 1; i < len(c.Args); i += 2 {
		c.Reply.OK()
	}
	return nil
}

func runMSetNX(c *Context) error {
	for i := 1; i < len(c.Args); i += 2 {
		r, err := c.look(c.Args[i])
		if err != nil {
			return err
		}
		if r.live {
			c.Reply.Int(0)
			return nil
		}
	}
	if err := c.setPairs(); err != nil {
		return err
	}
	c.Reply.Int(1)
	return nil
}

// setPairs sets the key-value pairs in Args[1:].
func (c *Context) setPairs() error {
	for i := 1; i < len(c.Args); i += 2 {
		r, err := c.look(c.Args[i])
		if err != nil {
			return err
		}
		c.emitSet(c.Args[i], c.Args[i+1], r, 0)
	}
	return nil
}
