package app

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// TestBucket restores a moment from a backup and an archive that are both in a bucket.
//
//zankv:test release
func TestBucket(t *testing.T) {
	server := s3test.Start(t)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	s := pairtest.NewSide(t, "dc-a", 2)
	client, err := admin.Dial([]string{s.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	archive, data := server.URI("archive/{cluster}")+"&upload-every=200ms", server.URI("backups")
	spec := changefeed.Spec{ID: "archive", Namespace: "default", SinkURI: archive, Heartbeat: changefeed.Duration(time.Second)}
	spec.SetDefaults()
	if _, err := client.Create(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	pairtest.MustSet(t, s, "users:42", "Ada")
	top, err := s.Peer.Topology(t.Context(), "default")
	if err != nil {
		t.Fatal(err)
	}
	o := dump.Options{Nodes: []string{s.GRPC}, Namespace: "default", Types: backupfmt.Types, Dir: data, Now: time.Now, Say: func(string) {}}
	if _, _, err := dump.Run(t.Context(), o, top, &dump.Progress{}); err != nil {
		t.Fatal(err)
	}
	pairtest.MustSet(t, s, "users:42", "Eve")
	before := restoretest.Between(t)
	s.Client.Del(t.Context(), "users:42")
	args := []string{"-lookup", s.GRPC, "-data", data, "--archive", archive, "--to", before.Format(time.RFC3339Nano)}
	restoresOneChange(t, args...)
	if user := s.Client.Get(t.Context(), "users:42").Val(); user != "Eve" {
		t.Errorf("the user is %q", user)
	}
	if code, stdout, stderr := command(t, args[:4]...); code != 0 || !strings.HasPrefix(stdout, "1 key restored") || s.Client.Get(t.Context(), "users:42").Val() != "Ada" {
		t.Errorf("the backup alone: exit %d: %s%s", code, stdout, stderr)
	}
	if left, err := filepath.Glob(filepath.Join(t.TempDir(), "..", "*", "zankv", "*", ".[mr]*")); err != nil || len(left) > 0 {
		t.Errorf("left in the work folder: %q, %v", left, err)
	}
}

// An outage must not hide a backup from the choice.
func TestBucketFailsDuringTheChoice(t *testing.T) {
	s3test.Login(t, "test", "test-secret")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/listed/" {
			fmt.Fprint(w, "<ListBucketResult><Contents><Key>all:day:default:.json</Key></Contents></ListBucketResult>")
			return
		}
		w.WriteHeader(http.StatusInsufficientStorage) // a status that isn't retried
	}))
	defer server.Close()
	for bucket, want := range map[string]string{"unlisted": "list s3:", "listed": "read s3:"} {
		_, err := chooseBackup(nil, "s3://"+bucket+"?endpoint="+server.URL, nil)
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", bucket, err, want)
		}
	}
}
