package jsondoc

import (
	"regexp"
	"strconv"
)

// items follows a name in an array.
func (f *finder) items(one *step, rest []step, array span) {
	switch {
	case one.inArray == itemAt:
		f.indexes(one.numbers, rest, array)
	case one.inArray != allItems || !f.reads:
	case len(rest) == 0:
		f.add(strconv.AppendInt(nil, int64(f.length(array)), 10))
	default:
		f.collect(&query{}, rest, array)
	}
}

// add finds a value that the document doesn't have.
func (f *finder) add(value []byte) {
	if f.left -= len(value); f.left >= 0 {
		start := len(f.text) + len(f.made)
		f.made = append(f.made, value...)
		f.walk(nil, span{start, start + len(value)})
	}
}

// matching follows the members whose names match.
func (f *finder) matching(pattern *regexp.Regexp, rest []step, at span) {
	f.each(at, func(_ int, p part) bool {
		if p.nameEnd > 0 && pattern.Match(Unquote(f.text[p.name:p.nameEnd])) {
			f.walk(rest, span{p.start, p.end})
		}
		return true
	})
}

// first follows the first item that passes.
func (f *finder) first(q *query, rest []step, array span) {
	f.each(array, func(_ int, p part) bool {
		item := span{p.start, p.end}
		passes := f.passes(q, item)
		if passes {
			f.walk(rest, item)
		}
		return !passes
	})
}

// collect finds an array with the value that the steps lead to in each item that passes.
func (f *finder) collect(q *query, rest []step, array span) {
	all := []byte{'['}
	f.each(array, func(_ int, p part) bool {
		item := span{p.start, p.end}
		if !f.passes(q, item) {
			return true
		}
		if value := f.firstValue(rest, item); value != nil {
			if len(all) > 1 {
				all = append(all, ',')
			}
			all = append(all, value...)
		}
		return true
	})
	f.add(append(all, ']'))
}

// firstValue returns the first value that the steps lead to, or nil.
func (f *finder) firstValue(steps []step, at span) []byte {
	if len(steps) == 0 {
		return f.text[at.start:at.end]
	}
	inner := finder{text: f.text, left: f.left, reads: true}
	inner.walk(steps, at)
	if f.left = inner.left; len(inner.found) == 0 {
		return nil
	}
	return inner.found[0].of(f.text, inner.made)
}

// passes reports whether a query holds for an item.
func (f *finder) passes(q *query, item span) bool {
	value := f.firstValue(q.steps, item)
	switch {
	case value == nil || q.op == "":
		return value != nil
	case q.pattern != nil:
		return KindOf(value) == String && q.pattern.Match(Unquote(value)) == (q.op == "%")
	case KindOf(value) == String:
		return satisfies(value, q.op, q.text)
	}
	return satisfies(value, q.op, q.value)
}
