package index

import (
	"math"
	"math/big"
	"strconv"
	"testing"
)

// Integers are compared exactly with any literal, also where doubles have gaps.
func TestIntegerBounds(t *testing.T) {
	d := mustDefine(t, "i SCHEMA l INT64")
	values := []int64{
		math.MinInt64, math.MinInt64 + 1, -2, -1, 0, 1, 1 << 53, 1<<53 + 1, math.MaxInt64 - 1, math.MaxInt64,
	}
	literals := []string{"-1e30", "-9223372036854775809", "-0.5", "-1e-30", "1e-30", "9223372036854775808", "1e30"}
	for _, v := range values {
		text := strconv.FormatInt(v, 10)
		literals = append(literals, text, text+".0", text+".5")
	}
	for _, literal := range literals {
		exact, _ := new(big.Rat).SetString(literal)
		for _, v := range values {
			read := d.Fields[0].Read(nil, strconv.AppendInt(nil, v, 10), MaxWork)
			if term, _ := read.SortTerm(); IntOf(term) != v {
				t.Fatalf("the term of %d stands for %d", v, IntOf(term))
			}
			c := big.NewRat(v, 1).Cmp(exact)
			holds := map[string]bool{"<": c < 0, "<=": c <= 0, "==": c == 0, "!=": c != 0, ">=": c >= 0, ">": c > 0}
			for op, want := range holds {
				q, err := bind(d, words("FT.SEARCH i @l"+op+literal))
				if err != nil || q.Root.Match(func(int) Reading { return read }) != want {
					t.Errorf("%d %s %s: want %t; error %v", v, op, literal, want, err)
				}
			}
		}
	}
}
