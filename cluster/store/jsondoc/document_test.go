//zankv:test norace
package jsondoc

import (
	"bytes"
	"encoding/json"
	"math"
	"reflect"
	"strings"
	"testing"
)

func parsed(t testing.TB, text string) []byte {
	t.Helper()
	doc, err := Parse(nil, []byte(text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return doc
}

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		` { "b" : [ 1 , 2.50 , -0 , 1E3 ] , "a" : null } `: `{"b":[1,2.50,-0,1E3],"a":null}`,
		`"\u00e9\/\u0008\u001F\ud83d\ude00\"\\ é"`:         `"é/\b\u001f😀\"\\ é"`,
		`{"a":1,"b":2,"a":{"c":3,"c":4}}`:                  `{"a":{"c":4},"b":2}`,
		`[]`:                                               `[]`, `{}`: `{}`, ` true`: `true`, `12345678901234567890123`: `12345678901234567890123`,
		strings.Repeat("[", MaxDepth) + strings.Repeat("]", MaxDepth): strings.Repeat("[", MaxDepth) + strings.Repeat("]", MaxDepth),
	} {
		if got := parsed(t, text); string(got) != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
	many := "{"
	for i := range 50 {
		many += `"` + strings.Repeat("x", i+1) + `":1,`
	}
	if got := parsed(t, many+`"x":2}`); Len(got) != 50 || !bytes.HasPrefix(got, []byte(`{"x":2,"xx":1,`)) {
		t.Errorf("a name twice among many: %s", got)
	}
	for _, text := range []string{
		``, ` `, `[1,]`, `{"a":1,}`, `{"a"}`, `{a:1}`, `[1 2]`, `[1}`, `01`, `1.`, `.5`, `+1`, `1e`, `-`, `1e999`, `nul`, `1 2`, `"a`, `"\x"`, `"\ud800"`, `"\ud800\u0041"`,
		"\"\n\"", "\"\xff\"", "\x00", `[`, `{`, `{"a":`, strings.Repeat("[", MaxDepth+1) + strings.Repeat("]", MaxDepth+1),
	} {
		if doc, err := Parse(nil, []byte(text)); err == nil {
			t.Errorf("%q: %s, want an error", text, doc)
		}
	}
}

// FuzzParse compares Parse with encoding/json, and runs everything that reads a text on any bytes.
func FuzzParse(f *testing.F) {
	for _, text := range []string{`{"a":[1,2.5,"x\\\"",{"b":null}],"c":true}`, `"\u0041"`, `[[],{}]`, `{"`, `[1,`, `{"a" 1}`, `"\`} {
		f.Add([]byte(text))
	}
	path, err := ParsePath(`$..[?(@.a>1 || @=~"x")]`)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if len(text) > 0 && len(text) < 1000 { // whatever the bytes: no panic
			if found, err := path.Find(text); err == nil {
				found.Edit(nil, func(_ int, dst, value []byte) []byte { return append(dst, value...) })
			}
			new(Layout).Format(nil, text, anyRoom)
			Unquote(text)
			Merge(nil, text, text)
			Equal(text, text)
		}
		doc, err := Parse(nil, text)
		if err != nil {
			return
		}
		if len(doc) > len(text) {
			t.Fatalf("%q became longer: %q", text, doc)
		}
		again, err := Parse(nil, doc)
		if err != nil || !bytes.Equal(doc, again) || !Equal(doc, again) {
			t.Fatalf("%q: %q and %q, %v", text, doc, again, err)
		}
		var want, got any
		if json.Unmarshal(text, &want) != nil || json.Unmarshal(doc, &got) != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q: %q means %v, want %v", text, doc, got, want)
		}
	})
}

const store = `{"store":{"book":[{"category":"reference","title":"Sayings","price":8.95,"size":[10,20]},` +
	`{"category":"fiction","title":"Sword","price":12.99,"size":[50,60]},{"category":"fiction","title":"Moby \"Dick\"","isbn":"0-553","price":8.99}],` +
	`"bicycle":{"color":"red","price":19.95}},"max":10,"é":1,"a.b":[0,1,2,3,4,5]}`

// TestFind: the expected values follow from RedisJSON's json_path crate (2.6).
func TestFind(t *testing.T) {
	doc := parsed(t, store)
	for path, want := range map[string]string{
		`$.max`: `10`, `max`: `10`, `.max`: `10`, `$`: string(doc), `.`: string(doc), `$['max']`: `10`, `$["max"]`: `10`, `$.["max"]`: `10`, `$.none`: ``, `$["é"]`: `1`,
		`$..price`: `8.95 12.99 8.99 19.95`, `$.store.book[*].title`: `"Sayings" "Sword" "Moby \"Dick\""`, `$.store.*.color`: `"red"`,
		`$["a.b"][0]`: `0`, `$["a.b"][-1]`: `5`, `$["a.b"][-9]`: `0`, `$["a.b"][9]`: ``, `$["a.b"][2,0,2]`: `2 0 2`, `$["a.b"][1:3]`: `1 2`, `$["a.b"][:2]`: `0 1`, `$["a.b"][4:]`: `4 5`,
		`$["a.b"][::2]`: `0 2 4`, `$["a.b"][-3:-1]`: `3 4`, `$["a.b"][1:6:3]`: `1 4`, `$["a.b"][4:2]`: ``, `$["max","é","none"]`: `10 1`, `$['max', 'é']`: `10 1`,
		`$.store.book[?(@.price<10)].title`: `"Sayings" "Moby \"Dick\""`, `$.store.book[?(@.price<$.max)].price`: `8.95 8.99`, `$.store.book[?@.isbn].price`: `8.99`,
		`$.store.book[?(@.category=="fiction" && @.price<10 || @.title=="Sword")].price`: `12.99 8.99`, `$.store.book[?(@.category=="fiction" && (@.price<10 || @.title=="Sayings"))].price`: `8.99`,
		`$.store.book[?(@.title=~"^S.*s$")].price`: `8.95`, `$.store.book[?(@.title=='Moby "Dick"')].price`: `8.99`, `$.store.book[?(@.isbn!="x")].price`: `8.95 12.99 8.99`,
		`$["a.b"][?(@>=4)]`: `4 5`, `$["a.b"][?(@==4.0)]`: `4`, `$..size[0]`: `10 50`, `$..[0].price`: `8.95`, `$.store.book[0]..*`: `"reference" "Sayings" 8.95 [10,20] 10 20`,
		`store.book.1.price`: `12.99`, `$.store.book.1.price`: ``, `$.store.book[1].size.*`: `50 60`,
	} {
		p, err := ParsePath(path)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			continue
		}
		found, err := p.Find(doc)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			continue
		}
		var got []string
		for i := range found.Len() {
			got = append(got, string(found.Value(i)))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %s, want %s", path, strings.Join(got, " "), want)
		}
	}
	for _, path := range []string{`$.`, `$..`, `$[`, `$[]`, `$[a]`, `$["a]`, `$[1:2:0]`, `$[?]`, `$[?(@.a==)]`, `$[?(@.a]`, `$.a b`, `$.a[`, `$["a" "b"]`, `$[99999999999]`, "$.\"", `$[?(` + strings.Repeat("(", 99) + `]`} {
		if p, err := ParsePath(path); err == nil {
			t.Errorf("%s: %+v, want an error", path, p)
		}
	}
}

// TestWork: a path that reads a document many times ends with an error, in bounded time and memory.
func TestWork(t *testing.T) {
	doc := parsed(t, strings.Repeat("[", 100)+strings.Repeat("0,", 1000)+"0"+strings.Repeat("]", 100))
	p, err := ParsePath(`$..*..*..*..*..*`)
	if err != nil {
		t.Fatal(err)
	}
	if found, err := p.Find(doc); err == nil {
		t.Errorf("found %d values", found.Len())
	}
}

func TestEdit(t *testing.T) {
	for _, c := range []struct{ doc, path, want string }{
		{`{"a":1,"b":{"a":2,"c":3}}`, `$..a`, `{"a":<1>,"b":{"a":<2>,"c":3}}`},
		{`[[1],[2]]`, `$..*`, `[<[<1>]>,<[<2>]>]`},
		{`[1,2]`, `$[0,0]`, `[<<1>>,2]`},
		{`5`, `$`, `<5>`},
	} {
		found := find(t, c.path, c.doc)
		got := found.Edit(nil, func(_ int, dst, value []byte) []byte { return append(append(append(dst, '<'), value...), '>') })
		if string(got) != c.want {
			t.Errorf("%s in %s: %s, want %s", c.path, c.doc, got, c.want)
		}
	}
	for _, c := range []struct{ doc, path, want string }{
		{`{"a":1,"b":2,"c":3}`, `$.a`, `{"b":2,"c":3}`},
		{`{"a":1,"b":2,"c":3}`, `$.c`, `{"a":1,"b":2}`},
		{`{"a":1,"b":2,"c":3}`, `$.*`, `{}`},
		{`[0,1,2,3]`, `$[0,2]`, `[1,3]`},
		{`[[1],[1,2,3]]`, `$..[0]`, `[[2,3]]`},
	} {
		got := find(t, c.path, c.doc).Outermost().Edit(nil, func(_ int, dst, _ []byte) []byte { return dst })
		if string(got) != c.want {
			t.Errorf("%s removed from %s: %s, want %s", c.path, c.doc, got, c.want)
		}
	}
}

func find(t *testing.T, path, doc string) *Found {
	t.Helper()
	p, err := ParsePath(path)
	if err != nil {
		t.Fatal(err)
	}
	found, err := p.Find(parsed(t, doc))
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestMerge(t *testing.T) {
	for _, c := range [][3]string{
		{`{"a":{"b":1,"c":2},"d":3}`, `{"a":{"b":null,"e":4},"f":{"g":null,"h":1}}`, `{"a":{"c":2,"e":4},"d":3,"f":{"h":1}}`},
		{`[1]`, `{"a":null,"b":1}`, `{"b":1}`},
		{`{"a":1}`, `[1]`, `[1]`},
		{`{"a":1}`, `{"a":null}`, `{}`},
	} {
		if got := Merge(nil, []byte(c[0]), []byte(c[1])); string(got) != c[2] {
			t.Errorf("%s with %s: %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestNumbers(t *testing.T) {
	for f, want := range map[float64]string{
		15: "15.0", 0: "0.0", 1.5: "1.5", -2.25: "-2.25", 5.960464477539062e16: "5.960464477539062e16", 1e15: "1000000000000000.0", 1e16: "1e16", 0.00001: "0.00001", 0.000001: "1e-6",
		1234567890123456: "1234567890123456.0", 1e300: "1e300", math.SmallestNonzeroFloat64: "5e-324", 123.456: "123.456",
	} {
		if got := AppendFloat(nil, f); string(got) != want {
			t.Errorf("%g: %s, want %s", f, got, want)
		}
	}
	for _, c := range []struct {
		a, b string
		same bool
	}{{`1`, `1`, true}, {`1`, `1.0`, false}, {`1.0`, `1.00`, true}, {`{"a":1,"b":[2]}`, `{"b":[2],"a":1}`, true}, {`[1,2]`, `[1]`, false}, {`{"a":1}`, `{"b":1}`, false}, {`"1"`, `1`, false}} {
		if Equal([]byte(c.a), []byte(c.b)) != c.same {
			t.Errorf("%s and %s: want %t", c.a, c.b, c.same)
		}
	}
}

func TestDepth(t *testing.T) {
	for text, want := range map[string]int{`1`: 0, `"[["`: 0, `[]`: 1, `{"[":[1,{}],"b":[]}`: 3} {
		if got := Depth([]byte(text)); got != want {
			t.Errorf("%s: %d, want %d", text, got, want)
		}
	}
}

func TestFormat(t *testing.T) {
	layout := Layout{Indent: []byte("\t"), Newline: []byte("\n"), Space: []byte(" ")}
	want := "{\n\t\"a\": [\n\t\t1,\n\t\t{}\n\t],\n\t\"b,:{\": []\n}"
	if got, _ := layout.Format(nil, []byte(`{"a":[1,{}],"b,:{":[]}`), anyRoom); string(got) != want {
		t.Errorf("%s", got)
	}
}

// BenchmarkDocument measures a document of 1.2 KB, like an order.
func BenchmarkDocument(b *testing.B) {
	text := []byte(`{"id":1,"items":[` + strings.TrimSuffix(strings.Repeat(`{"sku": 17, "qty": 2, "price": 9.99, "tags": ["a", "b"]}, `, 20), ", ") + `],"n":0}`)
	doc := parsed(b, string(text))
	b.Run("parse", func(b *testing.B) {
		b.ReportAllocs()
		for range b.N {
			if _, err := Parse(nil, text); err != nil {
				b.Fatal(err)
			}
		}
	})
	for _, path := range []string{".n", "$.items[*].qty"} {
		p, err := ParsePath(path)
		if err != nil {
			b.Fatal(err)
		}
		b.Run(path, func(b *testing.B) {
			b.ReportAllocs()
			for range b.N {
				if found, err := p.Find(doc); err != nil || found.Len() == 0 {
					b.Fatal(err)
				}
			}
		})
	}
}

func anyRoom(int) bool { return true }
