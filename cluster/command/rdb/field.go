package rdb

import (
	"cmp"
	"encoding/binary"
	"math"

	"github.com/zankv/zankv/cdc/event"
)

// A hash with fields that expire, since Redis 7.4:
//
//	8 bytes  when the first field expires, little-endian, ms since 1970
//	length   number of fields
//	         for each field: length expiry, string field, string value
//
// The expiry is 0 for a field that stays, and else counts from the first one, which has 1. In the packed form a
// listpack has the fields, each with its value and its expiry as a number of ms since 1970, or 0. The forms of
// Redis's release candidates lack the first expiry, and all are ms since 1970.
//
// Valkey 9 has a form of its own:
//
//	length   number of fields
//	         for each field: string field, string value, 8 bytes expiry, little-endian, -1 for none
const (
	typeFieldsValkey    = 22
	typeFieldsEarly     = 22
	typeFieldsPackEarly = 23
	typeFields          = 24
	typeFieldsPack      = 25

	// fieldsVersion is the RDB version that has them.
	fieldsVersion = 12
	// firstExpiry is what Writer writes as the first expiry, because it doesn't know all fields yet. Redis
	// only needs it to read the others.
	firstExpiry = 1
)

// BeginFields is Begin for a hash with fields that expire.
func BeginFields(dst []byte, items uint64) *Writer {
	w := &Writer{buf: append(dst, typeFields)}
	w.beginFields()
	w.length(items)
	return w
}

func (w *Writer) beginFields() {
	w.expiring = true
	w.buf = binary.LittleEndian.AppendUint64(w.buf, firstExpiry)
}

// KeyFields is Key for a hash with fields that expire.
func (f *File) KeyFields(key []byte, expireAt int64, items uint64) {
	f.keyFields(key, expireAt)
	f.length(items)
}

func (f *File) keyFields(key []byte, expireAt int64) {
	if f.valkey {
		f.key(key, expireAt, typeFieldsValkey)
		f.expiring = true
		return
	}
	f.key(key, expireAt, typeFields)
	f.beginFields()
}

// Item writes an element of a key of type t as announced: a field with its value and its expiry, a member with its
// score, or name alone.
func (w *Writer) Item(t event.Type, name, value []byte, score float64) {
	if w.expiring && !w.valkey {
		w.length(uint64(max(0, int64(score)-firstExpiry+1)))
	}
	w.String(name)
	switch t {
	case event.TypeHash:
		w.String(value)
	case event.TypeZSet:
		w.Score(score)
	}
	if w.expiring && w.valkey {
		w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(cmp.Or(int64(score), valkeyNever)))
	}
}

const valkeyNever = -1

func (r *reader) valkeyField() Item {
	item := r.pair()
	if at := r.time(); at != valkeyNever {
		r.expire(&item, at)
	}
	return item
}

// fields reads a hash with fields that expire.
func (r *reader) fields(t byte) Value {
	first := uint64(1)
	if t == typeFields || t == typeFieldsPack {
		if b := r.take(8); b != nil {
			first = binary.LittleEndian.Uint64(b)
		}
	}
	v := Value{Type: event.TypeHash}
	if t == typeFieldsPack || t == typeFieldsPackEarly {
		v.Items = r.packedFields(r.listpack(r.string()))
		return v
	}
	v.Items = r.items(r.count(3), func(r *reader) Item {
		at, form := r.length()
		item := r.pair()
		if form || at > event.MaxFieldExpiry || first > math.MaxInt64 {
			r.fail("an impossible expiry")
		}
		if at != 0 {
			r.expire(&item, int64(first+at-1))
		}
		return item
	})
	return v
}

func (r *reader) packedFields(entries [][]byte) []Item {
	if len(entries)%3 != 0 {
		r.fail("a field has no value or expiry")
		return nil
	}
	items := make([]Item, len(entries)/3)
	for i := range items {
		items[i] = Item{Name: entries[3*i], Value: entries[3*i+1]}
		if at := r.float(entries[3*i+2]); at != 0 {
			r.expire(&items[i], int64(at))
		}
	}
	return items
}

func (r *reader) expire(item *Item, at int64) {
	if item.Score = float64(at); at <= 0 || !event.ValidFieldExpiry(item.Score) {
		r.fail("an impossible expiry")
	}
}
