package sentinel

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// built are the binaries under test.
var built processes.Binaries

func TestMain(m *testing.M) {
	var err error
	if len(os.Args) > 3 && os.Args[1] == followArg {
		err = goProgram(os.Args[3]).follow()
	} else if built, err = processes.Build(processes.Race); err == nil {
		redis.SetLogger(quiet{})
		os.Exit(m.Run())
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// quiet discards go-redis's messages about connections.
type quiet struct{}

func (quiet) Printf(context.Context, string, ...any) {}

// startCluster starts three nodes with Sentinel ports, and a namespace of one partition.
func startCluster(t *testing.T, id string) *processes.Cluster {
	t.Helper()
	return startClusterWith(t, processes.Options{ClusterID: id})
}

// startClusterWith is startCluster with further options.
func startClusterWith(t *testing.T, o processes.Options) *processes.Cluster {
	t.Helper()
	o.Binaries, o.Dir, o.Namespace = built, t.TempDir(), "default"
	o.Nodes, o.Partitions, o.Replicas, o.Drivers, o.Sentinel = 3, 1, 3, 1, true
	c, err := processes.Start(bounded(t), o)
	must(t, "the cluster", err)
	t.Cleanup(c.Kill)
	showLogs(t, c.Logs)
	return c
}

// keepRunning starts a process that ends with the test.
func keepRunning(t *testing.T, p *processes.Process) {
	t.Helper()
	must(t, p.Name, p.Start())
	t.Cleanup(p.Kill)
	showLogs(t, p.LogTail)
}

func showLogs(t *testing.T, logs func() string) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(logs())
		}
	})
}

// bounded returns the test's context with a timeout that only ends a hang.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

func must(t *testing.T, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}
