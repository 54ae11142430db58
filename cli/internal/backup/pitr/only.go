package pitr

import (
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
)

// Only chooses the keys that any of its selectors matches. Without selectors it chooses all keys.
type Only []Selector

// Selector is TABLE, TABLE:PATTERN, or :PATTERN for keys without a table. Patterns have the syntax of KEYS.
// A table's name is never a pattern, so names with a * or [ need no care.
type Selector string

// split returns a key's table and the rest of the key. A key without a table has the table "".
func split(key []byte) (table string, rest []byte) {
	if t, ok := event.Table(key); ok && len(t) > 0 {
		return string(t), key[len(t)+1:]
	}
	return "", key
}

func (s Selector) matches(key []byte) bool {
	wanted, pattern, hasPattern := strings.Cut(string(s), ":")
	table, rest := split(key)
	return table == wanted && (!hasPattern || glob.Selects([]byte(pattern), rest))
}

func (o Only) some() bool { return len(o) > 0 }

func (o Only) has(key []byte) bool {
	return !o.some() || slices.ContainsFunc(o, func(s Selector) bool { return s.matches(key) })
}

// note adds the selectors that match a key to a set.
func (o Only) note(key []byte, selected map[Selector]bool) {
	for _, s := range o {
		selected[s] = selected[s] || s.matches(key)
	}
}
