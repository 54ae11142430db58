//zankv:test norace
package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
	"github.com/zankv/zankv/cli/test/restoretest"
	"github.com/zankv/zankv/cluster/command/rdb"
)

func command(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = program.Run(pairtest.Context(t), New(strings.NewReader(""), &out, &errs), append([]string{"restore"}, args...))
	return code, out.String(), errs.String()
}

// file writes a file of one string, as the original tool does, and returns its path.
func file(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kv:2026-12-23:default:users.db")
	data := backupfmt.AppendString(backupfmt.AppendHeader(nil, &backupfmt.Header{Namespace: "default", Table: "users"}), []byte("42"), []byte("Ada"))
	if err := os.WriteFile(path, data, 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestMisuse(t *testing.T) {
	path := file(t)
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{nil, 2, "-data is missing"},
		{[]string{"-data", path, "-lookup="}, 2, "--nodes is missing"},
		{[]string{"-data", path, "-qps", "-1"}, 2, "-qps: want 0 or more"},
		{[]string{path}, 2, "isn't an option"},
		{[]string{"-data", path + "x"}, 4, "no such file or directory"},
		{[]string{"-data", t.TempDir()}, 2, "isn't a backup"},
	} {
		if code, stdout, stderr := command(t, c.args...); code != c.code || stdout != "" || !strings.Contains(stderr, c.want) {
			t.Errorf("%q: exit %d: %s%s", c.args, code, stdout, stderr)
		}
	}
}

func TestRestore(t *testing.T) {
	realpair.Use(t)
	s := pairtest.NewSide(t, "dc-a", 2)
	args := []string{"-lookup", s.GRPC, "-data", file(t)}
	if code, stdout, stderr := command(t, append(args, "--dry-run")...); code != 0 || !strings.Contains(stdout, "would be restored into default of cluster dc-a") || s.Client.DBSize(t.Context()).Val() != 0 {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	if code, stdout, stderr := command(t, append(args, "-ns", "nope")...); code != 4 || !strings.Contains(stderr, "no namespace nope") {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	if code, stdout, stderr := command(t, args...); code != 0 || !strings.HasPrefix(stdout, "1 key restored into default of cluster dc-a in ") || s.Client.Get(t.Context(), "users:42").Val() != "Ada" {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	s.Client.Set(t.Context(), "users:42", "Eve", 0)
	if code, stdout, stderr := command(t, append(args, "--if-absent", "--json")...); code != 0 || stdout != `{"restored":0,"existing":1,"expired":0}`+"\n" || s.Client.Get(t.Context(), "users:42").Val() != "Eve" {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
}

func TestRestoreRDB(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 2)
		var data bytes.Buffer
		f := rdb.NewFile(&data)
		f.Key([]byte("plain"), 1<<42, event.TypeString, 1)
		f.String([]byte("Ada"))
		f.Key([]byte("users:tags"), 0, event.TypeList, 2)
		f.String([]byte("a"))
		f.String([]byte("b"))
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "dump.rdb")
		if err := os.WriteFile(path, data.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
		_, planned, _ := command(t, "-lookup", s.GRPC, "-data", path, "--namespace", "default", "--dry-run")
		if !strings.Contains(planned, "\ndump.rdb ") {
			t.Errorf("the dry run doesn't name the dump: %s", planned)
		}
		if code, _, stderr := command(t, "-lookup", s.GRPC, "-data", path); code != 2 || !strings.Contains(stderr, "--namespace is missing") {
			t.Errorf("exit %d: %s", code, stderr)
		}
		if code, stdout, stderr := command(t, "-lookup", s.GRPC, "-data", path, "-ns", "default"); code != 0 || !strings.HasPrefix(stdout, "2 keys restored into default") {
			t.Fatalf("exit %d: %s%s", code, stdout, stderr)
		}
		if got := s.Client.LRange(t.Context(), "users:tags", 0, -1).Val(); strings.Join(got, " ") != "a b" {
			t.Errorf("%q", got)
		}
		if got := s.Client.Do(t.Context(), "PEXPIRETIME", "plain").Val(); got != int64(1<<42) {
			t.Errorf("the expiry is %v", got)
		}
		if left, err := filepath.Glob(path + "*"); err != nil || len(left) != 1 {
			t.Errorf("%q, %v", left, err)
		}
	})
}

// save makes a backup in a folder. Its date is some days ago.
func save(t *testing.T, s *pairtest.Side, dir string, days int, archive *backupfmt.Archive) {
	t.Helper()
	top, err := s.Peer.Topology(pairtest.Context(t), "default")
	if err != nil {
		t.Fatal(err)
	}
	o := dump.Options{Nodes: []string{s.GRPC}, Namespace: "default", Types: backupfmt.Types, Dir: dir, Say: func(string) {}, Archive: archive,
		Now: func() time.Time { return time.Now().AddDate(0, 0, -days) }}
	if _, _, err := dump.Run(pairtest.Context(t), o, top, &dump.Progress{}); err != nil {
		t.Fatal(err)
	}
}

func TestOnly(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 2)
		for _, key := range []string{"users", "users:1", "users:22", "a*:1", "ab:1", "counter", "count[1]", "count1", ":x"} {
			pairtest.MustSet(t, s, key, key)
		}
		data := t.TempDir()
		save(t, s, data, 0, nil)
		for _, c := range []struct{ args, keys string }{
			{"--only users", "users:1 users:22"},
			{"--only users:1", "users:1"},
			{"--only users:[2-9]?", "users:22"},
			{"--only users:2* -table old", "old:22"},
			{"--only users:1 --only :counter", "counter users:1"},
			{"--only ab,a*", "a*:1 ab:1"},
			{"--only a*", "a*:1"},
			{"--only a*:*", "a*:1"},
			{"--only :count*", "count1 count[1] counter"},
			{"--only :count[1]", "count1"},
			{"--only :count\\[1\\]", "count[1]"},
			{"--only :counter -table old", "old:counter"},
			{"--only ::x", ":x"},
			{"--only :users", "users"},
		} {
			s.Client.FlushDB(t.Context())
			code, stdout, stderr := command(t, append([]string{"-lookup", s.GRPC, "-data", data, "-qps", "0"}, strings.Fields(c.args)...)...)
			keys := s.Client.Keys(t.Context(), "*").Val()
			slices.Sort(keys)
			if code != 0 || strings.Join(keys, " ") != c.keys {
				t.Errorf("%s: exit %d, %q, want %s: %s%s", c.args, code, keys, c.keys, stdout, stderr)
			}
		}
		for only, want := range map[string]int{"": 2, "a": 4, "users,a": 4, "user*": 4, "users:3*": 4} {
			if code, stdout, stderr := command(t, "-lookup", s.GRPC, "-data", data, "--only", only); code != want || stdout != "" || !strings.Contains(stderr, "--only ") {
				t.Errorf("--only %q: exit %d: %s%s", only, code, stdout, stderr)
			}
		}
		if left, err := filepath.Glob(filepath.Join(data, ".moment*")); err != nil || len(left) > 0 {
			t.Errorf("%q, %v", left, err)
		}
	})
}

