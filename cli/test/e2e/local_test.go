package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
)

// startLocal starts a `zankv local` with its data in dir, and waits until it reports that it is ready.
func startLocal(t *testing.T, dir string, nodes, partitions int) *processes.Local {
	t.Helper()
	l := newLocal(t, dir, nodes, partitions)
	must(t, "start", l.Start(bounded(t)))
	return l
}

func newLocal(t *testing.T, dir string, nodes, partitions int, flags ...string) *processes.Local {
	t.Helper()
	l, err := processes.NewLocal(processes.LocalOptions{
		Zankv: built.Zankv, Dir: dir, LogFile: filepath.Join(t.TempDir(), "log"),
		Nodes: nodes, Replicas: nodes, Partitions: partitions, Flags: flags,
	})
	must(t, "ports", err)
	t.Cleanup(l.Kill)
	showLogs(t, l.LogTail)
	return l
}

// dataDir returns a directory that doesn't exist yet.
func dataDir(t *testing.T) string { return filepath.Join(t.TempDir(), "data") }

// failsToStart checks that a `zankv local` exits with 1, and returns its output and its error.
func failsToStart(t *testing.T, l *processes.Local) (stdout, stderr string) {
	t.Helper()
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	must(t, "a file", err)
	defer out.Close()
	l.Stdout = out
	must(t, "start", l.Process.Start())
	err = l.Wait(bounded(t))
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 1 {
		t.Errorf("it ends with %v, want exit code 1", err)
	}
	printed, err := os.ReadFile(out.Name())
	must(t, "output", err)
	stderr, err = l.Output()
	must(t, "log", err)
	return string(printed), stderr
}

// TestLocalSaysWhatToTry checks that the output names all addresses, that each of them answers, and
// that the suggested commands work as printed.
func TestLocalSaysWhatToTry(t *testing.T) {
	t.Parallel()
	const nodes = 3
	driver := freePort(t)
	l := newLocal(t, dataDir(t), nodes, 4, "--driver-port", driver)
	must(t, "start", l.Start(bounded(t)))
	out, err := l.Output()
	must(t, "log", err)
	first := l.Port(processes.NamespacePort, 0)
	_, ready, _ := strings.Cut(out, "ready: ")
	if want := "Redis clients " + l.Addr(processes.NamespacePort, 0); !strings.HasPrefix(ready, want) {
		t.Errorf("the output doesn't begin with %q:\n%s", want, out)
	}
	want := []string{
		"ready: etcd " + l.Addr(processes.EtcdPort, 0), "web console http://127.0.0.1:" + driver + "/\n",
		"CROSSSLOT", "--partitions 1",
	}
	for i := range nodes {
		want = append(want, fmt.Sprintf(": redis %s  http %s  grpc %s  namespace default on %s  cluster port %s",
			l.Addr(processes.RedisPort, i), l.Addr(processes.HTTPPort, i), l.Addr(processes.GRPCPort, i),
			l.Addr(processes.NamespacePort, i), l.Addr(processes.ClusterPort, i)))
	}
	for _, w := range append(want, fmt.Sprintf("redis-cli -p %d set greeting hello", first)) {
		if !strings.Contains(out, w) {
			t.Errorf("the output lacks %q:\n%s", w, out)
		}
	}
	tryHints(t, out)
	for i := range nodes {
		bound, shared := l.Addr(processes.NamespacePort, i), l.Addr(processes.RedisPort, i)
		if got := succeeds(t, "redis-cli", "-p", port(bound), "get", "greeting"); got != "hello\n" {
			t.Errorf("node %d: get greeting: %q", i, got)
		}
		if got := httpGet(t, "http://"+l.Addr(processes.HTTPPort, i)+"/ping", 200); got != "OK" {
			t.Errorf("node %d: ping: %q", i, got)
		}
		if got := plain(t, shared).Get(t.Context(), "default:greeting:x").Err(); got == nil || got.Error() != "redis: nil" {
			t.Errorf("node %d: a key that isn't there on the shared port: %v", i, got)
		}
	}
}

// TestLocalComesBack checks that all acknowledged writes are there after a restart, however the
// process ended.
func TestLocalComesBack(t *testing.T) {
	t.Parallel()
	l := startLocal(t, dataDir(t), 3, 2)
	written := map[string]string{}
	for life, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGKILL} {
		c := plain(t, l.Addr(processes.NamespacePort, life))
		for i := range 50 {
			key, value := fmt.Sprintf("life%d:%d", life, i), fmt.Sprint(sig, i)
			must(t, "SET", c.Set(t.Context(), key, value, 0).Err())
			written[key] = value
		}
		if sig == syscall.SIGKILL {
			l.Kill()
		} else {
			l.Signal(sig)
			must(t, fmt.Sprint("the end after ", sig), l.Wait(bounded(t)))
		}
		must(t, "start", l.Start(bounded(t)))
		again := plain(t, l.Addr(processes.NamespacePort, 2-life))
		for key, want := range written {
			if got, err := again.Get(t.Context(), key).Result(); err != nil || got != want {
				t.Fatalf("after %v: GET %s: %q, %v; want %q", sig, key, got, err, want)
			}
		}
		if got, err := again.DBSize(t.Context()).Result(); err != nil || got != int64(len(written)) {
			t.Fatalf("after %v: DBSIZE %d, %v; want %d", sig, got, err, len(written))
		}
	}
}

func TestLocalWarnsOfFlagsThatItIgnores(t *testing.T) {
	t.Parallel()
	dir := dataDir(t)
	for _, partitions := range []int{1, 4} {
		l := startLocal(t, dir, 1, partitions)
		out, err := l.Output()
		must(t, "its output", errors.Join(err, l.Stop(bounded(t))))
		if strings.Count(out, "is ignored") != partitions/4 || partitions == 4 && !strings.Contains(out, "--partitions=4 is") {
			t.Errorf("--partitions %d:\n%s", partitions, out)
		}
	}
}

// TestLocalDataIsOneProcesses checks that a second process on the same folder, which would destroy
// the data, fails with an error and changes nothing.
func TestLocalDataIsOneProcesses(t *testing.T) {
	t.Parallel()
	dir := dataDir(t)
	l := startLocal(t, dir, 1, 1)
	c := plain(t, l.Addr(processes.NamespacePort, 0))
	must(t, "SET", c.Set(t.Context(), "k", "v", 0).Err())
	out, errs := failsToStart(t, newLocal(t, dir, 1, 1))
	if !strings.Contains(errs, dir) || !strings.Contains(errs, "another process") {
		t.Errorf("a second process on %s: want an error that names the folder and another process\n%s%s", dir, out, errs)
	}
	if strings.Contains(out, "ready") {
		t.Errorf("the second process says that it's ready: %s", out)
	}
	if got, err := c.Get(t.Context(), "k").Result(); err != nil || got != "v" {
		t.Errorf("the first one, afterwards: GET: %q, %v", got, err)
	}
	taken := port(l.Addr(processes.RedisPort, 0))
	_, ofPort := failsToStart(t, newLocal(t, dataDir(t), 1, 1, "--redis-port", taken))
	if !strings.Contains(ofPort, taken) {
		t.Errorf("a port that is taken: want an error that names %s\n%s", taken, ofPort)
	}
	_, ofEtcd := failsToStart(t, newLocal(t, dataDir(t), 1, 1, "--etcd-port", taken))
	for _, errs := range []string{errs, ofPort, ofEtcd} {
		if !strings.Contains(errs, "--port-offset") {
			t.Errorf("the error doesn't say how to start a second cluster:\n%s", errs)
		}
	}
}
