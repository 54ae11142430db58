package script

import (
	"encoding/binary"
	"math"

	lua "github.com/yuin/gopher-lua"
)

var packFunctions map[string]function

func init() {
	packFunctions = map[string]function{
		"pack":   packAll,
		"unpack": func(f frame) int { return f.unpackValues(0, 0) },
		"unpack_one": func(f frame) int {
			return f.unpackValues(1, f.integerOr(2, 0))
		},
		"unpack_limit": func(f frame) int {
			return f.unpackValues(f.integer(2), f.integerOr(3, 0))
		},
	}
}

// maxPackDepth is the depth below which tables are encoded as nil.
const maxPackDepth = 16

// packWriter encodes values as MessagePack, in the forms that cmsgpack chooses.
type packWriter struct {
	frame
	out []byte
}

func packAll(f frame) int {
	if f.GetTop() == 0 {
		f.fail(0, "MessagePack pack needs input.")
	}
	w := packWriter{frame: f}
	for i := 1; i <= f.GetTop(); i++ {
		w.value(f.Get(i), 0)
	}
	f.allocate(len(w.out))
	return f.string(string(w.out))
}

func (w *packWriter) value(v lua.LValue, depth int) {
	w.work(1)
	if len(w.out) > longest {
		w.allocate(len(w.out))
	}
	switch v := v.(type) {
	case lua.LString:
		if len(v) >= 32 && len(v) <= math.MaxUint8 {
			w.out = append(w.out, 0xd9, byte(len(v)))
		} else {
			w.head(len(v), 0xa0, 32, 0xda, 0xdb)
		}
		w.out = append(w.out, v...)
	case lua.LNumber:
		w.number(float64(v))
	case lua.LBool:
		w.out = append(w.out, map[lua.LBool]byte{lua.LFalse: 0xc2, lua.LTrue: 0xc3}[v])
	case *lua.LTable:
		if depth < maxPackDepth {
			w.table(w.m.content(v), depth+1)
			return
		}
		w.out = append(w.out, 0xc0)
	default:
		w.out = append(w.out, 0xc0)
	}
}

// head writes a length. Lengths below small are in the first byte.
func (w *packWriter) head(n int, first byte, small int, code16, code32 byte) {
	switch {
	case n < small:
		w.out = append(w.out, first|byte(n))
	case n <= math.MaxUint16:
		w.out = binary.BigEndian.AppendUint16(append(w.out, code16), uint16(n))
	default:
		w.out = binary.BigEndian.AppendUint32(append(w.out, code32), uint32(n))
	}
}

func (w *packWriter) number(n float64) {
	if n >= math.MinInt64 && n < math.MaxInt64 && n == math.Trunc(n) {
		w.integer(int64(n))
		return
	}
	if f := float32(n); float64(f) == n {
		w.out = binary.BigEndian.AppendUint32(append(w.out, 0xca), math.Float32bits(f))
		return
	}
	w.out = binary.BigEndian.AppendUint64(append(w.out, 0xcb), math.Float64bits(n))
}

func (w *packWriter) integer(n int64) {
	code := byte(0xcc) // of unsigned numbers
	if n < 0 {
		code = 0xd0
	}
	switch {
	case n >= -32 && n <= 127:
		w.out = append(w.out, byte(n))
	case n >= math.MinInt8 && n <= math.MaxUint8:
		w.out = append(w.out, code, byte(n))
	case n >= math.MinInt16 && n <= math.MaxUint16:
		w.out = binary.BigEndian.AppendUint16(append(w.out, code+1), uint16(n))
	case n >= math.MinInt32 && n <= math.MaxUint32:
		w.out = binary.BigEndian.AppendUint32(append(w.out, code+2), uint32(n))
	default:
		w.out = binary.BigEndian.AppendUint64(append(w.out, code+3), uint64(n))
	}
}

func (w *packWriter) table(t *lua.LTable, depth int) {
	size, most := 0, 0
	array := true
	for key, _ := t.Next(lua.LNil); key != lua.LNil; key, _ = t.Next(key) {
		size++
		n, ok := key.(lua.LNumber)
		array = array && ok && n > 0 && n == lua.LNumber(int32(n))
		if array {
			most = max(most, int(n))
		}
	}
	if array && most == size {
		w.head(size, 0x90, 16, 0xdc, 0xdd)
		for i := 1; i <= size; i++ {
			w.value(t.RawGetInt(i), depth)
		}
		return
	}
	w.head(size, 0x80, 16, 0xde, 0xdf)
	for key, value := t.Next(lua.LNil); key != lua.LNil; key, value = t.Next(key) {
		w.value(key, depth)
		w.value(value, depth)
	}
}

