package plan

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

var head = Head{Namespace: "default", A: Party{"dc-a", "127.0.0.1:1,127.0.0.1:2"}, B: Party{"dc-b", "127.0.0.1:3"}}

func randomBytes(r *rand.Rand) []byte {
	b := make([]byte, r.IntN(12))
	for i := range b {
		b[i] = "a \t\n\r\"\\#\x00\xff\xe2\x80\xaetake"[r.IntN(17)]
	}
	return b
}

func read(t *testing.T, text string) (all []*Entry, r *Reader) {
	t.Helper()
	r, err := NewReader(strings.NewReader(text))
	for err == nil {
		var e *Entry
		if e, err = r.Next(); err == nil {
			all = append(all, e)
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatalf("%v in %q", err, text)
	}
	return all, r
}

// Each entry is one line, whatever bytes it has, and is read back exactly.
func TestEntries(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 2000 {
		want := &Entry{Choice: []Choice{TakeA, TakeB, Leave, Put}[r.IntN(4)], Key: randomBytes(r), Line: 5}
		want.Database = r.IntN(2) * r.IntN(16)
		if want.Choice == Put {
			want.Sum, want.ExpireAt = "0123", r.Int64N(3)
			if r.IntN(2) == 0 {
				want.Dump = randomBytes(r)
			}
		} else if r.IntN(2) == 0 {
			want.A = contents.Version{Time: r.Int64(), Cluster: "dc-a"}
		}
		noted := *want
		noted.Note = fmt.Sprintf("%q", randomBytes(r))
		text := string(Append(AppendHead(nil, head), &noted))
		if n := strings.Count(text, "\n"); n != 5 {
			t.Fatalf("%d lines: %q", n, text)
		}
		got, reader := read(t, text)
		if len(got) != 1 || !reflect.DeepEqual(got[0], want) || reader.Head != head {
			t.Fatalf("%+v is read as %+v from %q", want, got, text)
		}
	}
}

// An interrupted plan continues behind the last range that was compared, whatever was written of the
// next one. The finished plan has each entry once.
func TestWriterContinues(t *testing.T) {
	path := filepath.Join(t.TempDir(), "plan")
	create := func(scope string) *Writer {
		t.Helper()
		w, err := Create(path, head, scope)
		if err != nil {
			t.Fatal(err)
		}
		return w
	}
	add := func(w *Writer, key string) {
		t.Helper()
		if err := w.Add(&Entry{Choice: TakeA, Key: []byte(key)}); err != nil {
			t.Fatal(err)
		}
	}
	through := func(w *Writer, key []byte) {
		t.Helper()
		if err := w.Through(key); err != nil {
			t.Fatal(err)
		}
	}
	w := create("all")
	if _, err := Create(path, head, "all"); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("two processes write it: %v", err)
	}
	add(w, "a")
	through(w, []byte("b\n"))
	add(w, "b\n1")
	if err := w.out.Flush(); err != nil {
		t.Fatal(err)
	}
	w.Close()
	whole, err := os.ReadFile(path + ".part")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Create(path, head, "another"); err == nil || !strings.Contains(err.Error(), "another comparison") {
		t.Errorf("another comparison continues it: %v", err)
	}
	for cut := range 12 { // the last bytes may be missing
		if err := os.WriteFile(path+".part", whole[:len(whole)-cut], 0o600); err != nil {
			t.Fatal(err)
		}
		w = create("all")
		if from, _ := w.From(0, nil); string(from) != "b\n" || w.Entries() != 1 {
			t.Fatalf("it continues from %q with %d entries", from, w.Entries())
		}
		w.Close()
	}
	w = create("all")
	add(w, "b\n1")
	add(w, "c")
	through(w, nil)
	w.Close()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	got, _ := read(t, string(text))
	if len(got) != 3 || string(got[1].Key) != "b\n1" || strings.Contains(string(text), "through") {
		t.Errorf("%s", text)
	}
	if left, err := filepath.Glob(path + "?*"); err != nil || len(left) > 0 {
		t.Errorf("%q, %v", left, err)
	}
}

