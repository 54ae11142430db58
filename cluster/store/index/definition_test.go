package index

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func checkRoundTrip(t *testing.T, d *Definition) {
	t.Helper()
	if again, err := Decode(d.Code()); err != nil || !reflect.DeepEqual(again, d) {
		t.Fatalf("%s decodes to %+v, %v; want %+v", d.Code(), again, err, d)
	}
}

// Every accepted definition can be stored, even if its fields are called like keywords.
func TestCodeRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	pick := func(all ...string) string { return " " + all[r.IntN(len(all))] }
	names := strings.Fields("a b AS as TAG SORTABLE noindex SEPARATOR PREFIXLEN UNF UNIQUE SCHEMA 1")
	accepted := 0
	for range testkit.Rounds(t, 10_000) {
		line := "i SCHEMA"
		for range 1 + r.IntN(3) {
			line += pick(names...) + pick("", "AS"+pick(names...), "as"+pick(names...)) + pick("TAG", "NUMERIC", "STRING")
			line += pick("", "", "UNF", "SORTABLE", "NOINDEX SORTABLE", "SEPARATOR a", "PREFIXLEN 1")
		}
		if d, err := ParseDefinition(words(line)); err == nil {
			checkRoundTrip(t, d)
			accepted++
		}
	}
	if accepted < 1000 {
		t.Errorf("only %d definitions were accepted", accepted)
	}
}

func TestDecodeRefusesOtherSpellings(t *testing.T) {
	code := string(mustDefine(t, "i SCHEMA a TAG").Code())
	others := []string{"", "FT.CREATE", code + " ", code + ` "UNF"`, code[:len(code)-1], strings.ToLower(code)}
	for _, other := range others {
		if _, err := Decode([]byte(other)); err == nil {
			t.Errorf("%s was decoded", other)
		}
	}
}

func TestIndexOfTable(t *testing.T) {
	own, err := OfTable("u", "by:name", "name", String, 4)
	if err != nil {
		t.Fatal(err)
	}
	checkRoundTrip(t, own)
	if table, name, ok := own.Table(); table != "u" || name != "by:name" || !ok {
		t.Errorf("got index %q of table %q, %t", name, table, ok)
	}
	general := mustDefine(t, "a:b SCHEMA name STRING")
	if _, _, ok := general.Table(); ok {
		t.Error("an index of all keys belongs to a table")
	}
	if _, err := OfTable("u:v", "i", "name", String, 0); err == nil {
		t.Error("a table has a colon")
	}
	r, _ := Parse(words("HIDX.FROM u WHERE name=x"))
	if r.Choose([]*Definition{general, own}) != own || r.Choose([]*Definition{general}) != general {
		t.Error("HIDX.FROM must prefer the table's own index, and otherwise take one that covers the table")
	}
}
