package jsondoc

import (
	"bytes"
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

// filter is the condition of [?(...)]: a comparison, or several filters of which all or any must hold.
type filter struct {
	all, any    []*filter
	left, right *term
	op          string // "": left finds a value
	pattern     *regexp.Regexp
}

// term is a constant, or a path from the examined value or from the root.
type term struct {
	value    []byte
	steps    []step
	path     bool
	fromRoot bool
}

// maxFilterDepth is the greatest number of parentheses and filters within each other.
const maxFilterDepth = 32

func (s *pathScanner) filter() *filter {
	if s.depth++; s.depth > maxFilterDepth {
		s.fail("too many parentheses")
		return nil
	}
	defer func() { s.depth-- }()
	f := &filter{}
	for more := true; more && s.problem == ""; more = s.accept("||") {
		both := &filter{}
		for more := true; more && s.problem == ""; more = s.accept("&&") {
			if s.accept("(") {
				both.all = append(both.all, s.filter())
				s.expect(")")
			} else {
				both.all = append(both.all, s.comparison())
			}
		}
		f.any = append(f.any, both)
	}
	return f
}

func (s *pathScanner) comparison() *filter {
	f := &filter{left: s.term()}
	for _, op := range [...]string{">=", ">", "<=", "<", "==", "!=", "=~"} {
		if !s.accept(op) {
			continue
		}
		f.op, f.right = op, s.term()
		if op == "=~" && s.problem == "" && !f.right.path && KindOf(f.right.value) == String {
			f.pattern, _ = regexp.Compile(string(Unquote(f.right.value))) // an invalid one matches nothing
		}
		break
	}
	return f
}

func (s *pathScanner) term() *term {
	s.skipSpace()
	switch c := s.peek(); {
	case c == '@' || c == '$':
		s.at++
		return &term{path: true, fromRoot: c == '$', steps: s.steps()}
	case c == '"' || c == '\'':
		return &term{value: Quote(nil, s.quoted())}
	}
	for _, word := range [...]string{"true", "false", "null"} {
		if s.accept(word) {
			return &term{value: []byte(word)}
		}
	}
	from := s.at
	for s.at < len(s.text) && strings.IndexByte("-0123456789.", s.text[s.at]) >= 0 {
		s.at++
	}
	number := s.text[from:s.at]
	if _, err := strconv.ParseFloat(number, 64); err != nil {
		s.fail("expected @, $ or a constant")
	}
	return &term{value: []byte(number)}
}

// holds reports whether a value passes the filter.
func (f *finder) holds(c *filter, at span) bool {
	switch {
	case c.any != nil:
		for _, one := range c.any {
			if f.holds(one, at) {
				return true
			}
		}
		return false
	case c.all != nil:
		for _, one := range c.all {
			if !f.holds(one, at) {
				return false
			}
		}
		return true
	}
	left := f.value(c.left, at)
	if c.op == "" {
		return left != nil
	}
	right := f.value(c.right, at)
	if c.op == "=~" {
		return left != nil && KindOf(left) == String && c.pattern != nil && c.pattern.Match(Unquote(left))
	}
	return satisfies(left, c.op, right)
}

// satisfies reports whether a comparison of two values holds.
func satisfies(left []byte, op string, right []byte) bool {
	order, comparable := compare(left, right)
	switch op {
	case "==":
		return comparable && order == 0
	case "!=":
		return !comparable || order != 0
	case ">":
		return comparable && order > 0
	case ">=":
		return comparable && order >= 0
	case "<":
		return comparable && order < 0
	}
	return comparable && order <= 0
}

// value returns the value of a term, nil if its path doesn't find exactly one.
func (f *finder) value(t *term, at span) []byte {
	if !t.path {
		return t.value
	}
	if t.fromRoot {
		at = span{0, len(f.text)}
	}
	inner := finder{text: f.text, left: f.left}
	inner.walk(t.steps, at)
	if f.left = inner.left; len(inner.found) != 1 {
		return nil
	}
	return f.text[inner.found[0].start:inner.found[0].end]
}

// compare orders two values of the same kind. Objects and arrays are only equal or not comparable.
func compare(a, b []byte) (order int, ok bool) {
	if a == nil || b == nil {
		return 0, false
	}
	kind, other := KindOf(a), KindOf(b)
	switch {
	case (kind == Integer || kind == Number) && (other == Integer || other == Number):
		n, whole := Int(a)
		if m, also := Int(b); whole && also {
			return cmp.Compare(n, m), true
		}
		return cmp.Compare(Float(a), Float(b)), true
	case kind != other:
		return 0, false
	case kind == String:
		return bytes.Compare(Unquote(a), Unquote(b)), true
	case kind == Bool:
		return len(b) - len(a), true // false is the longer word
	case kind == Null:
		return 0, true
	}
	return 0, Equal(a, b)
}
