// Package bytesize prints and parses sizes for people.
package bytesize

import (
	"fmt"
	"math"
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

// units end with B, because the other names end in it.
var units = []struct {
	name  string
	bytes int64
}{
	{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40},
	{"KB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"B", 1},
}

// Parse reads a whole number of bytes with an optional unit, such as "4096" or "10MiB".
func Parse(s string) (int64, error) {
	unit, number := int64(1), strings.TrimSpace(s)
	for _, u := range units {
		if rest, ok := strings.CutSuffix(number, u.name); ok {
			unit, number = u.bytes, strings.TrimSpace(rest)
			break
		}
	}
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n < 0 || n > math.MaxInt64/unit {
		return 0, fmt.Errorf("%q: want a number of bytes, as 500KiB or 10MiB", s)
	}
	return n * unit, nil
}
