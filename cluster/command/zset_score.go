package command

import (
	"bytes"
	"math"
	"strconv"
)

// exactInt is the magnitude up to which a double can represent every integer.
const exactInt = 1 << 53

// parseDouble parses a score as Redis does (string2d). The whole text must be a number that C's
// strtod accepts, without leading spaces. It refuses NaNs, numbers that overflow, and nonzero
// numbers that underflow to 0. -0 becomes 0, because a sorted set's order doesn't distinguish them.
func parseDouble(b []byte) (f float64, ok bool) {
	if n, ok := ParseInt(b); ok && -exactInt <= n && n <= exactInt {
		return float64(n), true
	}
	f, fits, ok := strtod(b)
	return f + 0, fits && ok
}

// parseScoreBound parses one end of a range of scores: a number, which a parenthesis before it
// excludes from the range. As in Redis it is parsed as a C string. It ends at a zero byte and may
// have leading spaces. An empty text is 0, and an out-of-range number becomes an infinity or 0.
func parseScoreBound(b []byte) (f float64, exclusive, ok bool) {
	if i := bytes.IndexByte(b, 0); i >= 0 {
		b = b[:i]
	}
	if len(b) > 0 && b[0] == '(' {
		exclusive, b = true, b[1:]
	}
	if len(b) == 0 {
		return 0, exclusive, true
	}
	f, _, ok = strtod(bytes.TrimLeft(b, " \t\n\v\f\r"))
	return f + 0, exclusive, ok
}

// strtod is C's strtod for a text that it accepts as a whole and that isn't a NaN. fits is false if
// C's strtod reports ERANGE and returns an infinity or 0.
func strtod(b []byte) (f float64, fits, ok bool) {
	s, negative := b, false
	if len(s) > 0 && (s[0] == '+' || s[0] == '-') {
		negative, s = s[0] == '-', s[1:]
	}
	if equalFold(s, "inf") || equalFold(s, "infinity") {
		if negative {
			return math.Inf(-1), true, true
		}
		return math.Inf(1), true, true
	}
	shape, ok := doubleShape(s)
	if !ok {
		return 0, false, false
	}
	if shape.hex && !shape.exponent {
		b = append(bytes.Clone(b), "p0"...)
	}
	f, err := strconv.ParseFloat(string(b), 64)
	return f, err == nil && (f != 0 || shape.zero), true
}

// shape describes the text of a number.
type shape struct {
	hex, exponent bool
	zero          bool // all digits before the exponent are 0
}

// doubleShape checks the text of a number without its sign. Where C and Go accept different texts,
// it follows C.
func doubleShape(s []byte) (t shape, ok bool) {
	marker := byte('e')
	if len(s) > 2 && s[0] == '0' && lower(s[1]) == 'x' {
		t.hex, marker, s = true, 'p', s[2:]
	}
	t.zero = true
	digits, points, i := 0, 0, 0
	for ; i < len(s); i++ {
		if s[i] == '.' && points == 0 {
			points++
			continue
		}
		if !isDigit(s[i], t.hex) {
			break
		}
		digits++
		t.zero = t.zero && s[i] == '0'
	}
	if digits == 0 || i == len(s) {
		return t, digits > 0
	}
	t.exponent = true
	return t, lower(s[i]) == marker && isExponent(s[i+1:])
}

func isExponent(s []byte) bool {
	if len(s) > 0 && (s[0] == '+' || s[0] == '-') {
		s = s[1:]
	}
	for _, d := range s {
		if !isDigit(d, false) {
			return false
		}
	}
	return len(s) > 0
}
