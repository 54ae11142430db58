package datanode

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/peer/serve"
)

// clusters is the node's part in replication with other clusters. It receives their changes
// (replay.go), reports the progress in both directions (logsync.go, replaystats.go), and begins and
// ends the replication from one of them (normalinit.go, forget.go).
type clusters struct {
	directory replayDirectory
	server    *serve.Server
	table     *table
	// sent returns the partitions that this node's changefeeds send to other clusters.
	sent          func() []nodeapi.LogSent
	address       string // of the node's gRPC port
	dial          direct.Dial
	clock         func() time.Time
	conflictLimit float64 // in bytes
	logger        *slog.Logger

	normalInit initState
}

func newClusters(o *Options, t *table, sent func() []nodeapi.LogSent,
	openDatabase func(context.Context, string, int) error) *clusters {
	directory := replayDirectory{cluster: o.ClusterID, meta: o.Meta, table: t, logOnly: o.SyncRole != nil}
	server := serve.NewServer(directory, serve.Options{
		MemoryBytes: o.replayMemory(), MaxEventBytes: o.Limits.Event, Clock: o.clock(), Logger: o.Logger,
		OpenDatabase: openDatabase,
	})
	return &clusters{
		directory: directory, server: server, table: t, sent: sent, address: o.grpcAddress(),
		clock: o.clock(), conflictLimit: float64(o.Replication.ConflictBytes), logger: o.Logger,
	}
}

// routes adds the routes about other clusters. learner is nil on a node that holds data.
func (c *clusters) routes(mux *http.ServeMux, learner *learner) {
	mux.HandleFunc("POST /syncer/forget/{cluster}", c.forget)
	mux.HandleFunc("POST /syncer/setindex/{cluster}", setIndex)
	if learner != nil {
		learner.routes(mux, c.runnings)
		return
	}
	mux.HandleFunc("GET /logsync/stats", c.logSync)
	mux.HandleFunc("GET /syncer/runnings", c.runnings)
	mux.HandleFunc("GET /syncer/normalinit", c.tellNormalInit)
	mux.HandleFunc("POST /syncer/normalinit", c.doNormalInit)
}
