package script

import (
	"fmt"
	"math"

	lua "github.com/yuin/gopher-lua"
)

// jsonNull is cjson.null. In C it is a light userdata.
var jsonNull = &lua.LUserData{Metatable: lua.LNil}

// jsonOptions are the settings of cjson. They hold until the run ends.
type jsonOptions struct {
	sparseConvert              bool
	sparseRatio, sparseSafe    int
	encodeDepth, decodeDepth   int
	precision                  int
	encodeInvalid              int // 0: an error, 1: as text, 2: as null
	decodeInvalid, keepsBuffer bool
}

// maxJSONDepth bounds the recursion, whatever the settings say.
const maxJSONDepth = 2500

var defaultJSON = jsonOptions{
	sparseRatio: 2, sparseSafe: 10, encodeDepth: 1000, decodeDepth: 1000, precision: 14, decodeInvalid: true, keepsBuffer: true,
}

var jsonFunctions map[string]function

func init() {
	jsonFunctions = map[string]function{
		"encode": jsonEncode, "decode": jsonDecode,
		"encode_sparse_array": func(f frame) int {
			o := f.jsonOptions(3)
			f.switchOption(1, &o.sparseConvert)
			f.numberOption(2, &o.sparseRatio, 0, math.MaxInt32)
			f.numberOption(3, &o.sparseSafe, 0, math.MaxInt32)
			return 3
		},
		"encode_max_depth":        func(f frame) int { return f.numberOption(1, &f.jsonOptions(1).encodeDepth, 1, math.MaxInt32) },
		"decode_max_depth":        func(f frame) int { return f.numberOption(1, &f.jsonOptions(1).decodeDepth, 1, math.MaxInt32) },
		"encode_number_precision": func(f frame) int { return f.numberOption(1, &f.jsonOptions(1).precision, 1, 14) },
		"encode_keep_buffer":      func(f frame) int { return f.switchOption(1, &f.jsonOptions(1).keepsBuffer) },
		"decode_invalid_numbers":  func(f frame) int { return f.switchOption(1, &f.jsonOptions(1).decodeInvalid) },
		"encode_invalid_numbers":  jsonInvalidNumbers,
		"new":                     func(f frame) int { return f.result(f.m.globals.RawGetString("cjson")) },
	}
}

func (f frame) jsonOptions(arguments int) *jsonOptions {
	if f.GetTop() > arguments {
		f.fail(arguments+1, "found too many arguments")
	}
	return &f.m.json
}

func (f frame) numberOption(n int, option *int, low, high int) int {
	if f.Get(n) != lua.LNil {
		v := f.integer(n)
		if v < low || v > high {
			f.fail(1, fmt.Sprintf("expected integer between %d and %d", low, high))
		}
		*option = v
	}
	return f.result(lua.LNumber(*option))
}

func (f frame) switchOption(n int, option *bool) int {
	switch v := f.Get(n).(type) {
	case *lua.LNilType:
	case lua.LBool:
		*option = bool(v)
	default:
		switch s := f.text(n); s {
		case "on", "off":
			*option = s == "on"
		default:
			f.fail(n, "invalid option '"+s+"'")
		}
	}
	return f.result(lua.LBool(*option))
}

func jsonInvalidNumbers(f frame) int {
	o := f.jsonOptions(1)
	if f.Get(1) == lua.LString("null") {
		o.encodeInvalid = 2
	} else if f.Get(1) != lua.LNil {
		on := false
		f.switchOption(1, &on)
		if o.encodeInvalid = 0; on {
			o.encodeInvalid = 1
		}
	}
	if o.encodeInvalid == 2 {
		return f.string("null")
	}
	return f.result(lua.LBool(o.encodeInvalid == 1))
}

// jsonWriter encodes a value.
type jsonWriter struct {
	frame
	out []byte
}

func jsonEncode(f frame) int {
	if f.GetTop() != 1 {
		f.fail(1, "expected 1 argument")
	}
	w := jsonWriter{frame: f}
	w.value(f.Get(1), 0)
	f.allocate(len(w.out))
	return f.string(string(w.out))
}

