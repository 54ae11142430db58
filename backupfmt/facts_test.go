//zankv:test norace
package backupfmt

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

func TestFacts(t *testing.T) {
	seed := testkit.Seed(t)
	for i := range uint64(testkit.Rounds(t, 200)) {
		r := rand.New(rand.NewPCG(seed, i))
		h := Header{Namespace: "ns", Table: string(randomBytes(r, 3)), Type: Types[r.IntN(len(Types))]}
		file := AppendFactsHeader(nil, &h)
		var keys [][]byte
		var want []Facts
		for range r.IntN(8) {
			f := Facts{Bitmap: r.IntN(2) == 0, JSON: r.IntN(2) == 0}
			if r.IntN(2) == 0 {
				f.ExpireAt = r.Int64()
			}
			if r.IntN(2) == 0 {
				f.Version, f.Cluster = 1+r.Int64(), uint16(r.Uint32())
			}
			keys, want = append(keys, randomBytes(r, 3)), append(want, f)
			file = AppendFacts(file, keys[len(keys)-1], &f)
		}
		in, err := NewFactsReader(bytes.NewReader(file), "x", &h)
		if err != nil {
			t.Fatalf("seed %d, file %d: %v", seed, i, err)
		}
		for j, key := range keys {
			if got, err := in.Next(key); err != nil || got != want[j] {
				t.Fatalf("seed %d, file %d: got %+v, %v, want %+v", seed, i, got, err, want[j])
			}
		}
		if err := in.End(); err != nil {
			t.Fatalf("seed %d, file %d: %v", seed, i, err)
		}
		if _, err := in.Next(nil); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("seed %d, file %d: one too many: %v", seed, i, err)
		}
	}
}

// An entry of a later version has more facts, which a reader skips.
func TestUnknownFacts(t *testing.T) {
	h := Header{Namespace: "ns"}
	file := AppendFactsHeader(nil, &h)
	at := len(file)
	file = append(AppendFacts(file, []byte("a"), &Facts{ExpireAt: 7}), 1, 2, 3)
	file[at] += 3
	file[at+5] |= 0x80
	file = AppendFacts(file, []byte("b"), &Facts{ExpireAt: 8})
	in, err := NewFactsReader(bytes.NewReader(file), "x", &h)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := in.Next([]byte("a")); err != nil || got.ExpireAt != 7 {
		t.Errorf("%+v, %v", got, err)
	}
	if err := in.End(); !errors.Is(err, ErrCorrupt) {
		t.Errorf("an entry is left: %v", err)
	}
	if _, err := in.Next([]byte("c")); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "x: at offset 37: damaged: the entry isn't that of key \"c\"") {
		t.Errorf("another key: %v", err)
	}
}

func TestFactsOfAnotherFile(t *testing.T) {
	h := Header{Namespace: "ns", Table: "t", Type: Hash}
	other := h
	other.Table = "u"
	if _, err := NewFactsReader(bytes.NewReader(AppendFactsHeader(nil, &h)), "x", &other); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
	if _, err := NewFactsReader(bytes.NewReader(AppendHeader(nil, &h)), "x", &h); !errors.Is(err, ErrForeign) {
		t.Error(err)
	}
}

