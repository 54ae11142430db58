package datanode

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/peer/compare"
	"github.com/zankv/zankv/cluster/resp"
)

// awaitRoutes waits until the node knows the namespaces, so that no client is told that they don't
// exist. Without metadata, clients get that answer after a while.
func (n *Node) awaitRoutes(ctx context.Context) {
	select {
	case <-n.routed:
	case <-time.After(2 * metaPatience):
	case <-ctx.Done():
	}
}

// serve runs the ports until ctx ends.
func (n *Node) serve(ctx context.Context, group *errgroup.Group) {
	l := n.opts.Listeners
	group.Go(func() error { return n.front.Run(ctx) })
	redis := func(ln net.Listener, kind resp.PortKind, namespace string) {
		if n.opts.SyncRole != nil {
			refuseClients(ctx, group, ln)
			return
		}
		group.Go(func() error {
			n.awaitRoutes(ctx)
			return n.front.Serve(ln, kind, namespace)
		})
	}
	redis(l.Redis, resp.SharedPort, "")
	for ns, ln := range l.Namespace {
		redis(ln, resp.NamespacePort, ns)
	}
	for ns, ln := range l.Cluster {
		redis(ln, resp.ClusterPort, ns)
	}
	group.Go(func() error { return ignoreClosed(n.http.Serve(l.HTTP)) })
	group.Go(func() error { return ignoreClosed(n.grpc.Serve(l.GRPC)) })
	group.Go(func() error {
		<-ctx.Done()
		if n.cdc.remote != nil {
			n.cdc.remote.Close() // its last messages must go out before the gRPC server stops
		}
		_ = n.front.Close() // answers what other nodes have forwarded here; it returns no error
		n.grpc.Stop()
		n.clusters.server.Wait()
		return n.http.Close()
	})
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) || errors.Is(err, http.ErrServerClosed) || errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// routes returns the node's HTTP API. Paths and JSON follow the original ZanKV where it has them.
func (n *Node) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ping", n.ping)
	mux.HandleFunc("GET /health", n.healthy)
	mux.HandleFunc("POST /health/driver", n.hearDriver)
	mux.HandleFunc("GET /info", func(w http.ResponseWriter, _ *http.Request) { nodeapi.Reply(w, n.info()) })
	mux.HandleFunc("GET /stats", func(w http.ResponseWriter, r *http.Request) { nodeapi.Reply(w, n.stats(r)) })
	mux.HandleFunc("GET /raft/stats", func(w http.ResponseWriter, r *http.Request) {
		nodeapi.Reply(w, n.raftStats(r.URL.Query().Get("namespace"), nodeapi.LeaderOnly(r)))
	})
	mux.HandleFunc("GET /cluster/checksum/{partition}", n.checksum)
	mux.HandleFunc("GET /cluster/databases/{namespace}", n.tellDatabases)
	mux.HandleFunc("GET /cluster/settings/{namespace}", n.tellSettings)
	mux.HandleFunc("POST /cdc/consumer/{partition}", n.setConsumer)
	mux.HandleFunc("GET /tls", n.tellTLS)
	mux.HandleFunc("GET /rsynclimit", n.snapshotLimit)
	mux.HandleFunc("POST /rsynclimit", n.snapshotLimit)
	mux.Handle("GET /loglevel", loglevel.Handler(n.opts.LogLevel, n.opts.Logger))
	mux.Handle("POST /loglevel/set", loglevel.Handler(n.opts.LogLevel, n.opts.Logger))
	mux.HandleFunc("GET /namespaces/lost", n.lostNamespaces)
	mux.HandleFunc("POST /namespaces/lost/{namespace}", n.restoreNamespace)
	mux.HandleFunc("POST /kv/delrange/{namespace}/{table}", n.deleteRange)
	mux.Handle("GET /metrics", n.metrics())
	n.keyStatsRoutes(mux)
	n.indexRoutes(mux)
	n.memberRoutes(mux)
	n.optimizeRoutes(mux)
	n.timeRoutes(mux)
	n.originalRoutes(mux)
	n.scrubRoutes(mux)
	n.roles.routes(mux)
	n.clusters.routes(mux, n.learner)
	return n.access.HTTP(n.opts.Advertise, httpRules, mux)
}

// services returns the server with the node's gRPC services.
func (n *Node) services() *grpc.Server {
	options := append(feed.ServerOptions(), grpc.MaxRecvMsgSize(limits.Message), grpc.MaxSendMsgSize(limits.Message))
	s := grpc.NewServer(append(options, n.guardGRPC()...)...)
	n.front.RegisterForward(s)
	n.feed.Register(s)
	n.clusters.server.Register(s)
	compare.NewServer(compareDirectory(n.clusters.directory)).Register(s)
	if n.cdc.admin != nil {
		n.cdc.admin.Register(s)
		n.cdc.remote.Register(s)
	}
	return s
}