// packReader decodes MessagePack.
type packReader struct {
	frame
	in    string
	depth int
}

func (f frame) unpackValues(limit, offset int) int {
	in := f.text(1)
	switch {
	case offset < 0 || limit < 0:
		f.RaiseError("Invalid request to unpack with offset of %d and limit of %d.", offset, len(in))
	case offset > len(in):
		f.RaiseError("Start offset %d greater than input length %d.", offset, len(in))
	}
	all := limit == 0 && offset == 0
	r := packReader{frame: f, in: in[offset:]}
	var values []lua.LValue
	for r.in != "" && (all || len(values) < limit) {
		if len(values) == mostResults {
			f.RaiseError("too many return values at once; use unpack_one or unpack_limit instead.")
		}
		values = append(values, r.value())
	}
	if all {
		return f.result(values...)
	}
	next := len(in) - len(r.in)
	if r.in == "" {
		next = -1
	}
	return f.result(lua.LNumber(next)) + f.result(values...)
}

// take returns the next n bytes.
func (r *packReader) take(n int) string {
	if n > len(r.in) {
		r.RaiseError("Missing bytes in input.")
	}
	s := r.in[:n]
	r.in = r.in[n:]
	return s
}

// unsigned reads a number of 1, 2, 4 or 8 bytes.
func (r *packReader) unsigned(size int) (n uint64) {
	for _, b := range []byte(r.take(size)) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *packReader) value() lua.LValue {
	r.work(1)
	c := r.take(1)[0]
	switch {
	case c < 0x80 || c >= 0xe0:
		return lua.LNumber(int8(c))
	case c < 0x90:
		return r.pairs(int(c & 0xf))
	case c < 0xa0:
		return r.list(int(c & 0xf))
	case c < 0xc0:
		return lua.LString(r.take(int(c & 0x1f)))
	}
	switch c {
	case 0xc0:
		return lua.LNil
	case 0xc2, 0xc3:
		return lua.LBool(c == 0xc3)
	case 0xca:
		return lua.LNumber(math.Float32frombits(uint32(r.unsigned(4))))
	case 0xcb:
		return lua.LNumber(math.Float64frombits(r.unsigned(8)))
	case 0xcc, 0xcd, 0xce:
		return lua.LNumber(r.unsigned(1 << (c - 0xcc)))
	case 0xcf, 0xd3: // C pushes both as signed numbers
		return lua.LNumber(int64(r.unsigned(8)))
	case 0xd0:
		return lua.LNumber(int8(r.unsigned(1)))
	case 0xd1:
		return lua.LNumber(int16(r.unsigned(2)))
	case 0xd2:
		return lua.LNumber(int32(r.unsigned(4)))
	case 0xd9:
		return lua.LString(r.take(int(r.unsigned(1))))
	case 0xda, 0xdb:
		return lua.LString(r.take(int(r.unsigned(2 << (c - 0xda)))))
	case 0xdc, 0xdd:
		return r.list(int(r.unsigned(2 << (c - 0xdc))))
	case 0xde, 0xdf:
		return r.pairs(int(r.unsigned(2 << (c - 0xde))))
	}
	r.RaiseError("Bad data format in input.")
	return nil
}

// maxUnpackDepth bounds the recursion.
const maxUnpackDepth = 4000

func (r *packReader) enter() *lua.LTable {
	if r.depth++; r.depth > maxUnpackDepth {
		r.RaiseError("too many return values at once; use unpack_one or unpack_limit instead.")
	}
	return &lua.LTable{Metatable: lua.LNil}
}

func (r *packReader) list(n int) lua.LValue {
	t := r.enter()
	for i := 1; i <= n; i++ {
		t.RawSetInt(i, r.value())
	}
	r.depth--
	return t
}

func (r *packReader) pairs(n int) lua.LValue {
	t := r.enter()
	for range n {
		key := r.value()
		r.RawSet(t, key, r.value())
	}
	r.depth--
	return t
}
