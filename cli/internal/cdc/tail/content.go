package tail

import (
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
)

// ContentFilter selects changes by what they write. Each list that isn't empty needs a match, in one and the same
// element. The patterns are those of KEYS.
type ContentFilter struct {
	// Fields match the fields of a hash, and the members of a set or sorted set.
	Fields []string
	// Values match the new value of a string, a document, a field or a list's item, and a new score.
	Values []string
}

// IsZero reports whether the filter passes everything.
func (f ContentFilter) IsZero() bool { return len(f.Fields)+len(f.Values) == 0 }

// Match reports whether a mutation, or one of its elements, passes.
func (f ContentFilter) Match(m *event.Mutation) bool {
	if f.IsZero() || m.Op.WritesString() {
		return len(f.Fields) == 0 && matchesAny(f.Values, m.Value)
	}
	return slices.ContainsFunc(m.Elements, func(e event.Element) bool { return f.MatchElement(m, &e) })
}

// MatchElement reports whether an element of a mutation passes.
func (f ContentFilter) MatchElement(m *event.Mutation, e *event.Element) bool {
	if named := m.Type.RemoveOp() != 0; len(f.Fields) > 0 && !(named && matchesAny(f.Fields, e.Sub)) {
		return false
	}
	switch m.Op {
	case event.OpHSet, event.OpLPush, event.OpRPush, event.OpLSet, event.OpLInsert:
		return matchesAny(f.Values, e.Value)
	case event.OpZAdd:
		return matchesAny(f.Values, strconv.AppendFloat(nil, e.Score, 'f', -1, 64))
	}
	return len(f.Values) == 0
}

func matchesAny(patterns []string, text []byte) bool {
	matches := func(pattern string) bool { return glob.Selects([]byte(pattern), text) }
	return len(patterns) == 0 || slices.ContainsFunc(patterns, matches)
}
