package message

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
)

// Matcher decides which mutations pass a Filter. It is for one goroutine.
type Matcher struct {
	all      bool
	tables   map[string]bool
	patterns []pattern
	ops      [256]bool
	anyOp    bool
	only     map[string]bool // the only origins that pass; empty: no such list
	not      map[string]bool // origins that don't pass
	cluster  string
}

// pattern is a glob and the literal prefix of all keys that match it.
type pattern struct{ glob, prefix []byte }

// Compile returns a Matcher for a filter. cluster is the id of the cluster that the filter runs in.
// Each list that isn't empty needs a match:
//
//   - A table's name is the key's part before its first colon.
//   - A key's pattern is that of KEYS.
//   - An op has its name in the JSON. Those with a leading "!" are excluded.
//   - An origin is the id of the cluster that first made the mutation. Ids with a leading "!" are
//     excluded. If the list has other ids too, only those pass.
//
// The op range removes keys without naming them. It passes if the range could contain a key of one
// of the tables, and a key with the literal prefix of one of the patterns.
func Compile(f changefeed.Filter, cluster string) (*Matcher, error) {
	m := &Matcher{all: f.IsZero(), cluster: cluster, anyOp: len(f.Ops) == 0, tables: setOf(f.Tables), only: map[string]bool{}, not: map[string]bool{}}
	for _, p := range f.Keys {
		m.patterns = append(m.patterns, pattern{[]byte(p), []byte(literalPrefix(p))})
	}
	for _, name := range f.Ops {
		if !event.IsOp(strings.TrimPrefix(name, "!")) {
			return nil, fmt.Errorf("filter: op %.40q: want some of %s, or ! and one of them", name, strings.Join(event.OpNames(), " "))
		}
	}
	for op := range m.ops {
		m.ops[op] = f.PassesOp(event.Op(op))
	}
	for _, origin := range f.Origins {
		id, without := strings.CutPrefix(origin, "!")
		if id == "" {
			return nil, fmt.Errorf("filter: origin %q: want the id of a cluster, with or without a ! before it", origin)
		}
		if without {
			m.not[id] = true
		} else {
			m.only[id] = true
		}
	}
	return m, nil
}

// literalPrefix returns a prefix of all names that match a pattern.
func literalPrefix(pattern string) string {
	if i := strings.IndexAny(pattern, `*?[\`); i >= 0 {
		return pattern[:i]
	}
	return pattern
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// Match reports whether a mutation passes. names are those of its partition.
func (f *Matcher) Match(m *event.Mutation, names event.Names) bool {
	switch {
	case f.all:
		return true
	case !f.anyOp && !f.ops[m.Op], !f.origin(m, names):
		return false
	case m.Op == event.OpRange:
		return f.inRange(m.Key, m.Value)
	}
	return f.selects(m.Key)
}

// selects reports whether a key passes the tables and the patterns.
func (f *Matcher) selects(key []byte) bool { return f.table(key) && f.key(key) }

func (f *Matcher) origin(m *event.Mutation, names event.Names) bool {
	if len(f.only)+len(f.not) == 0 {
		return true
	}
	id := f.cluster
	if m.Origin != nil {
		id = names.ID(m.Origin.Cluster)
	}
	return !f.not[id] && (len(f.only) == 0 || f.only[id])
}

func (f *Matcher) table(key []byte) bool {
	if len(f.tables) == 0 {
		return true
	}
	table, ok := event.Table(key)
	return ok && f.tables[string(table)]
}

func (f *Matcher) key(key []byte) bool {
	for i := range f.patterns {
		if glob.Selects(f.patterns[i].glob, key) {
			return true
		}
	}
	return len(f.patterns) == 0
}

func (f *Matcher) inRange(start, end []byte) bool {
	tables, keys := len(f.tables) == 0, len(f.patterns) == 0
	for table := range f.tables {
		tables = tables || overlaps(start, end, []byte(table+":"))
	}
	for i := range f.patterns {
		keys = keys || overlaps(start, end, f.patterns[i].prefix)
	}
	return tables && keys
}

// overlaps reports whether a key with the prefix can lie in [start, end). An empty end means no
// end.
func overlaps(start, end, prefix []byte) bool {
	beforeEnd := len(end) == 0 || bytes.Compare(prefix, end) < 0
	return beforeEnd && (bytes.Compare(start, prefix) <= 0 || bytes.HasPrefix(start, prefix))
}
