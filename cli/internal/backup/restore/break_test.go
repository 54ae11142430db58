package restore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// key is a key of a file. It has a record for each of its parts.
type key struct {
	name  string
	parts [][]string
	facts backupfmt.Facts
}

// numbered returns n items of 4 KiB. So 64 of them fill a piece of a collection.
func numbered(name string, n int) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf("%s%04095d", name, i)
	}
	return all
}

// write makes a ZANKV file of sets or lists, and its facts file if facts is set. It returns its
// path.
func write(t *testing.T, dir string, h backupfmt.Header, facts bool, keys ...key) string {
	t.Helper()
	data, more := backupfmt.AppendHeader(nil, &h), backupfmt.AppendFactsHeader(nil, &h)
	for _, k := range keys {
		more = backupfmt.AppendFacts(more, []byte(k.name), &k.facts)
		for _, part := range k.parts {
			var elements []backupfmt.Element
			for _, e := range part {
				elements = append(elements, backupfmt.Element{Name: []byte(e)})
			}
			data = backupfmt.AppendElements(data, h.Type, []byte(k.name), elements)
		}
	}
	name := backupfmt.Name{Type: h.Type, Date: "2026-12-23", Namespace: h.Namespace, Table: h.Table}
	path := filepath.Join(dir, name.String())
	err := os.WriteFile(path, data, 0o644)
	if err == nil && facts {
		err = os.WriteFile(backupfmt.FactsName(path), more, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// countdown is a context that is cancelled at the n-th call of Err.
type countdown struct {
	context.Context
	n atomic.Int64
}

func (c *countdown) Err() error {
	if c.n.Add(-1) < 0 {
		return context.Canceled
	}
	return c.Context.Err()
}

// Wherever a run breaks off, the next one completes it, and no item of a list is missing or
// doubled. Keys that existed before stay if they are to be left alone.
func TestBreakAnywhere(t *testing.T) {
	s := pairtest.NewSide(t, "dc-a", 2)
	ctx := t.Context()
	path := write(t, t.TempDir(), backupfmt.Header{Namespace: "default", Table: "l", Type: backupfmt.List}, true,
		key{name: "small", parts: [][]string{{"a", "b"}}},
		key{name: "large", parts: [][]string{numbered("x", 130), numbered("y", 10), numbered("z", 10)}, facts: backupfmt.Facts{ExpireAt: 1 << 42}},
		key{name: "old", parts: [][]string{numbered("new", 70)}},
		key{name: "other", parts: [][]string{numbered("o", 70)}},
		key{name: "last", parts: [][]string{{"c"}}})
	for _, ifAbsent := range []bool{false, true} {
		for n := range 1000 {
			if err := s.Client.FlushDB(ctx).Err(); err != nil {
				t.Fatal(err)
			}
			s.Client.RPush(ctx, "l:old", "kept")
			broken := &countdown{Context: ctx}
			broken.n.Store(int64(n))
			change := func(o *Options) { o.IfAbsent = ifAbsent }
			_, err := bring(broken, t, s, path, change)
			if err != nil && !errors.Is(err, context.Canceled) {
				t.Fatalf("broken off at call %d: %v", n, err)
			}
			if err != nil {
				if _, err := bring(ctx, t, s, path, change); err != nil {
					t.Fatalf("after a break at call %d: %v", n, err)
				}
			}
			old := int64(70)
			if ifAbsent {
				old = 1
			}
			for key, want := range map[string]int64{"l:small": 2, "l:large": 150, "l:old": old, "l:other": 70, "l:last": 1} {
				if got := s.Client.LLen(ctx, key).Val(); got != want {
					t.Errorf("if absent %v, after a break at call %d: %s has %d items, want %d", ifAbsent, n, key, got, want)
				}
			}
			if got := s.Client.Do(ctx, "PEXPIRETIME", "l:large").Val(); got != int64(1<<42) {
				t.Errorf("after a break at call %d: the expiry is %v", n, got)
			}
			if err == nil {
				if n < 10 {
					t.Errorf("there were only %d calls", n)
				}
				break
			}
		}
	}
}

// breakBetweenFiles writes two files that have one key each, and restores only the first. It returns their directory.
func breakBetweenFiles(t *testing.T, s *pairtest.Side, k key) string {
	t.Helper()
	dir := t.TempDir()
	for _, table := range []string{"a", "b"} {
		write(t, dir, backupfmt.Header{Namespace: "default", Table: table, Type: backupfmt.Set}, true, k)
	}
	for n := 0; ; n++ {
		broken := &countdown{Context: t.Context()}
		broken.n.Store(int64(n))
		counts, err := bring(broken, t, s, dir, nil)
		if err == nil {
			t.Fatal("it never broke off between the files")
		}
		if counts.Restored == 1 {
			return dir
		}
	}
}

// If somebody empties the target after a break, the next run doesn't begin in the middle. Otherwise it does.
func TestEmptiedMeanwhile(t *testing.T) {
	s := pairtest.NewSide(t, "dc-a", 2)
	ctx := t.Context()
	for _, k := range []key{
		{name: "small", parts: [][]string{{"m"}}},
		{name: "expiring", parts: [][]string{{"m"}}, facts: backupfmt.Facts{ExpireAt: 1 << 42}},
		{name: "large", parts: [][]string{numbered("m", 70)}},
	} {
		for _, want := range []string{"resuming", "starting over"} {
			dir, said := breakBetweenFiles(t, s, k), ""
			if want == "starting over" {
				if err := s.Client.FlushDB(ctx).Err(); err != nil {
					t.Fatal(err)
				}
			}
			counts, err := bring(ctx, t, s, dir, func(o *Options) { o.Say = func(line string) { said += line } })
			there := s.Client.Exists(ctx, "a:"+k.name, "b:"+k.name).Val()
			if err != nil || counts.Restored != 2 || there != 2 || !strings.Contains(said, want) {
				t.Errorf("%s: %d keys after %+v, %v and %q: want 2 and %q", k.name, there, counts, err, said, want)
			}
		}
	}
}

// The journal of release 1.2.0 names the collection that it has left half written.
func TestClaimInAReleasedJournal(t *testing.T) {
	s := pairtest.NewSide(t, "dc-a", 1)
	path := write(t, t.TempDir(), backupfmt.Header{Namespace: "default", Table: "l", Type: backupfmt.List}, true,
		key{name: "1", parts: [][]string{numbered("x", 70)}})
	s.Client.RPush(t.Context(), "l:1", numbered("x", 64))
	_, err := bring(t.Context(), t, s, path, func(o *Options) {
		o.IfAbsent = true
		journal, _ := journalPath(o, s.ID)
		content := `{"file":0,"offset":0,"facts_offset":0,"counts":{},"claimed":"bDox","witnesses":["eA=="],"sums":[1]}`
		if err := os.WriteFile(journal, durable.Seal([]byte(content)), 0o600); err != nil {
			t.Fatal(err)
		}
	})
	if n := s.Client.LLen(t.Context(), "l:1").Val(); err != nil || n != 70 {
		t.Errorf("%d items, %v", n, err)
	}
}

// Changed keys are found in each batch of a survey, and a key that is too large to compare is written again.
func TestRecheckOfManyKeys(t *testing.T) {
	s := pairtest.NewSide(t, "dc-a", 2)
	keys := []key{{name: "large", parts: [][]string{numbered("x", comparedBytes/4096)}}}
	for i := range 2*surveyKeys + 5 {
		keys = append(keys, key{name: fmt.Sprint(i + 1), parts: [][]string{{"m"}}})
	}
	path := write(t, t.TempDir(), backupfmt.Header{Namespace: "default", Table: "l", Type: backupfmt.List}, true, keys...)
	said := ""
	for range 2 {
		for _, i := range []int{surveyKeys - 1, surveyKeys, len(keys) - 1} {
			s.Client.Del(t.Context(), fmt.Sprint("l:", i))
		}
		if _, err := bring(t.Context(), t, s, path, func(o *Options) {
			o.Keep, o.Say = true, func(line string) { said += line }
		}); err != nil {
			t.Fatal(err)
		}
	}
	if n := s.Client.DBSize(t.Context()).Val(); n != int64(len(keys)) || !strings.Contains(said, "restored 4 keys") {
		t.Errorf("%d of %d keys: %s", n, len(keys), said)
	}
}

func TestTargetTable(t *testing.T) {
	s := pairtest.NewSide(t, "dc-a", 2)
	ctx := t.Context()
	dir := t.TempDir()
	write(t, dir, backupfmt.Header{Namespace: "default", Table: "a", Type: backupfmt.Set}, true, key{name: "1", parts: [][]string{{"m"}}})
	table := func(o *Options) { o.Table = "copy" }
	if _, err := bring(ctx, t, s, dir, table); err != nil {
		t.Fatal(err)
	}
	if keys := s.Client.Keys(ctx, "*").Val(); len(keys) != 1 || keys[0] != "copy:1" {
		t.Errorf("%q", keys)
	}
	write(t, dir, backupfmt.Header{Namespace: "default", Table: "b", Type: backupfmt.Set}, true, key{name: "1", parts: [][]string{{"m"}}})
	if _, err := bring(ctx, t, s, dir, table); failure.Of(err).Code != failure.Invalid || !strings.Contains(err.Error(), `-table would mix the tables "a" and "b"`) {
		t.Error(err)
	}
}