// restoresOneChange runs restore until the archive has reached its moment, with one change.
func restoresOneChange(t *testing.T, args ...string) {
	t.Helper()
	testkit.Await(t, "the archive to reach the moment", func() error {
		code, _, stderr := command(t, args...)
		if code != 0 || !strings.Contains(stderr, "added 1 change since the backup") {
			return fmt.Errorf("exit %d: %s", code, stderr)
		}
		return nil
	})
}

// A key that was deleted by mistake comes back as it was a moment before, beside the live data.
func TestUndo(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 2)
		client, err := admin.Dial([]string{s.GRPC})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		folder, data := t.TempDir(), t.TempDir()
		spec := changefeed.Spec{ID: "archive", Namespace: "default", SinkURI: "file://" + folder, Heartbeat: changefeed.Duration(time.Second)}
		spec.SetDefaults()
		if _, err := client.Create(pairtest.Context(t), spec); err != nil {
			t.Fatal(err)
		}
		pairtest.MustSet(t, s, "users:42", "Ada")
		pairtest.MustSet(t, s, "other:1", "old")
		archive := &backupfmt.Archive{URI: spec.SinkURI, Changefeed: spec.ID}
		save(t, s, data, 1, archive)
		pairtest.MustSet(t, s, "users:42", "Eve")
		before := restoretest.Between(t)
		s.Client.Del(t.Context(), "users:42")
		pairtest.MustSet(t, s, "other:1", "new")
		save(t, s, data, 0, archive) // too late to help

		args := []string{"-lookup", s.GRPC, "-data", data, "--only", "users"}
		restoresOneChange(t, append(args, "--to", before.Format(time.RFC3339Nano))...)
		if user, other := s.Client.Get(t.Context(), "users:42").Val(), s.Client.Get(t.Context(), "other:1").Val(); user != "Eve" || other != "new" {
			t.Errorf("the user is %q, the other key %q", user, other)
		}
		if left, err := filepath.Glob(filepath.Join(data, ".moment*")); err != nil || len(left) > 0 {
			t.Errorf("%q, %v", left, err)
		}
		latest := []string{"-lookup", s.GRPC, "-data", data, "--only", "other", "-table", "copy", "--to", "latest"}
		if code, stdout, stderr := command(t, latest...); code != 0 || s.Client.Get(t.Context(), "copy:1").Val() != "new" {
			t.Errorf("exit %d: %s%s", code, stdout, stderr)
		}
		for _, wrong := range [][]string{{"--to", "yesterday"}, {"--to", "0=2-3,"}, {"--to", "0=2-3"}, {"--to", "0=0-0,1=0-0"}, {"--to", "0=9-9,0=9-9"}, {"--to", "0=9-9,2=9-9"}, {"--to", "2000-01-01T00:00:00Z"}, {"--to", "latest", "--archive", t.TempDir()}} {
			if code, _, stderr := command(t, append(args, wrong...)...); code != 2 && (code != 4 || !strings.Contains(stderr, "has no archive of partition default-0")) {
				t.Errorf("%q: exit %d: %s", wrong, code, stderr)
			}
		}
	})
}

