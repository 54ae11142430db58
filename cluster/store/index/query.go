package index

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"slices"
)

// Query is a Request that is bound to an index.
type Query struct {
	*Request
	Index *Definition
	Root  *Node
	// Sort is the number of the field by which hits are sorted, or -1. Their keys decide next.
	Sort int
}

// Op is the kind of a Node.
type Op uint8

// The kinds of nodes. And without operands matches all keys.
const (
	And Op = iota + 1
	Or
	Not
	// Leaf matches a key if its Field has a term in one of the Spans, or with one of the Patterns.
	Leaf
	// Missing matches a key that lacks its Field.
	Missing
)

// Node is a condition.
type Node struct {
	Op       Op
	Operands []*Node
	Field    int
	// Spans are sorted, and don't overlap.
	Spans    []Span
	Patterns []Pattern
}

// Span is the byte strings with From ≤ s < To. A nil To is above all.
type Span struct{ From, To []byte }

// Pattern matches terms that end with Text, or that contain it anywhere.
type Pattern struct {
	Text     []byte
	Anywhere bool
}

// Match reports whether a key meets the condition. read returns one of the key's fields.
func (n *Node) Match(read func(field int) Reading) bool {
	switch n.Op {
	case Not:
		return !n.Operands[0].Match(read)
	case Missing:
		return read(n.Field).Missing
	case Leaf:
		for term := range read(n.Field).Terms.All() {
			if n.Has(term) {
				return true
			}
		}
		return false
	}
	for _, operand := range n.Operands {
		if operand.Match(read) == (n.Op == Or) {
			return n.Op == Or
		}
	}
	return n.Op == And
}

// Has reports whether a Leaf matches a term.
func (n *Node) Has(term []byte) bool {
	for _, p := range n.Patterns {
		if bytes.HasSuffix(term, p.Text) || p.Anywhere && bytes.Contains(term, p.Text) {
			return true
		}
	}
	return Contains(n.Spans, term)
}

// Contains reports whether s lies in one of the spans, which Union has returned.
func Contains(spans []Span, s []byte) bool {
	compare := func(span Span, s []byte) int { return bytes.Compare(span.From, s) }
	i, begins := slices.BinarySearchFunc(spans, s, compare)
	return begins || i > 0 && spans[i-1].reachesPast(s)
}

func (s Span) reachesPast(b []byte) bool { return s.To == nil || bytes.Compare(s.To, b) > 0 }

// Union sorts spans, joins those that overlap, and removes empty ones. It reuses the slice.
func Union(spans []Span) []Span {
	slices.SortFunc(spans, func(a, b Span) int { return bytes.Compare(a.From, b.From) })
	joined := spans[:0]
	for _, s := range spans {
		switch last := len(joined) - 1; {
		case !s.reachesPast(s.From):
		case last < 0 || !joined[last].reachesPast(s.From):
			joined = append(joined, s)
		case joined[last].To != nil && s.reachesPast(joined[last].To):
			joined[last].To = s.To
		}
	}
	return joined
}

// Intersect returns what lies in both spans. It may be empty.
func (s Span) Intersect(t Span) Span {
	if bytes.Compare(t.From, s.From) > 0 {
		s.From = t.From
	}
	if t.To != nil && s.reachesPast(t.To) {
		s.To = t.To
	}
	return s
}

// WithPrefix returns the span of all strings that begin with a prefix.
func WithPrefix(prefix []byte) Span {
	n := len(prefix)
	for n > 0 && prefix[n-1] == 0xFF {
		n--
	}
	if n == 0 {
		return Span{From: prefix}
	}
	to := bytes.Clone(prefix[:n])
	to[n-1]++
	return Span{prefix, to}
}

// successor returns the least string above s.
func successor(s []byte) []byte { return append(s[:len(s):len(s)], 0) }

// compare returns the span of a field's terms for which "term op literal" holds. op is <, <=, =, >= or >.
func (f *Field) compare(op string, literal []byte) (Span, error) {
	least, above, ok := f.bounds(literal)
	if !ok {
		return Span{}, fmt.Errorf("ERR field %.64q is %s, and %.32q isn't a number", f.Name, f.Type, literal)
	}
	switch op {
	case "<":
		return Span{To: least}, nil
	case "<=":
		return Span{To: above}, nil
	case ">=":
		return Span{From: least}, nil
	case ">":
		return Span{From: above}, nil
	}
	return Span{least, above}, nil
}

// bounds returns where the terms begin that aren't below a literal, and where those above it begin.
// Neither is nil.
func (f *Field) bounds(literal []byte) (least, above []byte, ok bool) {
	term := func(bits uint64) []byte { return binary.BigEndian.AppendUint64(nil, bits) }
	if !f.Type.Number() {
		least = append([]byte{}, f.fold(literal)...)
		return least, successor(least), true
	}
	if n, ok := parseInt(literal); ok && f.Type.Integer() {
		least = term(intBits(n))
		return least, successor(least), true
	}
	x, ok := parseFloat(literal)
	switch {
	case !ok:
		return nil, nil, false
	case f.Type == Numeric:
		least = term(floatBits(x))
		return least, successor(least), true
	}
	floor, whole := floorOf(literal, x)
	switch {
	case floor.IsInt64():
		least = term(intBits(floor.Int64()))
	case x < 0:
		return []byte{}, []byte{}, true
	default:
		least, whole = term(math.MaxUint64), false
	}
	if above = successor(least); !whole {
		least = above
	}
	return least, above, true
}

// floorOf rounds a literal down, and reports whether it was whole. x is the double next to it, which
// can't tell large integers apart. Beyond ±2^64 the result is only about right.
func floorOf(literal []byte, x float64) (floor *big.Int, whole bool) {
	exact := new(big.Rat)
	if size := math.Abs(x); size < 0.5 || size > 1<<64 { // the exponent may be huge
		exact.SetFloat64(max(-1<<64, min(x, 1<<64)))
	} else if _, ok := exact.SetString(string(literal)); !ok {
		exact.SetFloat64(x)
	}
	return new(big.Int).Div(exact.Num(), exact.Denom()), exact.IsInt()
}

// between returns the span of a range as Redis writes it: a bound that begins with "(" is left out.
func (f *Field) between(low, high []byte) (Span, error) {
	lowOp, highOp := ">=", "<="
	if rest, open := bytes.CutPrefix(low, []byte("(")); open {
		low, lowOp = rest, ">"
	}
	if rest, open := bytes.CutPrefix(high, []byte("(")); open {
		high, highOp = rest, "<"
	}
	from, err := f.compare(lowOp, low)
	if err != nil {
		return Span{}, err
	}
	to, err := f.compare(highOp, high)
	return from.Intersect(to), err
}

func leaf(field int, spans ...Span) *Node { return &Node{Op: Leaf, Field: field, Spans: Union(spans)} }
