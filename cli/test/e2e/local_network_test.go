package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// apart runs a test again in a network namespace of its own, where the default ports are free. There it
// returns a network with one more host, and otherwise nil.
func apart(t *testing.T) *processes.Network {
	t.Helper()
	if inside, err := processes.Apart("^"+t.Name()+"$", t.Output()); !inside {
		must(t, "apart", err)
		return nil
	}
	n, err := processes.NewNetwork(1)
	must(t, "network", err)
	t.Cleanup(func() { must(t, "close the network", n.Close()) })
	return n
}

// startOnDefaultPorts starts zankv local, and returns what it has printed. The test must be apart.
func startOnDefaultPorts(t *testing.T, dir string, flags ...string) (*processes.Process, string) {
	t.Helper()
	p := background(t, built.Zankv, append([]string{"local", "--data-dir", dir}, flags...)...)
	must(t, "start", p.AwaitOutput(bounded(t), " ctl partition list"))
	out, err := p.Output()
	must(t, "output", err)
	return p, out
}

// tryHints runs the commands that zankv local has printed, behind the words in wrapper.
func tryHints(t *testing.T, out string, wrapper ...string) {
	t.Helper()
	_, hints, _ := strings.Cut(out, "try:\n")
	for i, want := range []string{"OK", "greeting", "default-0"} {
		line := slices.Concat(wrapper, []string{"sh", "-c", strings.Split(hints, "\n")[i]})
		if got := succeeds(t, line[0], line[1:]...); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}

// TestLocalForOtherHosts starts one directory with other addresses each time, as a container's volume is.
func TestLocalForOtherHosts(t *testing.T) {
	t.Parallel()
	n := apart(t)
	if n == nil {
		return
	}
	remote := func(words ...string) string {
		line := slices.Concat(n.Inside(0), words)
		out, errs, _ := program(t, line[0], line[1:]...)
		return out + errs
	}
	get := func(port string) string {
		return remote("redis-cli", "-h", processes.Home, "-p", port, "get", "greeting")
	}
	dir := filepath.Join(t.TempDir(), "data")

	p, out := startOnDefaultPorts(t, dir, "--partitions", "1", "--host", "0.0.0.0", "--allow", "none")
	tryHints(t, out)
	testkit.Eventually(t, "a refusal for the other host", func() bool { return strings.Contains(get("16379"), "DENIED") })
	if !strings.Contains(out, "they need --advertise") {
		t.Errorf("the output doesn't mention --advertise:\n%s", out)
	}
	must(t, "stop", p.Stop(bounded(t)))

	p, out = startOnDefaultPorts(t, dir, "--host", "0.0.0.0", "--advertise", processes.Home)
	if got := get("16399"); got != "hello\n" {
		t.Errorf("GET from the other host: %q", got)
	}
	tryHints(t, out, n.Inside(0)...)
	if got := get("2379"); !strings.Contains(got, "Connection refused") {
		t.Errorf("etcd from the other host: %q", got)
	}
	if !strings.Contains(out, "without a password. They are operators, too") || strings.Contains(out, "CROSSSLOT") {
		t.Errorf("want a warning, and no note about partitions, because the directory has one:\n%s", out)
	}
	must(t, "stop", p.Stop(bounded(t)))

	_, out = startOnDefaultPorts(t, dir, "--host", processes.Home, "--tls")
	tryHints(t, out, n.Inside(0)...)
	if want := "web console https://" + processes.Home + ":18001/\n"; !strings.Contains(out, want) {
		t.Errorf("the output lacks %q:\n%s", want, out)
	}

	for flags, want := range map[string]string{
		"--host 0.0.0.0 --advertise 10.99.0.77": "want an address or a name of this machine",
		"--host 0.0.0.0 --advertise 0.0.0.0":    "want one address at which the cluster listens",
		"--advertise " + processes.Home:         "it listens on 127.0.0.1",
		"--allow everybody":                     `allow: "everybody"`,
		"--allow=":                              "--allow is empty",
	} {
		args := append([]string{"local", "--data-dir", dataDir(t)}, strings.Fields(flags)...)
		if _, said, code := program(t, built.Zankv, args...); code != 1 || !strings.Contains(said, want) {
			t.Errorf("%s: exit code %d, %q; want %q", flags, code, said, want)
		}
	}
}

// TestToolsFindALocalCluster runs the tools without addresses.
func TestToolsFindALocalCluster(t *testing.T) {
	t.Parallel()
	if apart(t) == nil {
		return
	}
	p, _ := startOnDefaultPorts(t, dataDir(t), "--nodes", "1", "--replicas", "1")
	client, backup := plain(t, "127.0.0.1:16379"), t.TempDir()
	must(t, "SET", client.Set(t.Context(), "greeting", "hello", 0).Err())
	check := func(wantCode int, want, path, line string) {
		t.Helper()
		out, errs, code := program(t, path, strings.Fields(line)...)
		if code != wantCode || !strings.Contains(out+errs, want) {
			t.Errorf("%s %s: exit code %d, want %d and %q:\n%s%s", path, line, code, wantCode, want, out, errs)
		}
	}
	check(0, "greeting", built.CDC, "tail")
	check(0, "hello", built.CDC, "history greeting")
	check(0, "default", built.CDC, "verify --partition all")
	check(0, "changefeeds", built.CDC, "changefeed list --json")
	check(0, "", built.CDC, "consumers list")
	check(0, "local", built.Repair, "status")
	check(0, "", built.Repair, "conflicts list")
	check(0, "default", built.Driver, "ctl namespace list")
	check(0, "element", built.Zankv, "namespace set --name default --conflict-policy element")
	check(0, "1 key", built.Backup, "-data_dir "+backup)
	must(t, "DEL", client.Del(t.Context(), "greeting").Err())
	check(0, "1 key", built.Restore, "-data "+backup)

	check(2, "SOURCE is missing", built.CDC, "verify")
	check(2, "--nodes is missing", built.Repair, "close")
	check(1, "--etcd needs --cluster-id", built.Zankv, "namespace set --etcd 127.0.0.1:2379 --name default --replicas 1")
	p.Kill()
	startOnDefaultPorts(t, dataDir(t), "--nodes", "1", "--replicas", "1", "--cluster-id", "dc-a")
	check(2, "to restore into cluster dc-a", built.Restore, "-data "+backup)
}
