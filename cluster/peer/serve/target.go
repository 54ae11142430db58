package serve

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// ErrUnknown: the cluster has no such namespace, or the namespace no such partition.
var ErrUnknown = errors.New("serve: no such namespace or partition")

// Directory describes the cluster as this node knows it.
type Directory interface {
	// Cluster returns the cluster's id.
	Cluster() string
	// Topology returns the nodes, and the namespace unless its name is empty. It returns ErrUnknown
	// if there is no such namespace.
	Topology(ctx context.Context, namespace string) (*replaypb.TopologyResponse, error)
	// Target returns this node's replica of a partition, or nil if it has none, and the leader's
	// gRPC address, or "" if unknown. It returns ErrUnknown if there is no such partition.
	Target(namespace string, partition uint32) (t Target, leader string, err error)
}

// Divided is a Target that knows its namespace's partition count, and whether it has had fewer.
type Divided interface {
	Divided() (partitions uint32, grown bool)
}

// Target is a replica of a partition, with the methods and errors of partition.Replica. Only the
// leader can serve the methods other than Leading, State, ReplicationStatus and Conflicts.
type Target interface {
	Leading() bool
	State() (store.State, bool)

	OpenSender(ctx context.Context, id store.SenderID, partitions uint32, hash string, life intake.Life) (intake.SenderStatus, error)
	AdoptSender(ctx context.Context, id store.SenderID, partitions uint32, hash string, life intake.Life, position event.Position, time int64) (intake.SenderStatus, error)
	ForgetSender(ctx context.Context, id store.SenderID) error
	// Replay and ReplayChunk may change their argument. They keep nothing of it after they return.
	Replay(ctx context.Context, r *intake.Range) (intake.Replayed, error)
	BeginSync(ctx context.Context, b *intake.Begin) (store.Sender, error)
	ReplayChunk(ctx context.Context, c *intake.Chunk) (intake.Replayed, error)

	ConfirmPeer(ctx context.Context, cluster string, time int64) (since event.Position, err error)
	RemovePeer(ctx context.Context, cluster string) error
	ReplicationStatus() (intake.ReplicationStatus, error)

	Conflicts(after []byte, limit int, pass func(*conflict.Record, *conflict.Diverged) bool) (rows []intake.ConflictRow, next []byte, err error)
	PurgeConflicts(ctx context.Context, ids [][]byte) (removed int, err error)
}
