package engine

import (
	"bytes"
	"encoding/binary"
	"iter"
)

// A group is rows that are mostly read together. Their keys begin with GroupFamily, and agree up to the first
// bytes 00 01. RocksDB's filters record groups (rocks/group.c), so this rule must not change.
const GroupFamily = 0x11

// GroupOf returns the prefix that a key shares with its group, or else the whole key.
func GroupOf(key []byte) []byte {
	if len(key) > 0 && key[0] == GroupFamily {
		if i := bytes.Index(key, []byte{0x00, 0x01}); i >= 0 {
			return key[:i+2]
		}
	}
	return key
}

// Packed is rows with a common prefix, in the order of their keys. It exists only in memory. Each row is
//
//	2 bytes length of the key after the prefix · 2 length of the value, both little-endian · that key · value
type Packed []byte

const (
	// MostPacked bounds the length of a Packed.
	MostPacked   = 16 << 10
	packedHeader = 4
)

// Append adds a row, which must be shorter than MostPacked.
func (p Packed) Append(rest, value []byte) Packed {
	p = binary.LittleEndian.AppendUint16(p, uint16(len(rest)))
	p = binary.LittleEndian.AppendUint16(p, uint16(len(value)))
	return append(append(p, rest...), value...)
}

// Rows yields the keys without their prefix, and the values.
func (p Packed) Rows() iter.Seq2[[]byte, []byte] {
	return func(yield func(rest, value []byte) bool) {
		for p := p; len(p) > 0; {
			value := packedHeader + int(binary.LittleEndian.Uint16(p))
			end := value + int(binary.LittleEndian.Uint16(p[2:]))
			if !yield(p[packedHeader:value:value], p[value:end:end]) {
				return
			}
			p = p[end:]
		}
	}
}

// Packer is a Reader that does Pack faster than with an iterator.
type Packer interface {
	Pack(dst, prefix []byte) (rows []byte, ok bool, err error)
}

// Pack appends the rows with a prefix to dst, as a Packed. The prefix must lie within a group. If the rows exceed
// MostPacked, ok is false and dst is returned unchanged.
func Pack(r Reader, dst, prefix []byte) (rows []byte, ok bool, err error) {
	if p, ok := r.(Packer); ok {
		return p.Pack(dst, prefix)
	}
	upper := bytes.Clone(GroupOf(prefix))
	upper[len(upper)-1]++
	it, err := r.NewIterator(prefix, upper)
	if err != nil {
		return dst, false, err
	}
	defer it.Close()
	rows = dst
	for it.First(); it.Valid() && bytes.HasPrefix(it.Key(), prefix); it.Next() {
		rest := it.Key()[len(prefix):]
		if len(rows)-len(dst)+packedHeader+len(rest)+len(it.Value()) > MostPacked {
			return dst, false, nil
		}
		rows = Packed(rows).Append(rest, it.Value())
	}
	if err := it.Err(); err != nil {
		return dst, false, err
	}
	return rows, true, nil
}
