package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// matcher matches Lua's patterns. gopher-lua has one, too, but its time isn't bounded.
type matcher struct {
	frame    frame
	source   string
	pattern  string
	anchored bool
	depth    int
	captures []capture
}

// capture is a part of the match. A length of open or position is special.
type capture struct{ from, length int }

const (
	open  = -1 // the end isn't found yet
	place = -2 // "()": the capture is a number

	maxCaptures = 32
	// maxPatternDepth bounds the recursion, which grows with the pattern.
	maxPatternDepth = 2000
)

func newMatcher(f frame, source, pattern string) *matcher {
	m := &matcher{frame: f, source: source}
	m.pattern, m.anchored = strings.CutPrefix(pattern, "^")
	return m
}

// try matches the whole pattern at one place. It returns the end of the match, or -1.
func (m *matcher) try(at int) int {
	m.captures, m.depth = m.captures[:0], 0
	return m.match(at, 0)
}

// match matches the pattern from p on.
func (m *matcher) match(at, p int) int {
	if m.depth++; m.depth > maxPatternDepth {
		m.frame.RaiseError("pattern too complex")
	}
	defer func() { m.depth-- }()
	for p < len(m.pattern) {
		m.frame.work(1)
		switch c := m.pattern[p]; {
		case c == '(' && p+1 < len(m.pattern) && m.pattern[p+1] == ')':
			return m.begin(at, p+2, place)
		case c == '(':
			return m.begin(at, p+1, open)
		case c == ')':
			return m.finish(at, p+1)
		case c == '$' && p+1 == len(m.pattern):
			if at == len(m.source) {
				return at
			}
			return -1
		case c == '%' && p+1 < len(m.pattern) && (m.pattern[p+1] == 'b' || m.pattern[p+1] == 'f' || isDigit(m.pattern[p+1])):
			if at, p = m.escape(at, p+1); at < 0 {
				return -1
			}
			continue
		}
		end := m.classEnd(p)
		next := byte(0)
		if end < len(m.pattern) {
			next = m.pattern[end]
		}
		switch next {
		case '?':
			if m.single(at, p, end) {
				if found := m.match(at+1, end+1); found >= 0 {
					return found
				}
			}
			p = end + 1
		case '*':
			return m.most(at, p, end, 0)
		case '+':
			return m.most(at, p, end, 1)
		case '-':
			return m.least(at, p, end)
		default:
			if !m.single(at, p, end) {
				return -1
			}
			at, p = at+1, end
		}
	}
	return at
}

// most matches as many repetitions as possible, and then fewer.
func (m *matcher) most(at, p, end, atLeast int) int {
	n := 0
	for m.single(at+n, p, end) {
		n++
	}
	m.frame.work(n >> 1)
	for ; n >= atLeast; n-- {
		if found := m.match(at+n, end+1); found >= 0 {
			return found
		}
	}
	return -1
}

func (m *matcher) least(at, p, end int) int {
	for {
		if found := m.match(at, end+1); found >= 0 {
			return found
		}
		if !m.single(at, p, end) {
			return -1
		}
		at++
	}
}

func (m *matcher) begin(at, p, length int) int {
	if len(m.captures) >= maxCaptures {
		m.frame.RaiseError("too many captures")
	}
	n := len(m.captures)
	m.captures = append(m.captures, capture{at, length})
	found := m.match(at, p)
	if found < 0 {
		m.captures = m.captures[:n]
	}
	return found
}

func (m *matcher) finish(at, p int) int {
	for i := len(m.captures) - 1; i >= 0; i-- {
		c := &m.captures[i]
		if c.length != open {
			continue
		}
		c.length = at - c.from
		found := m.match(at, p)
		if found < 0 {
			m.captures[i].length = open
		}
		return found
	}
	m.frame.RaiseError("invalid pattern capture")
	return -1
}

// escape matches %b, %f or a back reference. p is the index after the percent sign. It returns
// where source and pattern continue, or -1.
func (m *matcher) escape(at, p int) (int, int) {
	switch c := m.pattern[p]; c {
	case 'b':
		return m.balanced(at, p+1), p + 3
	case 'f':
		return m.frontier(at, p+1)
	default:
		i := int(c - '1')
		if i < 0 || i >= len(m.captures) || m.captures[i].length == open {
			m.frame.RaiseError("invalid capture index")
		}
		part := ""
		if n := m.captures[i].length; n > 0 {
			part = m.source[m.captures[i].from : m.captures[i].from+n]
		}
		m.frame.work(len(part) >> 4)
		if !strings.HasPrefix(m.source[at:], part) {
			return -1, 0
		}
		return at + len(part), p + 1
	}
}

