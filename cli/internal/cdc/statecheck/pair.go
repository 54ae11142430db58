package statecheck

import (
	"bytes"
	"encoding/binary"
	"time"
)

// value sums up a key's content on one side. The zero value is an absent key.
type value struct {
	Exists bool
	// Unhashed is the digest without anything that looks like the result of a mask.
	Digest, Unhashed [16]byte
	ExpireAt         int64 // ms
	// Large: in the topic, the record has no value. In the store, the value may be too large for a record.
	Large bool
	// Hashed: a mask has hashed a part of the stored value. Opaque: Unhashed would still depend on the hashes.
	Hashed, Opaque bool
}

func (v *value) visible() bool {
	return v.Exists && (v.ExpireAt == 0 || v.ExpireAt > time.Now().UnixMilli())
}

// sides is the part of a pair that has a fixed size.
type sides struct {
	Stored, Last value
	// Place is a hash of the last record's Kafka partition. Scattered says that another one has a value too.
	Place     uint32
	Scattered bool
}

// pair is a key in the store, and its last record.
type pair struct {
	sides
	key []byte
	// written and followed say that the key has changed, and has got a record, since it became a suspect.
	written, followed bool
}

func (p *pair) encode() []byte {
	data, _ := binary.Append(nil, binary.LittleEndian, &p.sides) // its size is fixed
	return append(data, p.key...)
}

func decodePair(data []byte) *pair {
	p := new(pair)
	n, _ := binary.Decode(data, binary.LittleEndian, &p.sides) // encode has made it
	p.key = bytes.Clone(data[n:])
	return p
}

// follow adds a later record.
func (p *pair) follow(record *pair) *pair {
	p.Scattered = p.Scattered || record.Scattered || p.Last.Exists && p.Place != record.Place
	if p.Last, p.Place = record.Last, record.Place; len(p.key) == 0 {
		p.key = record.key
	}
	return p
}

// finding compares the sides. A key that has expired counts as absent, because its removal may come much later.
func (p *pair) finding() Finding {
	stored, last := &p.Stored, &p.Last
	switch {
	case p.Scattered:
		return Scattered
	case !stored.visible() && !last.visible():
		return absent
	case !last.Exists:
		return Missing
	case !stored.visible():
		return Leftover
	case last.Large && stored.Large:
		return TooLarge
	case stored.Digest == last.Digest:
		return Equal
	case stored.Hashed && (stored.Unhashed == last.Unhashed || stored.Opaque):
		return Hashed
	}
	return Stale
}
