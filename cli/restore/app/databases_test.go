package app

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// try runs the command, and compares its exit code and parts of its output.
func try(t *testing.T, args []string, code int, parts ...string) error {
	got, stdout, stderr := command(t, args...)
	for _, part := range parts {
		if !strings.Contains(stdout+stderr, part) {
			return fmt.Errorf("%q: exit %d, and the output lacks %q: %s%s", args, got, part, stdout, stderr)
		}
	}
	if got != code {
		return fmt.Errorf("%q: exit %d, want %d: %s%s", args, got, code, stdout, stderr)
	}
	return nil
}

func expect(t *testing.T, args []string, code int, parts ...string) {
	t.Helper()
	if err := try(t, args, code, parts...); err != nil {
		t.Fatal(err)
	}
}

// allDatabases returns the options for a backup of all databases, and the function that runs it.
func allDatabases(t *testing.T, s *pairtest.Side, dir, archive string) (*dump.Options, func(context.Context) error) {
	t.Helper()
	o := &dump.Options{
		Nodes: []string{s.GRPC}, Namespace: "default", Types: backupfmt.Types, Dir: dir, Say: func(string) {},
		Now: time.Now, Archive: &backupfmt.Archive{URI: archive, Changefeed: "archive"}, Databases: []dump.Database{},
	}
	top, err := s.Peer.Topology(pairtest.Context(t), "default")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range client.Databases(top, "default")[1:] {
		o.Databases = append(o.Databases,
			dump.Database{Number: d.Number, Namespace: d.Name, Topology: top, Archive: o.Archive})
	}
	return o, func(ctx context.Context) error {
		_, _, err := dump.Run(ctx, *o, top, &dump.Progress{})
		return err
	}
}