// An interrupted plan skips the databases that were compared, and continues within the next one only.
func TestWriterContinuesInDatabase(t *testing.T) {
	path := filepath.Join(t.TempDir(), "plan")
	w, err := Create(path, head, "all")
	if err != nil {
		t.Fatal(err)
	}
	w.From(2, nil)
	if err := errors.Join(w.Through([]byte("k")), w.Close()); err != nil {
		t.Fatal(err)
	}
	if w, err = Create(path, head, "all"); err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for number, want := range []string{"a true", "a true", "k false", "a false"} {
		if from, done := w.From(number, []byte("a")); fmt.Sprintf("%s %t", from, done) != want {
			t.Errorf("database %d: from %q, done %t; want %s", number, from, done, want)
		}
	}
}

// Only a line about a further database has the word that earlier releases refuse, and it follows the key.
func TestDatabaseWord(t *testing.T) {
	for line, want := range map[string]Entry{
		`take A "db=1" none none`:   {Choice: TakeA, Key: []byte("db=1")},
		`leave "k" db=15 none none`: {Choice: Leave, Key: []byte("k"), Database: 15},
		`put "at=1" db=1 if=0 at=0`: {Choice: Put, Key: []byte("at=1"), Database: 1, Sum: "0"},
	} {
		got, err := Parse(line)
		if err != nil || !reflect.DeepEqual(*got, want) || string(Append(nil, &want)) != line+"\n" {
			t.Errorf("%s: read as %+v, %v; written as %s", line, got, err, Append(nil, &want))
		}
	}
	for _, word := range []string{"db=16", "db=-1", "db=", "db=1 db=2"} {
		if _, err := Parse(`take A "k" ` + word + " none none"); err == nil {
			t.Errorf("%s is accepted", word)
		}
	}
}

// The most exact rule chooses, and without one the newest content.
func TestChoose(t *testing.T) {
	at := func(kind event.Type, time int64) *contents.State {
		return &contents.State{Type: kind, Version: contents.Version{Time: time, Cluster: "dc"}, Count: uint64(time)}
	}
	rules, err := ParseRules([]string{"users=A", "users/list=B", "/set=leave", "a/b=B", "/hash=A"})
	if err != nil {
		t.Fatal(err)
	}
	recreated := at(event.TypeList, 2)
	recreated.Floor = contents.Version{Time: 1, Cluster: "other"}
	for _, c := range []struct {
		key  string
		a, b *contents.State
		want Choice
	}{
		{"other:1", at(event.TypeString, 1), at(event.TypeString, 2), TakeB},
		{"other:1", at(event.TypeString, 2), at(event.TypeString, 1), TakeA},
		{"other:1", at(event.TypeString, 2), at(event.TypeNone, 3), TakeB},
		{"other:1", at(event.TypeString, 2), at(event.TypeString, 2), Leave},
		{"other:1", recreated, at(event.TypeList, 2), TakeB},
		{"users:1", at(event.TypeString, 1), at(event.TypeString, 2), TakeA},
		{"users:1", at(event.TypeList, 2), at(event.TypeList, 1), TakeB},
		{"users:1", at(event.TypeSet, 1), at(event.TypeSet, 2), TakeA},
		{"other:1", at(event.TypeNone, 1), at(event.TypeSet, 2), Leave},
		{"a/b:1", at(event.TypeString, 2), at(event.TypeString, 1), TakeB},
		{"x", at(event.TypeHash, 1), at(event.TypeHash, 2), TakeA},
	} {
		if got := rules.Choose([]byte(c.key), c.a, c.b); got != c.want {
			t.Errorf("%s, %s %d and %s %d: %s, want %s", c.key, c.a.Type, c.a.Version.Time, c.b.Type, c.b.Version.Time, got, c.want)
		}
	}
	for _, wrong := range []string{"", "oldest", "users=", "=A", "users=C"} {
		if _, err := ParseRules([]string{wrong}); err == nil {
			t.Errorf("%q is a rule", wrong)
		}
	}
}
