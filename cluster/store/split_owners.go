package store

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// isPrivate reports whether a row describes the store's own log, so that no child gets it.
func isPrivate(key []byte) bool {
	return key[0] == famOwn && (key[1] == ownState || key[1] == ownIdentity || key[1] == ownMark)
}

// childIndexes are the numbers 0, 1, 2 and so on, so that owners allocates nothing.
var childIndexes = func() (all [Slots]uint16) {
	for i := range all {
		all[i] = uint16(i)
	}
	return all
}()

// owners returns the indexes of the children that get a row. row is nil for a removal. A row without a user's key
// goes to all.
func (p *Split) owners(key, row []byte) []uint16 {
	if isPrivate(key) {
		return nil
	}
	of, ok := p.userKey(key, row)
	if !ok {
		return childIndexes[:len(p.children)]
	}
	// A key of another partition goes nowhere, and Finish misses it.
	if i, ok := p.numbers.Index(p.cut.PartitionOf(of)); ok {
		return childIndexes[i : i+1]
	}
	return nil
}

var conflictPrefix = appendOwnKey(nil, event.OwnConflict, nil)

// userKey returns the key that a row belongs to, as key.go and index.go draw them. It is valid until the next call.
func (p *Split) userKey(key, row []byte) (of []byte, ok bool) {
	const timeEnd = 1 + 8
	escaped := key[1:]
	switch key[0] {
	case famMeta:
		return key[1:], true
	case famExpiry:
		return key[timeEnd:], true
	case famElement, famScore, famTombstone:
	case famFieldExpiry:
		escaped = key[timeEnd:]
	case famCleanup:
		if escaped = key[2:]; key[1] != cleanGeneration {
			return nil, false
		}
	case famIndex:
		if len(key) <= entryFieldEnd { // the progress of the build
			return nil, false
		}
		p.key, escaped, _ = cutEscaped(p.key[:0], key[entryFieldEnd+1:]) // the term
	default:
		return conflictKey(key, row)
	}
	p.key, _, ok = cutEscaped(p.key[:0], escaped)
	return p.key, ok
}

// conflictKey returns the key that a row of the conflict log is about. Only the value names it.
func conflictKey(key, row []byte) (of []byte, ok bool) {
	id, logged := bytes.CutPrefix(key, conflictPrefix)
	if !logged || len(row) == 0 {
		return nil, false
	}
	switch record, diverged, _ := conflict.Row(id, row); { // the counts are neither
	case record != nil:
		return record.Key, true
	case diverged != nil:
		return diverged.Key, true
	}
	return nil, false
}
