package datanode

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/datanode/internal/admin"
	"github.com/zankv/zankv/cluster/datanode/internal/auth"
	"github.com/zankv/zankv/cluster/datanode/internal/databases"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/feedcache"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/datanode/internal/fitness"
	"github.com/zankv/zankv/cluster/datanode/internal/frontend"
	"github.com/zankv/zankv/cluster/datanode/internal/georep"
	"github.com/zankv/zankv/cluster/datanode/internal/growth"
	"github.com/zankv/zankv/cluster/datanode/internal/handover"
	"github.com/zankv/zankv/cluster/datanode/internal/lifecycle"
	"github.com/zankv/zankv/cluster/datanode/internal/linkhold"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/monitor"
	"github.com/zankv/zankv/cluster/datanode/internal/primary"
	"github.com/zankv/zankv/cluster/datanode/internal/reach"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

// Node is one data node. It only wires its parts together.
type Node struct {
	opts      Options
	id        meta.NodeID
	self      meta.Node // as it registers
	lock      *os.File
	audit     *audit.Log
	gate      *secure.Gate
	peers     *http.Client // for the other nodes' HTTP APIs
	log       *wal.Log
	transport *transport.Transport
	raft      *multiraft.Node
	front     *resp.Server
	http      *http.Server
	grpc      *grpc.Server

	// The parts, in the order in which Open makes them.
	table      *replicas.Table
	known      *metacache.Cache
	knownFeeds *feedcache.Cache // nil without a registry of changefeeds
	auth       *auth.Guard
	rejoin     *lifecycle.Rejoin
	space      *disk.Space
	latency    *disk.Latency
	fitness    *fitness.Meter
	clocks     *monitor.Clocks
	links      *linkhold.Registry // nil like knownFeeds
	feeds      *feeds.Service
	roles      *georep.Roles
	users      *auth.Users
	databases  *databases.Catalog
	clusters   *georep.Clusters
	reach      *reach.Checker
	primary    *primary.Finder
	backend    *frontend.Backend
	admin      *admin.API
	keeper     *lifecycle.Keeper
	growth     *growth.Service
	reclaimer  *disk.Reclaimer
	logKeeper  *disk.LogKeeper
	handover   *handover.Mover
	health     *monitor.Health
	stats      monitor.Stats

	// The replicas share these.
	cache  *store.Cache
	large  *partition.LargeWrites
	expiry partition.ExpiryBudget
	builds partition.BuildPace

	raftCtx context.Context // ends with the transport; set before that runs
	fatal   chan error
}

// Open locks the data folder, recovers the log and prepares everything that Run starts.
func Open(ctx context.Context, opts Options) (*Node, error) {
	opts.setDefaults()
	n, started := &Node{opts: opts, table: replicas.NewTable(), fatal: make(chan error, 1)}, time.Now()
	for _, open := range []func() error{
		func() error { return n.openDataDir(ctx) },
		n.openMetadata, n.openAuth, n.openGate, n.openRaft, n.openStreams, n.openFrontEnd, n.openReplicas,
	} {
		if err := open(); err != nil {
			return nil, errors.Join(err, n.Close())
		}
	}
	n.wireMonitor(started)
	n.http = &http.Server{Handler: n.routes(), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute}
	n.grpc = n.services()
	return n, nil
}

// ID returns the node's id in metadata.
func (n *Node) ID() meta.NodeID { return n.id }

// Serves returns nil when the node serves a namespace, or ctx's error. Metadata may show the
// namespace earlier.
func (n *Node) Serves(ctx context.Context, namespace string) error {
	return n.table.Serves(ctx, namespace)
}

// Close releases the resources that Open acquired. Run must have returned.
func (n *Node) Close() error {
	var errs []error
	if n.feeds != nil {
		errs = append(errs, n.feeds.Close())
	}
	if n.links != nil {
		errs = append(errs, n.links.Close())
	}
	if n.opts.Changefeeds.CloseSinks != nil {
		errs = append(errs, n.opts.Changefeeds.CloseSinks())
	}
	if n.peers != nil {
		n.peers.CloseIdleConnections()
	}
	if n.transport != nil {
		n.transport.Close()
	}
	if n.log != nil {
		errs = append(errs, n.log.Close())
	}
	if n.lock != nil {
		errs = append(errs, n.lock.Close())
	}
	return errors.Join(errs...)
}
