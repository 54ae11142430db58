package e2e

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/auth/audit"
)

// startLocalIn starts a local cluster of two nodes with its data in dir.
func startLocalIn(t *testing.T, dir string) *processes.Local {
	t.Helper()
	l, err := processes.NewLocal(processes.LocalOptions{
		Zankv: built.Zankv, Dir: dir, LogFile: filepath.Join(t.TempDir(), "log"), Nodes: 2, Replicas: 2, Partitions: 1,
		Flags: []string{"--cluster-id", "private"},
	})
	must(t, "zankv local", err)
	t.Cleanup(l.Kill)
	showLogs(t, l.LogTail)
	must(t, "zankv local", l.Start(bounded(t)))
	return l
}

// walk visits everything below dir.
func walk(t *testing.T, dir string, visit func(path string, mode fs.FileMode)) {
	t.Helper()
	must(t, "walk", filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && path != dir {
			visit(path, info.Mode())
		}
		return err
	}))
}

// TestFilesArePrivate looks at the modes of everything that the programs have written with the usual umask.
// It isn't parallel, because the umask is the process's.
func TestFilesArePrivate(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	top, shared := t.TempDir(), t.TempDir()
	in := func(name string) string { return filepath.Join(top, name) }
	l := startLocalIn(t, in("data"))
	nodes, client := l.Addr(processes.GRPCPort, 0), plain(t, l.Addr(processes.NamespacePort, 0))
	for _, line := range []string{"SELECT 1", "SET t:k v", "SELECT 0", "SET t:k v", "SAVE"} {
		must(t, line, client.Do(t.Context(), words(line)...).Err())
	}
	backup := []string{"-lookup", nodes, "-ns", "default", "-data_dir"}
	succeeds(t, built.Backup, append(backup, in("backup"), "--archive", "file://"+in("archive"), "--format", "rdb")...)
	must(t, "chmod", os.Chmod(shared, fs.ModeSetgid|0o750))
	succeeds(t, built.Backup, append(backup, filepath.Join(shared, "backup"))...)
	must(t, "stop", l.Stop(bounded(t)))

	wantPrivate := func(when string) (all string) {
		walk(t, top, func(path string, mode fs.FileMode) {
			if all += path + "\n"; mode&0o077 != 0 {
				t.Errorf("%s: %s has the mode %v", when, path, mode)
			}
		})
		return all
	}
	all := wantPrivate("new")
	for _, want := range []string{".sst", "/wal/", "etcd.log", "audit.log", ".db", ".rdb", "/databases/", ".jsonl"} {
		if !strings.Contains(all, want) {
			t.Errorf("no file has %s in its name:\n%s", want, all)
		}
	}
	walk(t, shared, func(path string, mode fs.FileMode) {
		if mode != 0o640 && mode != fs.ModeDir|fs.ModeSetgid|0o750 {
			t.Errorf("shared with a group: %s has the mode %v", path, mode)
		}
	})

	for _, dir := range []string{"etcd", "node0", "node1"} {
		succeeds(t, "chmod", "-R", "go+rX", in("data/"+dir))
	}
	must(t, "start", l.Start(bounded(t)))
	must(t, "stop", l.Stop(bounded(t)))
	wantPrivate("as an earlier release made it")
}

// TestChangesInEtcdAreAudited changes a namespace with commands that talk to no node.
func TestChangesInEtcdAreAudited(t *testing.T) {
	t.Parallel()
	const secret = "open sesame"
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "password")
	must(t, "write", os.WriteFile(file, []byte(secret+"\n"), 0o600))
	l := startLocalIn(t, dir)
	edit := func(command string, flags ...string) {
		succeeds(t, built.Zankv, append([]string{
			"namespace", command, "--etcd", l.Addr(processes.EtcdPort, 0), "--cluster-id", "private", "--name", "billing",
		}, flags...)...)
	}
	host, _ := os.Hostname()
	wantLines := func(want string) {
		t.Helper()
		testkit.Await(t, "the audit log", func() error {
			text, err := os.ReadFile(filepath.Join(dir, "node1", "audit.log"))
			got := ""
			for line := range strings.Lines(string(text)) {
				var e audit.Entry
				if json.Unmarshal([]byte(line), &e) == nil && e.From == host && strings.HasPrefix(e.Who, "u") {
					got += fmt.Sprintf("%s %s %q;", e.What, e.Details["namespace"], e.Details["password"])
				}
			}
			if err == nil && got != want {
				err = fmt.Errorf("got %s, want %s", text, want)
			}
			return err
		})
	}
	const created = `zankv namespace create billing "(hidden)";`
	edit("create", "--partitions", "1", "--replicas", "2", "--password-file", file)
	wantLines(created)
	testkit.Await(t, "AUTH", func() error {
		return plain(t, l.Addr(processes.RedisPort, 1)).Do(t.Context(), "AUTH", "billing", secret).Err()
	})
	must(t, "stop", l.Stop(bounded(t)))
	walk(t, dir, func(path string, _ fs.FileMode) {
		if filepath.Base(path) != "db" && filepath.Ext(path) != ".json" && filepath.Ext(path) != ".log" {
			return // the large files that are allocated in advance; db is etcd's
		}
		if text, _ := os.ReadFile(path); strings.Contains(string(text), secret) {
			t.Errorf("%s has the password", path)
		}
	})
	must(t, "start", l.Start(bounded(t)))
	edit("set", "--no-password")
	wantLines(created + `zankv namespace set billing "";`)
}
