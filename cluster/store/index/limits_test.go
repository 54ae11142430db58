package index

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func mustDefine(t testing.TB, line string) *Definition {
	t.Helper()
	d, err := ParseDefinition(words(line))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// Each limit admits its number, and refuses one more.
func TestLimits(t *testing.T) {
	d := mustDefine(t, "i SCHEMA t TAG n NUMERIC")
	create := func(line string) error { _, err := ParseDefinition(words(line)); return err }
	search := func(line string) error { _, err := bind(d, words("FT.SEARCH i "+line)); return err }
	repeat := strings.Repeat
	for _, c := range []struct {
		most int
		says string
		try  func(n int) error
	}{
		{MaxNameBytes, "index name", func(n int) error { return create(repeat("i", n) + " SCHEMA t TAG") }},
		{MaxFields, "too many fields", func(n int) error { return create("i SCHEMA" + numbered(" f%d TAG", n)) }},
		{MaxPrefixes, "prefixes", func(n int) error {
			return create(fmt.Sprint("i PREFIX ", n, numbered(" %d:", n), " SCHEMA t TAG"))
		}},
		{MaxCodeBytes - len(mustDefine(t, "i SCHEMA t TAG").Code()), "too long", func(n int) error {
			return create("i PREFIX 1 " + repeat("p", n) + " SCHEMA t TAG")
		}},
		{MaxDepth - 1, "levels", func(n int) error { return search(repeat("(", n) + "*" + repeat(")", n)) }},
		{MaxDepth - 1, "levels", func(n int) error { return search(repeat("-", n) + "*") }},
		{MaxTerms, "terms", func(n int) error { return search("@t:{a" + repeat("|a", n-1) + "}") }},
		{MaxTerms, "terms", func(n int) error { return search("*" + repeat(" FILTER n 0 1", n-1)) }},
		{MaxPatterns, "begin with *", func(n int) error { return search(repeat("@t:{*a}", n)) }},
		{MaxRequestBytes >> 10, "with its parameters", func(n int) error {
			return search(repeat("@t:{$p}", n) + " PARAMS 2 p " + repeat("a", 1<<10))
		}},
		{MaxResults, "reaches past", func(n int) error { return search(fmt.Sprint("* LIMIT 1 ", n-1)) }},
		{MaxReturned, "for the reply", func(n int) error { return search(fmt.Sprint("* RETURN ", n, repeat(" a", n))) }},
	} {
		if err := c.try(c.most); err != nil {
			t.Errorf("%s: %d: %v", c.says, c.most, err)
		}
		if err := c.try(c.most + 1); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %d: got %v", c.says, c.most+1, err)
		}
	}
}

func countNodes(n *Node) int {
	count := 1
	for _, operand := range n.Operands {
		count += countNodes(operand)
	}
	return count
}

// The longest queries allocate a fixed multiple of their size, give short errors, and leave few nodes.
func TestParsingIsLinear(t *testing.T) {
	d := mustDefine(t, "i SCHEMA t TAG n NUMERIC l INT64")
	for _, c := range [][3]string{
		{"", "(", ""}, {"", "*|", "*"}, {"", strings.Repeat("-", 255) + "*", ""}, {"@t:{", "a ", "}"}, {"@t:{", `\`, ""},
		{"@", "t", ""}, {"@n:[", "1", "]"}, {"", "@t:{$p}", ""}, {"", "@n:[-$p]", ""}, {"", "@l>1e-999999999 ", ""},
		{"", "@l>1." + strings.Repeat("1", 1000) + " ", ""},
	} {
		text := c[0] + strings.Repeat(c[1], MaxRequestBytes/2/len(c[1])) + c[2]
		args := append(words("FT.SEARCH i"), []byte(text))
		args = append(append(args, words("PARAMS 2 p")...), []byte(strings.Repeat("A", MaxRequestBytes/3)))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		q, err := bind(d, args)
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; took > 64*MaxRequestBytes {
			t.Errorf("%.20s: %d bytes allocated", text, took)
		}
		if err != nil && len(err.Error()) > 200 || err == nil && countNodes(q.Root) > 4*MaxTerms {
			t.Errorf("%.20s: a long error or many nodes: %.200v", text, err)
		}
	}
	_, err := Parse([][]byte{[]byte("FT.SEARCH"), []byte("i"), make([]byte, MaxRequestBytes)})
	if err == nil || !strings.Contains(err.Error(), "too long") {
		t.Errorf("a query above the limit: %v", err)
	}
}
