package datanode

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/meta"
	metaadmin "github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/wal"
)

// refused opens a node on a folder that it must refuse, and returns the error.
func (c *testCluster) refused(dir string) error {
	c.t.Helper()
	l := Listeners{Redis: c.listen(), HTTP: c.listen(), GRPC: c.listen(), Raft: c.listen()}
	for _, ln := range []io.Closer{l.Redis, l.HTTP, l.GRPC, l.Raft} {
		defer ln.Close()
	}
	node, err := Open(c.t.Context(), Options{
		ClusterID: "dc-a", DataDir: dir, Advertise: "127.0.0.1", Listeners: l, Meta: c.store, Logger: slog.New(slog.DiscardHandler),
		Dial: c.dial, LogSegmentBytes: segmentBytes,
		OpenEngine: func(dir string) (engine.Engine, error) { return mem.Open(dir, mem.Options{}) },
	})
	if err == nil {
		must(c.t, node.Close())
		c.t.Fatal("it starts")
	}
	return err
}

// TestNodeThatLostItsLog checks that a node whose log's directory is empty, like a disk that isn't
// mounted, doesn't start, with or without the bound file, and says what to do. After that the node
// recovers the lost entries from the others, and is an ordinary member again.
func TestNodeThatLostItsLog(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 2, 3, 0)
		c.fill(c.nodes[0], 0, 50)
		lost := c.nodes[2]
		dir := lost.opts.DataDir
		lost.end(t)
		c.fill(c.nodes[0], 50, 60)
		bound := filepath.Join(dir, "wal.bound")
		must(t, os.RemoveAll(filepath.Join(dir, "wal")))
		marker := filepath.Join(dir, "rejoin")
		for _, bounded := range []bool{true, false} {
			if !bounded {
				must(t, os.Remove(bound))
			}
			must(t, os.Mkdir(filepath.Join(dir, "wal"), 0o755))
			err := c.refused(dir)
			if !errors.Is(err, wal.ErrLost) || !strings.Contains(err.Error(), filepath.Join(dir, "wal")) || !strings.Contains(err.Error(), marker) {
				t.Fatalf("%v, want an error that names the log and the file %s", err, marker)
			}
			must(t, os.RemoveAll(filepath.Join(dir, "wal")))
		}
		must(t, os.RemoveAll(filepath.Join(dir, "default-1")))
		must(t, os.WriteFile(marker, nil, 0o600))
		c.nodes[2] = c.start(dir, false)
		eventuallyHas(t, "the folder", func() string {
			must(t, c.nodes[2].keeper.Rebuilds.MaybeRejoined())
			_, err := os.Stat(marker)
			return fmt.Sprint(err)
		}, "no such file")
		eventuallyHas(t, "/metrics", func() string { return get(t, c.nodes[2], "/metrics") }, `zankv_replica_lost_history{partition="default-0"} 0`)
		c.nodes[0].end(t) // from now on every quorum needs the node that lost its log
		eventuallyHas(t, "SET", func() string { return ask(t, c.nodes[2], "SET", "default:t:after", "x") }, "+OK")
		if got := ask(t, c.nodes[2], "GET", "default:t:55"); got != "55" {
			t.Errorf("GET: %q, want 55", got)
		}
	})
}

// TestNodeThatLostAFolder checks that the only replica of a partition isn't created again, empty, when
// its folder is gone. The node serves its other partitions.
func TestNodeThatLostAFolder(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 2, 1, 0)
		c.fill(c.nodes[0], 0, 50)
		dir := c.nodes[0].opts.DataDir
		c.nodes[0].end(t)
		must(t, os.RemoveAll(filepath.Join(dir, "default-1")))
		c.nodes[0] = c.start(dir, false)
		<-c.nodes[0].table.Placed
		if here := c.nodes[0].table.Lookup("default"); here.Replicas[0].Load() == nil || here.Replicas[1].Load() != nil {
			t.Fatal("want partition 0 open, and 1 not")
		}
		c.reports(c.nodes[0], " rebuild-stuck ")
		if datadir.HasFile(dir, "default-1") {
			t.Error("the folder was created")
		}
	})
}

// TestOnlyReplicaWithADamagedBound checks that the node keeps its log, and names the small remedy.
func TestOnlyReplicaWithADamagedBound(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		dir := c.nodes[0].opts.DataDir
		c.nodes[0].end(t)
		content, err := os.ReadFile(filepath.Join(dir, datadir.BoundFile))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(dir, datadir.BoundFile), content[1:], 0o600))
		if err := c.refused(dir); !strings.Contains(err.Error(), "remove the file") || datadir.HasFile(dir, datadir.RejoinFile) {
			t.Errorf("%v, want the bound's own remedy, and no file %s", err, datadir.RejoinFile)
		}
	})
}

// TestNewNamespaceAfterRejoining checks that two of three nodes that have rejoined, one after the other,
// found a later namespace as usual.
func TestNewNamespaceAfterRejoining(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 3, 0)
		for i := range 2 {
			dir := c.nodes[i].opts.DataDir
			c.nodes[i].end(t)
			must(t, os.RemoveAll(filepath.Join(dir, datadir.LogFolder)))
			c.nodes[i] = c.start(dir, false)
			testkit.Eventually(t, "the node has rejoined", func() bool {
				must(t, c.nodes[i].keeper.Rebuilds.MaybeRejoined())
				return !datadir.HasFile(dir, datadir.RejoinFile)
			})
		}
		ns := meta.DefaultNamespace()
		ns.Name, ns.Partitions, ns.Replicas = "later", 1, 3
		_, err := metaadmin.CreateNamespace(t.Context(), c.store, metaadmin.CreateOptions{Namespace: ns, MinNodes: 3})
		must(t, err)
		eventuallyHas(t, "SET", func() string { return ask(t, c.nodes[0], "SET", "later:t:a", "x") }, "+OK")
	})
}
