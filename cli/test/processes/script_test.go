package processes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// script runs deployments/local/cluster.sh with more variables, and returns its output.
func script(env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience) // it runs in cleanups, too
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join("..", "..", "..", "deployments", "local", "cluster.sh"), args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func pidOf(t *testing.T, dir, name string) int {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, name, "pid"))
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

// start brings up a cluster, and restarts a node that has died. stop ends everything, and the next
// start finds the data again.
func TestClusterScript(t *testing.T) {
	t.Parallel()
	bin, err := Build(false)
	if err != nil {
		t.Fatal(err)
	}
	env := []string{"ZANKV=" + bin.Zankv, "PATH=" + slowPath(t)}
	dir := filepath.Join(t.TempDir(), "cluster")
	base := freeBase(t)
	start := []string{"start", "--dir", dir}
	for i, port := range []string{"etcd", "redis", "http", "grpc", "raft", "namespace", "cluster", "driver"} {
		start = append(start, "--"+port+"-port", strconv.Itoa(base+30*i))
	}
	t.Cleanup(func() { _, _ = script(env, "stop", "--dir", dir) })
	run := func(want bool, args ...string) string {
		t.Helper()
		out, err := script(env, args...)
		if (err == nil) != want {
			t.Fatalf("cluster.sh %s: %v, want success: %v\n%s", strings.Join(args, " "), err, want, out)
		}
		return out
	}
	if out := run(true, start...); !strings.Contains(out, "ready: redis-cli -p "+strconv.Itoa(base+150)) {
		t.Fatalf("start says %s", out)
	}
	run(true, "status", "--dir", dir)
	listsNodes := func(port int) {
		t.Helper()
		testkit.Await(t, "the driver's list of nodes", func() error {
			out, err := Output(t.Context(), bin.Driver, "ctl", "node", "list", "--driver", local(port))
			if err == nil && strings.Count(out, "127.0.0.1") != 3 {
				err = fmt.Errorf("want three nodes:\n%s", out)
			}
			return err
		})
	}
	listsNodes(base + 210)
	node := pidOf(t, dir, "node1")
	if err := syscall.Kill(node, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the end of node1", func() bool {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", node)) // empty or missing when it has ended
		return len(line) == 0
	})
	if out := run(false, "status", "--dir", dir); !strings.Contains(out, "node1: not running") {
		t.Fatalf("status says %s", out)
	}
	etcd := pidOf(t, dir, "etcd")
	run(true, "start", "--dir", dir)
	if pidOf(t, dir, "node1") == node || pidOf(t, dir, "etcd") != etcd {
		t.Fatal("start didn't start just what was missing")
	}
	run(false, "start", "--dir", dir, "--partitions", "8") // the number of partitions can't change
	run(true, "stop", "--dir", dir)
	if out := run(false, "status", "--dir", dir); strings.Contains(out, "pid") {
		t.Fatalf("after stop, status says %s", out)
	}
	withoutDriver(t, dir)
	run(true, "start", "--dir", dir, "--driver-port", strconv.Itoa(base+211))
	listsNodes(base + 211)
	run(true, "stop", "--dir", dir)
	run(false, "start", "--dir", dir, "--no-such-option", "1")
	run(false, "restart")
}

// withoutDriver makes a directory look like one of the script before it started a placement driver.
func withoutDriver(t *testing.T, dir string) {
	t.Helper()
	file := filepath.Join(dir, "settings")
	settings, err := os.ReadFile(file)
	mustDo(t, "settings", err)
	old, _, _ := strings.Cut(string(settings), "driver_port=")
	mustDo(t, "settings", os.WriteFile(file, []byte(old), 0o600))
	mustDo(t, "remove", os.RemoveAll(filepath.Join(dir, "placedriver")))
}

// slowPath returns a PATH with which the script's processes take a while until they show their
// arguments, as on a busy machine.
func slowPath(t *testing.T) string {
	t.Helper()
	real, err := exec.LookPath("setsid")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	slow := "#!/bin/sh\nLINE=\"$*\" exec sh -c 'sleep 0.3; exec " + real + " $LINE'\n"
	if err := os.WriteFile(filepath.Join(dir, "setsid"), []byte(slow), 0o755); err != nil {
		t.Fatal(err)
	}
	return dir + string(os.PathListSeparator) + os.Getenv("PATH")
}

// freeBase returns the first port for the script such that all ports it uses are free: eight kinds,
// thirty apart, and nodes ten apart.
func freeBase(t *testing.T) int {
	t.Helper()
	base, err := freeport.Range(8 * 30)
	if err != nil {
		t.Fatal(err)
	}
	return base
}
