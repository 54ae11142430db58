package backupfmt

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

const (
	magic = "ZANKV"
	// MaxBytes is the largest key, element or value that a store accepts (cdc/event/limits).
	MaxBytes = 32 << 20
	// maxLength is the largest length that a reader accepts: that of the largest event. A stream's
	// row has all values of an entry, and a file that was made of an RDB file may have any value.
	maxLength = 256 << 20
)

// Type is the type of a file's keys. The numbers are those in the header.
type Type uint8

// The types. The operations guide defines all but Stream.
const (
	KV     Type = 0
	Hash   Type = 1
	Set    Type = 2
	ZSet   Type = 3
	List   Type = 4
	Stream Type = 5
)

// types describes each type. A new one needs a line here, and a case in cli/internal/backup/restore.
var types = [...]struct {
	name string // in file names and options
	of   event.Type
	// version is that of the files, and manifest the format of the manifests that name them. Both
	// grow with a type that older programs don't know, so that they refuse the backup.
	version  string
	manifest int
	original byte // the number that the original tool writes
	pairs    bool // elements have values
}{
	KV:     {"kv", event.TypeString, "0001", 1, 0, false},
	Hash:   {"hash", event.TypeHash, "0001", 1, 1, true},
	Set:    {"set", event.TypeSet, "0001", 1, 3, false},
	ZSet:   {"zset", event.TypeZSet, "0001", 1, 4, false},
	List:   {"list", event.TypeList, "0001", 1, 2, false},
	Stream: {"stream", event.TypeStream, "0002", 2, 5, true},
}

// latestVersion is the latest version of files that this program reads.
const latestVersion = "0002"

// Types are all types, in the order of their numbers.
var Types = []Type{KV, Hash, Set, ZSet, List, Stream}

// String returns the type's name in file names and options.
func (t Type) String() string {
	if int(t) < len(types) {
		return types[t].name
	}
	return fmt.Sprintf("type %d", uint8(t))
}

// Stored returns the type that the store gives to the keys of such a file. Some strings are bitmaps
// there.
func (t Type) Stored() event.Type { return types[t].of }

// StoredWith is Stored for a record with these facts. They tell JSON documents from strings.
func (t Type) StoredWith(f *Facts) event.Type {
	if f.JSON {
		return event.TypeJSON
	}
	return t.Stored()
}

// TypeOf returns the type of the files that have a type of keys. It returns false if there is none.
func TypeOf(stored event.Type) (Type, bool) {
	if stored == event.TypeBitmap || stored == event.TypeJSON {
		return KV, true
	}
	for _, t := range Types {
		if types[t].of == stored {
			return t, true
		}
	}
	return 0, false
}

// ParseType returns the type with a name.
func ParseType(name string) (Type, error) {
	var names []string
	for _, t := range Types {
		if types[t].name == name {
			return t, nil
		}
		names = append(names, types[t].name)
	}
	return 0, fmt.Errorf("%q is no type: want %s", name, strings.Join(names, ", "))
}

// Header is the beginning of a file.
type Header struct {
	Namespace string
	// Table is empty if the keys are whole logical keys.
	Table string
	Type  Type
}

// LogicalKey appends the logical key of a record's key to dst.
func (h *Header) LogicalKey(dst, key []byte) []byte {
	if h.Table != "" {
		dst = append(append(dst, h.Table...), ':')
	}
	return append(dst, key...)
}

// AppendHeader appends a ZANKV file's header.
func AppendHeader(dst []byte, h *Header) []byte { return appendHeader(dst, magic, h) }

func appendHeader(dst []byte, magic string, h *Header) []byte {
	dst = append(append(dst, magic...), types[h.Type].version...)
	dst = appendBytes(dst, h.Namespace)
	dst = appendBytes(dst, h.Table)
	return append(dst, byte(h.Type))
}

// Element is one element of a collection: a field with its value, a member with its score, a
// stream's row with its value, or a set member or list item in Name alone.
type Element struct {
	Name  []byte
	Value []byte
	// Score is a member's score. For a field it is the expiry, ms since 1970, 0 for none, which the facts file has.
	Score float64
}

// AppendString appends a kv record.
func AppendString(dst, key, value []byte) []byte {
	return append(AppendStringHead(dst, key, uint32(len(value))), value...)
}

// AppendStringHead appends the beginning of a kv record. As many bytes of value as announced must
// follow. So a writer needn't have a large value in memory.
func AppendStringHead(dst, key []byte, value uint32) []byte {
	return binary.BigEndian.AppendUint32(appendBytes(dst, key), value)
}

// AppendElements appends a record with elements of a collection. They are at least one.
func AppendElements(dst []byte, t Type, key []byte, elements []Element) []byte {
	dst = appendBytes(dst, key)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(elements)))
	for i := range elements {
		e := &elements[i]
		dst = appendBytes(dst, e.Name)
		switch {
		case types[t].pairs:
			dst = appendBytes(dst, e.Value)
		case t == ZSet:
			at := len(dst)
			dst = strconv.AppendFloat(append(dst, 0, 0, 0, 0), e.Score, 'g', -1, 64)
			binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
		}
	}
	return dst
}

func appendBytes[T string | []byte](dst []byte, b T) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(b))), b...)
}
