package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/zankv/zankv/cdc/event"
)

// The errors that Decode wraps.
var (
	// ErrChecksum: the payload is damaged.
	ErrChecksum = errors.New("the checksum is wrong")
	// ErrFormat: the checksum is right, but the payload isn't a valid or supported value.
	ErrFormat = errors.New("bad data format")
	// ErrTooLarge: the content is larger than the limit.
	ErrTooLarge = errors.New("the content is too large")
)

// TypeError reports an intact payload whose type is unknown or can't be stored here. It is an
// ErrFormat.
type TypeError struct {
	Type    byte
	Version uint16 // RDB version
	What    string // describes the value; "" if the type is unknown
}

func (e *TypeError) Error() string {
	if e.What != "" {
		return e.What + " isn't supported"
	}
	return fmt.Sprintf("type %d of RDB version %d isn't known", e.Type, e.Version)
}

// Unwrap returns ErrFormat.
func (e *TypeError) Unwrap() error { return ErrFormat }

// Item is one element of a collection: a field with its value, a member with its score, or a list
// item or set member in Name alone.
type Item struct {
	Name  []byte
	Value []byte
	// Score is a member's score, or when a field expires: ms since 1970, 0 for never.
	Score float64
}

// Value is the value of a key.
type Value struct {
	Type event.Type // string, hash, list, set, zset, stream or JSON
	// String is a string's value, or a JSON document as it was written.
	String []byte
	// Items are a collection's elements, in the order of the payload.
	Items []Item
	// Stream is a stream's content.
	Stream *Stream
	// Rows replaces the other fields if the payload has rows of the store.
	Rows *Rows
}

// Writer writes a payload piece by piece, so that the caller needn't collect a collection in memory
// first.
type Writer struct {
	buf      []byte
	expiring bool // the value is a hash with fields that expire
	valkey   bool // such hashes get Valkey's form
}

// plainTypes are the encodings that Writer writes.
var plainTypes = map[event.Type]byte{
	event.TypeString: typeString, event.TypeHash: typeHash, event.TypeList: typeList, event.TypeSet: typeSet, event.TypeZSet: typeZSet,
	event.TypeJSON: typeModule,
}

// Begin starts a payload of type t in dst's memory. The caller then writes as many items as
// announced, or the Value of a string or a JSON document. A hash with fields that expire needs BeginFields.
func Begin(dst []byte, t event.Type, items uint64) *Writer {
	w := &Writer{buf: append(dst, plainTypes[t])}
	if !t.OneValue() {
		w.length(items)
	}
	return w
}

// String writes an item, a member, a field, or a field's value.
func (w *Writer) String(s []byte) {
	w.length(uint64(len(s)))
	w.buf = append(w.buf, s...)
}

// Score writes the score of the member written before.
func (w *Writer) Score(f float64) {
	w.buf = binary.LittleEndian.AppendUint64(w.buf, math.Float64bits(f))
}

// Len returns the length of the payload so far.
func (w *Writer) Len() int { return len(w.buf) }

// End closes the payload and returns it.
func (w *Writer) End() []byte {
	version := uint16(Version)
	if w.expiring {
		version = fieldsVersion
	}
	w.buf = binary.LittleEndian.AppendUint16(w.buf, version)
	w.buf = binary.LittleEndian.AppendUint64(w.buf, checksum(w.buf))
	return w.buf
}

// A length is written in the shortest of four forms:
//
//	00xxxxxx             6 bits
//	01xxxxxx 8 bits      14 bits, big-endian
//	10000000 4 bytes     32 bits, big-endian
//	10000001 8 bytes     64 bits, big-endian
//
// A first byte of 11xxxxxx stands for a string in another form, see reader.string.
func (w *Writer) length(n uint64) {
	switch {
	case n < 1<<6:
		w.buf = append(w.buf, byte(n))
	case n < 1<<14:
		w.buf = append(w.buf, 0x40|byte(n>>8), byte(n))
	case n < 1<<32:
		w.buf = binary.BigEndian.AppendUint32(append(w.buf, 0x80), uint32(n))
	default:
		w.buf = binary.BigEndian.AppendUint64(append(w.buf, 0x81), n)
	}
}
