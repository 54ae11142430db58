package rdb

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// testdata/make.sh makes the files of these tests.
func saved(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func describe(v *Value) string {
	text := v.Type.String() + " " + string(v.String)
	if v.Type != event.TypeList {
		slices.SortFunc(v.Items, func(a, b Item) int { return bytes.Compare(a.Name, b.Name) })
	}
	for _, item := range v.Items {
		text += fmt.Sprintf("%s=%.3s@%.1f ", item.Name, item.Value, item.Score)
	}
	if s := v.Stream; s != nil {
		text += fmt.Sprintf("%d entries, %d producers", len(s.Entries), s.Producers)
		for _, g := range s.Groups {
			for _, c := range g.Consumers {
				text += fmt.Sprintf(", %s/%s has %v", g.Name, c.Name, c.Pending)
			}
		}
	}
	return strings.TrimSpace(text)
}

func content(t *testing.T, file []byte) map[string]string {
	t.Helper()
	got := map[string]string{}
	err := Each(file, 1<<20, func(k *Key) error {
		got[fmt.Sprintf("%d %s %d", k.Database, k.Name, k.ExpireAt)] = cmp.Or(k.Foreign, describe(&k.Value))
		return nil
	}, func(code []byte) { got["library"], _, _ = strings.Cut(string(code), "\n") })
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func TestFilesAndPayloadsOfServers(t *testing.T) {
	first, second := event.StreamID{Ms: 1, Seq: 1}, event.StreamID{Ms: 2, Seq: 1}
	for _, server := range []string{"redis8", "valkey9"} {
		want := map[string]string{
			"0 string 4102444800000": "string v",
			"0 list 0":               "list a=@0.0 1=@0.0",
			"0 set 0":                "set a=@0.0",
			"0 zset 0":               "zset a=@1.5",
			"0 hash 0":               "hash a=1@0.0",
			"0 fields 0":             "hash a=1@4102444800000.0 b=2@0.0",
			"0 table 0":              "hash a=1@4102444800001.0 b=000@0.0",
			"0 stream 0":             fmt.Sprintf("stream 2 entries, 0 producers, g/c has [%v %v]", first, second),
			"1 string 0":             "string one",
			"15 list 0":              "list fifteen=@0.0",
			"library":                "#!lua name=lib",
		}
		if server == "redis8" {
			want["0 released 0"] = fmt.Sprintf("stream 2 entries, 0 producers, g/c has [%v], g/ has [%v]", second, first)
			want["0 produced 0"] = "stream 2 entries, 1 producers"
		}
		if got := content(t, saved(t, server+".rdb")); !maps.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", server, got, want)
		}
		want["0 string 0"] = "string v"
		for line := range strings.Lines(string(saved(t, server+".dump"))) {
			key, digits, _ := strings.Cut(strings.TrimSpace(line), " ")
			payload, _ := hex.DecodeString(digits)
			if v, err := Decode(payload, 1<<20); err != nil || describe(&v) != want["0 "+key+" 0"] {
				t.Errorf("%s: payload of %s: %s, %v", server, key, describe(&v), err)
			}
		}
	}
}

func TestForeignValuesAreNamed(t *testing.T) {
	want := map[string]string{
		"0 string 0": "string v", "1 string 0": "string one", "16 string 0": "string sixteen",
		"0 array 0": "an array", "0 inserted 0": "an array", "0 vectors 0": "a value of the module type vectorset",
	}
	if got := content(t, saved(t, "foreign.rdb")); !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	w := &Writer{buf: append([]byte("REDIS0014"), opModule)}
	w.length(jsonType << jsonVersionBits)
	w.buf = append(w.buf, moduleNumber, 2, moduleDouble, 1, 2, 3, 4, 5, 6, 7, 8, moduleEnd)
	w.buf = append(w.buf, opEnd, 0, 0, 0, 0, 0, 0, 0, 0)
	if got := content(t, w.buf); got["0  0"] != "data of the module type ReJSON-RL" {
		t.Errorf("a module's data: %q", got)
	}
}

func TestCutFilesOfServers(t *testing.T) {
	for _, name := range []string{"redis8.rdb", "valkey9.rdb", "foreign.rdb"} {
		file := saved(t, name)
		for n := range file {
			if _, err := each(file[:n]); !errors.Is(err, ErrFormat) {
				t.Errorf("the first %d bytes of %s: %v", n, name, err)
			}
		}
	}
}

// A file for Valkey has the type and the form that Valkey uses for expiring fields.
func TestFileForValkey(t *testing.T) {
	_, rest, _ := strings.Cut(string(saved(t, "valkey9.dump")), "fields ")
	payload, _ := hex.DecodeString(strings.Fields(rest)[0])
	v, err := Decode(payload, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	f := NewFile(&out).For(Server{Fields: true, Valkey: true})
	f.Select(3)
	f.KeyFields([]byte("k"), 0, uint64(len(v.Items)))
	for _, item := range v.Items {
		f.Item(event.TypeHash, item.Name, item.Value, item.Score)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	var got []Item
	err = Each(out.Bytes(), 1<<20, func(k *Key) error { got = k.Items; return nil }, nil)
	head := append([]byte("VALKEY080\xfe\x00\xfe\x03"), payload[0], 1, 'k')
	if err != nil || !reflect.DeepEqual(got, v.Items) || !bytes.HasPrefix(out.Bytes(), head) {
		t.Errorf("%q: %+v, %v", out.Bytes(), got, err)
	}
}
