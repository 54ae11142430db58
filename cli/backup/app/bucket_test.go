package app

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// TestBucket runs every command on backups in a bucket.
//
//zankv:test release
func TestBucket(t *testing.T) {
	server := s3test.Start(t)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	s := pairtest.NewSide(t, "dc-a", 2)
	pairtest.MustSet(t, s, "a/b c:1", "Ada")
	uri := server.URI("backups")
	code, stdout, stderr := command(t, "-lookup", s.GRPC, "-ns", "default", "-data_dir", uri, "--format", "rdb", "--json")
	var result struct{ Manifest string }
	if err := json.Unmarshal([]byte(stdout), &result); err != nil || code != 0 || !strings.Contains(stderr, "for redis-server: s3://") {
		t.Fatalf("exit %d, %v: %s%s", code, err, stdout, stderr)
	}
	b, err := backupdir.Open(result.Manifest)
	if err != nil || len(b.Files) != 1 {
		t.Fatalf("%+v, %v", b, err)
	}
	if code, stdout, stderr := command(t, "print", s3.Join(uri, b.Files[0].Name)); code != 0 || stdout != "\"a/b c:1\" = \"Ada\"\n" {
		t.Errorf("print: exit %d: %s%s", code, stdout, stderr)
	}
	if code, stdout, stderr := command(t, "verify", uri); code != 0 || !strings.Contains(stdout, "intact") {
		t.Errorf("verify: exit %d: %s%s", code, stdout, stderr)
	}
	stored := filepath.Join(server.Folder, s3test.Bucket, "backups")
	files, err := os.ReadDir(stored)
	if err != nil || len(files) != 4 {
		t.Fatalf("%v, %v", files, err)
	}
	if err := os.WriteFile(filepath.Join(stored, b.Files[0].Name), []byte("damaged"), 0o644); err != nil {
		t.Fatal(err)
	}
	if code, stdout, stderr := command(t, "verify", uri); code != 1 || !strings.Contains(stderr, "1 of 1 backup damaged") {
		t.Errorf("verify a damaged one: exit %d: %s%s", code, stdout, stderr)
	}
	if code, stdout, stderr := command(t, "prune", uri, "--keep", "7d"); code != 0 || stdout != "" {
		t.Errorf("prune: exit %d: %s%s", code, stdout, stderr)
	}
	all, err := backupdir.List(uri)
	if err != nil || len(all) != 1 {
		t.Fatalf("%v, %v", all, err)
	}
	if err := backupdir.Remove(uri, &all[0]); err != nil {
		t.Fatal(err)
	}
	if files, err := os.ReadDir(stored); err == nil && len(files) > 0 {
		t.Errorf("after the removal: %v", files)
	}
}
