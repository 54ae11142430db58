package app

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// The file has all databases, and only what the chosen server loads.
func TestRDBForAServer(t *testing.T) {
	t.Parallel()
	s, ctx := pairtest.NewSide(t, "dc-a", 1), t.Context()
	conn := s.Client.Conn()
	defer conn.Close()
	for _, args := range [][]any{
		{"SET", "k", "zero"}, {"JSON.SET", "doc", "$", "{}"}, {"SELECT", 2}, {"SET", "k", "two"},
		{"HSETEX", "h", "PXAT", 4102444800000, "FIELDS", 1, "a", 1}, {"HSET", "plain", "a", 1},
	} {
		if err := conn.Do(ctx, args...).Err(); err != nil {
			t.Fatal(args, err)
		}
	}
	var dir string
	run := func(more ...string) (code int, stderr string, files []string) {
		dir = t.TempDir()
		stale := filepath.Join(dir, "all:"+time.Now().Format(time.DateOnly)+":default:.rdb")
		if err := os.WriteFile(stale, nil, 0o644); err != nil {
			t.Fatal(err)
		}
		args := []string{"-lookup", s.GRPC, "-ns", "default", "-data_dir", dir, "--format", "rdb"}
		code, _, stderr = command(t, append(args, more...)...)
		files, _ = filepath.Glob(filepath.Join(dir, "*.rdb*"))
		return code, stderr, files
	}
	for server, head := range map[string]string{"redis8+json": "REDIS0009", "valkey9+json": "VALKEY080"} {
		code, stderr, files := run("--rdb-server", server)
		if code != 0 || len(files) != 1 {
			t.Fatalf("%s: exit %d, %q: %s", server, code, files, stderr)
		}
		data, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		err = rdb.Each(data, 1<<20, func(k *rdb.Key) error {
			text := fmt.Sprintf("%d %s %s", k.Database, k.Name, k.String)
			for _, item := range k.Items {
				text += fmt.Sprintf("%s@%.0f", item.Name, item.Score)
			}
			got = append(got, text)
			return nil
		}, nil)
		slices.Sort(got)
		want := []string{"0 doc {}", "0 k zero", "2 h a@4102444800000", "2 k two", "2 plain a@0"}
		if err != nil || !slices.Equal(got, want) || !strings.HasPrefix(string(data), head) {
			t.Errorf("%s: %.9s, %q, %v", server, data, got, err)
		}
	}

	const refusal = `redis7.0 can't load a JSON document (key "doc" in database 0); ` +
		`a hash with expiring fields (key "h" in database 2)`
	if code, stderr, files := run(); code != 2 || !strings.Contains(stderr, refusal) || len(files) != 0 {
		t.Errorf("exit %d, %q: %s", code, files, stderr)
	}
	code, stderr, files := run("--rdb-skip")
	const skipped = "skipped key \"doc\" in database 0: a JSON document\n" +
		"skipped key \"h\" in database 2: a hash with expiring fields\n"
	if code != 0 || !strings.Contains(stderr, skipped) || len(files) != 1 {
		t.Fatalf("exit %d, %q: %s", code, files, stderr)
	}
	keys := restoretest.Redis(t, dir, "--dbfilename", filepath.Base(files[0])).Info(ctx, "keyspace").Val()
	if !strings.Contains(keys, "db0:keys=1,") || !strings.Contains(keys, "db2:keys=2,") {
		t.Errorf("redis-server has %q", keys)
	}
}
