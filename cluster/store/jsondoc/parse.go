package jsondoc

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxDepth is the greatest number of objects and arrays within each other.
const MaxDepth = 128

// Parse appends the compact form of a JSON text to dst. It is never longer than the text.
func Parse(dst, text []byte) ([]byte, error) {
	p := parser{in: text, out: dst}
	err := p.value(0)
	if err == nil && p.next() != 0 {
		err = errors.New("more text after the value")
	}
	if err != nil {
		return dst, fmt.Errorf("invalid JSON at byte %d: %w", p.at, err)
	}
	return p.out, nil
}

type parser struct {
	in  []byte
	at  int
	out []byte
	// names are where the names of the objects around the current place are, the innermost last.
	names [][2]int
}

// next skips white space and returns the next byte, 0 at the end.
func (p *parser) next() byte {
	for ; p.at < len(p.in); p.at++ {
		switch c := p.in[p.at]; c {
		case ' ', '\t', '\n', '\r':
		case 0:
			return 1 // no token begins with it
		default:
			return c
		}
	}
	return 0
}

func (p *parser) value(depth int) error {
	switch c := p.next(); {
	case c == '{' || c == '[':
		if depth == MaxDepth {
			return fmt.Errorf("more than %d levels", MaxDepth)
		}
		return p.container(c, depth+1)
	case c == '"':
		return p.string()
	case c == '-' || c >= '0' && c <= '9':
		return p.number()
	}
	for _, word := range [...]string{"true", "false", "null"} {
		if bytes.HasPrefix(p.in[p.at:], []byte(word)) {
			p.at += len(word)
			p.out = append(p.out, word...)
			return nil
		}
	}
	return errors.New("expected a value")
}

// container parses an object or an array.
func (p *parser) container(open byte, depth int) error {
	p.at++
	start := len(p.out)
	p.out = append(p.out, open)
	end := open + 2 // ']' or '}'
	seen := names{first: len(p.names)}
	for first := true; ; first = false {
		c := p.next()
		switch {
		case c == end && first:
		case first:
		case c == ',':
			p.at++
			p.out = append(p.out, ',')
		case c != end:
			return fmt.Errorf("expected , or %c", end)
		}
		if c == end {
			p.at++
			p.out = append(p.out, end)
			p.names = p.names[:seen.first]
			if seen.twice {
				p.out = lastOfEach(p.out, start)
			}
			return nil
		}
		if open == '{' {
			if err := p.name(&seen); err != nil {
				return err
			}
		}
		if err := p.value(depth); err != nil {
			return err
		}
	}
}

func (p *parser) name(seen *names) error {
	if p.next() != '"' {
		return errors.New("expected a member's name")
	}
	from := len(p.out)
	if err := p.string(); err != nil {
		return err
	}
	p.add(seen, from)
	if p.next() != ':' {
		return errors.New("expected a colon after a name")
	}
	p.at++
	p.out = append(p.out, ':')
	return nil
}

// names finds out whether a name comes twice in an object.
type names struct {
	first int                 // of the object's few names in parser.names
	many  map[string]struct{} // if there are more
	twice bool
}

// fewNames is the number of names up to which comparing them all is faster than a map.
const fewNames = 16

// add adds the name at the end of the output, which begins at from.
func (p *parser) add(n *names, from int) {
	out := p.out
	name := out[from:]
	if n.many != nil {
		_, again := n.many[string(name)]
		n.many[string(name)] = struct{}{}
		n.twice = n.twice || again
		return
	}
	for _, at := range p.names[n.first:] {
		n.twice = n.twice || bytes.Equal(out[at[0]:at[1]], name)
	}
	if p.names = append(p.names, [2]int{from, len(out)}); len(p.names)-n.first > fewNames {
		n.many = make(map[string]struct{}, 4*fewNames)
		for _, at := range p.names[n.first:] {
			n.many[string(out[at[0]:at[1]])] = struct{}{}
		}
	}
}

// lastOfEach rewrites the object at the end of out: of members with the same name, the last value counts,
// at the place of the first.
func lastOfEach(out []byte, start int) []byte {
	object := bytes.Clone(out[start:])
	last, order := map[string][]byte{}, []string(nil)
	Each(object, func(name, value []byte) bool {
		if _, again := last[string(name)]; !again {
			order = append(order, string(name))
		}
		last[string(name)] = value
		return true
	})
	out = append(out[:start], '{')
	for i, name := range order {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(append(append(out, name...), ':'), last[name]...)
	}
	return append(out, '}')
}

// shortNumber is a length up to which a number without an exponent is in the range of a float.
const shortNumber = 300

