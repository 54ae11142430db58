package command

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// A field's value and its expiry are one register (cdc/event, field.go). A field that has expired is absent to
// every command, but its row still matters until the leader has removed it: the next write of the field replaces
// that row. Reading such a field gives no value, but its version and its Score. HLEN, EXISTS and TYPE count it,
// as they do in Redis.

// hashExpiries are the commands on the expiries of fields. HEXPIRE, HTTL and HPERSIST also are ZanKV's own
// commands on whole hashes, which have fewer arguments.
var hashExpiries = []*Spec{
	{Name: "hexpire", Syntax: "key seconds [condition=(NX|XX|GT|LT)] [fields=FIELDS (numfields:integer field...)]",
		Arity: -3, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: forWholeHash(3, 6, (*Context).typedExpire, func(c *Context) error { return c.expireFields(1000, c.Now) }),
		Effect: SetsFieldExpiry, Notifies: keyevent.Naming{Expires: true},
		KeyAccess: "RW update", Summary: "Sets the time to live of fields in seconds. Without FIELDS, that of the whole hash.", Since: "7.4.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "hpexpire", Syntax: "key milliseconds [condition=(NX|XX|GT|LT)] fields=FIELDS (numfields:integer field...)",
		Effect: SetsFieldExpiry, Notifies: keyevent.Naming{Expires: true},
		Arity: -6, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.expireFields(1, c.Now) },
		KeyAccess: "RW update", Summary: "Sets the time to live of fields in milliseconds.", Since: "7.4.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "hexpireat", Syntax: "key unix-time-seconds [condition=(NX|XX|GT|LT)] fields=FIELDS (numfields:integer field...)",
		Effect: SetsFieldExpiry, Notifies: keyevent.Naming{Expires: true},
		Arity: -6, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.expireFields(1000, 0) },
		KeyAccess: "RW update", Summary: "Sets when fields expire, in seconds since 1970.", Since: "7.4.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "hpexpireat", Syntax: "key unix-time-milliseconds [condition=(NX|XX|GT|LT)] fields=FIELDS (numfields:integer field...)",
		Effect: SetsFieldExpiry, Notifies: keyevent.Naming{Expires: true},
		Arity: -6, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.expireFields(1, 0) },
		KeyAccess: "RW update", Summary: "Sets when fields expire, in milliseconds since 1970.", Since: "7.4.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "httl", Syntax: "key [fields=FIELDS (numfields:integer field...)]",
		Arity: -2, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: forWholeHash(2, 5, (*Context).typedTTL, func(c *Context) error { return c.fieldsTTL(1000, c.Now) }),
		Tips: []string{"nondeterministic_output"}, KeyAccess: "RO access", Summary: "Returns the time to live of fields in seconds. Without FIELDS, that of the whole hash.", Since: "7.4.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "hpttl", Syntax: "key fields=FIELDS (numfields:integer field...)",
		Arity: -5, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.fieldsTTL(1, c.Now) },
		Tips: []string{"nondeterministic_output"}, KeyAccess: "RO access", Summary: "Returns the time to live of fields in milliseconds.", Since: "7.4.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "hexpiretime", Syntax: "key fields=FIELDS (numfields:integer field...)",
		Arity: -5, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.fieldsTTL(1000, 0) },
		KeyAccess: "RO access", Summary: "Returns when fields expire, in seconds since 1970.", Since: "7.4.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "hpexpiretime", Syntax: "key fields=FIELDS (numfields:integer field...)",
		Arity: -5, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.fieldsTTL(1, 0) },
		KeyAccess: "RO access", Summary: "Returns when fields expire, in milliseconds since 1970.", Since: "7.4.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "hpersist", Syntax: "key [fields=FIELDS (numfields:integer field...)]",
		Arity: -2, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: forWholeHash(2, 5, (*Context).typedPersist, runHPersist),
		Effect: SetsFieldExpiry, Notifies: keyevent.Naming{Expires: true},
		KeyAccess: "RW update", Summary: "Takes the expiry of fields away. Without FIELDS, that of the whole hash.", Since: "7.4.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "hgetex", Syntax: "key [expiration=(EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|PERSIST)] fields=FIELDS (numfields:integer field...)",
		Arity: -5, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runHGetEx,
		Effect: SetsFieldExpiry, Notifies: keyevent.Naming{Expires: true},
		KeyAccess: "RW access update", Summary: "Returns the values of fields, and may set or remove their expiry.", Since: "8.0.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
	{Name: "hsetex", Syntax: "key [key-condition=(NX|XX)] [condition=(FNX|FXX)] [expiration=(EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL)] fields=FIELDS (numfields:integer data=(field value)...)",
		Arity: -6, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runHSetEx,
		Effect: UpdatesElements, Notifies: keyevent.Naming{Change: "hset", Expires: true},
		KeyAccess: "RW update", Summary: "Writes fields, and may set their expiry.", Since: "8.0.0", Group: "hash", Complexity: "O(N), N being the number of fields"},
}

// forWholeHash runs whole if the command has n arguments, and otherwise fields, which needs at least least.
func forWholeHash(n, least int, whole func(*Context, event.Type) error, fields func(*Context) error) func(*Context) error {
	return func(c *Context) error {
		switch {
		case len(c.Args) == n:
			return whole(c, event.TypeHash)
		case len(c.Args) < least:
			c.Reply.Error(arityError(c.Spec.Name))
			return nil
		}
		return fields(c)
	}
}

// ExpireFields emits the removal of those of the fields that have expired at Now, and returns their number. The
// leader calls it for the fields that the index of expiries names, with their key's generation. It doesn't use
// Args, Spec and Reply.
//
// Other clusters that have prolonged a field write its value again. So the removal needn't wait for them, as
// that of a key does.
func (c *Context) ExpireFields(key []byte, generation uint64, fields [][]byte) (int, error) {
	r, err := c.look(key)
	if err != nil || !r.stored || r.Type != event.TypeHash || r.Generation != generation {
		return 0, err
	}
	m := c.mutation(event.OpHDel, key, r, r.Version)
	m.Type, m.Version, m.KeyVersion, m.Expired = r.Type, r.Version, r.Version, true
	m.Generation, m.Count, m.Value = r.Generation, r.Count, r.Value
	m.ExpireAt, m.ExpiryVersion = r.ExpireAt, r.ExpiryVersion
	m.Elements = c.elements[:0]
	for _, field := range fields {
		e, ok, err := c.View.Element(key, &r.Meta, field)
		if err != nil {
			return 0, err
		}
		if ok && c.gone(&r.Meta, &e) {
			dropField(m, field, &e)
		}
	}
	n := len(m.Elements)
	c.emitChange(m)
	return n, nil
}
