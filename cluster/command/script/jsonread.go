package script

import (
	"strconv"
	"strings"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
)

// jsonReader decodes a text. Like cjson, it also reads numbers that JSON doesn't allow, such as
// "inf" and "0x10".
type jsonReader struct {
	frame
	in    string
	at    int
	depth int
	token jsonToken
}

// jsonToken is a part of the text.
type jsonToken struct {
	kind  string // name in error messages, or the error itself
	at    int
	value lua.LValue // of a string, number, boolean or null
}

// Names of tokens in error messages.
const (
	tokenObject, tokenObjectEnd = "T_OBJ_BEGIN", "T_OBJ_END"
	tokenArray, tokenArrayEnd   = "T_ARR_BEGIN", "T_ARR_END"
	tokenString, tokenNumber    = "T_STRING", "T_NUMBER"
	tokenBoolean, tokenNull     = "T_BOOLEAN", "T_NULL"
	tokenColon, tokenComma      = "T_COLON", "T_COMMA"
	tokenEnd                    = "T_END"
)

func jsonDecode(f frame) int {
	if f.GetTop() != 1 {
		f.fail(1, "expected 1 argument")
	}
	r := jsonReader{frame: f, in: f.text(1)}
	if len(r.in) >= 2 && (r.in[0] == 0 || r.in[1] == 0) {
		f.RaiseError("JSON parser does not support UTF-16 or UTF-32")
	}
	f.allocate(len(r.in))
	r.next()
	v := r.value()
	if r.next(); r.token.kind != tokenEnd {
		r.expected("the end")
	}
	return f.result(v)
}

func (r *jsonReader) expected(what string) {
	r.RaiseError("Expected %s but found %s at character %d", what, r.token.kind, r.token.at+1)
}

func (r *jsonReader) value() lua.LValue {
	switch r.token.kind {
	case tokenString, tokenNumber, tokenBoolean, tokenNull:
		return r.token.value
	case tokenObject:
		return r.object()
	case tokenArray:
		return r.array()
	}
	r.expected("value")
	return nil
}

func (r *jsonReader) enter() *lua.LTable {
	if r.depth++; r.depth > min(r.m.json.decodeDepth, maxJSONDepth) {
		r.RaiseError("Found too many nested data structures (%d) at character %d", r.depth, r.at)
	}
	return &lua.LTable{Metatable: lua.LNil}
}

func (r *jsonReader) object() lua.LValue {
	t := r.enter()
	defer func() { r.depth-- }()
	if r.next(); r.token.kind == tokenObjectEnd {
		return t
	}
	for {
		if r.token.kind != tokenString {
			r.expected("object key string")
		}
		key := r.token.value
		if r.next(); r.token.kind != tokenColon {
			r.expected("colon")
		}
		r.next()
		t.RawSet(key, r.value())
		switch r.next(); r.token.kind {
		case tokenObjectEnd:
			return t
		case tokenComma:
			r.next()
		default:
			r.expected("comma or object end")
		}
	}
}

func (r *jsonReader) array() lua.LValue {
	t := r.enter()
	defer func() { r.depth-- }()
	if r.next(); r.token.kind == tokenArrayEnd {
		return t
	}
	for i := 1; ; i++ {
		t.RawSetInt(i, r.value())
		switch r.next(); r.token.kind {
		case tokenArrayEnd:
			return t
		case tokenComma:
			r.next()
		default:
			r.expected("comma or array end")
		}
	}
}

var jsonMarks = map[byte]string{
	'{': tokenObject, '}': tokenObjectEnd, '[': tokenArray, ']': tokenArrayEnd, ':': tokenColon, ',': tokenComma,
}

var jsonWords = []struct {
	text, kind string
	value      lua.LValue
}{{"true", tokenBoolean, lua.LTrue}, {"false", tokenBoolean, lua.LFalse}, {"null", tokenNull, jsonNull}}

