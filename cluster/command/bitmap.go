package command

import "github.com/zankv/zankv/cluster/command/keyevent"

// bitmaps are the commands on bits of strings.
//
// SETBIT and BITFIELD store a string longer than one segment as a bitmap: one row for each segment
// that isn't all zero. So setting a bit costs one segment, however long the string is. APPEND and
// SETRANGE do the same with long strings. To clients a bitmap is a string. Other commands that
// write to it turn it into a plain string again.
var bitmaps = []*Spec{
	{Name: "setbit", Syntax: "key offset value:integer",
		Arity: 4, Flags: Write | DenyOOM, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSetBit,
		Notifies:  keyevent.Naming{Change: "setbit"},
		KeyAccess: "RW access update", Summary: "Sets or clears a bit of a string, which grows if need be, and returns what it was.", Since: "2.2.0", Group: "bitmap", Complexity: "O(1)"},
	{Name: "setbitv2", Syntax: "key offset value:integer",
		Arity: 4, Flags: Write | DenyOOM, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSetBit,
		KeyAccess: "RW access update", Summary: "Sets or clears a bit. ZanKV's other name for SETBIT.", Since: "1.0.0", Group: "bitmap", Complexity: "O(1)"},
	{Name: "bitclear", Syntax: "key",
		Arity: 2, Flags: Write, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runBitClear,
		Effect:    ReplacesKey,
		KeyAccess: "RM delete", Summary: "Removes a bitmap, or any other string.", Since: "1.0.0", Group: "bitmap", Complexity: "O(1)"},
	{Name: "getbit", Syntax: "key offset",
		Arity: 3, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runGetBit,
		KeyAccess: "RO access", Summary: "Returns a bit of a string.", Since: "2.2.0", Group: "bitmap", Complexity: "O(1)"},
	{Name: "bitcount", Syntax: "key [index=(start end [index_unit=(BYTE|BIT)@7.0.0])]",
		Arity: -2, Flags: ReadOnly | ManyRows, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runBitCount,
		KeyAccess: "RO access", Summary: "Counts the bits of a string, or of a part of it, that are set.", Since: "2.6.0", Group: "bitmap", Complexity: "O(N), N being the number of bytes looked at"},
	{Name: "bitpos", Syntax: "key bit [index=(start [end_index=(end [index_unit=(BYTE|BIT)@7.0.0])])]",
		Arity: -3, Flags: ReadOnly | ManyRows, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runBitPos,
		KeyAccess: "RO access", Summary: "Finds the first bit of a string that is set, or that is clear.", Since: "2.8.7", Group: "bitmap", Complexity: "O(N), N being the number of bytes looked at"},
	{Name: "bitop", Syntax: "operation=(AND|OR|XOR|NOT|DIFF@8.2.0|DIFF1@8.2.0|ANDOR@8.2.0|ONE@8.2.0) destkey key...",
		Arity: -4, Flags: Write | DenyOOM, FirstKey: 2, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Run: runBitOp,
		Effect: ReplacesKey, Notifies: keyevent.Naming{Change: "set"},
		KeySpecs: []KeySpec{{Access: storeAccess, Index: 2}, {Access: readAccess, Index: 3, Last: -1}},
		Summary:  "Combines strings bit by bit and stores the result.", Since: "2.6.0", Group: "bitmap", Complexity: "O(N), N being the bytes of all strings"},
	{Name: "bitfield", Syntax: "key [operation=(encoding_offset=GET (encoding offset)|write=([wrap_sat_fail=OVERFLOW (WRAP|SAT|FAIL)] write_operation=(encoding_offset_value=SET (encoding offset value:integer)|encoding_offset_increment=INCRBY (encoding offset increment))))...]",
		Arity: -2, Flags: Write | DenyOOM, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runBitField,
		Notifies:  keyevent.Naming{Change: "setbit"},
		KeyAccess: "RW access update variable_flags", AccessFor: bitFieldAccess, KeyNotes: "This command allows both access and modification of the key",
		Summary: "Reads, writes and increments integers of any width within a string.", Since: "3.2.0", Group: "bitmap", Complexity: "O(1) for each operation"},
	{Name: "bitfield_ro", Syntax: "key [encoding_offset=GET (encoding offset)]...",
		Arity: -2, Flags: ReadOnly | Fast | ManyRows, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runBitField,
		KeyAccess: "RO access", Summary: "Reads integers of any width within a string.", Since: "6.0.0", Group: "bitmap", Complexity: "O(1) for each operation"},
}

// Redis's error texts of the bit commands.
const (
	ErrBitOffset     = "ERR bit offset is not an integer or out of range"
	ErrBit           = "ERR bit is not an integer or out of range"
	ErrBitArgument   = "ERR The bit argument must be 1 or 0."
	ErrBitOpNot      = "ERR BITOP NOT must be called with a single source key."
	ErrBitFieldType  = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
	ErrBitFieldFlow  = "ERR Invalid OVERFLOW type specified"
	ErrBitFieldReads = "ERR BITFIELD_RO only supports the GET subcommand"
)

// maxReadOffset is the highest bit offset that a client may read. It is Redis's limit for strings
// of 512 MB. Limits.BitOffset limits writes.
const maxReadOffset = 512<<23 - 1

// bitOffset parses a bit offset of at most most. If width > 0, the argument may also count fields
// of that width, as in "#3". For an invalid offset it replies the error and returns false.
func (c *Context) bitOffset(arg []byte, width, most int64) (int64, bool) {
	counted := width > 0 && len(arg) > 0 && arg[0] == '#'
	if counted {
		arg = arg[1:]
	}
	n, ok := ParseInt(arg)
	if counted && ok {
		if ok = n <= most; ok {
			n *= width
		}
	}
	if !ok || n < 0 || n > most {
		c.Reply.Error(ErrBitOffset)
		return 0, false
	}
	return n, true
}

func runSetBit(c *Context) error {
	offset, ok := c.bitOffset(c.Args[2], 0, c.limits().BitOffset)
	if !ok {
		return nil
	}
	bit, ok := ParseInt(c.Args[3])
	if !ok || bit&^1 != 0 {
		c.Reply.Error(ErrBit)
		return nil
	}
	b, ok, err := c.openBits(c.Args[1], offset/8+1)
	if !ok {
		return err
	}
	old, err := b.field(offset, 1)
	if err != nil {
		return err
	}
	if err := b.setField(offset, 1, uint64(bit)); err != nil {
		return err
	}
	c.Reply.Int(int64(old))
	return b.save()
}

func runGetBit(c *Context) error {
	offset, ok := c.bitOffset(c.Args[2], 0, maxReadOffset)
	if !ok {
		return nil
	}
	b, ok, err := c.openBits(c.Args[1], 0)
	if !ok {
		return err
	}
	bit, err := b.field(offset, 1)
	if err == nil {
		c.Reply.Int(int64(bit))
	}
	return err
}

func runBitClear(c *Context) error {
	r, ok, err := c.lookText(c.Args[1])
	switch {
	case !ok:
	case r.live:
		c.Reply.Int(1)
		c.emitDel(c.Args[1], r)
	default:
		c.Reply.Int(0)
	}
	return err
}
