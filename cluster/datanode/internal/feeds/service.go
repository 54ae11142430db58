package feeds

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/fitness"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/remote"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp/psync"
)

// Changefeeds configures the node's part in changefeeds. Without a Registry it has none.
type Changefeeds struct {
	Registry meta.FeedRegistry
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

// Options configures a Service.
type Options struct {
	ClusterID string
	DataDir   string
	Address   string // of the node's gRPC port
	LogOnly   bool   // the node keeps logs and no keys
	Table     *replicas.Table
	Space     *disk.Space
	Latency   *disk.Latency
	Guard     *memory.Guard
	Dial      []grpc.DialOption
	Logger    *slog.Logger
	Meta      meta.Watcher
	Changefeeds
	MemoryBytes int64 // for all changefeeds that this node runs
	Fitness     *fitness.Meter
	// CutOff reports whether the node has lost a partition's leader.
	CutOff func(namespace string, partition uint32) bool
	// Sessions is the Registry as processes outside the cluster see it.
	Sessions changefeed.Registry
	// IsOperator reports whether a gRPC call comes from the operator.
	IsOperator func(context.Context) bool
	MayUse     func(ctx context.Context, namespace string) error // see admin.Options
	// Holder says on whose behalf a request changes a consumer, or why it may not.
	Holder func(ctx context.Context, namespace, consumer string) (partition.Holder, error)
}

// Service serves a node's change stream.
type Service struct {
	o      Options
	server *feed.Server
	Copies *psync.Source
	// Without a Registry the rest is nil. manager and budget are nil if this node runs no partitions.
	Source  *Source
	admin   *admin.Server
	remote  *remote.Server
	Manager *worker.Manager
	budget  *changefeed.Budget
}

// New returns a Service. The caller must close it, also after an error.
func New(o Options) (*Service, error) {
	sv := &Service{o: o}
	sv.server = feed.NewServer(directory{sv}, feed.Options{PeerDial: o.Dial})
	sv.Copies = psync.New(directory{sv}, o.DataDir, o.Space.HasRoom, o.Logger, o.Dial...)
	return sv, sv.openChangefeeds()
}

// Register adds the gRPC services.
func (sv *Service) Register(s *grpc.Server) {
	sv.server.Register(s)
	if sv.admin != nil {
		sv.admin.Register(s)
		sv.remote.Register(s)
	}
}

// EndSessions ends the sessions of processes outside the cluster. Call it before the gRPC server stops, so
// that their last messages go out.
func (sv *Service) EndSessions() {
	if sv.remote != nil {
		sv.remote.Close()
	}
}

// Close ends the sessions and the connections to other nodes.
func (sv *Service) Close() error {
	if sv.EndSessions(); sv.Source == nil {
		return nil
	}
	return sv.Source.Far.Close()
}

// openChangefeeds creates the manager for RunChangefeeds and the services for the gRPC port.
func (sv *Service) openChangefeeds() error {
	o := &sv.o
	if o.Registry == nil {
		return nil
	}
	address := o.Address
	far, err := worker.NewFeedSource(worker.FeedSourceOptions{
		Cluster: o.ClusterID, Nodes: []string{address}, Dial: o.Dial, Logger: o.Logger,
		Silence: 8 * time.Second, // the default allows for the narrow lines between clusters
	})
	if err != nil {
		return err
	}
	sv.Source = &Source{feeds: sv, Far: far}
	sv.admin = admin.NewServer(admin.Options{
		Registry: o.Registry, Source: sv.Source, Partitions: sv.partitionsOf,
		Sinks: o.Checks, Open: o.Sinks, Logger: o.Logger,
		Databases: sv.furtherDatabases, LocalDeletion: sv.deletesLocally, MayTry: o.IsOperator,
		Growing: sv.Growth().ordered, MayUse: o.MayUse, TryMask: message.TryMask,
	})
	sv.remote = remote.NewServer(remote.ServerOptions{
		Registry: o.Sessions, Cluster: o.ClusterID, Logger: o.Logger,
		Nodes: func() []string { return metacache.GRPCAddresses(o.Meta.View()) },
	})
	if o.Off || o.LogOnly {
		return nil
	}
	sv.budget = changefeed.NewBudget(o.MemoryBytes)
	sv.Manager, err = worker.New(worker.Options{
		Registry: o.Registry, Source: sv.Source, Sinks: o.Sinks, OpenArchive: o.OpenArchive, Process: address,
		Budget: sv.budget, Logger: o.Logger,
		Unfit: func(namespace string, number uint32) bool {
			return o.Fitness.State().Slow || o.CutOff(namespace, number)
		},
	})
	return err
}

// RunChangefeeds runs the partitions that this node claims, once its own replicas are open. Before
// it returns, they are flushed, saved and released.
func (sv *Service) RunChangefeeds(ctx context.Context) error {
	if sv.Manager == nil {
		return nil
	}
	select {
	case <-sv.o.Table.Placed:
		return sv.Manager.Run(ctx)
	case <-ctx.Done():
		return nil
	}
}

// running returns the changefeeds' partitions that this node runs.
func (sv *Service) running() []worker.Running {
	if sv.Manager == nil {
		return nil
	}
	return sv.Manager.Feeds()
}

func (sv *Service) partitionsOf(namespace string) (uint32, bool) {
	ns := sv.o.Meta.View().Namespaces[namespace]
	if ns == nil || ns.Deleted() {
		return 0, false
	}
	return uint32(len(ns.Partitions)), true
}

// deletesLocally reports whether a namespace's feed lacks the removals of expired keys.
func (sv *Service) deletesLocally(namespace string) bool {
	ns := sv.o.Meta.View().Namespaces[namespace]
	return ns != nil && ns.LocalDeletion()
}
