package datanode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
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

// roleName returns the node's learner role, "" if it holds data.
func (o *Options) roleName() string {
	if o.SyncRole == nil {
		return ""
	}
	return o.SyncRole.Name
}

// roleFile is a file in the data folder of a node with a learner role. It holds the role.
const roleFile = "role"

// checkRole refuses a data folder of a node with another role: one has keys, and the other
// doesn't.
func checkRole(dir, role string) error {
	b, err := textfile.Read(filepath.Join(dir, roleFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	_, err = os.Stat(filepath.Join(dir, "myid"))
	if errors.Is(err, os.ErrNotExist) && role != "" {
		return writeDurably(dir, roleFile, role+"\n")
	}
	if have := strings.TrimSpace(string(b)); have != role {
		return fmt.Errorf("data folder %s belongs to a node with learner_role %q, not %q: give this node a folder of its own", dir, have, role)
	}
	return nil
}

// logOnly returns a function that reports which replicas of a partition keep only the log.
func (n *Node) logOnly(id meta.PartitionID) func(replica uint64) bool {
	return func(replica uint64) bool {
		p := n.opts.Meta.View().Partition(id)
		if p == nil {
			return n.opts.SyncRole != nil
		}
		node := p.Placement.NodeOf(replica)
		if node == n.id {
			return n.opts.SyncRole != nil
		}
		for role, nodes := range p.Placement.Learners {
			if role != meta.RoleJoining && slices.Contains(nodes, node) {
				return true
			}
		}
		return false
	}
}

// refusedAtOnce bounds the connections that are being refused.
const refusedAtOnce = 64

// refuseClients answers the first command of each connection to a Redis port with an error, until
// ctx ends.
func refuseClients(ctx context.Context, group *errgroup.Group, ln net.Listener) {
	group.Go(func() error {
		<-ctx.Done()
		return ignoreClosed(ln.Close())
	})
	group.Go(func() error {
		var answers errgroup.Group
		answers.SetLimit(refusedAtOnce)
		defer func() { _ = answers.Wait() }() // none returns an error
		for ctx.Err() == nil {
			conn, err := ln.Accept()
			if err != nil { // the port is closed, or the process is out of file descriptors
				_ = wait.For(ctx, syncerPause)
				continue
			}
			answers.Go(func() error { refuseClient(conn); return nil })
		}
		return nil
	})
}

func refuseClient(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second)) // fails only if the connection is gone
	if _, err := conn.Read(make([]byte, 512)); err != nil {
		return
	}
	_, _ = io.WriteString(conn, "-ERR this node only sends the cluster's changes to another cluster: connect to a data node\r\n")
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_, _ = io.Copy(io.Discard, conn) // closing before the client has sent all could lose the answer
}
