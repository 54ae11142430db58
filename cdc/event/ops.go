package event

import (
	"bytes"
	"strconv"
)

// ops has a row for each op. Other code asks the row through Op's methods, instead of listing ops.
//
// To add an op, declare it in Op with the next number and add its row. Say in Element which fields
// it uses, and in deployments/manual/events.md what it does. Then write the work that only this op
// causes:
//
//   - another form of content: fields in parse.go, and their cases in appendElements,
//     appendTextElement, appendCanonicalElement and Parser.collection
//   - its effect on a state: Fold, and Apply in cluster/store
//   - its conflict rule, if it has one of its own: Decide in conflict
var ops = [256]struct {
	name   string // in the JSON
	of     Type   // the type of key that the op belongs to; TypeNone: keys of any type
	effect effect
	shows  uint64 // fields that hold its content in a line, besides the key
}{
	OpSet:      {"set", TypeString, writesWhole, hasValue}, // or TypeJSON
	OpValue:    {"setvalue", TypeString, 0, hasValue},
	OpDel:      {"del", TypeNone, writesWhole | removesKey, 0},
	OpExpire:   {"expire", TypeNone, removesKey, 0},
	OpExpireAt: {"expireat", TypeNone, changesExpiry, 0},
	OpPersist:  {"persist", TypeNone, changesExpiry, 0},
	OpRange:    {"range", TypeNone, 0, hasStart | hasEnd},
	OpHSet:     {"hset", TypeHash, 0, hasFields},
	OpHDel:     {"hdel", TypeHash, removesElements, hasFields | hasFieldNames},
	OpSAdd:     {"sadd", TypeSet, 0, hasMembers},
	OpSRem:     {"srem", TypeSet, removesElements, hasMembers},
	OpZAdd:     {"zadd", TypeZSet, 0, hasScores},
	OpZRem:     {"zrem", TypeZSet, removesElements, hasMembers},
	OpLPush:    {"lpush", TypeList, 0, hasItems},
	OpRPush:    {"rpush", TypeList, 0, hasItems},
	OpLPop:     {"lpop", TypeList, removesElements, hasCount},
	OpRPop:     {"rpop", TypeList, removesElements, hasCount},
	OpLSet:     {"lset", TypeList, 0, hasIndexes | hasItems},
	OpLInsert:  {"linsert", TypeList, 0, hasIndexes | hasItems},
	OpLRem:     {"lrem", TypeList, removesElements, hasIndexes},
	OpBits:     {"setbits", TypeBitmap, clearsEmpty, hasSegments | hasLength},
	OpXSet:     {"xset", TypeStream, clearsEmpty, hasValue | hasRowStrings},
}

// effect says what an op does to its key, as a sum. OpRange has none, and neither do ops that write a
// value or elements.
type effect uint8

const (
	writesWhole     effect = 1 << iota // the key's old content of any type is gone
	removesKey                         // the key that the mutation names is gone
	removesElements                    // the elements that the mutation names are gone
	changesExpiry                      // and nothing else
	clearsEmpty                        // elements with an empty value are gone
)

// types has a row for each type: its name in the JSON, the op that writes a key's content or adds to
// it, and the op that removes elements by name.
var types = [256]struct {
	name          string
	write, remove Op
}{
	TypeNone:   {name: "none"},
	TypeString: {name: "string", write: OpSet},
	TypeHash:   {name: "hash", write: OpHSet, remove: OpHDel},
	TypeList:   {name: "list", write: OpRPush},
	TypeSet:    {name: "set", write: OpSAdd, remove: OpSRem},
	TypeZSet:   {name: "zset", write: OpZAdd, remove: OpZRem},
	TypeBitmap: {name: "bitmap", write: OpBits},
	TypeStream: {name: "stream", write: OpXSet},
	TypeJSON:   {name: "json", write: OpSet},
}

// String returns the op's name in the JSON. An unknown op is "op" and its number.
func (o Op) String() string {
	if o.Known() {
		return ops[o].name
	}
	return "op" + strconv.Itoa(int(o))
}

// Known reports whether this program knows the op. Known ops have consecutive numbers from OpSet on.
func (o Op) Known() bool { return ops[o].name != "" }

// WritesString reports whether the op writes the value of a string or a JSON document.
func (o Op) WritesString() bool { return ops[o].of == TypeString }

// ChangesExpiry reports whether the op changes the key's expiry and nothing else.
func (o Op) ChangesExpiry() bool { return o.does(changesExpiry) }

// OnElements reports whether the op writes or removes elements of a collection.
func (o Op) OnElements() bool { return ops[o].of > TypeString }

// Removes reports whether an op on elements removes them.
func (o Op) Removes() bool { return o.does(removesElements) }

// Clears reports whether an op on elements removes e: because it removes all that it names, or because
// e has no value.
func (o Op) Clears(e *Element) bool { return o.Removes() || o.does(clearsEmpty) && len(e.Value) == 0 }

