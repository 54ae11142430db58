package store

import "github.com/zankv/zankv/cluster/engine"

// AllRows returns the ranges of an engine that hold all rows of a store.
func AllRows() []engine.Range { return []engine.Range{{Lower: []byte{0}, Upper: []byte{0xFF}}} }

// ExpiryRows returns the ranges that hold the expiry indexes of keys and of fields.
func ExpiryRows() []engine.Range { return familyRanges(nil, nil, famExpiry, famFieldExpiry) }

// KeyRows returns the ranges that hold the keys in [start, end) with their elements and tombstones.
// An empty end is after all keys. The keys' rows in the expiry indexes aren't contiguous, and are
// left out.
func KeyRows(start, end []byte) []engine.Range {
	return familyRanges(start, end, famMeta, famElement, famScore, famTombstone)
}

func familyRanges(start, end []byte, families ...byte) []engine.Range {
	rows := make([]engine.Range, len(families))
	for i, family := range families {
		rows[i].Lower, rows[i].Upper = keyRange([]byte{family}, start, end)
	}
	return rows
}
