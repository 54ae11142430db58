package jsondoc

import (
	"cmp"
	"errors"
	"slices"
)

const (
	// maxScanned is the number of bytes that Find reads before it gives up.
	maxScanned = 256 << 20
	// foundCost is the number of bytes for which a found value counts, because it takes memory.
	foundCost = 256
)

// ErrWork is the error for a path that takes too long.
var ErrWork = errors.New("the path visits too many values")

// ErrSearches is the error for a path that can't be written to.
var ErrSearches = errors.New("a path with a wildcard in a name or with a # query is only for reading")

// Found is a set of values of a document, in the order in which a path finds them.
type Found struct {
	text []byte
	made []byte // values that the document doesn't have; their spans continue those of text
	at   []span

	scanned int
}

// span is a part of a text.
type span struct{ start, end int }

// Find returns the parts of a document that a path finds, to be edited. It borrows the text.
func (p *Path) Find(text []byte) (*Found, error) {
	if p.searches {
		return nil, ErrSearches
	}
	return p.find(finder{text: text, left: maxScanned})
}

// Read is Find for values that won't be edited. They needn't be parts of the document: ZanKV's
// paths also count and collect items.
func (p *Path) Read(text []byte) (*Found, error) { return p.ReadWithin(text, maxScanned) }

// ReadWithin is Read that gives up after it has read so many bytes.
func (p *Path) ReadWithin(text []byte, most int) (*Found, error) {
	return p.find(finder{text: text, left: most, reads: true})
}

func (p *Path) find(f finder) (*Found, error) {
	most := f.left
	f.walk(p.steps, span{0, len(f.text)})
	if f.left < 0 {
		return nil, ErrWork
	}
	return &Found{text: f.text, made: f.made, at: f.found, scanned: most - f.left}, nil
}

// Scanned returns the number of bytes that were read to find the values.
func (f *Found) Scanned() int { return f.scanned }

// Len returns the number of values.
func (f *Found) Len() int { return len(f.at) }

// Size returns the length of all values together.
func (f *Found) Size() (n int) {
	for _, at := range f.at {
		n += at.end - at.start
	}
	return n
}

// Value returns value i, without copying it.
func (f *Found) Value(i int) []byte { return f.at[i].of(f.text, f.made) }

// of returns the bytes of a span in text, or in made if it lies behind text.
func (at span) of(text, made []byte) []byte {
	if at.end > len(text) {
		return made[at.start-len(text) : at.end-len(text)]
	}
	return text[at.start:at.end]
}

type finder struct {
	text  []byte
	made  []byte
	found []span
	left  int  // bytes that may still be read
	reads bool // values may be made
}

// each visits the parts of the value at a place.
func (f *finder) each(at span, visit func(i int, p part) bool) {
	if f.left < 0 { // the first part alone may be most of the document
		return
	}
	i, read := 0, at.start
	each(f.text, at.start, func(p part) bool {
		f.left -= p.end - read
		read = p.end
		i++
		return f.left >= 0 && visit(i-1, p)
	})
}

// walk finds what the steps lead to from a value.
func (f *finder) walk(steps []step, at span) {
	if len(steps) == 0 {
		if f.left -= foundCost; f.left >= 0 {
			f.found = append(f.found, at)
		}
		return
	}
	one, rest := &steps[0], steps[1:]
	array := at.start < len(f.text) && f.text[at.start] == '['
	switch one.kind {
	case stepDescend:
		f.walk(rest, at)
		f.each(at, func(_ int, p part) bool { f.walk(steps, span{p.start, p.end}); return true })
	case stepAll:
		f.each(at, func(_ int, p part) bool { f.walk(rest, span{p.start, p.end}); return true })
	case stepFilter:
		f.pass(one.filter, rest, at)
	case stepNames:
		if array {
			f.items(one, rest, at)
		} else {
			f.members(one.names, rest, at)
		}
	case stepPattern:
		f.matching(one.pattern, rest, at)
	case stepQuery:
		if array {
			f.first(one.query, rest, at)
		}
	case stepCollect:
		if array {
			f.collect(one.query, rest, at)
		}
	case stepIndexes:
		if array {
			f.indexes(one.numbers, rest, at)
		}
	case stepSlice:
		if array {
			f.slice(one, rest, at)
		}
	}
}