// ElementType returns the type of collection that an op on elements changes.
func (o Op) ElementType() Type {
	if o.OnElements() {
		return ops[o].of
	}
	return TypeNone
}

func (o Op) does(e effect) bool { return ops[o].effect&e != 0 }

// shows reports whether the op's lines have one of these fields.
func (o Op) shows(fields uint64) bool { return ops[o].shows&fields != 0 }

// showsValue reports whether the JSON shows the mutation's Value: the string, or the end of a
// range.
func (o Op) showsValue() bool { return o.shows(hasValue | hasEnd) }

// namesSubs reports whether the JSON identifies the op's elements by names that a user gave: fields
// or members.
func (o Op) namesSubs() bool { return o.shows(hasFields | hasMembers | hasScores) }

// showsElementValues reports whether the JSON shows the values of the op's elements as text: values
// of fields, items of a list.
func (o Op) showsElementValues() bool { return o.shows(hasItems) || ops[o].shows == hasFields }

// pops reports whether the op removes items from an end of a list. The JSON shows only their
// number.
func (o Op) pops() bool { return o.shows(hasCount) }

// String returns the type's name in the JSON. An unknown type is "type" and its number.
func (t Type) String() string {
	if t.known() {
		return types[t].name
	}
	return "type" + strconv.Itoa(int(t))
}

func (t Type) known() bool { return types[t].name != "" }

// OneValue reports whether a key of this type has one value, in its own row.
func (t Type) OneValue() bool { return t == TypeString || t == TypeJSON }

// HasElements reports whether a key of this type has elements, in rows of their own.
func (t Type) HasElements() bool { return t != TypeNone && !t.OneValue() }

// Undivided reports whether a collection of this type is one register. A change of it applies only to
// the content that it was made for.
func (t Type) Undivided() bool { return t == TypeList || t == TypeStream }

// WriteOp returns the op that writes a string, or adds elements to a collection.
func (t Type) WriteOp() Op { return types[t].write }

// RemoveOp returns the op that removes elements by their names: fields or members. It is 0 for types
// that have none.
func (t Type) RemoveOp() Op { return types[t].remove }

// WritesWhole reports whether m writes or removes its key as a whole, whatever the key held.
func (m *Mutation) WritesWhole() bool { return m.Whole || m.Op.does(writesWhole) }

// RemovesKey reports whether the key that m names is gone after m. A range names none. m must have
// its Count, which lines don't show.
func (m *Mutation) RemovesKey() bool {
	return m.Op.does(removesKey) || m.Op.OnElements() && m.Count == 0
}

// Concerns reports whether m names a key, or is a range that includes it.
func (m *Mutation) Concerns(key []byte) bool {
	if m.Op == OpRange {
		return bytes.Compare(m.Key, key) <= 0 && (len(m.Value) == 0 || bytes.Compare(key, m.Value) < 0)
	}
	return bytes.Equal(m.Key, key)
}

// versionsElements reports whether each element of m is a register, with a previous version of its
// own (in a snapshot's row: with its current version). It returns false where the whole list, stream or
// key is the register.
func (m *Mutation) versionsElements() bool {
	return m.Op.OnElements() && (!m.Whole || m.Row) && !m.Op.ElementType().Undivided()
}

// popped returns the number of items that OpLPop or OpRPop removes.
func (m *Mutation) popped() uint64 { return uint64(len(m.Elements)) + m.Popped }

// segmentNumber returns the number in the Sub of a bitmap's segment.
func segmentNumber(sub []byte) (n uint32) {
	for _, c := range sub {
		n = n<<8 | uint32(c)
	}
	return n
}

func parseOp(s []byte) (Op, bool) {
	for o := OpSet; o.Known(); o++ {
		if string(s) == ops[o].name {
			return o, true
		}
	}
	n, ok := parseUnknown(s, "op")
	return Op(n), ok && n != 0 && !Op(n).Known()
}

// OpNames returns the names of all ops in the JSON.
func OpNames() []string {
	var all []string
	for o := OpSet; o.Known(); o++ {
		all = append(all, o.String())
	}
	return all
}

// IsOp reports whether name is the name of an op in the JSON.
func IsOp(name string) bool {
	_, ok := parseOp([]byte(name))
	return ok
}

func parseType(s []byte) (Type, bool) {
	for t := TypeNone; t.known(); t++ {
		if string(s) == types[t].name {
			return t, true
		}
	}
	n, ok := parseUnknown(s, "type")
	return Type(n), ok && !Type(n).known()
}

// parseUnknown returns the number in the name of an unknown op or type.
func parseUnknown(s []byte, prefix string) (uint8, bool) {
	digits, ok := bytes.CutPrefix(s, []byte(prefix))
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(string(digits), 10, 8)
	return uint8(n), err == nil
}
