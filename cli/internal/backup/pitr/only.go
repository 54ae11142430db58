package pitr

import (
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
)

// Only chooses the keys of one table, or keys without a table. The zero Only chooses all keys.
type Only struct {
	some    bool
	table   string // "" stands for keys without a table
	pattern []byte // for the rest of the key; nil if all keys of the table are meant
}

// ParseOnly reads TABLE, TABLE:PATTERN, or :PATTERN for keys without a table. Patterns have the
// syntax of KEYS. A table's name is never a pattern, so names with a * or [ need no care.
func ParseOnly(text string) Only {
	table, pattern, ok := strings.Cut(text, ":")
	o := Only{some: text != "", table: table}
	if ok {
		o.pattern = []byte(pattern)
	}
	return o
}

// split returns a key's table and the rest of the key. A key without a table has the table "".
func split(key []byte) (table string, rest []byte) {
	if t, ok := event.Table(key); ok && len(t) > 0 {
		return string(t), key[len(t)+1:]
	}
	return "", key
}

func (o *Only) has(key []byte) bool {
	if !o.some {
		return true
	}
	table, rest := split(key)
	return table == o.table && (o.pattern == nil || glob.Selects(o.pattern, rest))
}
