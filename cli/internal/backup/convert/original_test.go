//zankv:test system
package convert

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
)

// write makes a file as the original tool does, of records "key element element …".
func write(t *testing.T, dir string, kind backupfmt.Type, number byte, records ...string) {
	t.Helper()
	h := backupfmt.Header{Namespace: "default", Table: "t", Type: kind}
	data := backupfmt.AppendHeader(nil, &h)
	data[len(data)-1] = number
	for _, record := range records {
		words := strings.Fields(record)
		var elements []backupfmt.Element
		for _, word := range words[1:] {
			elements = append(elements, backupfmt.Element{Name: []byte(word)})
		}
		if kind == backupfmt.KV {
			data = backupfmt.AppendString(data, []byte(words[0]), []byte(words[1]))
		} else {
			data = backupfmt.AppendElements(data, kind, []byte(words[0]), elements)
		}
	}
	name := backupfmt.Name{Type: kind, Date: "2026-12-23", Namespace: h.Namespace, Table: h.Table}
	if err := os.WriteFile(filepath.Join(dir, name.String()), data, 0o644); err != nil {
		t.Fatal(err)
	}
}

// converted returns the keys of the new backup, with their elements.
func converted(t *testing.T, dir string) map[string]string {
	t.Helper()
	b, err := backupdir.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if is, err := IsOriginal(b); err != nil || !is {
		t.Fatalf("%v, %v", is, err)
	}
	if b, err = FromOriginal(t.Context(), b, filepath.Join(dir, "new"), func(line string) { t.Log(line) }); err != nil {
		t.Fatal(err)
	}
	if is, err := IsOriginal(b); err != nil || is {
		t.Errorf("the new one: %v, %v", is, err)
	}
	all := map[string]string{}
	for i := range b.Files {
		if _, err := b.Check(&b.Files[i], func(int64) {}); err != nil {
			t.Error(err)
		}
		in, err := b.Open(&b.Files[i])
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		for {
			rec, err := in.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			key := in.Header().Type.String() + " " + string(rec.Key)
			if _, again := all[key]; again && rec.Begins {
				t.Errorf("%s is in several places", key)
			}
			all[key] += string(rec.Value)
			for _, e := range rec.Elements {
				all[key] += string(e.Name) + " "
			}
		}
	}
	return all
}

func TestConvert(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, backupfmt.KV, 0, "a 1", "b 2")
	large := make([]string, 9000) // comes in several pieces
	for i := range large {
		large[i] = strconv.Itoa(i)
	}
	items := strings.Join(large, " ")
	write(t, dir, backupfmt.List, 2, "a 1 2", "b 1", "b 2", "c "+items, "a 3", "d 1", "c x", "a 4")
	want := map[string]string{"kv a": "1", "kv b": "2", "list a": "1 2 3 4 ", "list b": "1 2 ", "list c": items + " x ", "list d": "1 "}
	got := converted(t, dir)
	for key, value := range want {
		if got[key] != value {
			t.Errorf("%s: %.80q, want %.80q", key, got[key], value)
		}
	}
	if len(got) != len(want) {
		t.Errorf("there are %d keys, want %d", len(got), len(want))
	}
}

func TestRandomOrder(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	want := map[string]string{}
	var records []string
	for i := range 2000 {
		key := strconv.Itoa(r.IntN(300))
		records = append(records, key+" "+strconv.Itoa(i))
		want["list "+key] += strconv.Itoa(i) + " "
	}
	dir := t.TempDir()
	write(t, dir, backupfmt.List, 2, records...)
	got := converted(t, dir)
	for key, value := range want {
		if got[key] != value {
			t.Errorf("%s: %q, want %q", key, got[key], value)
		}
	}
}

func TestDamaged(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, backupfmt.Set, 3, "a 1", "b 2", "a 3")
	path := filepath.Join(dir, "set:2026-12-23:default:t.db")
	info, err := os.Stat(path)
	if err == nil {
		err = os.Truncate(path, info.Size()-1)
	}
	if err != nil {
		t.Fatal(err)
	}
	b, err := backupdir.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	_, err = FromOriginal(t.Context(), b, filepath.Join(dir, "new"), func(string) {})
	if bad, ok := errors.AsType[*backupfmt.Error](err); !ok || bad.Offset != info.Size()-1 {
		t.Error(err)
	}
}
