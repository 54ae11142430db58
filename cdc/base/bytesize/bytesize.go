// Package bytesize prints and parses sizes for people.
package bytesize

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// Text returns a number of bytes with its unit, and with one decimal below 100: "1.2 MiB".
func Text[T int | int64 | uint64 | float64](n T) string {
	v, names := float64(n), []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}
	decimals := 0
	for ; len(names) > 1 && v >= 1024; decimals = 1 {
		v, names = v/1024, names[1:]
	}
	if v >= 100 || v == math.Trunc(v) {
		decimals = 0
	}
	return strconv.FormatFloat(v, 'f', decimals, 64) + " " + names[0]
}

// syntax splits a size in upper case into its number, its prefix, and the I of a binary prefix.
var syntax = regexp.MustCompile(`^\+?(\d+(?:\.\d+)?)\s*(?:([KMGTP])(I?))?B?$`)

// Parse reads a number of bytes with an optional unit in any case, such as "4096", "10M" or "1.5GiB".
// K and KB are 1000, Ki and KiB are 1024, and so on. It rounds up to whole bytes, because 0 often means
// no limit.
func Parse(s string) (int64, error) {
	wrong := fmt.Errorf("%q: want a number of bytes, as 500KiB or 10MiB", s)
	parts := syntax.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(s)))
	if parts == nil || len(parts[1]) > 40 || parts[2] == "" && strings.Contains(parts[1], ".") {
		return 0, wrong
	}
	size, _ := new(big.Rat).SetString(parts[1]) // the syntax is checked
	base := big.NewRat(1000, 1)
	if parts[3] != "" {
		base.SetInt64(1024)
	}
	for range strings.Index(" KMGTP", parts[2]) {
		size.Mul(size, base)
	}
	n := new(big.Int).Quo(size.Num(), size.Denom())
	if !size.IsInt() {
		n.Add(n, big.NewInt(1))
	}
	if !n.IsInt64() {
		return 0, wrong
	}
	return n.Int64(), nil
}

// KiB reads a setting that is stored in KiB. It takes that number, or a size with a unit, which it rounds up.
func KiB(s string) (int64, error) {
	if n, err := strconv.ParseInt(strings.TrimSpace(s), 10, 64); err == nil {
		return n, nil
	}
	n, err := Parse(s)
	return n/1024 + min(n%1024, 1), err
}
