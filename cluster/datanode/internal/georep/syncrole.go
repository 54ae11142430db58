package georep

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cdc/changefeed"
)

// SyncRole makes a node a learner that sends the cluster's changes to another cluster. It joins
// the partitions' raft groups without a vote, keeps the log and no keys, and serves no Redis
// clients. A placement driver of the same role places its replicas. The first node in a placement
// is the active one, the others stand by.
type SyncRole struct {
	// Name is the learner role: see meta.RoleLogSyncer.
	Name string
	// Open connects a syncer to both clusters. ctx limits the time for that.
	Open func(ctx context.Context, source SyncSource) (Syncer, error)
	// NormalInit is the initial value of SyncSource.NormalInit.
	NormalInit bool
}

// SyncSource is how a syncer reads its node's cluster.
type SyncSource struct {
	// Process names the node as the owner of changefeeds' partitions.
	Process string
	// Nodes are gRPC addresses of the nodes that hold the cluster's data.
	Nodes []string
	// Feed reads this node's log as far as that has what is needed, and otherwise other nodes.
	Feed changefeed.Source
	// NormalInit says that the other cluster has the same content already. Then the syncer
	// compares the two, and continues from the present positions.
	NormalInit bool
}

// Syncer sends changes to another cluster.
type Syncer interface {
	// Run returns when ctx ends. By then the syncer has given all partitions up.
	Run(ctx context.Context) error
	Close() error
	// LogSync and Runnings answer GET /logsync/stats and GET /syncer/runnings.
	LogSync(cluster string) map[string]any
	Runnings() any
	prometheus.Collector
}