func (f *finder) pass(c *filter, rest []step, at span) {
	if first := f.text[at.start]; first != '[' && first != '{' {
		if f.holds(c, at) {
			f.walk(rest, at)
		}
		return
	}
	f.each(at, func(_ int, p part) bool {
		if inner := (span{p.start, p.end}); f.holds(c, inner) {
			f.walk(rest, inner)
		}
		return true
	})
}

func (f *finder) members(names [][]byte, rest []step, at span) {
	for _, name := range names {
		f.each(at, func(_ int, p part) bool {
			if string(f.text[p.name:p.nameEnd]) != string(name) {
				return true
			}
			f.walk(rest, span{p.start, p.end})
			return false
		})
	}
}

func (f *finder) index(n int, rest []step, at span) {
	f.each(at, func(i int, p part) bool {
		if i == n {
			f.walk(rest, span{p.start, p.end})
		}
		return i < n
	})
}

func (f *finder) indexes(numbers []int, rest []step, at span) {
	length := -1
	for _, n := range numbers {
		if n < 0 && length < 0 {
			length = f.length(at)
		}
		f.index(fromEnd(n, length), rest, at)
	}
}

func (f *finder) length(at span) (n int) {
	f.each(at, func(int, part) bool { n++; return true })
	return n
}

// fromEnd returns the index that n means in an array. A negative one counts from the end; before the
// beginning it is the first.
func fromEnd(n, length int) int {
	if n < 0 {
		return max(n+length, 0)
	}
	return n
}

func (f *finder) slice(one *step, rest []step, at span) {
	length := f.length(at)
	first, end := 0, length
	if !one.open[0] {
		first = fromEnd(one.numbers[0], length)
	}
	if !one.open[1] {
		end = fromEnd(one.numbers[1], length)
	}
	f.each(at, func(i int, p part) bool {
		if i >= first && i < end && (i-first)%one.numbers[2] == 0 {
			f.walk(rest, span{p.start, p.end})
		}
		return i+1 < end
	})
}

// Outermost returns the values that aren't within others, each once, in the order of the text.
func (f *Found) Outermost() *Found {
	sorted := slices.Clone(f.at)
	slices.SortFunc(sorted, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	out := &Found{text: f.text}
	for _, at := range sorted {
		if n := len(out.at); n == 0 || at.start >= out.at[n-1].end {
			out.at = append(out.at, at)
		}
	}
	return out
}

// Edit appends the document to dst with other values in place of those found. edit appends the new value
// of value i to dst, or nothing to remove it. It gets the value with the edits within it. A value that was
// found twice is edited twice.
func (f *Found) Edit(dst []byte, edit func(i int, dst, value []byte) []byte) []byte {
	e := editor{Found: f, edit: edit, order: make([]int, len(f.at))}
	for i := range e.order {
		e.order[i] = i
	}
	slices.SortStableFunc(e.order, func(a, b int) int { return cmp.Compare(f.at[a].start, f.at[b].start) })
	return e.value(dst, span{0, len(f.text)})
}

type editor struct {
	*Found
	edit  func(i int, dst, value []byte) []byte
	order []int // by place; those already edited are cut off
}

// within reports whether the next value to edit begins before end.
func (e *editor) within(end int) bool { return len(e.order) > 0 && e.at[e.order[0]].start < end }

func (e *editor) value(dst []byte, at span) []byte {
	own := 0
	for own < len(e.order) && e.at[e.order[own]].start == at.start {
		own++
	}
	here := e.order[:own]
	e.order = e.order[own:]
	begin := len(dst)
	value := e.text[at.start:at.end]
	if e.within(at.end) {
		if dst = e.parts(dst, at); own > 0 {
			value = slices.Clone(dst[begin:])
			dst = dst[:begin]
		}
	} else if own == 0 {
		return append(dst, value...)
	}
	for n, i := range here {
		if dst = e.edit(i, dst, value); n+1 < len(here) {
			value = slices.Clone(dst[begin:])
			dst = dst[:begin]
		}
	}
	return dst
}

// parts appends an object or array with edits within it.
func (e *editor) parts(dst []byte, at span) []byte {
	dst = append(dst, e.text[at.start])
	empty := len(dst)
	each(e.text, at.start, func(p part) bool {
		begin := len(dst)
		if begin > empty {
			dst = append(dst, ',')
		}
		if p.nameEnd > 0 {
			dst = append(append(dst, e.text[p.name:p.nameEnd]...), ':')
		}
		from := len(dst)
		if dst = e.value(dst, span{p.start, p.end}); len(dst) == from {
			dst = dst[:begin]
		}
		return true
	})
	return append(dst, e.text[at.end-1])
}