func (m *matcher) balanced(at, p int) int {
	if p+1 >= len(m.pattern) {
		m.frame.RaiseError("unbalanced pattern")
	}
	if at >= len(m.source) || m.source[at] != m.pattern[p] {
		return -1
	}
	first, last, inside := m.pattern[p], m.pattern[p+1], 1
	for i := at + 1; i < len(m.source); i++ {
		switch m.source[i] {
		case last:
			if inside--; inside == 0 {
				m.frame.work((i - at) >> 2)
				return i + 1
			}
		case first:
			inside++
		}
	}
	m.frame.work((len(m.source) - at) >> 2)
	return -1
}

func (m *matcher) frontier(at, p int) (int, int) {
	if p >= len(m.pattern) || m.pattern[p] != '[' {
		m.frame.RaiseError("%s", "missing '[' after '%f' in pattern")
	}
	end := m.classEnd(p)
	before, here := byte(0), byte(0)
	if at > 0 {
		before = m.source[at-1]
	}
	if at < len(m.source) {
		here = m.source[at]
	}
	if m.inSet(before, p, end-1) || !m.inSet(here, p, end-1) {
		return -1, 0
	}
	return at, end
}

// classEnd returns the index after the single character class at p.
func (m *matcher) classEnd(p int) int {
	c := m.pattern[p]
	p++
	switch c {
	case '%':
		if p >= len(m.pattern) {
			m.frame.RaiseError("%s", "malformed pattern (ends with '%')")
		}
		return p + 1
	case '[':
		if p < len(m.pattern) && m.pattern[p] == '^' {
			p++
		}
		for first := true; first || p < len(m.pattern) && m.pattern[p] != ']'; first = false {
			if p >= len(m.pattern) {
				break
			}
			if m.pattern[p] == '%' {
				p++
			}
			p++
		}
		if p >= len(m.pattern) {
			m.frame.RaiseError("malformed pattern (missing ']')")
		}
		return p + 1
	}
	return p
}

// single reports whether the character at a place is in the class from p to end.
func (m *matcher) single(at, p, end int) bool {
	if at >= len(m.source) {
		return false
	}
	c := m.source[at]
	switch m.pattern[p] {
	case '.':
		return true
	case '%':
		return inClass(c, m.pattern[p+1])
	case '[':
		return m.inSet(c, p, end-1)
	}
	return c == m.pattern[p]
}

// inSet reports whether c is in the set from "[" at p to "]" at end.
func (m *matcher) inSet(c byte, p, end int) bool {
	is := true
	if p++; m.pattern[p] == '^' {
		is = false
		p++
	}
	for ; p < end; p++ {
		switch {
		case m.pattern[p] == '%':
			if p++; inClass(c, m.pattern[p]) {
				return is
			}
		case p+2 < end && m.pattern[p+1] == '-':
			if m.pattern[p] <= c && c <= m.pattern[p+2] {
				return is
			}
			p += 2
		case m.pattern[p] == c:
			return is
		}
	}
	return !is
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
func isLower(c byte) bool { return 'a' <= c && c <= 'z' }
func isUpper(c byte) bool { return 'A' <= c && c <= 'Z' }

// inClass reports whether c is in a class such as "%a". An upper-case letter means the opposite.
func inClass(c, class byte) bool {
	letter := isLower(c) || isUpper(c)
	var is bool
	switch class | 0x20 {
	case 'a':
		is = letter
	case 'c':
		is = c < 32 || c == 127
	case 'd':
		is = isDigit(c)
	case 'l':
		is = isLower(c)
	case 'p':
		is = c > 32 && c < 127 && !letter && !isDigit(c)
	case 's':
		is = c == ' ' || c >= '\t' && c <= '\r'
	case 'u':
		is = isUpper(c)
	case 'w':
		is = letter || isDigit(c)
	case 'x':
		is = isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f'
	case 'z':
		is = c == 0
	default:
		return class == c
	}
	if !isLower(class) && !isUpper(class) {
		return class == c
	}
	return is != isUpper(class)
}

// capture returns a capture, or the whole match if there is none.
func (m *matcher) capture(i, from, end int) lua.LValue {
	if i >= len(m.captures) {
		if i != 0 {
			m.frame.RaiseError("invalid capture index")
		}
		return lua.LString(m.source[from:end])
	}
	c := m.captures[i]
	switch c.length {
	case open:
		m.frame.RaiseError("unfinished capture")
	case place:
		return lua.LNumber(c.from + 1)
	}
	return lua.LString(m.source[c.from : c.from+c.length])
}

// pushCaptures pushes all captures. If there are none, it pushes the whole match, unless from is
// negative.
func (m *matcher) pushCaptures(from, end int) int {
	n := len(m.captures)
	if n == 0 && from >= 0 {
		n = 1
	}
	for i := range n {
		m.frame.Push(m.capture(i, from, end))
	}
	return n
}
