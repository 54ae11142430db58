package dump

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
)

// machine gives the test the work folder of another machine.
func machine(t *testing.T) {
	t.Helper()
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
}

// TestBucket breaks off a run at the upload. The next one completes it, and the bucket then has the
// same as a folder.
//
//zankv:test release
func TestBucket(t *testing.T) {
	server := s3test.Start(t)
	machine(t)
	w := newWorld(t, collections(0), six(1))
	folder := w.Dir
	if _, _, err := w.run(t); err != nil {
		t.Fatal(err)
	}
	w.Dir = server.URI("a b/100%")
	ctx, cancel := context.WithCancel(t.Context())
	o := w.Options
	o.Say = func(line string) {
		if strings.HasPrefix(line, "uploading") {
			cancel()
		}
	}
	if _, _, err := Run(ctx, o, w.top, &Progress{}); err == nil {
		t.Fatal("an upload that was cancelled succeeded")
	}
	if all, err := backupdir.List(w.Dir); err != nil || len(all) > 0 {
		t.Fatalf("after an incomplete upload: %+v, %v", all, err)
	}
	w.said = nil
	w.Nodes = nil // the next run needs no node
	manifest, m, err := w.run(t)
	if err != nil || m.Keys() != 12 || manifest != s3.Join(w.Dir, "all:2026-12-23:default:.json") || len(w.said) != 1 || !strings.Contains(w.said[0], "an earlier run has made") {
		t.Fatalf("%s, %+v, %v, said %q", manifest, m, err, w.said)
	}
	want := text(t, folder)
	for _, path := range []string{w.Dir, manifest} {
		if got := text(t, path); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", path, got, want)
		}
	}
	left, err := filepath.Glob(filepath.Join(os.Getenv("XDG_CACHE_HOME"), "zankv", "*", "backups", "[^.]*"))
	if err != nil || len(left) > 0 {
		t.Errorf("left in the work folder: %q, %v", left, err)
	}
	refused := func(what string, code failure.Code, words string) {
		t.Helper()
		if _, _, err := w.run(t); err == nil || failure.Of(err).Code != code || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v", what, err)
		}
	}
	refused("a second backup", failure.Exists, "there is a backup of 2026-12-23 already")
	w.Types = []backupfmt.Type{backupfmt.Hash}
	refused("a part of it", failure.Exists, "there is a backup of 2026-12-23 already")
	w.Now = func() time.Time { return today.AddDate(0, 0, -2) }
	refused("a clock that moved back", failure.Refused, "this machine's clock says 2026-12-21, but ")
}

// TestBucketLock lets a run on one machine die. Another machine waits until its lock is old.
//
//zankv:test release
func TestBucketLock(t *testing.T) {
	server := s3test.Start(t)
	machine(t)
	w := newWorld(t, six(0))
	w.Dir = server.URI("locked")
	lock := filepath.Join(server.Folder, s3test.Bucket, "locked", ".backup.lock")
	died := func() {
		t.Helper()
		up, err := backupdir.OpenUpload(t.Context(), w.Dir)
		if err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(lock)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := w.run(t); err == nil || failure.Of(err).Code != failure.Conflict || !strings.Contains(err.Error(), "another run is writing to ") {
			t.Errorf("beside another run on this machine: %v", err)
		}
		up.Close()
		// The object stays when a process dies.
		at, _, err := s3.Parse(w.Dir)
		if err != nil {
			t.Fatal(err)
		}
		b, err := s3.Open(at, 0)
		if err == nil {
			err = b.Create(t.Context(), ".backup.lock", content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	died()
	own := os.Getenv("XDG_CACHE_HOME")
	machine(t)
	if _, _, err := w.run(t); err == nil || failure.Of(err).Code != failure.Conflict || !strings.Contains(err.Error(), "is writing to s3://") {
		t.Errorf("on another machine: %v", err)
	}
	t.Setenv("XDG_CACHE_HOME", own)
	if _, _, err := w.run(t); err != nil {
		t.Errorf("on the same machine: %v", err)
	}
	if _, err := os.Stat(lock); err == nil {
		t.Error("the lock is left behind")
	}
	died()
	old := time.Now().Add(-21 * time.Hour)
	if err := os.Chtimes(lock, old, old); err != nil {
		t.Fatal(err)
	}
	machine(t)
	w.Now = func() time.Time { return today.AddDate(0, 0, 1) }
	if _, _, err := w.run(t); err != nil {
		t.Errorf("on another machine, a day later: %v", err)
	}
}

// TestParts removes what an interrupted upload has left in the bucket.
//
//zankv:test release
func TestParts(t *testing.T) {
	server := s3test.Start(t)
	w := newWorld(t, six(0))
	w.Dir = server.URI("parts")
	at, _, err := s3.Parse(w.Dir)
	if err != nil {
		t.Fatal(err)
	}
	b, err := s3.Open(at, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"kv:2026-12-20:default:users.db", "somebody's file"} {
		if err := b.Put(t.Context(), name, io.MultiReader(io.LimitReader(zeroes{}, 40<<20), dying{server}), 60<<20); err == nil {
			t.Fatal("the upload succeeded")
		}
		if err := server.Run(t); err != nil {
			t.Fatal(err)
		}
	}
	machine(t)
	if _, _, err := w.run(t); err != nil || w.said[0] != "removed the parts of 1 interrupted upload" {
		t.Errorf("%v, said %q", err, w.said)
	}
}

type zeroes struct{}

func (zeroes) Read(p []byte) (int, error) { return len(p), nil }

// dying stops its server instead of more content.
type dying struct{ server *s3test.Server }

func (d dying) Read([]byte) (int, error) {
	d.server.Stop()
	return 0, errors.New("the server is dead")
}