// number copies a number as it is written.
func (p *parser) number() error {
	start := p.at
	if p.in[p.at] == '-' {
		p.at++
	}
	whole := p.digits()
	ok := whole == 1 || whole > 1 && p.in[p.at-whole] != '0'
	if ok && p.has('.') {
		ok = p.digits() > 0
	}
	if ok && (p.has('e') || p.has('E')) {
		_ = p.has('+') || p.has('-')
		ok = p.digits() > 0
	}
	if !ok {
		return errors.New("invalid number")
	}
	text := p.in[start:p.at]
	if len(text) > shortNumber || bytes.ContainsAny(text, "eE") {
		if f, _ := strconv.ParseFloat(string(text), 64); math.IsInf(f, 0) {
			return errors.New("number out of range")
		}
	}
	p.out = append(p.out, text...)
	return nil
}

func (p *parser) has(c byte) bool {
	if p.at < len(p.in) && p.in[p.at] == c {
		p.at++
		return true
	}
	return false
}

func (p *parser) digits() (n int) {
	for ; p.at < len(p.in) && p.in[p.at] >= '0' && p.in[p.at] <= '9'; p.at++ {
		n++
	}
	return n
}

// string copies a string, and writes each character in the one way of documents.
func (p *parser) string() error {
	p.at++
	p.out = append(p.out, '"')
	for p.at < len(p.in) {
		switch c := p.in[p.at]; {
		case c == '"':
			p.at++
			p.out = append(p.out, '"')
			return nil
		case c == '\\':
			r, err := p.escape()
			if err != nil {
				return err
			}
			p.out = appendRune(p.out, r)
		case c < ' ':
			return errors.New("control character in a string")
		case c < utf8.RuneSelf:
			from := p.at
			for p.at < len(p.in) && plain(p.in[p.at]) {
				p.at++
			}
			p.out = append(p.out, p.in[from:p.at]...)
		default:
			r, size := utf8.DecodeRune(p.in[p.at:])
			if r == utf8.RuneError && size == 1 {
				return errors.New("invalid UTF-8")
			}
			p.out = append(p.out, p.in[p.at:p.at+size]...)
			p.at += size
		}
	}
	return errors.New("string without an end")
}

// plain reports whether a byte of a string stands for itself.
func plain(c byte) bool { return c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\' }

const (
	escapes = `"\/bfnrt`
	escaped = "\"\\/\b\f\n\r\t"
)

func (p *parser) escape() (rune, error) {
	p.at++
	if p.at < len(p.in) {
		c := p.in[p.at]
		p.at++
		if i := bytes.IndexByte([]byte(escapes), c); i >= 0 {
			return rune(escaped[i]), nil
		}
		if c == 'u' {
			return p.unicode()
		}
	}
	return 0, errors.New("invalid escape")
}

func (p *parser) unicode() (rune, error) {
	r, ok := p.hex()
	if ok && utf16.IsSurrogate(r) {
		var low rune
		if ok = p.has('\\') && p.has('u'); ok {
			low, ok = p.hex()
		}
		r = utf16.DecodeRune(r, low)
		ok = ok && r != utf8.RuneError
	}
	if !ok {
		return 0, errors.New("invalid escape")
	}
	return r, nil
}

func (p *parser) hex() (rune, bool) {
	if len(p.in)-p.at < 4 {
		return 0, false
	}
	n, err := strconv.ParseUint(string(p.in[p.at:p.at+4]), 16, 16)
	p.at += 4
	return rune(n), err == nil
}

// appendRune appends a character of a string.
func appendRune(dst []byte, r rune) []byte {
	i := bytes.IndexByte([]byte(escaped), byte(r))
	switch {
	case r != '/' && r < utf8.RuneSelf && i >= 0:
		return append(dst, '\\', escapes[i])
	case r < ' ':
		return fmt.Appendf(dst, `\u%04x`, r)
	}
	return utf8.AppendRune(dst, r)
}

// Quote appends a string as a document has it. The text must be UTF-8.
func Quote(dst []byte, text string) []byte {
	dst = append(dst, '"')
	for _, r := range text {
		dst = appendRune(dst, r)
	}
	return append(dst, '"')
}

// Unquote returns the text of a string. It may be a part of value.
func Unquote(value []byte) []byte {
	if len(value) < 2 {
		return nil
	}
	inner := value[1 : len(value)-1]
	if bytes.IndexByte(inner, '\\') < 0 {
		return inner
	}
	p := parser{in: inner}
	for p.at < len(p.in) {
		if p.in[p.at] != '\\' {
			p.out = append(p.out, p.in[p.at])
			p.at++
			continue
		}
		r, err := p.escape()
		if err != nil {
			return p.out
		}
		p.out = utf8.AppendRune(p.out, r)
	}
	return p.out
}
