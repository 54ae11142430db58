package loss

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/term"
)

// Key sums up the missing writes of one key.
type Key struct {
	Key []byte
	// Type is that of the last write that has one.
	Type            event.Type
	Writes, Covered uint64
	First, Last     contents.Version
	// DeletedBy is the command of the last write if that deletes the key, and otherwise "".
	DeletedBy string

	begin event.Position // of the first write
}

// Summary sums up the missing writes of a database by key. It takes about 200 bytes for each key.
type Summary map[string]*Key

// Add adds a write, and returns its key's sum.
func (s Summary) Add(w *Write) *Key {
	m := &w.Line.Mutation
	k := s[string(m.Key)]
	if k == nil {
		k = &Key{Key: m.Key, First: w.Version, begin: w.Line.Stamp.Position}
		s[string(m.Key)] = k
	}
	if k.Writes, k.Last = k.Writes+1, w.Version; w.Covered.Time != 0 {
		k.Covered++
	}
	if m.Type != event.TypeNone {
		k.Type = m.Type
	}
	if k.DeletedBy = ""; m.Op == event.OpDel || m.Op == event.OpRange {
		k.DeletedBy = cmp.Or(m.Command, "del")
	}
	return k
}

// Keys returns the sums in the order of their keys.
func (s Summary) Keys() (all []*Key) {
	for _, key := range slices.Sorted(maps.Keys(s)) {
		all = append(all, s[key])
	}
	return all
}

// String describes the writes, without the key.
func (k *Key) String() string {
	text := term.Count(k.Writes, "write")
	if k.Type != event.TypeNone {
		text = fmt.Sprintf("%s, %s", k.Type, text)
	}
	text = fmt.Sprintf("%s until %s, %d covered", text, term.Time(k.Last.Time), k.Covered)
	if k.DeletedBy != "" {
		text += ", deleted by " + term.Plain(k.DeletedBy)
	}
	return text
}
