package command

import "github.com/zankv/zankv/cdc/event"

// typed are ZanKV's own commands on keys of one type: hexpire, lttl, zclear and so on. For a key of
// another type, those that read treat it as absent, and those that write reply WRONGTYPE.
var typed = typedSpecs()

// typedFamilies are the types, with the letter that their commands begin with. Plain strings count
// as bitmaps.
var typedFamilies = []struct {
	letter, group, noun string
	t                   event.Type
	fix, many           bool
}{
	{"h", "hash", "hash", event.TypeHash, false, true},
	{"l", "list", "list", event.TypeList, true, true},
	{"s", "set", "set", event.TypeSet, false, true},
	{"z", "sorted-set", "sorted set", event.TypeZSet, true, true},
	{"b", "bitmap", "bitmap", event.TypeBitmap, false, false},
}

func typedSpecs() (specs []*Spec) {
	for _, f := range typedFamilies {
		one := func(name, syntax string, arity int, flags Flags, run func(*Context, event.Type) error, access, summary string) *Spec {
			specs = append(specs, &Spec{
				Name: name, Syntax: syntax, Arity: arity, Flags: flags, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys,
				Run: func(c *Context) error { return run(c, f.t) }, KeyAccess: access,
				Summary: summary + " A command of ZanKV's own.", Since: "1.0.0", Group: f.group, Complexity: "O(1)",
			})
			return specs[len(specs)-1]
		}
		if f.t != event.TypeHash { // hash_expiry.go has those of hashes
			one(f.letter+"expire", "key seconds", 3, Write|Fast, (*Context).typedExpire, "RW update", "Gives a "+f.noun+" a time to live in seconds.").
				withEffect(ReplacesKey)
			one(f.letter+"persist", "key", 2, Write|Fast, (*Context).typedPersist, "RW update", "Takes a "+f.noun+"'s expiry away.")
			one(f.letter+"ttl", "key", 2, ReadOnly|Fast, (*Context).typedTTL, "RO access", "Returns a "+f.noun+"'s time to live in seconds, -1 without one.")
		}
		one(f.letter+"keyexist", "key", 2, ReadOnly|Fast, (*Context).typedExists, "RO", "Says whether a "+f.noun+" is there.")
		if f.t != event.TypeBitmap {
			one(f.letter+"clear", "key", 2, Write|Fast, (*Context).typedClear, "RM delete", "Removes a "+f.noun+".").
				withEffect(ReplacesKey)
		}
		if f.fix {
			one(f.letter+"fixkey", "key", 2, Write|Fast, (*Context).typedFix, "RW update", "Answers OK: the damage that it repaired in the original ZanKV can't occur.")
		}
		if f.many {
			specs = append(specs, &Spec{
				Name: f.letter + "mclear", Syntax: "key...", Arity: -2, Flags: Write, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Gather: GatherSum,
				Effect: ReplacesKey | SeparateKeys,
				Run:    func(c *Context) error { return c.typedClearMany(f.t) }, KeyAccess: "RM delete",
				Summary: "Removes keys of this type and returns how many there were. A command of ZanKV's own.", Since: "1.0.0", Group: f.group, Complexity: "O(N), N being the number of keys",
			})
		}
	}
	return specs
}

// lookTyped is look for these commands. there says that the key is live and has the type.
func (c *Context) lookTyped(key []byte, t event.Type) (r *row, there bool, err error) {
	if r, err = c.look(key); err != nil {
		return nil, false, err
	}
	is := r.Type == t || t == event.TypeBitmap && r.Type == event.TypeString
	return r, r.live && is, nil
}

// lookToChange is lookTyped for commands that write. If the key has another type, it replies
// WRONGTYPE and ok is false.
func (c *Context) lookToChange(key []byte, t event.Type) (r *row, there, ok bool, err error) {
	r, there, err = c.lookTyped(key, t)
	if err == nil && r.live && !there {
		c.Reply.Error(ErrWrongType)
		return r, false, false, nil
	}
	return r, there, err == nil, err
}

func (c *Context) typedExpire(t event.Type) error {
	_, _, ok, err := c.lookToChange(c.Args[1], t)
	if !ok {
		return err
	}
	return c.expire(1000, c.Now)
}

func (c *Context) typedPersist(t event.Type) error {
	_, _, ok, err := c.lookToChange(c.Args[1], t)
	if !ok {
		return err
	}
	return runPersist(c)
}

func (c *Context) typedTTL(t event.Type) error {
	r, there, err := c.lookTyped(c.Args[1], t)
	switch {
	case err != nil:
	case !there || r.ExpireAt == 0:
		c.Reply.Int(-1)
	default:
		c.Reply.Int((r.ExpireAt - c.Now + 500) / 1000)
	}
	return err
}

func (c *Context) typedExists(t event.Type) error {
	_, there, err := c.lookTyped(c.Args[1], t)
	c.Reply.Int(oneIf(there))
	return err
}

func (c *Context) typedClear(t event.Type) error {
	r, there, ok, err := c.lookToChange(c.Args[1], t)
	if !ok {
		return err
	}
	if there {
		c.emitDel(c.Args[1], r)
	}
	c.Reply.Int(oneIf(there))
	return nil
}

// typedClearMany skips keys of another type. An error would not undo the deletes of other
// partitions, among which the front end may have split the command.
func (c *Context) typedClearMany(t event.Type) error {
	var n int64
	for _, key := range c.Args[1:] {
		r, there, err := c.lookTyped(key, t)
		if err != nil {
			return err
		}
		if there {
			c.emitDel(key, r)
			n++
		}
	}
	c.Reply.Int(n)
	return nil
}

func (c *Context) typedFix(t event.Type) error {
	_, _, ok, err := c.lookToChange(c.Args[1], t)
	if ok {
		c.Reply.OK()
	}
	return err
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