// Files of the original tool with a list in several places are restored like others: they continue
// after a break, and leave existing keys alone if they are asked to.
func TestOriginalFiles(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 2)
		h := backupfmt.Header{Namespace: "default", Table: "l", Type: backupfmt.List}
		data := backupfmt.AppendHeader(nil, &h)
		data[len(data)-1] = 2 // the original tool's number for lists
		for i := range 60 {
			for _, key := range []string{"a", "b", "c"} {
				data = backupfmt.AppendElements(data, h.Type, []byte(key), []backupfmt.Element{{Name: fmt.Append(nil, i)}})
			}
		}
		dir := t.TempDir()
		path := filepath.Join(dir, "list:2026-12-23:default:l.db")
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
		s.Client.RPush(t.Context(), "l:b", "old")
		code, stdout, stderr := command(t, "-lookup", s.GRPC, "-data", path, "--if-absent", "--json")
		if code != 0 || stdout != `{"restored":2,"existing":1,"expired":0}`+"\n" || strings.Count(stderr, "the original tool's number for list") != 1 {
			t.Errorf("exit %d: %s%s", code, stdout, stderr)
		}
		if a, b := s.Client.LLen(t.Context(), "l:a").Val(), s.Client.LLen(t.Context(), "l:b").Val(); a != 60 || b != 1 {
			t.Errorf("the lists have %d and %d items", a, b)
		}
		code, stdout, stderr = command(t, "-lookup", s.GRPC, "-data", path, "--only", "l:b", "-table", "copy")
		if items := s.Client.LRange(t.Context(), "copy:b", 0, 2).Val(); code != 0 || strings.Join(items, " ") != "0 1 2" {
			t.Errorf("exit %d, %q: %s%s", code, items, stdout, stderr)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
			t.Errorf("%v, %v", left, err)
		}
	})
}

