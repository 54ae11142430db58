// Package testnode runs a data node inside a test's process, without etcd. All simulated clusters are made of it.
// For a cluster with etcd and RocksDB, use package local.
package testnode

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
)

// Options returns the options of a small, silent node with its stores in memory.
func Options(cluster, dir string, store meta.Store, ports datanode.Listeners) datanode.Options {
	return datanode.Options{
		ClusterID: cluster, DataDir: dir, Advertise: "127.0.0.1", Version: "test", Listeners: ports, Meta: store,
		OpenEngine: func(dir string) (engine.Engine, error) { return mem.Open(dir, mem.Options{}) }, EngineName: "mem",
		Logger: slog.New(slog.DiscardHandler), Memory: memory.Parts{RowCache: 1 << 20, Changefeeds: 8 << 20},
		LogDiskBytes: 1 << 30, LogSegmentBytes: 1 << 20, DiskSpace: testkit.EmptyDisk,
	}
}

// Run opens a node, passes it to opened, and runs it until ctx ends or the node fails.
func Run(ctx context.Context, o datanode.Options, opened func(*datanode.Node)) error {
	node, err := datanode.Open(ctx, o)
	if err != nil {
		return err
	}
	opened(node)
	return errors.Join(node.Run(ctx), node.Close())
}

// Start runs a node in the background, until the caller calls stop. An error of the node fails the test. The node's
// sinks also connect with o.Dial.
func Start(t testing.TB, o datanode.Options) (node *datanode.Node, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	if o.Dial != nil {
		ctx = direct.WithNetwork(ctx, o.Dial)
	}
	opened, ended := make(chan *datanode.Node), make(chan error)
	go func() { ended <- Run(ctx, o, func(n *datanode.Node) { opened <- n }) }()
	select {
	case node = <-opened:
	case err := <-ended:
		cancel()
		t.Fatalf("open a node of %s: %v", o.ClusterID, err)
	}
	return node, sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("node of %s: %v", o.ClusterID, err)
		}
	})
}

// CreateNamespace returns when the leaders of a new namespace serve. nodes must be all of the cluster.
func CreateNamespace(t testing.TB, store meta.Store, ns meta.Namespace, nodes ...*datanode.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	_, err := admin.CreateNamespace(ctx, store, admin.CreateOptions{Namespace: ns, MinNodes: len(nodes)})
	if err == nil {
		err = datanode.AwaitLeaders(ctx, ns.Name, nodes...)
	}
	if err != nil {
		t.Fatalf("create namespace %s: %v", ns.Name, err)
	}
}