func (w *jsonWriter) refuse(v lua.LValue, why string) {
	w.RaiseError("Cannot serialise %s: %s", v.Type().String(), why)
}

func (w *jsonWriter) value(v lua.LValue, depth int) {
	w.work(1)
	if len(w.out) > longest {
		w.allocate(len(w.out))
	}
	switch v := v.(type) {
	case lua.LString:
		w.string(string(v))
	case lua.LNumber:
		w.number(v)
	case lua.LBool:
		w.out = append(w.out, v.String()...)
	case *lua.LTable:
		w.table(w.m.content(v), depth+1)
	case *lua.LNilType:
		w.out = append(w.out, "null"...)
	default:
		if v != jsonNull {
			w.refuse(v, "type not supported")
		}
		w.out = append(w.out, "null"...)
	}
}

var jsonEscapes = map[byte]string{'"': `\"`, '\\': `\\`, '/': `\/`, '\b': `\b`, '\t': `\t`, '\n': `\n`, '\f': `\f`, '\r': `\r`}

func (w *jsonWriter) string(s string) {
	w.work(len(s) >> 2)
	w.out = append(w.out, '"')
	for i := range len(s) {
		switch c := s[i]; {
		case jsonEscapes[c] != "":
			w.out = append(w.out, jsonEscapes[c]...)
		case c < 32 || c == 127:
			w.out = fmt.Appendf(w.out, `\u%04x`, c)
		default:
			w.out = append(w.out, c)
		}
	}
	w.out = append(w.out, '"')
}

func (w *jsonWriter) number(v lua.LNumber) {
	n := float64(v)
	switch invalid := n-n != 0; {
	case invalid && w.m.json.encodeInvalid == 0:
		w.refuse(v, "must not be NaN or Inf")
	case invalid && w.m.json.encodeInvalid == 2:
		w.out = append(w.out, "null"...)
	case n != n:
		w.out = append(w.out, "nan"...)
	default:
		w.out = append(w.out, formatFloat(n, 'g', w.m.json.precision)...)
	}
}

func (w *jsonWriter) table(t *lua.LTable, depth int) {
	if depth > min(w.m.json.encodeDepth, maxJSONDepth) {
		w.RaiseError("Cannot serialise, excessive nesting (%d)", depth)
	}
	n := w.arrayLength(t)
	if n > 0 {
		for i := 1; i <= n; i++ {
			w.out = append(w.out, map[bool]byte{true: '[', false: ','}[i == 1])
			w.value(t.RawGet(lua.LNumber(i)), depth)
		}
		w.out = append(w.out, ']')
		return
	}
	w.out = append(w.out, '{')
	comma := false
	for key, value := t.Next(lua.LNil); key != lua.LNil; key, value = t.Next(key) {
		if comma {
			w.out = append(w.out, ',')
		}
		comma = true
		switch key := key.(type) {
		case lua.LNumber:
			w.out = append(w.out, '"')
			w.number(key)
			w.out = append(w.out, '"')
		case lua.LString:
			w.string(string(key))
		default:
			w.refuse(key, "table key must be a number or string")
		}
		w.out = append(w.out, ':')
		w.value(value, depth)
	}
	w.out = append(w.out, '}')
}

// arrayLength returns the highest index of an array, or -1 for a table that becomes an object.
func (w *jsonWriter) arrayLength(t *lua.LTable) int {
	most, items := 0, 0
	for key, _ := t.Next(lua.LNil); key != lua.LNil; key, _ = t.Next(key) {
		n, ok := key.(lua.LNumber)
		if !ok || n < 1 || float64(n) != math.Floor(float64(n)) {
			return -1
		}
		most = max(most, truncate(float64(n)))
		items++
	}
	w.work(items >> 2)
	o := &w.m.json
	if o.sparseRatio > 0 && most > items*o.sparseRatio && most > o.sparseSafe {
		if !o.sparseConvert {
			w.refuse(t, "excessively sparse array")
		}
		return -1
	}
	return most
}
