package jsondoc

import (
	"bytes"
	"strconv"
)

// Kind is the kind of a value.
type Kind uint8

// The kinds of values. A number is an Integer if it is written as one, with up to 64 bits.
const (
	Null Kind = iota + 1
	Bool
	Integer
	Number
	String
	Array
	Object
)

// KindOf returns the kind of a value.
func KindOf(value []byte) Kind {
	if len(value) == 0 {
		return Null
	}
	switch value[0] {
	case 'n':
		return Null
	case 't', 'f':
		return Bool
	case '"':
		return String
	case '[':
		return Array
	case '{':
		return Object
	}
	if _, ok := Int(value); ok {
		return Integer
	}
	if _, err := strconv.ParseUint(string(value), 10, 64); err == nil {
		return Integer
	}
	return Number
}

// String returns the kind's name as JSON.TYPE replies it.
func (k Kind) String() string {
	return [...]string{"", "null", "boolean", "integer", "number", "string", "array", "object"}[k]
}

// Int returns a number that is written as an integer and fits 64 bits with a sign.
func Int(value []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(value), 10, 64)
	return n, err == nil
}

// Float returns a number.
func Float(value []byte) float64 {
	f, _ := strconv.ParseFloat(string(value), 64)
	return f
}

// AppendFloat appends a number with the fewest digits that mean it, always as a fraction or with an
// exponent. The form is that of RedisJSON.
func AppendFloat(dst []byte, f float64) []byte {
	text := strconv.AppendFloat(nil, f, 'e', -1, 64)
	at := bytes.IndexByte(text, 'e')
	exp, _ := strconv.Atoi(string(text[at+1:]))
	digits := at
	if text[0] == '-' {
		digits--
	}
	if digits > 1 {
		digits-- // the point
	}
	switch {
	case exp >= 0 && exp < 16 && exp >= digits-1:
		return append(strconv.AppendFloat(dst, f, 'f', -1, 64), ".0"...)
	case exp >= -5 && exp < 16:
		return strconv.AppendFloat(dst, f, 'f', -1, 64)
	}
	return strconv.AppendInt(append(append(dst, text[:at]...), 'e'), int64(exp), 10)
}

// Each visits the members of an object or the items of an array until visit returns false. Items have no
// name.
func Each(value []byte, visit func(name, value []byte) bool) {
	each(value, 0, func(p part) bool { return visit(value[p.name:p.nameEnd], value[p.start:p.end]) })
}

// Len returns the number of members or items.
func Len(value []byte) (n int) {
	each(value, 0, func(part) bool { n++; return true })
	return n
}

// Depth returns the number of objects and arrays within each other.
func Depth(value []byte) (deepest int) {
	depth := 0
	for at := 0; at < len(value); at++ {
		switch value[at] {
		case '"':
			at = skipString(value, at) - 1
		case '{', '[':
			depth++
			deepest = max(deepest, depth)
		case '}', ']':
			depth--
		}
	}
	return deepest
}

// part says where a member or an item is.
type part struct{ name, nameEnd, start, end int }

// each visits the parts of the object or array that begins at text[at].
func each(text []byte, at int, visit func(part) bool) {
	if at >= len(text) || text[at] != '{' && text[at] != '[' {
		return
	}
	object := text[at] == '{'
	for at++; at < len(text) && text[at] != '}' && text[at] != ']'; at++ {
		var p part
		if object {
			p.name, p.nameEnd = at, skip(text, at)
			at = p.nameEnd + 1
		}
		p.start, p.end = min(at, len(text)), skip(text, at)
		if p.end <= p.start || !visit(p) {
			return
		}
		if at = p.end; at < len(text) && text[at] != ',' {
			return
		}
	}
}

// skip returns the end of the value that begins at text[at].
func skip(text []byte, at int) int {
	depth := 0
	for at < len(text) {
		switch c := text[at]; c {
		case '"':
			at = skipString(text, at)
			if depth == 0 {
				return at
			}
			continue
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				return at + 1
			}
			if depth < 0 {
				return at
			}
		case ',':
			if depth == 0 {
				return at
			}
		}
		at++
	}
	return len(text)
}

// skipString returns the end of the string that begins at text[at].
func skipString(text []byte, at int) int {
	for at++; at < len(text); at++ {
		i := bytes.IndexByte(text[at:], '"')
		if i < 0 {
			break
		}
		at += i
		backslashes := 0
		for text[at-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return at + 1
		}
	}
	return len(text)
}

// Equal reports whether two values are the same: members in any order, and an integer isn't a fraction.
func Equal(a, b []byte) bool {
	kind := KindOf(a)
	if kind != KindOf(b) {
		return false
	}
	if bytes.Equal(a, b) {
		return true
	}
	switch kind {
	case Integer, Number:
		return Float(a) == Float(b) && kind == Number
	case Array:
		return equalItems(a, b)
	case Object:
		return equalMembers(a, b)
	}
	return false
}

func equalItems(a, b []byte) bool {
	var items [][]byte
	Each(b, func(_, value []byte) bool { items = append(items, value); return true })
	same, i := true, 0
	Each(a, func(_, value []byte) bool {
		same = i < len(items) && Equal(value, items[i])
		i++
		return same
	})
	return same && i == len(items)
}

func equalMembers(a, b []byte) bool {
	members := map[string][]byte{}
	Each(b, func(name, value []byte) bool { members[string(name)] = value; return true })
	same, n := true, 0
	Each(a, func(name, value []byte) bool {
		other, ok := members[string(name)]
		n++
		same = ok && Equal(value, other)
		return same
	})
	return same && n == len(members)
}

// Layout are the texts that Format puts between tokens.
type Layout struct{ Indent, Newline, Space []byte }

// Format appends a value with a layout. It asks room for the bytes before it adds them, and gives up if there
// is none.
func (l *Layout) Format(dst, value []byte, room func(n int) bool) (text []byte, ok bool) {
	depth, ok := 0, room(len(value))
	line := func(dst []byte, depth int) []byte {
		if ok = room(len(l.Newline) + depth*len(l.Indent)); !ok {
			return dst
		}
		return l.line(dst, depth)
	}
	for at := 0; ok && at < len(value); at++ {
		switch c := value[at]; c {
		case '"':
			end := skipString(value, at)
			dst = append(dst, value[at:end]...)
			at = end - 1
		case '{', '[':
			dst = append(dst, c)
			if at+1 < len(value) && value[at+1] == c+2 { // empty
				at++
				dst = append(dst, c+2)
				continue
			}
			depth++
			dst = line(dst, depth)
		case '}', ']':
			depth--
			dst = append(line(dst, depth), c)
		case ',':
			dst = line(append(dst, c), depth)
		case ':':
			if ok = room(len(l.Space)); ok {
				dst = append(append(dst, c), l.Space...)
			}
		default:
			dst = append(dst, c)
		}
	}
	return dst, ok
}

func (l *Layout) line(dst []byte, depth int) []byte {
	dst = append(dst, l.Newline...)
	for range depth {
		dst = append(dst, l.Indent...)
	}
	return dst
}
