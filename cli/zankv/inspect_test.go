package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/local"
)

// printed runs a command line, and returns what it prints and its error.
func printed(t *testing.T, args ...string) (out, warnings string, err error) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	a := app()
	a.Writer, a.ErrWriter = &stdout, &stderr
	err = a.RunContext(t.Context(), append([]string{"zankv"}, args...))
	return stdout.String(), stderr.String(), err
}

// digest returns a digest of a folder's names and contents.
func digest(t *testing.T, dir string) string {
	t.Helper()
	sum, err := digestOf(dir)
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

func digestOf(dir string) (string, error) {
	sum := sha256.New()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		fmt.Fprintln(sum, strings.TrimPrefix(path, dir))
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		sum.Write(data)
		return err
	})
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}

// copyAtRest copies a running node's folder as it is at one moment. A copy during a flush could have the
// manifest and an unfinished table, which no crash leaves.
func copyAtRest(t *testing.T, to, running string) {
	t.Helper()
	testkit.Await(t, "a folder at rest", func() error {
		if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(running))); err != nil {
			return err
		}
		now, err := digestOf(running)
		if err == nil && now != digest(t, to) {
			return errors.New("it has changed during the copy")
		}
		return err
	})
}

// TestInspect reads the folder of a node as a killed process leaves it: its writes are only in the log.
// It compares what the commands print, and checks that no file changes.
func TestInspect(t *testing.T) {
	data := t.TempDir()
	c, err := local.Start(t.Context(), local.Options{
		ClusterID: "test", DataDir: data, Nodes: 1, Partitions: 1, Replicas: 1, FreePorts: true, NamespacePort: 1,
		Logger: slog.New(slog.DiscardHandler), BlockCacheBytes: 8 << 20, MemtableTotalBytes: 16 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	client := redis.NewClient(&redis.Options{Addr: c.Addresses()[0].Namespace, DisableIdentity: true})
	defer client.Close()
	for _, command := range [][]any{{"set", "users:1", "anna"}, {"hset", "users:42", "age", "37"}, {"del", "users:1"}} {
		if err := client.Do(t.Context(), command...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	running, dir := filepath.Join(data, "node0"), filepath.Join(t.TempDir(), "copy")
	if _, _, err := printed(t, "inspect", "log", running); err == nil || !strings.Contains(err.Error(), "runs: stop it first") {
		t.Errorf("a node that runs: %v", err)
	}
	if _, _, err := printed(t, "inspect", "log", data); err == nil || !strings.Contains(err.Error(), "did you mean "+running) {
		t.Errorf("the folder above: %v", err)
	}
	copyAtRest(t, dir, running)
	before := digest(t, dir)
	for line, want := range map[string]string{
		"partition":                 `(?m)^default-0 +1 +2-6 +2-6 +nothing else$`,
		"partition --json":          `"needs": "nothing else"`,
		"log":                       `(?m)^default-0 +\d+ +2 +2-6 +2 `,
		"log --partition default-0": `^2-4\.0 .* set .*users:1.*anna.*\n2-5\.0 .*hset.*age = "37".*\n2-6\.0 .*del .*\n$`,
		"store":                     `(?m)^default-0 +\d+-\d+ +2-6 +2-6 .* 1 +0$`,
		"store --json":              `"flushed": "\d+-\d+",\s+"applied": "2-6"`,
		"log --partition default-0 --from 2-5.0 --to 2-5.0": `^2-5\.0 .*\n$`,
		"log --partition default-0 --from 2-5 --to 5":       `^2-5\.0 .*\n$`,
		"log --partition default-0 --json --from 6":         `^{"cluster":"test","namespace":"default","partition":0,"history":"[0-9a-f]{16}","position":"2-6".*"prev_position":"2-5".*}\n$`,
		"store --partition default-0 --key users:42":        `^2-6\.0 .*hset +hash +users:42 +age = "37"`,
		"store --partition default-0 --key users:42 --json": `"key":"users:42"`,
	} {
		out, warnings, err := printed(t, append(append([]string{"inspect"}, strings.Fields(line)...), dir)...)
		if err != nil || !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%s: %v, want %s\n%s%s", line, err, want, out, warnings)
		}
	}
	for line, want := range map[string]string{
		"log --from 3":                              "need --partition",
		"log --partition default-7":                 "has no partition",
		"log --partition default-0 --from x":        "--from: position",
		"store --key a":                             "needs --partition",
		"store --partition default-0 --key users:1": "has no key",
	} {
		if out, _, err := printed(t, append(append([]string{"inspect"}, strings.Fields(line)...), dir)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s\n%s", line, err, want, out)
		}
	}
	if digest(t, dir) != before {
		t.Error("the folder was changed")
	}
	damage(t, dir)
}

// damage damages the files of a node one after the other. The commands tell what they can't read, and
// show the rest.
func damage(t *testing.T, dir string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
	if err != nil || len(segments) == 0 {
		t.Fatalf("segments: %v, %v", segments, err)
	}
	content, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	content[4300] ^= 0xff
	if err := os.WriteFile(segments[0], content, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := printed(t, "inspect", "log", dir); err == nil || !strings.Contains(err.Error(), segments[0]) {
		t.Errorf("a damaged log: %v", err)
	}
	if out, warnings, err := printed(t, "inspect", "store", dir); err != nil || strings.Contains(out, "can't be read") || !strings.Contains(warnings, segments[0]) {
		t.Errorf("a store beside a damaged log: %v\n%s%s", err, out, warnings)
	}
	if err := os.Remove(filepath.Join(dir, "default-0", "store", "CURRENT")); err != nil {
		t.Fatal(err)
	}
	if out, warnings, err := printed(t, "inspect", "partition", dir); err != nil || !strings.Contains(out, "can't be read") || !strings.Contains(warnings, "CURRENT") {
		t.Errorf("a damaged store: %v\n%s%s", err, out, warnings)
	}
}
