package script

import (
	"fmt"
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

var structFunctions map[string]function

func init() {
	structFunctions = map[string]function{"pack": structPack, "unpack": structUnpack, "size": structSize}
}

// layout reads a format of the library struct, option by option.
type layout struct {
	frame
	format string
	big    bool
	align  int
}

// option is one part of a format, with the padding before its value.
type option struct {
	kind    byte
	size    int
	padding int
}

const (
	maxStructAlign = 8
	maxInteger     = 32 // bytes
)

// next returns the next option for a value at an offset. ok is false at the end.
func (l *layout) next(offset int) (o option, ok bool) {
	if l.format == "" || l.format[0] == 0 {
		return o, false
	}
	o.kind, l.format = l.format[0], l.format[1:]
	switch o.kind {
	case 'b', 'B', 'x':
		o.size = 1
	case 'h', 'H':
		o.size = 2
	case 'f':
		o.size = 4
	case 'l', 'L', 'd':
		o.size = 8
	case 'c':
		o.size = l.number(1)
	case 'i', 'I':
		if o.size = l.number(4); o.size > maxInteger {
			l.RaiseError("integral size %d is larger than limit of %d", o.size, maxInteger)
		}
	case '<', '>':
		l.big = o.kind == '>'
	case '!':
		if l.align = l.number(maxStructAlign); !powerOfTwo(l.align) {
			l.RaiseError("alignment %d is not a power of 2", l.align)
		}
	case 's', ' ':
	default:
		l.fail(1, fmt.Sprintf("invalid format option '%s'", []byte{o.kind}))
	}
	if o.size > 0 && o.kind != 'c' {
		unit := min(o.size, l.align)
		o.padding = (unit - offset&(unit-1)) & (unit - 1)
	}
	return o, true
}

func powerOfTwo(n int) bool { return n > 0 && n&(n-1) == 0 }

func (l *layout) number(missing int) (n int) {
	if l.format == "" || !isDigit(l.format[0]) {
		return missing
	}
	for l.format != "" && isDigit(l.format[0]) {
		if n = n*10 + int(l.format[0]-'0'); n > math.MaxInt32 {
			l.RaiseError("integral size overflow")
		}
		l.format = l.format[1:]
	}
	return n
}

func newLayout(f frame) layout { return layout{frame: f, format: f.text(1), align: 1} }

// ordered writes the lowest size bytes of n.
func (l *layout) ordered(n uint64, size int) []byte {
	b := make([]byte, size)
	for i := range b {
		if i < 8 {
			b[i] = byte(n >> (8 * i))
		}
	}
	if l.big {
		slices.Reverse(b)
	}
	return b
}

func structPack(f frame) int {
	l := newLayout(f)
	var out []byte
	arg := 2
	for {
		o, ok := l.next(len(out))
		if !ok {
			f.allocate(len(out))
			return f.string(string(out))
		}
		out = append(out, make([]byte, o.padding)...)
		switch o.kind {
		case 'b', 'B', 'h', 'H', 'l', 'L', 'i', 'I':
			f.allocate(o.size)
			out = append(out, l.ordered(integerBits(f.number(arg)), o.size)...)
		case 'x':
			out = append(out, 0)
			continue
		case 'f':
			out = append(out, l.ordered(uint64(math.Float32bits(float32(f.number(arg)))), 4)...)
		case 'd':
			out = append(out, l.ordered(math.Float64bits(f.number(arg)), 8)...)
		case 'c', 's':
			s := f.text(arg)
			if o.size == 0 {
				o.size = len(s)
			}
			if len(s) < o.size {
				f.fail(arg+1, "string too short")
			}
			f.allocate(len(out) + o.size)
			if out = append(out, s[:o.size]...); o.kind == 's' {
				out = append(out, 0)
			}
		default:
			continue
		}
		arg++
	}
}

func integerBits(n float64) uint64 {
	if n < math.MaxInt64 {
		return uint64(truncate(n))
	}
	return uint64(n)
}

func structUnpack(f frame) int {
	l, data := newLayout(f), f.text(2)
	at := f.integerOr(3, 1) - 1
	if at < 0 {
		f.fail(3, "offset must be 1 or greater")
	}
	var values []lua.LValue
	for {
		o, ok := l.next(at)
		if !ok {
			return f.result(values...) + f.result(lua.LNumber(at+1))
		}
		at += o.padding
		if o.kind == 'c' && o.size == 0 {
			o.size, values = l.previousSize(values)
		}
		if at > len(data) || o.size > len(data)-at {
			f.fail(2, "data string too short")
		}
		part := data[at : at+o.size]
		at += o.size
		switch o.kind {
		case 'c':
			values = append(values, lua.LString(part))
		case 's':
			end := strings.IndexByte(data[at:], 0)
			if end < 0 {
				f.RaiseError("unfinished string in data")
			}
			values = append(values, lua.LString(data[at:at+end]))
			at += end + 1
		case 'x', ' ', '<', '>', '!':
		default:
			values = append(values, l.read(o, part))
		}
		if len(values) > mostResults {
			f.RaiseError("too many results")
		}
	}
}

// previousSize takes the size for "c0" from the value before it.
func (l *layout) previousSize(values []lua.LValue) (int, []lua.LValue) {
	if len(values) > 0 {
		last := len(values) - 1
		if n, ok := numberOf(values[last]); ok {
			size := truncate(n)
			if size < 0 {
				l.fail(2, "data string too short")
			}
			return size, values[:last]
		}
	}
	l.RaiseError("format 'c0' needs a previous size")
	return 0, nil
}

func (l *layout) read(o option, part string) lua.LValue {
	b := []byte(part)
	if !l.big {
		slices.Reverse(b)
	}
	n := uint64(0)
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	switch o.kind {
	case 'f':
		return lua.LNumber(math.Float32frombits(uint32(n)))
	case 'd':
		return lua.LNumber(math.Float64frombits(n))
	case 'b', 'h', 'l', 'i':
		unused := 64 - 8*min(o.size, 8)
		return lua.LNumber(int64(n<<unused) >> unused)
	}
	return lua.LNumber(n)
}

func structSize(f frame) int {
	l := newLayout(f)
	size := 0
	for {
		o, ok := l.next(size)
		switch {
		case !ok:
			return f.result(lua.LNumber(size))
		case o.kind == 's':
			f.fail(1, "variable-length format")
		case o.kind == 'c' && o.size == 0:
			f.fail(1, "variable-length format")
		}
		size += o.padding + o.size
	}
}
