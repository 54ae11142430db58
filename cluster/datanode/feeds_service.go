package datanode

import (
	"context"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cluster/meta/remote"
)

// Changefeeds configures the node's part in changefeeds. Without a Registry it has none.
type Changefeeds struct {
	Registry changefeed.Registry
	// Sinks are indexed by the scheme of their URIs. Checks validate a definition's sink before it
	// is stored.
	Sinks       map[string]worker.OpenSink
	Checks      map[string]func(ctx context.Context, s *changefeed.Spec) error
	OpenArchive worker.OpenArchive
	// CloseSinks frees the resources that the sinks share when the node is closed. It may be nil.
	CloseSinks func() error
	// Off means that this node runs no partitions. It still answers requests and stores
	// definitions.
	Off bool
}

// changefeeds holds the node's changefeed services. Without a Registry all are nil; manager is nil
// if this node runs no partitions.
type changefeeds struct {
	registry changefeed.Registry
	source   *feedSource
	admin    *admin.Server
	remote   *remote.Server
	manager  *worker.Manager
	budget   *changefeed.Budget
}

// openChangefeeds creates the manager for runChangefeeds and the services for the gRPC port.
func (n *Node) openChangefeeds() error {
	o := &n.opts.Changefeeds
	if o.Registry == nil {
		return nil
	}
	address := n.opts.grpcAddress()
	far, err := worker.NewFeedSource(worker.FeedSourceOptions{
		Cluster: n.opts.ClusterID, Nodes: []string{address}, Dial: n.opts.dialOptions(), Logger: n.opts.Logger,
	})
	if err != nil {
		return err
	}
	n.cdc.registry = o.Registry
	n.cdc.source = &feedSource{n: n, far: far, patience: patience}
	n.cdc.admin = admin.NewServer(admin.Options{
		Registry: o.Registry, Source: n.cdc.source, Partitions: n.partitionsOf, Sinks: o.Checks, Open: o.Sinks, Logger: n.opts.Logger,
		Databases: n.furtherDatabases, LocalDeletion: n.deletesLocally, MayTry: n.isOperator,
	})
	n.cdc.remote = remote.NewServer(remote.ServerOptions{
		Registry: sessionRegistry{o.Registry, n}, Cluster: n.opts.ClusterID, Logger: n.opts.Logger,
		Nodes: func() []string { return grpcAddresses(n.opts.Meta.View()) },
	})
	if o.Off || n.opts.SyncRole != nil {
		return nil
	}
	n.cdc.budget = changefeed.NewBudget(n.opts.Memory.Changefeeds)
	n.cdc.manager, err = worker.New(worker.Options{
		Registry: o.Registry, Source: n.cdc.source, Sinks: o.Sinks, OpenArchive: o.OpenArchive, Process: address,
		Budget: n.cdc.budget, Logger: n.opts.Logger,
	})
	return err
}

// runChangefeeds runs the partitions that this node claims, once its own replicas are open. Before
// it returns, they are flushed, saved and released.
func (n *Node) runChangefeeds(ctx context.Context) error {
	if n.cdc.manager == nil {
		return nil
	}
	select {
	case <-n.placed:
		return n.cdc.manager.Run(ctx)
	case <-ctx.Done():
		return nil
	}
}

// running returns the changefeeds' partitions that this node runs.
func (c *changefeeds) running() []worker.Running {
	if c.manager == nil {
		return nil
	}
	return c.manager.Feeds()
}

func (n *Node) partitionsOf(namespace string) (uint32, bool) {
	ns := n.opts.Meta.View().Namespaces[namespace]
	if ns == nil || ns.Deleted() {
		return 0, false
	}
	return uint32(len(ns.Partitions)), true
}

// deletesLocally reports whether a namespace's feed lacks the removals of expired keys.
func (n *Node) deletesLocally(namespace string) bool {
	ns := n.opts.Meta.View().Namespaces[namespace]
	return ns != nil && ns.LocalDeletion()
}
