package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
)

// TestToolsAgree names one cluster to every tool by --nodes and --namespace, and by the earlier spellings.
func TestToolsAgree(t *testing.T) {
	t.Parallel()
	driver := "127.0.0.1:" + freePort(t)
	l := newLocal(t, dataDir(t), 1, 1, "--driver-port", port(driver))
	must(t, "start", l.Start(bounded(t)))
	fill := strings.NewReplacer("NODE", l.Addr(processes.GRPCPort, 0), "DRIVER", driver, "DIR", t.TempDir(),
		"ETCD", l.Addr(processes.EtcdPort, 0), "OWN", l.Addr(processes.NamespacePort, 0))
	run := func(line string) (output string, code int) {
		words := strings.Fields(fill.Replace(line))
		if words[0] != "redis-cli" {
			words[0] = filepath.Join(filepath.Dir(built.Zankv), words[0])
		}
		out, errs, code := program(t, words[0], words[1:]...)
		return out + errs, code
	}

	// The command that create prints reaches the new namespace.
	for _, create := range []string{
		"zankv namespace create --nodes NODE --namespace shop --replicas 1 --partitions 1",
		"placedriver ctl namespace create --nodes NODE --namespace copy --replicas 1 --partitions 2 --wait",
	} {
		out, code := run(create)
		connect := regexp.MustCompile(`redis-cli .*`).FindString(out)
		if code != 0 || connect == "" {
			t.Fatalf("%s: exit code %d\n%s", create, code, out)
		}
		if out, _ := run(connect + " incr visits"); !strings.HasPrefix(out, "1\n") {
			t.Errorf("%s: %s", connect, out)
		}
	}
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"zankv namespace list --nodes NODE", 0, `\ncopy +2 +1 +shared port\ndefault +1 +1 +OWN\nshop +1 `},
		{"zankv namespace list --etcd ETCD --cluster-id local --json", 0, `^\[{"name":"copy","partitions":2,`},
		{"zankv namespace list --etcd ETCD --cluster-id other", 1, `knows no cluster other`},
		{"zankv namespace list --etcd ETCD --nodes NODE", 1, `either --nodes, or --etcd`},
		{"zankv namespace set --etcd ETCD --cluster-id local --name shop --read-mode quorum", 0, `shop: read mode`},
		{"placedriver ctl partition list --nodes NODE --namespace shop", 0, `shop-0`},
		{"placedriver ctl partition list --driver DRIVER --namespace shop", 0, `shop-0`},
		{"placedriver ctl health --nodes NODE --driver DRIVER", 2, `either --nodes or --driver`},
		{"placedriver ctl namespace set shop --namespace copy --nodes NODE --replicas 1", 2, `got 1 arguments, want 0`},
		{"zankv-cdc tail --nodes NODE --namespace shop", 0, `"key":"visits"`},
		{"zankv-repair conflicts list --nodes NODE --namespace shop", 0, `0 conflicts in namespace shop`},
		{"zankv-repair conflicts list --cluster NODE --namespace shop", 0, `0 conflicts in namespace shop`},
		{"zankv-repair status --nodes NODE", 0, `local +open`},
		{"backup --nodes NODE --namespace shop --data-dir DIR/new", 0, `1 key`},
		{"backup -lookup DRIVER -ns shop -data_dir DIR/old", 0, `1 key`},
		{"restore --nodes NODE --namespace copy --data DIR/old", 0, `1 key restored into copy`},
		{"restore -lookup NODE -ns default -data DIR/new", 0, `1 key restored into default`},
		{"zankv-repair close --nodes NODE --namespace shop", 0, `can't write to namespace shop`},
		{"zankv version", 0, `^zankv version 1\.`},
		{"restore version", 0, `^restore version 1\.`},
		{"zankv help", 0, `COMMANDS:\n +local `},
		{"zankv-cdc help changefeed pause", 0, `zankv-cdc changefeed pause - `},
		{"zankv local --port-offset 60000", 1, `--port-offset 60000 moves --redis-port to 72381`},
	} {
		if out, code := run(c.line); code != c.code || !regexp.MustCompile(fill.Replace(c.want)).MatchString(out) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s", c.line, code, c.code, c.want, out)
		}
	}
}

func TestLocalWithOneNodeNeedsNoReplicas(t *testing.T) {
	t.Parallel()
	line := []string{"local", "--nodes", "1", "--data-dir", dataDir(t)}
	for _, name := range []string{"etcd", "redis", "http", "grpc", "raft", "namespace", "cluster", "driver"} {
		line = append(line, "--"+name+"-port", freePort(t))
	}
	p := processes.New("local", filepath.Join(t.TempDir(), "log"), built.Zankv, line...)
	t.Cleanup(p.Kill)
	must(t, "start", p.StartUntil(bounded(t), "ready: Redis clients"))
}
