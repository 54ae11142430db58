package rdb

import "github.com/zankv/zankv/cdc/event"

// typeRows is the type of a payload of our own, which Redis doesn't know. It has rows of a key as the
// store keeps them. So a large key can be restored in parts, and has exactly its old content.
//
//	length            type of the key (event.Type)
//	length            number of rows that the key has already; 0: the payload makes the key
//	string            state of the key (Meta.Value) after the payload
//	length            number of rows that follow
//	string, string    name and value of each row, in the order of the names
const typeRows = 0x80

// Rows is a part of a key, as the store keeps it.
type Rows struct {
	Before uint64
	State  []byte
	Rows   []event.Element
}

// BeginRows starts a payload with rows of a key of type t, which has before rows already. The caller
// then writes the name and the value of as many rows as announced with String.
func BeginRows(dst []byte, t event.Type, before uint64, state []byte, rows uint64) *Writer {
	w := &Writer{buf: append(dst, typeRows)}
	w.length(uint64(t))
	w.length(before)
	w.String(state)
	w.length(rows)
	return w
}

// Continues reports whether a payload adds rows to a key that exists.
func Continues(payload []byte) bool {
	if len(payload) < 1 || payload[0] != typeRows {
		return false
	}
	r := reader{p: payload[1:]}
	r.length()
	before, _ := r.length()
	return before > 0
}

func (r *reader) rows() Value {
	t, _ := r.length()
	if event.Type(t) != event.TypeStream || t > 0xFF {
		r.fail("rows of another type than a stream")
	}
	v := &Rows{}
	v.Before, _ = r.length()
	v.State = r.string()
	for range r.count(2) {
		name := r.string()
		v.Rows = append(v.Rows, event.Element{Sub: name, Value: r.string()})
	}
	return Value{Type: event.Type(t), Rows: v}
}
