//zankv:test system
package app

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/pairtest"
)

func command(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = program.Run(pairtest.Context(t), New(strings.NewReader(""), &out, &errs), append([]string{"backup"}, args...))
	return code, out.String(), errs.String()
}

func TestMisuse(t *testing.T) {
	for line, want := range map[string]string{
		"-ns=":                               "--namespace is missing",
		"-lookup=":                           "--nodes is missing",
		"-ns default -lookup x -type all,kv": `"all" is no type`,
		"-ns default -lookup x -type string": `"string" is no type: want kv, hash, set, zset, list`,
		"-ns default -lookup x -type ,":      "-type is empty",
		"-ns default -lookup x -qps -1":      "-qps: want 0 or more",
		"-ns default -lookup x":              "missing port in address",
		"-ns default -lookup x -format csv":  `--format: got "csv", want zankv or rdb`,
		"-format rdb --rdb-server redis6":    `unknown server "redis6"`,
		"--rdb-skip":                         "need --format rdb",
		"everything":                         `"everything" is neither an option nor a command`,
		"verfy":                              "did you mean backup verify?",
		"print":                              "print: name one file",
		"-nonsense":                          "nonsense",
		"-ns default -lookup x -parallel=-3": "-parallel: want 0 or more",
		"-ns default -lookup x --bytes-per-second=-3": "-bytes-per-second: want 0 or more",
	} {
		if code, stdout, stderr := command(t, strings.Fields(line)...); code != 2 || stdout != "" || !strings.Contains(stderr, want) {
			t.Errorf("%q: exit %d: %s%s", line, code, stdout, stderr)
		}
	}
}

func TestInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out, errs bytes.Buffer
	code := program.Run(ctx, New(strings.NewReader(""), &out, &errs), []string{"backup", "-ns", "default", "-lookup", "127.0.0.1:1", "-data_dir", t.TempDir()})
	if want := "backup: interrupted\nbackup: repeat the command: it continues\n"; code != 1 || errs.String() != want {
		t.Errorf("exit %d: %s", code, errs.String())
	}
}

func TestNobodyAnswers(t *testing.T) {
	code, _, stderr := command(t, "-ns", "default", "-lookup", "127.0.0.1:1", "-data_dir", t.TempDir())
	want := "backup: --nodes: nothing listens at 127.0.0.1:1: is the node up? the gRPC port of a data node is 12382 by default\n"
	if code != 5 || stderr != want {
		t.Errorf("exit %d: %s", code, stderr)
	}
}

func TestPrint(t *testing.T) {
	dir := t.TempDir()
	h := backupfmt.Header{Namespace: "default", Table: "users", Type: backupfmt.Hash}
	data := backupfmt.AppendElements(backupfmt.AppendHeader(nil, &h), h.Type, []byte("42"), []backupfmt.Element{{Name: []byte("name"), Value: []byte("Ada")}})
	facts := backupfmt.AppendFacts(backupfmt.AppendFactsHeader(nil, &h), []byte("42"), &backupfmt.Facts{ExpireAt: 1000})
	path := filepath.Join(dir, "hash:2026-12-23:default:users.db")
	put := func(path string, data []byte) {
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	put(path, data)
	const line = "users:42 name = \"Ada\"\n"
	if code, stdout, stderr := command(t, "print", path); code != 0 || stdout != line || stderr != "" {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	put(backupfmt.FactsName(path), facts)
	if code, stdout, _ := command(t, "print", path); code != 0 || stdout != "users:42 expires 1970-01-01T00:00:01Z\n"+line {
		t.Errorf("exit %d: %s", code, stdout)
	}
	put(path, data[:len(data)-1])
	if code, _, stderr := command(t, "print", path); code != 1 || !strings.HasPrefix(stderr, "backup: hash:2026-12-23:default:users.db: at offset ") {
		t.Errorf("exit %d: %s", code, stderr)
	}
}

// folder has a backup of each date, finished on that day.
func folder(t *testing.T, dates ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, date := range dates {
		at, err := time.Parse(time.DateOnly, date)
		if err != nil {
			t.Fatal(err)
		}
		m := backupfmt.Manifest{Format: 1, Finished: at, Cuts: []backupfmt.Cut{{Time: at.Add(2 * time.Hour)}, {Time: at.Add(time.Hour)}}}
		data, err := m.Encode()
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, "all:"+date+":default:.json"), data, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestVerify(t *testing.T) {
	dir := folder(t, "2026-01-01")
	code, stdout, stderr := command(t, "verify", dir)
	if code != 0 || !strings.Contains(stdout, "2026-01-01T01:00:00Z  2026-01-01T02:00:00Z  intact") {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	const wantJSON = `"to":"2026-01-01T02:00:00Z","state":"intact"}],"restorable":[]}`
	if code, stdout, stderr := command(t, "verify", dir, "--json"); code != 0 || !strings.Contains(stdout, wantJSON) {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	if err := os.WriteFile(filepath.Join(dir, "all:2026-01-02:default:.json"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if code, stdout, stderr := command(t, "verify", dir); code != 1 || !strings.Contains(stdout, "damaged") || !strings.Contains(stderr, "1 of 2 backups damaged") {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	if code, _, stderr := command(t, "verify", t.TempDir()); code != 4 || !strings.Contains(stderr, "has no complete backup") {
		t.Errorf("exit %d: %s", code, stderr)
	}
}

func TestPrune(t *testing.T) {
	dir := folder(t, "2020-01-01", "2020-01-02", "2020-01-03")
	for _, line := range []string{"prune " + dir, "prune " + dir + " --keep 7", "prune " + dir + " --keep -7d", "prune --keep 7d"} {
		if code, stdout, _ := command(t, strings.Fields(line)...); code != 2 || stdout != "" {
			t.Errorf("%s: exit %d: %s", line, code, stdout)
		}
	}
	for path, want := range map[string]int{filepath.Join(dir, "all:2020-01-01:default:.json"): 2, filepath.Join(dir, "none"): 4} {
		if code, stdout, stderr := command(t, "prune", path, "--keep", "7d"); code != want || stdout != "" {
			t.Errorf("prune %s: exit %d, want %d: %s%s", path, code, want, stdout, stderr)
		}
	}
	want := "X all:2020-01-01:default:.json\nX all:2020-01-02:default:.json\n"
	for _, line := range []string{"prune " + dir + " --keep 7d --dry-run", "prune " + dir + " --keep 36h", "prune " + dir + " --keep 7d"} {
		did := "removed"
		if strings.Contains(line, "dry") {
			did = "would remove"
		}
		if code, stdout, stderr := command(t, strings.Fields(line)...); code != 0 || stdout != strings.ReplaceAll(want, "X", did) {
			t.Errorf("%s: exit %d: %s%s", line, code, stdout, stderr)
		}
		if did == "removed" {
			want = ""
		}
	}
}

func TestFormatRDB(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 2)
		pairtest.MustSet(t, s, "users:1", "Ada")
		dir := filepath.Join(t.TempDir(), "data")
		code, stdout, stderr := command(t, "-lookup", s.GRPC, "-ns", "default", "-data_dir", dir, "--format", "rdb")
		files, err := filepath.Glob(filepath.Join(dir, "all:*:default:.rdb"))
		if code != 0 || err != nil || len(files) != 1 || !strings.Contains(stdout, ".json: 1 key, ") || stderr != "for redis-server: "+files[0]+"\n" {
			t.Errorf("exit %d, %q, %v: %s%s", code, files, err, stdout, stderr)
		}
	})
}