func TestManifest(t *testing.T) {
	table := "users"
	at := time.Date(2026, 12, 23, 1, 2, 3, 4e6, time.UTC)
	m := Manifest{
		Tool: "1.0", Cluster: "dc-a", Namespace: "default", Hash: "crc16", Partitions: 8, Table: &table, Types: []string{"kv"}, Date: "2026-12-23",
		Started: at, Finished: at.Add(time.Second), Clusters: []string{"dc-a"},
		Cuts:  []Cut{{Partition: 3, Position: event.Position{Term: 2, Index: 1041}, History: 7, Chain: event.Chain{1}, Time: at, Clock: 1795255200123456789, Keys: 5}},
		Files: []File{{Name: "a.db", Keys: 5, Bytes: 100, SHA256: "ab"}},
	}
	m.Files[0].Facts.Bytes = 11
	data, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	got, err := ParseManifest(data, "x.json")
	if err != nil || !reflect.DeepEqual(*got, m) || got.Keys() != 5 || got.Bytes() != 111 {
		t.Errorf("%+v, %v\n%s", got, err, data)
	}
	for _, text := range []string{`"position": "2-1041"`, `"history": "0000000000000007"`, `"clock": "1795255200123456789"`} {
		if !strings.Contains(string(data), text) {
			t.Errorf("%s isn't in %s", text, data)
		}
	}
	// Earlier releases read up to ManifestFormat, and would restore only database 0.
	for n, refused := range []bool{false, true} {
		m.Databases = make([]Database, n)
		encoded, _ := m.Encode()
		if got, err := ParseManifest(encoded, "x.json"); err != nil || got.Format > ManifestFormat != refused {
			t.Errorf("%d further databases: %v\n%s", n, err, encoded)
		}
	}
	var fields map[string]any
	if err := json.Unmarshal(data, &fields); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]error{string(data[:len(data)/2]): ErrCorrupt, `{"format":6}`: ErrVersion, `{"name":"x"}`: ErrForeign, `[]`: ErrCorrupt} {
		if _, err := ParseManifest([]byte(text), "x.json"); !errors.Is(err, want) || !strings.HasPrefix(err.Error(), "x.json: at offset ") {
			t.Errorf("%.20s: %v", text, err)
		}
	}
}

