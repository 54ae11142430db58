package transport

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport/rsynctest"
)

// rsyncDaemon serves a folder as module "files".
func rsyncDaemon(t *testing.T, root string) (port int, stop func()) {
	t.Helper()
	return rsynctest.Serve(t, map[string]string{"files": root})
}

// rsyncing makes a node use rsync, with a daemon on this port.
func rsyncing(port int, module, root string) func(*Options, *testNode) {
	return func(o *Options, _ *testNode) { o.Rsync = &Rsync{Port: port, Module: module, Root: root} }
}

func TestSnapshotByRsync(t *testing.T) {
	dir := writeFiles(t, oddSizes...)
	root := filepath.Dir(dir)
	port, _ := rsyncDaemon(t, root)
	n, parent := newTestNet(), t.TempDir()
	b := startNode(t, n, 2, func(o *Options, node *testNode) {
		receiving(parent)(o, node)
		rsyncing(port, "files", root)(o, node)
	})
	a := startNode(t, n, 1, rsyncing(port, "files", root))
	if err := a.SendSnapshot(t.Context(), 2, testHeader, dir); err != nil {
		t.Fatal(err)
	}
	checkSameFiles(t, dir, await(t, b.finished, "snapshot"))
	if got := b.Metrics().SnapshotReceivedBytes; got != 0 {
		t.Errorf("%d bytes came over the connection, want all by rsync\n%s", got, b.logs)
	}
}

func TestRsyncOff(t *testing.T) {
	dir := writeFiles(t, 10, 20)
	root := filepath.Dir(dir)
	port, _ := rsyncDaemon(t, root)
	for _, off := range []NodeID{1, 2} {
		configure := func(o *Options, node *testNode) {
			receiving(t.TempDir())(o, node)
			rsyncing(port, "files", root)(o, node)
			o.Rsync.Off = func() bool { return o.Self == off }
		}
		n := newTestNet()
		b, a := startNode(t, n, 2, configure), startNode(t, n, 1, configure)
		if err := a.SendSnapshot(t.Context(), 2, testHeader, dir); err != nil {
			t.Fatal(err)
		}
		checkSameFiles(t, dir, await(t, b.finished, "snapshot"))
		if b.Metrics().SnapshotReceivedBytes == 0 {
			t.Errorf("rsync has fetched the files, though it is off on node %d", off)
		}
	}
}

// TestRsyncFails checks that a snapshot arrives in spite of a wrong configuration, and that the
// log says what is wrong.
func TestRsyncFails(t *testing.T) {
	dir := writeFiles(t, 10, 20)
	root := filepath.Dir(dir)
	port, _ := rsyncDaemon(t, root)
	closed, stop := rsyncDaemon(t, root)
	stop()
	for name, c := range map[string]struct {
		source func(*Options, *testNode)
		path   string
		want   string
	}{
		"no daemon":    {rsyncing(closed, "files", root), os.Getenv("PATH"), "does an rsync daemon run there"},
		"wrong module": {rsyncing(port, "file", root), os.Getenv("PATH"), "Unknown module 'file'"},
		"wrong folder": {rsyncing(port, "files", filepath.Dir(root)), os.Getenv("PATH"), "is the module's path that node's data_dir"},
		"no program":   {rsyncing(port, "files", root), t.TempDir(), "install the program rsync"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("PATH", c.path)
			n, parent := newTestNet(), t.TempDir()
			b := startNode(t, n, 2, func(o *Options, node *testNode) { receiving(parent)(o, node); c.source(o, node) })
			a := startNode(t, n, 1, c.source)
			if err := a.SendSnapshot(t.Context(), 2, testHeader, dir); err != nil {
				t.Fatal(err)
			}
			checkSameFiles(t, dir, await(t, b.finished, "snapshot"))
			if log := b.logs.String(); !strings.Contains(log, c.want) {
				t.Errorf("the log doesn't say %q:\n%s", c.want, log)
			}
		})
	}
}

// TestRsyncSourceIsPlain checks that nothing but a folder below a module gets into rsync's
// arguments.
func TestRsyncSourceIsPlain(t *testing.T) {
	for _, s := range []rsyncSource{
		{1, "m", "../x"}, {1, "m", "/x"}, {1, "m", "a/*"}, {1, "m", "a b"}, {1, "m", ""}, {1, "m/n", "a"}, {1, "-m", "a"}, {1, "", "a"}, {1, "m", "-a"},
	} {
		if url, err := s.url("127.0.0.1"); err == nil {
			t.Errorf("module %q, path %q: %s", s.module, s.path, url)
		}
	}
	if url, err := (&rsyncSource{873, "zanredisdb", "default-0/out-1"}).url("::1"); err != nil || url != "rsync://[::1]:873/zanredisdb/default-0/out-1/" {
		t.Errorf("%s, %v", url, err)
	}
}

// TestRsyncGoesOn lifts a limit under which rsync would need a minute. It is started again with
// the new one, and keeps what it has.
func TestRsyncGoesOn(t *testing.T) {
	dir := writeFiles(t, 32<<20)
	root := filepath.Dir(dir)
	port, _ := rsyncDaemon(t, root)
	n, parent := newTestNet(), t.TempDir()
	b := startNode(t, n, 2, func(o *Options, node *testNode) {
		receiving(parent)(o, node)
		rsyncing(port, "files", root)(o, node)
		o.SnapshotRate = 512 << 10
	})
	a := startNode(t, n, 1, rsyncing(port, "files", root))
	ended := make(chan error, 1)
	go func() { ended <- a.SendSnapshot(t.Context(), 2, testHeader, dir) }()
	testkit.Eventually(t, "the first bytes", func() bool { return bytesIn(filepath.Join(parent, "receiving-1")) > 0 || len(ended) > 0 })
	if len(ended) > 0 {
		t.Fatalf("ended under the limit: %v", <-ended)
	}
	b.SetSnapshotRate(0)
	if err := await(t, ended, "end of the transfer"); err != nil {
		t.Fatal(err)
	}
	checkSameFiles(t, dir, await(t, b.finished, "snapshot"))
	if got := b.Metrics().SnapshotReceivedBytes; got != 0 {
		t.Errorf("%d bytes came over the connection, want all by rsync\n%s", got, b.logs)
	}
}
