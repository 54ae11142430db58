package script

import (
	"fmt"
	"math"
	"math/bits"

	lua "github.com/yuin/gopher-lua"
)

var bitFunctions = map[string]function{
	"tobit": bitOne(func(b uint32) uint32 { return b }),
	"bnot":  bitOne(func(b uint32) uint32 { return ^b }),
	"bswap": bitOne(bits.ReverseBytes32),

	"band": bitMany(func(a, b uint32) uint32 { return a & b }),
	"bor":  bitMany(func(a, b uint32) uint32 { return a | b }),
	"bxor": bitMany(func(a, b uint32) uint32 { return a ^ b }),

	"lshift":  bitShift(func(b uint32, n int) uint32 { return b << n }),
	"rshift":  bitShift(func(b uint32, n int) uint32 { return b >> n }),
	"arshift": bitShift(func(b uint32, n int) uint32 { return uint32(int32(b) >> n) }),
	"rol":     bitShift(bits.RotateLeft32),
	"ror":     bitShift(func(b uint32, n int) uint32 { return bits.RotateLeft32(b, -n) }),

	"tohex": bitHex,
}

// bits returns an argument as 32 bits. Like the C implementation, it rounds by adding a number so
// large that the lowest bits of the sum are the integer's.
func (f frame) bits(n int) uint32 {
	return uint32(math.Float64bits(f.number(n) + (1<<52 + 1<<51)))
}

func (f frame) signed(b uint32) int { return f.result(lua.LNumber(int32(b))) }

func bitOne(op func(uint32) uint32) function {
	return func(f frame) int { return f.signed(op(f.bits(1))) }
}

func bitMany(op func(a, b uint32) uint32) function {
	return func(f frame) int {
		b := f.bits(1)
		for i := f.GetTop(); i > 1; i-- {
			b = op(b, f.bits(i))
		}
		return f.signed(b)
	}
}

func bitShift(op func(b uint32, n int) uint32) function {
	return func(f frame) int { return f.signed(op(f.bits(1), int(f.bits(2)&31))) }
}

func bitHex(f frame) int {
	b, digits, format := f.bits(1), int32(8), "%08x"
	if f.GetTop() > 1 {
		digits = int32(f.bits(2))
	}
	if digits < 0 {
		digits, format = -digits, "%08X"
	}
	s := fmt.Sprintf(format, b)
	if digits < 0 || digits > 8 {
		digits = 8
	}
	return f.string(s[8-digits:])
}