func TestText(t *testing.T) {
	for _, c := range []struct {
		h    Header
		rec  Record
		want string
	}{
		{Header{Table: "users"}, Record{Key: []byte("42"), Value: []byte("A\n"), Begins: true, Facts: Facts{ExpireAt: 1500}}, "users:42 expires 1970-01-01T00:00:01.5Z\nusers:42 = \"A\\n\"\n"},
		{Header{Type: Hash}, Record{Key: []byte("a b"), Elements: []Element{{Name: []byte("f"), Value: []byte("1")}, {Name: nil, Value: nil}}},
			"\"a b\" f = \"1\"\n\"a b\" \"\" = \"\"\n"},
		{Header{Type: ZSet}, Record{Key: []byte("z"), Elements: []Element{{Name: []byte("ä"), Score: 1.5}}}, "z 1.5 ä\n"},
		{Header{Type: List}, Record{Key: []byte("l"), Elements: []Element{{Name: []byte("\xff")}}}, "l \"\\xff\"\n"},
	} {
		if got := string(AppendText(nil, &c.h, &c.rec)); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

// A Reader with a facts file returns each key's facts with all pieces of the key, and finds a file
// that doesn't fit.
func TestReaderWithFacts(t *testing.T) {
	h := Header{Namespace: "ns", Type: Set}
	data, facts := AppendHeader(nil, &h), AppendFactsHeader(nil, &h)
	for i, key := range []string{"a", "a", "b"} {
		data = AppendElements(data, Set, []byte(key), []Element{{Name: []byte{byte(i)}}})
	}
	facts = AppendFacts(facts, []byte("a"), &Facts{ExpireAt: 1})
	one := len(facts)
	facts = AppendFacts(facts, []byte("b"), &Facts{ExpireAt: 2})
	read := func(facts []byte) (got []int64, err error) {
		r, err := NewReader(bytes.NewReader(data), "x")
		if err == nil {
			err = r.AddFacts(bytes.NewReader(facts), "x.facts")
		}
		for err == nil {
			var rec *Record
			if rec, err = r.Next(); err == nil {
				got = append(got, rec.Facts.ExpireAt)
			}
		}
		return got, err
	}
	if got, err := read(facts); err != io.EOF || !slices.Equal(got, []int64{1, 1, 2}) {
		t.Errorf("%v, %v", got, err)
	}
	for what, bad := range map[string][]byte{"too few": facts[:one], "too many": append(facts[:len(facts):len(facts)], facts[one:]...), "damaged": append(facts[:one:one], 0)} {
		if _, err := read(bad); !errors.Is(err, ErrCorrupt) || !strings.HasPrefix(err.Error(), "x.facts: at offset ") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// Reading can continue at every key.
func TestContinue(t *testing.T) {
	h := Header{Namespace: "ns", Type: List}
	data, facts := AppendHeader(nil, &h), AppendFactsHeader(nil, &h)
	for i, key := range []string{"a", "b", "b", "bb", "c"} {
		data = AppendElements(data, List, []byte(key), []Element{{Name: fmt.Append(nil, i)}})
		if i != 2 {
			facts = AppendFacts(facts, []byte(key), &Facts{ExpireAt: int64(i) + 1})
		}
	}
	r, err := NewReader(bytes.NewReader(data), "x")
	if err == nil {
		err = r.AddFacts(bytes.NewReader(facts), "x.facts")
	}
	if err != nil {
		t.Fatal(err)
	}
	// rest reads all records that are left.
	rest := func() (got []string, places [][2]int64) {
		for {
			rec, err := r.Next()
			if err == io.EOF {
				return got, places
			}
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, fmt.Sprintf("%s %s %v %v %d", rec.Key, rec.Elements[0].Name, rec.Begins, rec.Ends, rec.Facts.ExpireAt))
			places = append(places, [2]int64{rec.Offset, rec.FactsOffset})
		}
	}
	want, places := rest()
	if !slices.Equal(want, []string{"a 0 true true 1", "b 1 true false 2", "b 2 false true 2", "bb 3 true true 4", "c 4 true true 5"}) {
		t.Errorf("%q", want)
	}
	for _, i := range []int{4, 1, 3, 0} {
		if err := r.Continue(places[i][0], places[i][1]); err != nil {
			t.Fatal(err)
		}
		if got, _ := rest(); !slices.Equal(got, want[i:]) {
			t.Errorf("from record %d: %q", i, got)
		}
	}
}

// Fields come back with their expiry, however the hash is cut into records and pieces, also when a reader continues
// at the key.
func TestFieldsThatExpire(t *testing.T) {
	h := Header{Namespace: "default", Table: "t", Type: Hash}
	data, facts := AppendHeader(nil, &h), AppendFactsHeader(nil, &h)
	at, factsAt := int64(0), int64(0)
	var want []float64
	for _, key := range []string{"a", "b", "c"} {
		if key == "b" {
			at, factsAt = int64(len(data)), int64(len(facts))
		}
		facts = AppendFacts(facts, []byte(key), &Facts{ExpireAt: 7})
		for part := range uint64(3) {
			fields := make([]Element, 3000)
			for i := range fields {
				fields[i] = Element{Name: fmt.Append(nil, part, i), Value: []byte("v")}
				if key != "a" && i%7 == int(part) {
					fields[i].Score = float64(i + 1)
				}
				want = append(want, fields[i].Score)
			}
			data, facts = AppendElements(data, Hash, []byte(key), fields), AppendFieldFacts(facts, part*3000, fields)
		}
	}
	read := func(continued bool) (got []float64) {
		r, err := NewReader(bytes.NewReader(data), "x")
		if err == nil {
			err = r.AddFacts(bytes.NewReader(facts), "x.facts")
		}
		if err == nil && continued {
			err = r.Continue(at, factsAt)
		}
		for err == nil {
			var rec *Record
			if rec, err = r.Next(); err == nil {
				for _, e := range rec.Elements {
					got = append(got, e.Score)
				}
			}
		}
		if !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		return got
	}
	if got := read(false); !slices.Equal(got, want) {
		t.Error("the expiries differ")
	}
	if got := read(true); !slices.Equal(got, want[9000:]) {
		t.Error("the expiries from the second key on differ")
	}
}
