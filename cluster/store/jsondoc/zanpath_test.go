package jsondoc

import (
	"errors"
	"strings"
	"testing"
)

const crew = `{"ship":{"name":"Ida"},"a.b":1,"x y":2,"名字":3,"a*":4,"ab":5,"[":6,"#":7,"-1":8,` +
	`"tags":["p","q"],"no":[],` +
	`"crew":[{"name":"Ann","age":44,"on":true,"pets":["cat"]},{"name":"Bo (2)","age":9,"pets":["dog","cat"]},` +
	`{"name":"Al","age":"47"}]}`

// TestZanKVPaths: the expected values follow from the description of gjson's paths.
func TestZanKVPaths(t *testing.T) {
	doc := parsed(t, crew)
	for path, want := range map[string]string{
		``: crew, `a\.b`: `1`, `.a\.b`: `1`, `x y`: `2`, `名字`: `3`, `a\*`: `4`, `\[`: `6`, `#`: `7`, `-1`: `8`,
		`sh*.name`: `"Ida"`, `sh?p.n*`: `"Ida"`, `名?`: `3`, `a\**`: `4`, `s?`: ``, `tags.?`: ``, `*s.1`: `"q"`,
		`tags.1`: `"q"`, `tags.2`: ``, `tags.-1`: ``, `tags.#`: `2`, `no.#`: `0`, `ship.#`: ``, `$.tags.#`: ``,
		`crew.#.name`: `["Ann","Bo (2)","Al"]`, `crew.#.on`: `[true]`, `no.#.on`: `[]`,
		`crew.#.pets.#`: `[1,2]`, `crew.#.pets.0`: `["cat","dog"]`,
		`crew.#(name=="Al").age`: `"47"`, `crew.#[name="Al"].age`: `"47"`, `crew.#( name == Al ).age`: `"47"`,
		`crew.#(name=="Bo (2)").age`: `9`, `crew.#(name=="Cy")`: ``, `crew.#(name=="Cy")#`: `[]`,
		`crew.#(age>40).name`: `"Ann"`, `crew.#[age>40]#.name`: `["Ann","Al"]`, `crew.#(age<="9")#.age`: `[9,"47"]`,
		`crew.#(on==true)#.age`: `[44]`, `crew.#(on!=true)#`: `[]`, `crew.#(pets)#.age`: `[44,9]`,
		`crew.#(name%"A*")#.name`: `["Ann","Al"]`, `crew.#(name!%"A*").age`: `9`, `tags.#(!="p")`: `"q"`,
		`crew.#(pets.#>1).age`: `9`, `crew.#(pets.#(=="cat"))#.age`: `[44,9]`, `ship.#(name)`: ``,
		// RedisJSON's filters don't count.
		`crew[?(@.pets.#>1)].age`: ``, `crew[?(@.pets.0=="dog")].age`: `9`,
	} {
		p, err := ParsePath(path)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			continue
		}
		found, err := p.Read(doc)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		got := ""
		if found.Len() > 0 {
			got = string(found.Value(0))
		}
		if got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	for _, path := range []string{
		`a.`, `x y..z`, `a\`, `a[`, `a[0`, `a]`, `a[0].名字`, `$.名字`,
		`a.#(`, `a.#()`, `a.#(b==1`, `a.#(b=="1)`, `a.#(b)c`,
		"a\xff", strings.Repeat("#(", 99) + "a" + strings.Repeat(")", 99), strings.Repeat("a*", 200),
	} {
		if p, err := ParsePath(path); err == nil {
			t.Errorf("%s: %+v, want an error", path, p)
		}
	}
}

// FuzzPath checks that any path finds only JSON, and that Find has only parts of the document.
func FuzzPath(f *testing.F) {
	for _, path := range []string{`tags.#`, `crew.#.name`, `crew.#(age>9)#.p*.#`, `..#`, `x y`, `$..[?(@.age>9)]`} {
		f.Add(path)
	}
	doc := parsed(f, crew)
	f.Fuzz(func(t *testing.T, path string) {
		p, err := ParsePath(path)
		if err != nil {
			return
		}
		if found, err := p.Read(doc); err == nil {
			for i := range found.Len() {
				parsed(t, string(found.Value(i)))
			}
		}
		found, err := p.ToRemove().Find(doc)
		if errors.Is(err, ErrSearches) || errors.Is(err, ErrWork) {
			return
		}
		same := found.Edit(nil, func(_ int, dst, value []byte) []byte { return append(dst, value...) })
		if string(same) != crew || len(found.made) > 0 {
			t.Errorf("%s: an edit that changes nothing gives %s; made %s", path, same, found.made)
		}
	})
}