// A run that breaks off leaves its place, and the next one goes on from there.
func TestContinueOriginalFile(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 2)
		h := backupfmt.Header{Namespace: "default", Table: "l", Type: backupfmt.List}
		data := backupfmt.AppendHeader(nil, &h)
		for i := range 400 {
			data = backupfmt.AppendElements(data, h.Type, fmt.Append(nil, i%200), []backupfmt.Element{{Name: fmt.Append(nil, i)}})
		}
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "list:2026-12-23:default:l.db"), data, 0o644); err != nil {
			t.Fatal(err)
		}
		args := []string{"restore", "-lookup", s.GRPC, "-data", dir, "--if-absent"}
		ctx, cancel := context.WithCancel(pairtest.Context(t))
		defer cancel()
		go func() {
			for ctx.Err() == nil && s.Client.DBSize(ctx).Val() < 50 {
			}
			cancel()
		}()
		var out, errs bytes.Buffer
		if code := program.Run(ctx, New(strings.NewReader(""), &out, &errs), append(args, "-qps", "100")); code != 1 || !strings.Contains(errs.String(), "repeat the command: it continues") {
			t.Fatalf("exit %d: %s%s", code, out.String(), errs.String())
		}
		code, stdout, stderr := command(t, args[1:]...)
		if code != 0 || !strings.HasPrefix(stdout, "200 keys restored") || !strings.Contains(stderr, "resuming the run that was interrupted after") {
			t.Errorf("exit %d: %s%s", code, stdout, stderr)
		}
		if n := s.Client.DBSize(t.Context()).Val(); n != 200 {
			t.Errorf("there are %d keys", n)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
			t.Errorf("%v, %v", left, err)
		}
	})
}

// A journal says that keys are restored. That counts only while the target has them as they were written.
func TestJournalNeedsTheTargetsConsent(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s, dir := pairtest.NewSide(t, "dc-a", 2), t.TempDir()
		var keys []string
		for i := range 400 {
			keys = append(keys, fmt.Sprint("t:", i))
		}
		fill := func(value string) {
			for some := range slices.Chunk(keys, 100) {
				pipeline := s.Client.Pipeline()
				for _, key := range some {
					pipeline.Set(pairtest.Context(t), key, value, 0)
				}
				if _, err := pipeline.Exec(pairtest.Context(t)); err != nil {
					t.Fatal(err)
				}
			}
		}
		fill("right")
		save(t, s, dir, 0, nil)
		args := []string{"restore", "-lookup", s.GRPC, "-data", dir}
		for _, want := range []string{"resuming the run", "of the earlier run again"} {
			fill("wrong")
			ctx, cancel := context.WithCancel(pairtest.Context(t))
			go func() {
				defer cancel()
				_ = wait.Until(ctx, func(context.Context) error {
					if !restore.Interrupted(dir) {
						return errors.New("no journal")
					}
					return nil
				})
			}()
			program.Run(ctx, New(strings.NewReader(""), io.Discard, io.Discard), append(args, "-qps", "20"))
			if cancel(); want != "resuming the run" {
				fill("wrong")
			}
			code, stdout, stderr := command(t, args[1:]...)
			values := s.Client.MGet(t.Context(), keys...).Val()
			if code != 0 || !strings.Contains(stderr, want) || slices.Contains(values, any("wrong")) {
				t.Errorf("want %q and all keys; exit %d: %s%s", want, code, stdout, stderr)
			}
		}
	})
}
