package script

import (
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// frame is a call of a library function. The methods that read arguments raise the errors of the C
// implementation. Like RaiseError, they then don't return.
type frame struct {
	*lua.LState
	m    *machine
	name string
}

type function func(f frame) int

// function makes a library function that scripts can call.
func (m *machine) function(name string, fn function) *lua.LFunction {
	return m.L.NewFunction(func(L *lua.LState) int { return fn(frame{L, m, name}) })
}

// fail reports a wrong argument.
func (f frame) fail(n int, why string) {
	f.RaiseError("bad argument #%d to '%s' (%s)", n, f.name, why)
}

func (f frame) wrongType(n int, want string) {
	got := "no value"
	if n <= f.GetTop() {
		got = f.Get(n).Type().String()
	}
	f.fail(n, want+" expected, got "+got)
}

func (f frame) any(n int) lua.LValue {
	if n > f.GetTop() {
		f.fail(n, "value expected")
	}
	return f.Get(n)
}

func (f frame) table(n int) *lua.LTable {
	t, ok := f.Get(n).(*lua.LTable)
	if !ok {
		f.wrongType(n, "table")
	}
	return f.m.content(t)
}

func (f frame) callable(n int) *lua.LFunction {
	fn, ok := f.Get(n).(*lua.LFunction)
	if !ok {
		f.wrongType(n, "function")
	}
	return fn
}

func (f frame) text(n int) string {
	s, ok := textOf(f.Get(n))
	if !ok {
		f.wrongType(n, "string")
	}
	return s
}

func (f frame) number(n int) float64 {
	v, ok := numberOf(f.Get(n))
	if !ok {
		f.wrongType(n, "number")
	}
	return v
}

func (f frame) integer(n int) int { return truncate(f.number(n)) }

func (f frame) integerOr(n, missing int) int {
	if f.Get(n) == lua.LNil {
		return missing
	}
	return f.integer(n)
}

// result pushes values and returns their number.
func (f frame) result(values ...lua.LValue) int {
	for _, v := range values {
		f.Push(v)
	}
	return len(values)
}

func (f frame) string(s string) int {
	f.Push(lua.LString(s))
	return 1
}

// textOf returns the text of a string or a number.
func textOf(v lua.LValue) (s string, ok bool) {
	switch v := v.(type) {
	case lua.LString:
		return string(v), true
	case lua.LNumber:
		return formatNumber(float64(v)), true
	}
	return "", false
}

// numberOf returns the value of a number, or of a string that contains one.
func numberOf(v lua.LValue) (n float64, ok bool) {
	switch v := v.(type) {
	case lua.LNumber:
		return float64(v), true
	case lua.LString:
		return parseNumber(string(v))
	}
	return 0, false
}

// formatNumber writes a number as C's "%.14g" does.
func formatNumber(n float64) string {
	if n == math.Trunc(n) && math.Abs(n) < 1e14 && !(n == 0 && math.Signbit(n)) {
		return strconv.FormatInt(int64(n), 10)
	}
	return formatFloat(n, 'g', 14)
}

// formatFloat is strconv.FormatFloat with C's texts for what isn't a number.
func formatFloat(n float64, verb byte, precision int) string {
	sign := ""
	if math.Signbit(n) {
		sign = "-"
	}
	switch {
	case math.IsInf(n, 0):
		return sign + "inf"
	case math.IsNaN(n):
		return sign + "nan"
	}
	return strconv.FormatFloat(n, verb, precision, 64)
}

const spaces = " \f\n\r\t\v"

// parseNumber reads a number as C's strtod does, with white space around it.
func parseNumber(s string) (n float64, ok bool) {
	s = strings.Trim(s, spaces)
	if s == "" || strings.ContainsRune(s, '_') {
		return 0, false
	}
	if hex := strings.ToLower(s); strings.Contains(hex, "0x") && !strings.Contains(hex, "p") {
		s += "p0"
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil && !math.IsInf(n, 0) && n != 0 {
		return 0, false
	}
	if e, bad := err.(*strconv.NumError); bad && e.Err != strconv.ErrRange {
		return 0, false
	}
	return n, true
}

// truncate converts a number to an integer as C does on amd64.
func truncate(n float64) int {
	if !(n >= math.MinInt64 && n < math.MaxInt64) {
		return math.MinInt64
	}
	return int(n)
}