// archiveDatabase archives the changes of a database in a folder, and waits until that has begun.
func archiveDatabase(t *testing.T, s *pairtest.Side, number int, folder, from string) {
	t.Helper()
	feeds, err := admin.Dial([]string{s.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer feeds.Close()
	spec := changefeed.Spec{
		ID: database.Name("archive", number), Namespace: database.Name("default", number), From: from,
		SinkURI: "file://" + folder, Heartbeat: changefeed.Duration(changefeed.MinHeartbeat),
	}
	spec.SetDefaults()
	if _, err := feeds.Create(pairtest.Context(t), spec); err != nil {
		t.Fatal(err)
	}
	testkit.Await(t, "the archive to begin", func() error {
		r, err := pitr.Read(&backupfmt.Archive{URI: folder}, s.ID, spec.Namespace, 0)
		if err == nil && r.Newest().IsZero() {
			err = fmt.Errorf("%s is empty", r.Path())
		}
		return err
	})
}

func TestDatabases(t *testing.T) {
	a, b := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1)
	set := func(s *pairtest.Side, number int, value string) {
		restoretest.Do(t, restoretest.Select(t, s.Client, number), "SET", "k", value)
	}
	has := func(t *testing.T, number int, want string) {
		t.Helper()
		if got := restoretest.Select(t, b.Client, number).Get(t.Context(), "k").Val(); got != want {
			t.Errorf("database %d has %q, want %q", number, got, want)
		}
	}
	data, folder := t.TempDir(), t.TempDir()
	from := func(args ...string) []string { return append([]string{"-lookup", b.GRPC, "-data", data}, args...) }
	for number, value := range []string{"zero", "one"} {
		set(a, number, value)
		archiveDatabase(t, a, number, folder, "latest")
	}

	// The backup breaks off in database 0, which is read last, and continues there.
	o, run := allDatabases(t, a, data, folder)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o.Now = func() time.Time {
		if begun, _ := filepath.Glob(data + "/*.partial/databases/*.partial/*.db"); len(begun) > 0 {
			cancel()
		}
		return time.Now().AddDate(0, 0, -1)
	}
	if err := run(ctx); err == nil {
		t.Fatal("the backup didn't break off")
	}
	expect(t, from(), 2, "isn't complete")
	said := ""
	o.Say = func(line string) { said += line + "\n" }
	if err := run(t.Context()); err != nil || !strings.Contains(said, "database 1 is complete since") {
		t.Fatalf("%v: %s", err, said)
	}

	t.Run("backup", func(t *testing.T) {
		expect(t, from("--dry-run"), 0, ":default:.db", ":default_db1:.db")
		if top, err := b.Peer.Topology(t.Context(), ""); err != nil || len(top.Namespaces) != 1 {
			t.Fatalf("after --dry-run: %v, %v", top, err)
		}
		expect(t, from(), 0, "2 keys restored into default of", "\n  database 1: 1 key\n")
		has(t, 0, "zero")
		has(t, 1, "one")
		expect(t, from("--if-absent", "--json"), 0, `{"restored":0,"existing":2,"expired":0,"databases":[{"number":0,`)
		expect(t, from("-ns", "default_db1"), 2, "the backup has 2 databases")
		expect(t, from("-ns", "default_db1", "--database", "0"), 0, "1 key restored into default_db1")
		has(t, 1, "zero")
		expect(t, from("--database", "1,5"), 4, "the backup has no database 5")
		expect(t, from("--database", "16"), 2, "want numbers from 0 to 15")
	})

	t.Run("missing database", func(t *testing.T) {
		if err := os.Rename(data+"/databases", data+"/away"); err != nil {
			t.Fatal(err)
		}
		set(b, 0, "untouched")
		expect(t, from(), 2, "the backup lacks database 1", "--database")
		has(t, 0, "untouched")
		expect(t, from("--database", "0"), 0, "1 key restored")
		if err := os.Rename(data+"/away", data+"/databases"); err != nil {
			t.Fatal(err)
		}
	})

	t.Run("moment", func(t *testing.T) {
		set(a, 1, "changed")
		set(a, 2, "two")
		to := restoretest.Between(t).Format(time.RFC3339Nano)
		set(a, 2, "too late")
		// Only the cluster knows of database 2.
		expect(t, from("--to", "latest", "-lookup", a.GRPC, "--dry-run"), 4,
			"database 2: it was first used after the backup", "has no archive of partition default_db2-0")
		archiveDatabase(t, a, 2, folder, "earliest")
		testkit.Await(t, "the archives to reach the moment", func() error {
			return try(t, from("--to", to), 0,
				"database 1: added 1 change", "database 2: added 1 change", "3 keys restored")
		})
		has(t, 1, "changed")
		has(t, 2, "two")
		expect(t, from("--to", "0=9-9"), 2, "each database has its own positions")
		expect(t, from("--to", "0=99-9999", "--database", "1"), 3, "the latest possible position is ")

		set(b, 1, "untouched")
		code, _, stderr := command(t, from("--to", "2200-01-01T00:00:00Z")...)
		_, latest, _ := strings.Cut(stderr, "the latest possible one is ")
		if latest, _, _ = strings.Cut(latest, "\n"); code != 3 || latest == "" {
			t.Fatalf("a time after the archive's end: exit %d: %s", code, stderr)
		}
		has(t, 1, "untouched")
		expect(t, from("--to", latest), 0, "3 keys restored")

		// An archive that began after the database's first write has only heartbeats.
		set(a, 3, "three")
		archiveDatabase(t, a, 3, folder, "latest")
		expect(t, from("--to", "latest"), 3,
			"database 3: it was first used after the backup", "lacks the changes after 0-0")
		expect(t, from("--to", "latest", "--database", "0,1,2"), 0, "3 keys restored")

		if err := os.Rename(folder+"/default_db1-0", folder+"/away"); err != nil {
			t.Fatal(err)
		}
		expect(t, from("--to", "latest"), 4, "database 1: ", "has no archive of partition default_db1-0")
	})

	t.Run("closed", func(t *testing.T) {
		b.SetClosed(t, true)
		expect(t, from("--dry-run"), 3, "namespace default of cluster dc-b is closed to clients (syncer_write_only)")
		expect(t, from(), 3, "syncer_write_only")
	})

	if left, err := filepath.Glob(data + "/*/.[mr]*"); err != nil || len(left) > 0 {
		t.Errorf("%q, %v", left, err)
	}
}
