package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// firstNode is a data node with a configuration as a newcomer writes it.
type firstNode struct {
	dir, etcd, web string
	ports          string
}

func newFirstNode(t *testing.T) *firstNode {
	n := &firstNode{dir: t.TempDir(), etcd: "127.0.0.1:" + freePort(t), web: freePort(t)}
	n.ports = fmt.Sprintf(`"redis_api_port":%s,"http_api_port":%s,"grpc_api_port":%s,"local_raft_addr":"127.0.0.1:%s"`,
		freePort(t), n.web, freePort(t), freePort(t))
	return n
}

func (n *firstNode) config(t *testing.T, broadcast string) string {
	file := filepath.Join(n.dir, "node.json")
	text := fmt.Sprintf(`{"cluster_id":"a","etcd_cluster_addresses":%q,"data_dir":%q,"broadcast_address":%q,`+
		`"bind":["127.0.0.1"],%s}`, n.etcd, filepath.Join(n.dir, "node"), broadcast, n.ports)
	must(t, "the configuration", os.WriteFile(file, []byte(text), 0o600))
	return file
}

func (n *firstNode) start(t *testing.T, until, path string, args ...string) *processes.Process {
	p := processes.New(filepath.Base(path), filepath.Join(t.TempDir(), "log"), path, args...)
	t.Cleanup(p.Kill)
	showLogs(t, p.LogTail)
	must(t, "start", p.StartUntil(bounded(t), until))
	return p
}

func (n *firstNode) startEtcd(t *testing.T) {
	n.start(t, "ready", built.Zankv, "etcd", "--data-dir", filepath.Join(n.dir, "etcd"), "--client-port", port(n.etcd))
}

func (n *firstNode) awaitPing(t *testing.T, want string) {
	testkit.Await(t, "/ping", func() error {
		r, err := http.Get("http://127.0.0.1:" + n.web + "/ping")
		if err != nil {
			return err
		}
		defer r.Body.Close()
		if got, _ := io.ReadAll(r.Body); r.StatusCode != http.StatusOK || !strings.HasPrefix(string(got), want) {
			return fmt.Errorf("got %s %q, want %q", r.Status, got, want)
		}
		return nil
	})
}

//zankv:test system
func TestNewNodeWaitsForEtcd(t *testing.T) {
	t.Parallel()
	n := newFirstNode(t)
	n.start(t, n.etcd, built.Zankv, "--config", n.config(t, "127.0.0.1"))
	n.awaitPing(t, "not ready: this new node waits for its id from etcd")
	n.startEtcd(t)
	n.awaitPing(t, "OK")
}

// A new node or driver refuses to announce all addresses. In a cluster that has run, both only warn.
//
//zankv:test system
func TestBroadcastOfAllAddresses(t *testing.T) {
	t.Parallel()
	const said = "broadcast_address 0.0.0.0 leads every other process to its own machine"
	n := newFirstNode(t)
	n.startEtcd(t)
	node := []string{"--config", n.config(t, "0.0.0.0")}
	driver := []string{
		"--cluster-id", "a", "--cluster-leadership-addresses", n.etcd, "--broadcast-address", "0.0.0.0",
		"--http-address", "127.0.0.1:" + freePort(t),
	}
	for path, args := range map[string][]string{built.Zankv: node, built.Driver: driver} {
		if _, errs, code := program(t, path, args...); code == 0 || !strings.Contains(errs, said) {
			t.Errorf("%s: exit code %d\n%s", path, code, errs)
		}
	}
	first := n.start(t, "node started", built.Zankv, "--config", n.config(t, "127.0.0.1"))
	n.awaitPing(t, "OK")
	running := []*processes.Process{n.start(t, "placement driver started", built.Driver, driver...)}
	must(t, "stop", first.Stop(bounded(t)))
	for _, p := range append(running, n.start(t, "node started", built.Zankv, "--config", n.config(t, "0.0.0.0"))) {
		must(t, "its warning", p.AwaitOutput(bounded(t), said))
	}
}

// The first screen names each node by the id that the tools take, and no line of the log has a key twice.
//
//zankv:test system
func TestLocalNamesNodesByID(t *testing.T) {
	t.Parallel()
	driver := freePort(t)
	l := newLocal(t, dataDir(t), 3, 1, "--driver-port", driver)
	must(t, "start", l.Start(bounded(t)))
	out, err := l.Output()
	must(t, "its output", err)
	listed := succeeds(t, built.Driver, "ctl", "node", "list", "--driver", "127.0.0.1:"+driver)
	nodes := regexp.MustCompile(`(?m)^  node (\d+): `).FindAllStringSubmatch(out, -1)
	writers := regexp.MustCompile(` self=(\d+)`).FindAllStringSubmatch(out, -1)
	for _, m := range slices.Concat(nodes, writers) {
		if !regexp.MustCompile(`(?m)^ *` + m[1] + ` `).MatchString(listed) {
			t.Errorf("ctl doesn't know node %s:\n%s%s", m[1], listed, out)
		}
	}
	if len(nodes) != 3 || len(writers) == 0 {
		t.Errorf("the output lists %d nodes, and has %d lines of theirs:\n%s", len(nodes), len(writers), out)
	}
	quoted, key := regexp.MustCompile(`"(\\.|[^"\\])*"`), regexp.MustCompile(` \w+=`)
	for line := range strings.Lines(out) {
		line = quoted.ReplaceAllString(line, "")
		for _, k := range key.FindAllString(line, -1) {
			if strings.Count(line, k) > 1 {
				t.Errorf("%q is twice in %s", k, line)
			}
		}
	}
}
