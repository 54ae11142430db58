package app

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// expect runs the command, and compares its exit code and parts of its output.
func expect(t *testing.T, args []string, code int, parts ...string) (stdout string) {
	t.Helper()
	got, stdout, stderr := command(t, args...)
	for _, part := range parts {
		if !strings.Contains(stdout+stderr, part) {
			t.Errorf("%q lacks %q: %s%s", args, part, stdout, stderr)
		}
	}
	if got != code {
		t.Fatalf("%q: exit %d, want %d: %s%s", args, got, code, stdout, stderr)
	}
	return stdout
}

//zankv:test release
func TestBackupOfDatabases(t *testing.T) {
	s := pairtest.NewSide(t, "dc-a", 1)
	pairtest.MustSet(t, s, "other:1", "v")
	restoretest.Do(t, restoretest.Select(t, s.Client, 3), "MSET", "users:1", "Ada", "users:2", "Eve")
	into := func(dir string, args ...string) []string {
		return append([]string{"-lookup", s.GRPC, "-ns", "default", "-data_dir", dir}, args...)
	}

	t.Run("folder", func(t *testing.T) {
		dir := t.TempDir()
		expect(t, into(dir), 0, ":default:.json: 3 keys, ", "\n  database 0: 1 key, ", "\n  database 3: 2 keys, ")
		expect(t, []string{"verify", dir}, 0, "\ndatabases/all:", ":default_db3:.json     2 ")
		// A job that names the database, as earlier releases needed, still works.
		named := []string{"-lookup", s.GRPC, "-ns", "default_db3", "-data_dir", dir}
		if out := expect(t, named, 0, ": 2 keys, "); strings.Contains(out, "database 3") {
			t.Error(out)
		}
		further, err := filepath.Glob(filepath.Join(dir, "databases", "*.json"))
		if err != nil || len(further) != 1 {
			t.Fatalf("%q, %v", further, err)
		}
		if err := os.Remove(further[0]); err != nil {
			t.Fatal(err)
		}
		expect(t, []string{"verify", dir}, 1, "the backup lacks database 3: ", "1 of 2 backups damaged")
	})

	t.Run("table", func(t *testing.T) {
		dir := t.TempDir()
		expect(t, into(dir, "-table", "users"), 0, "database 0: 0 keys, ", "database 3: 2 keys, ")
		expect(t, into(t.TempDir(), "-table", "usres"), 0, "warning: the backup is empty", `begins with "usres:"`)
		expect(t, into(dir), 6, "there is a backup of ", ":default_db3:users.db")
	})

	t.Run("bucket", func(t *testing.T) {
		server := s3test.Start(t)
		t.Setenv("XDG_CACHE_HOME", t.TempDir())
		uri := server.URI("backups")
		var result summary
		if err := json.Unmarshal([]byte(expect(t, into(uri, "--json"), 0)), &result); err != nil {
			t.Fatal(err)
		}
		if result.Keys != 3 || len(result.Databases) != 2 || *result.Databases[1].Number != 3 {
			t.Fatalf("%+v", result)
		}
		expect(t, []string{"verify", uri}, 0, ":default_db3:.json     2 ")
		expect(t, []string{"verify", result.Databases[1].Manifest}, 0, "intact")
		all, err := backupdir.List(uri)
		if err != nil || len(all) != 1 {
			t.Fatalf("%v, %v", all, err)
		}
		if err := backupdir.Remove(uri, &all[0]); err != nil {
			t.Fatal(err)
		}
		cache := os.Getenv("XDG_CACHE_HOME")
		for _, pattern := range []string{server.Folder + "/*/backups/*/*:*", cache + "/*/*/*/*/*:*"} {
			if left, err := filepath.Glob(pattern); err != nil || len(left) > 0 {
				t.Errorf("after the removal: %q, %v", left, err)
			}
		}
	})

	t.Run("archive", func(t *testing.T) {
		dir := t.TempDir()
		expect(t, into(dir, "--archive", t.TempDir()), 0)
		b, err := backupdir.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		all, err := b.Databases()
		if err != nil || len(all) != 2 || all[1].Manifest.Archive.Changefeed != "archive-default_db3" {
			t.Fatalf("%+v, %v", all, err)
		}
		if out := expect(t, []string{"verify", dir}, 0); strings.Count(out, "any point in time") != 1 {
			t.Error(out)
		}
		folder := strings.TrimPrefix(b.Manifest.Archive.URI, "file://")
		// A database that is first used after the backup is archived from its first write on.
		restoretest.Do(t, restoretest.Select(t, s.Client, 5), "SET", "later", "v")
		testkit.Await(t, "the archive of database 5", func() error {
			empty := &backupdir.Backup{Dir: dir, Manifest: pitr.Empty(b.Manifest, 5)}
			o := pitr.Options{Base: empty, Archive: empty.Manifest.Archive, Dir: t.TempDir()}
			made, err := pitr.Make(t.Context(), o)
			if err == nil && made.Changes != 1 {
				err = fmt.Errorf("%d changes", made.Changes)
			}
			return err
		})
		later, err := laterDatabases(dir, b.Manifest)
		if err != nil || len(later) != 1 || later[0].Namespace != "default_db5" {
			t.Errorf("verify reads the archives of %+v, %v", later, err)
		}
		if err := os.Rename(folder+"/default_db3-0", folder+"/away"); err != nil {
			t.Fatal(err)
		}
		out := expect(t, []string{"verify", dir}, 4, "has no archive of partition default_db3-0")
		if strings.Contains(out, "any point in time") {
			t.Error(out)
		}
	})
}
