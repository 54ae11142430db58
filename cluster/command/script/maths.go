package script

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

// random is the generator of drand48, which Redis uses so that a seed gives the same numbers
// everywhere.
type random struct{ state uint64 }

func (r *random) seed(n int64) { r.state = uint64(uint32(n))<<16 | 0x330E }

// next returns a number from 0 to below 1.
func (r *random) next() float64 {
	r.state = (r.state*0x5DEECE66D + 0xB) & (1<<48 - 1)
	return float64(r.state>>17%math.MaxInt32) / math.MaxInt32
}

var mathFunctions = map[string]function{
	"random": mathRandom, "randomseed": mathSeed, "mod": mathMod,
	"abs": unary(math.Abs), "acos": unary(math.Acos), "asin": unary(math.Asin), "atan": unary(math.Atan), "ceil": unary(math.Ceil),
	"cos": unary(math.Cos), "cosh": unary(math.Cosh), "exp": unary(math.Exp), "floor": unary(math.Floor), "log": unary(math.Log),
	"log10": unary(math.Log10), "sin": unary(math.Sin), "sinh": unary(math.Sinh), "sqrt": unary(math.Sqrt), "tan": unary(math.Tan),
	"tanh": unary(math.Tanh),
	"deg":  unary(func(n float64) float64 { return n / (math.Pi / 180) }),
	"rad":  unary(func(n float64) float64 { return n * (math.Pi / 180) }),
}

func unary(op func(float64) float64) function {
	return func(f frame) int { return f.result(lua.LNumber(op(f.number(1)))) }
}

func mathSeed(f frame) int {
	f.m.random.seed(int64(f.integer(1)))
	return 0
}

func mathMod(f frame) int { return f.result(lua.LNumber(math.Mod(f.number(1), f.number(2)))) }

func mathRandom(f frame) int {
	r := f.m.random.next()
	low, high := 1, 0
	switch f.GetTop() {
	case 0:
		return f.result(lua.LNumber(r))
	case 1:
		high = f.integer(1)
	case 2:
		low, high = f.integer(1), f.integer(2)
	default:
		f.RaiseError("wrong number of arguments")
	}
	if low > high {
		f.fail(f.GetTop(), "interval is empty")
	}
	return f.result(lua.LNumber(math.Floor(r*float64(high-low+1)) + float64(low)))
}
