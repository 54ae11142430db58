package script

import (
	"fmt"
	"strings"
)

// token is a word or a sign of Lua. For names, strings and numbers, text is what the script
// contains, as error messages show it.
type token struct {
	kind string // the sign or the reserved word itself, or one of the constants below
	text string
	line int
}

const (
	nameToken, stringToken, numberToken, endToken = "<name>", "<string>", "<number>", "<eof>"
)

var reserved = map[string]bool{
	"and": true, "break": true, "do": true, "else": true, "elseif": true, "end": true, "false": true, "for": true, "function": true,
	"if": true, "in": true, "local": true, "nil": true, "not": true, "or": true, "repeat": true, "return": true, "then": true,
	"true": true, "until": true, "while": true,
}

// lexer splits a script into tokens.
type lexer struct {
	in   string
	at   int
	line int
}

// syntaxFault is an error in a script's syntax. The checker panics with it.
type syntaxFault struct {
	line int
	text string
}

func (l *lexer) fail(why, near string) {
	panic(syntaxFault{l.line, fmt.Sprintf("%s near '%s'", why, near)})
}

func (l *lexer) peek(n int) byte {
	if l.at+n < len(l.in) {
		return l.in[l.at+n]
	}
	return 0
}

// newline skips a line end, which may have two bytes.
func (l *lexer) newline() {
	first := l.in[l.at]
	l.at++
	if next := l.peek(0); (next == '\n' || next == '\r') && next != first {
		l.at++
	}
	l.line++
}

func isNewline(c byte) bool { return c == '\n' || c == '\r' }

func isLetter(c byte) bool { return isLower(c) || isUpper(c) || c == '_' }

var signs = []string{"...", "..", "==", "~=", "<=", ">="}

func (l *lexer) next() token {
	l.skip()
	from := l.at
	if from == len(l.in) {
		return token{endToken, endToken, l.line}
	}
	c := l.in[from]
	switch {
	case isLetter(c):
		for isLetter(l.peek(0)) || isDigit(l.peek(0)) {
			l.at++
		}
		word := l.in[from:l.at]
		if reserved[word] {
			return token{word, word, l.line}
		}
		return token{nameToken, word, l.line}
	case isDigit(c) || c == '.' && isDigit(l.peek(1)):
		return l.number()
	case c == '"' || c == '\'':
		return l.string()
	case c == '[':
		if level := l.long(); level >= 0 {
			l.longText(level, "unfinished long string")
			return token{stringToken, l.in[from:l.at], l.line}
		}
		if l.peek(1) == '=' {
			l.fail("invalid long string delimiter", "["+strings.Repeat("=", len(l.in[from+1:])-len(strings.TrimLeft(l.in[from+1:], "="))))
		}
	}
	for _, sign := range signs {
		if strings.HasPrefix(l.in[from:], sign) {
			l.at += len(sign)
			return token{sign, sign, l.line}
		}
	}
	l.at++
	sign := string([]byte{c})
	if c < 32 || c == 127 {
		sign = fmt.Sprintf("char(%d)", c)
	}
	return token{sign, sign, l.line}
}

// skip skips white space and comments.
func (l *lexer) skip() {
	for l.at < len(l.in) {
		switch c := l.in[l.at]; {
		case isNewline(c):
			l.newline()
		case strings.IndexByte(spaces, c) >= 0:
			l.at++
		case c == '-' && l.peek(1) == '-':
			l.at += 2
			if level := l.long(); level >= 0 {
				l.longText(level, "unfinished long comment")
				continue
			}
			for l.at < len(l.in) && !isNewline(l.in[l.at]) {
				l.at++
			}
		default:
			return
		}
	}
}

// long returns the number of equal signs if a long bracket begins here, or -1.
func (l *lexer) long() int {
	if l.peek(0) != '[' {
		return -1
	}
	level := 0
	for l.peek(1+level) == '=' {
		level++
	}
	if l.peek(1+level) != '[' {
		return -1
	}
	return level
}

func (l *lexer) longText(level int, unfinished string) {
	end := "]" + strings.Repeat("=", level) + "]"
	l.at += level + 2
	for !strings.HasPrefix(l.in[l.at:], end) {
		switch {
		case l.at == len(l.in):
			l.fail(unfinished, endToken)
		case isNewline(l.in[l.at]):
			l.newline()
		default:
			l.at++
		}
	}
	l.at += len(end)
}

func (l *lexer) number() token {
	from := l.at
	for isDigit(l.peek(0)) || l.peek(0) == '.' {
		l.at++
	}
	if c := l.peek(0) | 0x20; c == 'e' {
		l.at++
		if c := l.peek(0); c == '+' || c == '-' {
			l.at++
		}
	}
	for isLetter(l.peek(0)) || isDigit(l.peek(0)) {
		l.at++
	}
	text := l.in[from:l.at]
	if _, ok := parseNumber(text); !ok {
		l.fail("malformed number", text)
	}
	return token{numberToken, text, l.line}
}

func (l *lexer) string() token {
	from, quote := l.at, l.in[l.at]
	l.at++
	for l.peek(0) != quote || l.at == len(l.in) {
		switch {
		case l.at == len(l.in):
			l.fail("unfinished string", endToken)
		case isNewline(l.in[l.at]):
			l.fail("unfinished string", l.in[from:l.at])
		case l.in[l.at] == '\\':
			l.at++
			l.escape(from)
		default:
			l.at++
		}
	}
	l.at++
	return token{stringToken, l.in[from:l.at], l.line}
}

func (l *lexer) escape(from int) {
	switch c := l.peek(0); {
	case l.at == len(l.in):
	case isNewline(c):
		l.newline()
	case isDigit(c):
		n, start := 0, l.at
		for l.at < start+3 && isDigit(l.peek(0)) {
			n = n*10 + int(l.in[l.at]-'0')
			l.at++
		}
		if n > 255 {
			l.fail("escape sequence too large", l.in[from:l.at])
		}
	default:
		l.at++
	}
}
