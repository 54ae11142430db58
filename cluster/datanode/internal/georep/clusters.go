package georep

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/datanode/internal/auth"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/peer/compare"
	"github.com/zankv/zankv/cluster/peer/serve"
)

// Options configures Clusters.
type Options struct {
	ID        meta.NodeID
	ClusterID string
	Address   string // of the node's gRPC port
	Table     *replicas.Table
	Raft      *multiraft.Node
	Latency   *disk.Latency
	Now       func() time.Time // the wall clock
	Logger    *slog.Logger
	Meta      meta.Watcher
	Control   Control
	Auth      *auth.Guard
	Feeds     *feeds.Service
	SyncRole  *SyncRole   // nil on a node that holds data
	Dial      direct.Dial // connects to the nodes of any cluster
	// ConflictBytes bounds a partition's conflict log.
	ConflictBytes int64
	// Serve configures the service that receives changes.
	Serve serve.Options
}

// Clusters is the node's part in replication with other clusters. It receives their changes
// (replay.go), reports the progress in both directions (logsync.go, stats.go), and begins and
// ends the replication from one of them (normalinit.go, forget.go).
type Clusters struct {
	o          Options
	Directory  replayDirectory
	Server     *serve.Server
	learner    *learner // nil without a SyncRole
	normalInit initState
}

// NewClusters returns a node's Clusters.
func NewClusters(o Options) *Clusters {
	directory := replayDirectory{
		self:    o.ID,
		cluster: o.ClusterID, meta: o.Meta, table: o.Table, logOnly: o.SyncRole != nil, control: o.Control,
	}
	c := &Clusters{o: o, Directory: directory, Server: serve.NewServer(directory, o.Serve)}
	if o.SyncRole != nil {
		c.learner = newLearner(&c.o)
	}
	return c
}

// Run runs the syncer of a node with a SyncRole until ctx ends. On other nodes it returns at once.
func (c *Clusters) Run(ctx context.Context) error {
	if c.learner == nil {
		return nil
	}
	return c.learner.run(ctx, c.o.Table.Placed)
}

// Register adds the gRPC services.
func (c *Clusters) Register(s *grpc.Server) {
	c.Server.Register(s)
	compare.NewServer(compareDirectory(c.Directory)).Register(s)
}

// Routes adds the routes about other clusters.
func (c *Clusters) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST /syncer/forget/{cluster}", c.forget)
	mux.HandleFunc("POST /syncer/setindex/{cluster}", setIndex)
	if c.learner != nil {
		c.learner.routes(mux, c.runnings)
		return
	}
	mux.HandleFunc("GET /logsync/stats", c.logSync)
	mux.HandleFunc("GET /syncer/runnings", c.runnings)
	mux.HandleFunc("GET /syncer/normalinit", c.tellNormalInit)
	mux.HandleFunc("POST /syncer/normalinit", c.doNormalInit)
}
