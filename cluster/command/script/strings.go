package script

import (
	"bytes"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

var stringFunctions map[string]function

func init() {
	stringFunctions = map[string]function{
		"byte": stringByte, "char": stringChar, "dump": stringDump, "find": stringFind, "format": stringFormat, "gfind": stringGMatch,
		"gmatch": stringGMatch, "gsub": stringGSub, "len": stringLen, "lower": stringLower, "match": stringMatch, "rep": stringRep,
		"reverse": stringReverse, "sub": stringSub, "upper": stringUpper,
	}
}

func stringDump(f frame) int {
	f.callable(1)
	f.RaiseError("unable to dump given function")
	return 0
}

func stringLen(f frame) int { return f.result(lua.LNumber(len(f.text(1)))) }

// span converts the positions in two arguments, which may count from the end, to a range in s.
func (f frame) span(s string, n, from, to int) (int, int) {
	from, to = f.integerOr(n, from), f.integerOr(n+1, to)
	if from < 0 {
		from += len(s) + 1
	}
	if to < 0 {
		to += len(s) + 1
	}
	from, to = max(from, 1), min(to, len(s))
	if from > to {
		return 0, 0
	}
	return from - 1, to
}

func stringSub(f frame) int {
	s := f.text(1)
	f.number(2)
	from, to := f.span(s, 2, 1, -1)
	return f.string(s[from:to])
}

func stringByte(f frame) int {
	s := f.text(1)
	first := f.integerOr(2, 1)
	if first < 0 {
		first = max(first+len(s)+1, 0)
	}
	from, to := f.span(s, 2, 1, first)
	if to-from > mostResults {
		f.RaiseError("string slice too long")
	}
	for _, b := range []byte(s[from:to]) {
		f.Push(lua.LNumber(b))
	}
	return to - from
}

func stringChar(f frame) int {
	s := make([]byte, f.GetTop())
	for i := range s {
		n := f.integer(i + 1)
		if n != int(byte(n)) {
			f.fail(i+1, "invalid value")
		}
		s[i] = byte(n)
	}
	return f.string(string(s))
}

// mapped returns a copy of the first argument with each byte changed.
func (f frame) mapped(change func(byte) byte) int {
	s := f.text(1)
	f.allocate(len(s))
	b := []byte(s)
	for i := range b {
		b[i] = change(b[i])
	}
	return f.string(string(b))
}

func stringLower(f frame) int {
	return f.mapped(func(c byte) byte {
		if isUpper(c) {
			c += 'a' - 'A'
		}
		return c
	})
}

func stringUpper(f frame) int {
	return f.mapped(func(c byte) byte {
		if isLower(c) {
			c -= 'a' - 'A'
		}
		return c
	})
}

func stringReverse(f frame) int {
	s := f.text(1)
	f.allocate(len(s))
	b := make([]byte, len(s))
	for i := range b {
		b[i] = s[len(s)-1-i]
	}
	return f.string(string(b))
}

func stringRep(f frame) int {
	s, n := f.text(1), f.integer(2)
	if n <= 0 || s == "" {
		return f.string("")
	}
	f.allocate(min(n, longest+1) * len(s))
	return f.string(strings.Repeat(s, n))
}

func stringFind(f frame) int { return f.search(true) }

func stringMatch(f frame) int { return f.search(false) }

const special = "^$*+?.([%-"

func (f frame) search(find bool) int {
	s, pattern := f.text(1), f.text(2)
	from := f.integerOr(3, 1)
	if from < 0 {
		from += len(s) + 1
	}
	from = min(max(from-1, 0), len(s))
	if find && (lua.LVAsBool(f.Get(4)) || !strings.ContainsAny(pattern, special)) {
		f.work(len(s) >> 4)
		at := strings.Index(s[from:], pattern)
		if at < 0 {
			return f.result(lua.LNil)
		}
		return f.result(lua.LNumber(from+at+1), lua.LNumber(from+at+len(pattern)))
	}
	m := newMatcher(f, s, pattern)
	for ; from <= len(s); from++ {
		end := m.try(from)
		if end >= 0 {
			if find {
				f.result(lua.LNumber(from+1), lua.LNumber(end))
				return 2 + m.pushCaptures(-1, end)
			}
			return m.pushCaptures(from, end)
		}
		if m.anchored {
			break
		}
	}
	return f.result(lua.LNil)
}

func stringGMatch(f frame) int {
	s, pattern := f.text(1), f.text(2)
	from := 0
	return f.result(f.m.function("gmatch", func(f frame) int {
		m := newMatcher(f, s, pattern)
		if m.anchored { // here "^" has no meaning
			m.pattern, m.anchored = pattern, false
		}
		for at := from; at <= len(s); at++ {
			end := m.try(at)
			if end < 0 {
				continue
			}
			if from = end; end == at {
				from++ // a match of nothing; go on after it
			}
			return m.pushCaptures(at, end)
		}
		from = len(s) + 1
		return f.result(lua.LNil)
	}))
}

func stringGSub(f frame) int {
	s, pattern := f.text(1), f.text(2)
	replacement := f.Get(3)
	switch replacement.(type) {
	case lua.LString, lua.LNumber, *lua.LTable, *lua.LFunction:
	default:
		f.fail(3, "string/function/table expected")
	}
	limit := f.integerOr(4, len(s)+1)
	m := newMatcher(f, s, pattern)
	var out bytes.Buffer
	n, from := 0, 0
	for n < limit {
		end := m.try(from)
		if end >= 0 {
			n++
			m.replace(&out, replacement, from, end)
		}
		switch {
		case end > from:
			from = end
		case from < len(s):
			out.WriteByte(s[from])
			from++
		default:
			from = len(s) + 1
		}
		if from > len(s) || m.anchored {
			break
		}
	}
	if from < len(s) {
		out.WriteString(s[from:])
	}
	f.allocate(out.Len())
	return f.result(lua.LString(out.String()), lua.LNumber(n))
}

// replace writes what gsub puts in the place of a match.
func (m *matcher) replace(out *bytes.Buffer, by lua.LValue, from, end int) {
	f := m.frame
	var value lua.LValue
	switch by := by.(type) {
	case *lua.LTable:
		value = f.GetTable(by, m.capture(0, from, end))
	case *lua.LFunction:
		f.Push(by)
		f.Call(m.pushCaptures(from, end), 1)
		value = f.Get(-1)
		f.Pop(1)
	default:
		text, _ := textOf(by)
		m.expand(out, text, from, end)
		return
	}
	if !lua.LVAsBool(value) {
		out.WriteString(m.source[from:end])
		return
	}
	text, ok := textOf(value)
	if !ok {
		f.RaiseError("invalid replacement value (a %s)", value.Type().String())
	}
	m.grow(out, len(text))
	out.WriteString(text)
}

// grow checks the memory for the result of gsub whenever it doubles.
func (m *matcher) grow(out *bytes.Buffer, n int) {
	if out.Len()+n > out.Cap() {
		m.frame.allocate(2 * (out.Len() + n))
	}
}

// expand writes a replacement, in which "%1" stands for a capture.
func (m *matcher) expand(out *bytes.Buffer, text string, from, end int) {
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '%' {
			if i++; i == len(text) {
				out.WriteByte(0) // as the C implementation, which reads the string's end
				return
			}
			if c = text[i]; isDigit(c) {
				part := m.source[from:end]
				if c != '0' {
					part, _ = textOf(m.capture(int(c-'1'), from, end))
				}
				m.grow(out, len(part))
				out.WriteString(part)
				continue
			}
		}
		m.grow(out, 1)
		out.WriteByte(c)
	}
}