// next reads the next token.
func (r *jsonReader) next() {
	r.work(1)
	for r.at < len(r.in) && strings.IndexByte(" \t\n\r", r.in[r.at]) >= 0 {
		r.at++
	}
	r.token = jsonToken{kind: tokenEnd, at: r.at}
	if r.at == len(r.in) || r.in[r.at] == 0 {
		return
	}
	c, rest := r.in[r.at], r.in[r.at:]
	if kind := jsonMarks[c]; kind != "" {
		r.token.kind = kind
		r.at++
		return
	}
	switch {
	case c == '"':
		r.string()
		return
	case c == '-' || isDigit(c):
		r.number()
		return
	}
	for _, w := range jsonWords {
		if strings.HasPrefix(rest, w.text) {
			r.token.kind, r.token.value = w.kind, w.value
			r.at += len(w.text)
			return
		}
	}
	r.token.kind = "invalid token"
	if r.m.json.decodeInvalid && invalidJSONNumber(rest) && strings.IndexByte("iInN+", c) >= 0 {
		r.number()
	}
}

// fault makes the current token an error at the current place.
func (r *jsonReader) fault(why string) { r.token = jsonToken{kind: why, at: r.at} }

// invalidJSONNumber reports whether a text begins with a number that JSON doesn't allow.
func invalidJSONNumber(s string) bool {
	if s[0] == '+' {
		return true
	}
	s = strings.ToLower(strings.TrimPrefix(s, "-"))
	if len(s) > 1 && s[0] == '0' {
		return s[1] == 'x' || isDigit(s[1])
	}
	return strings.HasPrefix(s, "inf") || strings.HasPrefix(s, "nan")
}

// number reads the longest number, as C's strtod does.
func (r *jsonReader) number() {
	rest := r.in[r.at:]
	if !r.m.json.decodeInvalid && invalidJSONNumber(rest) {
		r.fault("invalid number")
		return
	}
	end := 0
	for end < len(rest) && (isDigit(rest[end]) || strings.IndexByte("+-.abcdefinptxyABCDEFINPTXY", rest[end]) >= 0) {
		end++
	}
	for ; end > 0; end-- {
		if n, ok := parseNumber(rest[:end]); ok {
			r.token.kind, r.token.value = tokenNumber, lua.LNumber(n)
			r.at += end
			return
		}
	}
	r.fault("invalid number")
}

var jsonUnescapes = map[byte]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 't': '\t', 'n': '\n', 'f': '\f', 'r': '\r'}

func (r *jsonReader) string() {
	r.at++
	from := r.at
	var out []byte // only if there are escapes
	for {
		if r.at == len(r.in) || r.in[r.at] == 0 {
			r.fault("unexpected end of string")
			return
		}
		switch r.in[r.at] {
		case '"':
			out = append(out, r.in[from:r.at]...)
			r.at++
			r.token.kind, r.token.value = tokenString, lua.LString(out)
			r.work(len(out) >> 4)
			return
		case '\\':
			out = append(out, r.in[from:r.at]...)
			var ok bool
			if out, ok = r.escape(out); !ok {
				return
			}
			from = r.at
		default:
			r.at++
		}
	}
}

func (r *jsonReader) escape(out []byte) ([]byte, bool) {
	rest := r.in[r.at+1:]
	if rest != "" && rest[0] == 'u' {
		code, size := jsonRune(rest)
		if size == 0 {
			r.fault("invalid unicode escape code")
			return nil, false
		}
		r.at += 1 + size
		return utf8.AppendRune(out, code), true
	}
	if rest == "" || jsonUnescapes[rest[0]] == 0 {
		r.fault("invalid escape code")
		return nil, false
	}
	r.at += 2
	return append(out, jsonUnescapes[rest[0]]), true
}

// jsonRune reads "uXXXX", or a pair of surrogates with a backslash between them. size is 0 if the
// text is invalid.
func jsonRune(s string) (code rune, size int) {
	unit := func(s string) (rune, bool) {
		if len(s) < 5 || s[0] != 'u' {
			return 0, false
		}
		n, err := strconv.ParseUint(s[1:5], 16, 16)
		return rune(n), err == nil
	}
	high, ok := unit(s)
	switch {
	case !ok:
		return 0, 0
	case high&0xF800 != 0xD800:
		return high, 5
	case high&0x400 != 0 || len(s) < 11 || s[5] != '\\':
		return 0, 0
	}
	low, ok := unit(s[6:])
	if !ok || low&0xFC00 != 0xDC00 {
		return 0, 0
	}
	return (high&0x3FF)<<10 | low&0x3FF + 0x10000, 11
}
